/* encryption.c: `kofn encryption` counts what needs each key, and moves keys. */

#include <unistd.h>

#include "server/client/answer.h"
#include "server/cmd/cmd.h"

#define COUNT_PATH "/admin/v1/encryption/count"
#define POLLS_PER_LINE 50

static void key_print(const json_t *key, int name_width, bool complete) {
  static const char *const columns[] = {"versions", "uploads", "defaults", "secrets"};
  printf("%-*s  %s", name_width, text_of(key, "name"), text_of(key, "fingerprint"));
  for (size_t i = 0; i < ARRAY_LEN(columns); i++) {
    char number[32] = "unknown";
    if (json_is_integer(json_object_get(key, columns[i])))
      snprintf(number, sizeof number, "%s%lld", complete ? "" : ">=", number_of(key, columns[i]));
    printf(" %10s", number);
  }
  printf("  %s", text_of(key, "state"));
  if (text_of(key, "moved_to")[0]) printf(" (opened by %s)", text_of(key, "moved_to"));
  putchar('\n');
}

static void count_print(const json_t *doc) {
  const json_t *keys = json_object_get(doc, "keys"), *key;
  int width = (int)strlen("KEY");
  size_t i;
  json_array_foreach(keys, i, key) width = MAX(width, (int)strlen(text_of(key, "name")));
  printf("%-*s  %-16s %10s %10s %10s %10s  STATE\n", width, "KEY", "FINGERPRINT", "VERSIONS",
         "UPLOADS", "DEFAULTS", "SECRETS");
  json_array_foreach(keys, i, key) key_print(key, width, flag_of(doc, "complete"));
}

int cmd_encryption_list(const struct cmd_args *a) {
  json_auto_t *doc = cmd_ask_ok(a->address, "POST", COUNT_PATH);
  for (unsigned polls = 1; flag_of(doc, "running"); polls++) {
    if (polls % POLLS_PER_LINE == 0 && isatty(STDERR_FILENO))
      fprintf(stderr, "%lld versions read\n", number_of(doc, "read"));
    usleep(ANSWER_POLL_US);
    json_decref(doc);
    doc = cmd_ask_ok(a->address, "GET", COUNT_PATH);
  }
  if (print_answer(doc, a->json, count_print) != CMD_OK) return CMD_FAILED;
  if (flag_of(doc, "complete")) return CMD_OK;
  return cmd_fail(CAUSE_FAILED, "kofn encryption: the count is incomplete: %s; see `kofn status`",
                  text_of(doc, "obstacle"));
}

int cmd_encryption_move(const struct cmd_args *a) {
  char path[ADMIN_PATH_BYTES_MAX] = "/admin/v1/encryption/move?key=";
  const char *name = a->words[0];
  if (!cmd_path_append(path, sizeof path, name))
    return cmd_misused("encryption", "NAME is the name of an encryption key");
  json_auto_t *doc = cmd_ask_ok(a->address, "POST", path);
  if (!doc) return CMD_FAILED;
  if (printed_as_json(doc, a->json)) return CMD_OK;
  printf(
      "The key %s now opens everything that was encrypted with %s.\n"
      "No object was encrypted again, so %s still decrypts its objects: keep that key secret.\n"
      "%s%s`.\n",
      text_of(doc, "moved_to"), name, name,
      flag_of(doc, "managed")
          ? "Remove it with `kofn config unset encryption.keys."
          : "On each host, remove it from encryption.keys and run `kofn reload --drop-key ",
      name);
  return CMD_OK;
}
