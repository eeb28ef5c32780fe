/* answer.c: see answer.h. */
#include "server/client/answer.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <unistd.h>

#include "config/util/file.h"

int cmd_ask_about(const char *address, const char *path, const char *name, json_t **ret_doc) {
  char whole[ADMIN_PATH_BYTES_MAX];
  snprintf(whole, sizeof whole, "%s", path);
  if (!cmd_path_append(whole, sizeof whole, name)) return -1;
  return cmd_ask(address, "GET", whole, nullptr, ret_doc);
}

int cmd_file_write(const char *path, const char *text) {
  struct stat is;
  if (lstat(path, &is) < 0 || S_ISREG(is.st_mode)) return file_replace(path, slice_str(text), 0600);
  const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (fd < 0) return -errno;
  const int err = dprintf(fd, "%s", text) < 0 ? -errno : 0;
  return close(fd) < 0 && err == 0 ? -errno : err;
}

void print_json(json_t *doc) {
  json_dumpf(doc, stdout, JSON_INDENT(2) | JSON_SORT_KEYS);
  putchar('\n');
}

bool printed_as_json(json_t *doc, bool json) {
  if (json) print_json(doc);
  return json;
}

int print_answer(json_t *doc, bool json, void (*print)(const json_t *doc)) {
  if (!doc) return CMD_FAILED;
  if (!printed_as_json(doc, json)) print(doc);
  return CMD_OK;
}

void print_sentence(const char *lead, const char *text) {
  const struct sentence s = sentence_of("%s", text);
  if (text[0]) sentence_print(lead, &s);
}

void print_sentences(const char *lead, const json_t *texts) {
  for (size_t i = 0; i < json_array_size(texts); i++)
    print_sentence(lead, json_string_value(json_array_get(texts, i)) ?: "");
}

void print_lines(const char *lead, const json_t *texts) {
  for (size_t i = 0; i < json_array_size(texts); i++) {
    fputs(lead, stdout);
    print_text(json_string_value(json_array_get(texts, i)) ?: "");
    putchar('\n');
  }
}

bool cmd_confirmed(const char *command) {
  char line[16] = "";
  if (cmd_text_is_held()) {
    cmd_misused(command, "nothing was changed; --json needs --yes");
    return false;
  }
  printf("Type yes to go on: ");
  fflush(stdout);
  if (!fgets(line, sizeof line, stdin)) line[0] = 0;
  const char *word = line + strspn(line, " ");
  if (strncasecmp(word, "yes", 3) == 0 && !word[3 + strspn(word + 3, " \r\n")]) return true;
  cmd_fail(CAUSE_REFUSED, "\nkofn %s: nothing was changed; --yes skips the confirmation", command);
  return false;
}

void print_text(const char *text) {
  for (size_t i = 0; text[i]; i++)
    printf(is_control_byte(text, i) ? "\\x%02x" : "%c", (uint8_t)text[i]);
}

void print_shell_word(FILE *out, const char *text) {
  bool plain = text[0];
  for (const char *c = text; *c; c++)
    plain = plain && (isalnum((unsigned char)*c) || strchr("/._-+:,@", *c));
  if (!plain) fputc('\'', out);
  for (; *text; text++) fprintf(out, *text == '\'' ? "'\\'%c" : "%c", *text);
  if (!plain) fputc('\'', out);
}

void add_time_left(struct sentence *s, long long seconds) {
  if (seconds <= 0) return;
  sentence_add(s, ", ");
  sentence_add_estimate(s, seconds);
  sentence_add(s, " left");
}
