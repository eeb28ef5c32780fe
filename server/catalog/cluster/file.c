/* file.c: see file.h. */
#include "server/catalog/cluster/file.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/schema.h"
#include "server/catalog/cluster/sealed.h"

static int secret_read(const void *arg, const char *path,
                       uint8_t out[CONFIG_SECRET_BYTES_MAX + 1]) {
  const char *file = arg, *slash = strrchr(file, '/');
  const int dir_len = slash && path[0] != '/' ? (int)(slash + 1 - file) : 0;
  char whole[PATH_MAX];
  if (snprintf(whole, sizeof whole, "%.*s%s", dir_len, file, path) >= (int)sizeof whole)
    return -ENAMETOOLONG;
  return value_read_secret(whole, out);
}

/* /dev/stdin cannot be opened if it is a socket, or the pipe of another user. */
static int input_read(char **ret_text, size_t *ret_len) {
  struct byte_writer w = {.max = CATALOG_BYTES_MAX};
  uint8_t piece[16384];
  ssize_t got;
  while (!w.failed && (got = read(STDIN_FILENO, piece, sizeof piece)) > 0)
    put_bytes(&w, slice_of(piece, (size_t)got));
  *ret_text = (char *)w.data;
  *ret_len = w.len;
  return w.failed ? ERR_TOO_LARGE : got < 0 ? -errno : 0;
}

/* Returns NULL, or why the file stays sealed. */
static const char *file_unseal(char *file, const char *key_file, struct slice *text,
                               char words[CATALOG_WORDS_BYTES]) {
  uint8_t secret[CONFIG_SECRET_BYTES_MAX + 1];
  if (!key_file) return "it is encrypted; --key-file names the file with its catalog_key";
  const int len = value_read_secret(key_file, secret);
  const int err =
      len < 0 ? len
              : catalog_unseal((uint8_t *)file, text->len, slice_of(secret, (size_t)len), text);
  explicit_bzero(secret, sizeof secret);
  if (err == ERR_CORRUPT) return "that is not its catalog_key, or the file is damaged";
  if (err == 0) return nullptr;
  snprintf(words, CATALOG_WORDS_BYTES, "cannot read the key in %.400s: %s", key_file,
           err_words(err));
  return words;
}

int catalog_file_read(const char *path, const char *key_file, struct catalog_parsed *ret) {
  char *file = nullptr, words[CATALOG_WORDS_BYTES];
  size_t len = 0;
  int err = strcmp(path, "-") == 0 ? input_read(&file, &len)
                                   : value_read_file(path, CATALOG_BYTES_MAX, &file, &len);
  struct slice text = slice_of(file, len);
  const bool sealed = err == 0 && catalog_is_sealed(text);
  const char *fault = err == ERR_TOO_LARGE ? "it is larger than 32 MiB"
                      : err < 0            ? err_words(err)
                      : sealed             ? file_unseal(file, key_file, &text, words)
                                           : nullptr;
  if (!fault) {
    err = catalog_parse(text, sealed ? nullptr : &(struct catalog_secrets){secret_read, path}, ret);
  } else {
    *ret = (struct catalog_parsed){.problems = json_array()};
    catalog_problem_add(ret->problems, "", 0, fault);
    err = ERR_INVALID;
  }
  if (file) explicit_bzero(file, len);
  free(file);
  return err;
}

bool catalog_file_is_pipe(const char *path) {
  struct stat st;
  return stat(path, &st) == 0 && S_ISFIFO(st.st_mode);
}

int catalog_file_check(const char *path, struct config_error *ret_error) {
  _cleanup_(catalog_parsed_free) struct catalog_parsed parsed = {0};
  if (!path || catalog_file_is_pipe(path) || catalog_file_read(path, nullptr, &parsed) == 0)
    return 0;
  json_auto_t *words = catalog_problem_words(json_array_get(parsed.problems, 0), path);
  snprintf(ret_error->text, sizeof ret_error->text,
           "server.catalog_file: %.900s; see `kofn help catalog`",
           words ? json_string_value(words) : path);
  return ERR_CONFIG;
}
