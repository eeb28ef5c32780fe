/* ask.h: what `kofn user`, `key`, `group` and `policy` share. */
#ifndef KOFN_SERVER_CMD_ACCESS_ASK_H
#define KOFN_SERVER_CMD_ACCESS_ASK_H

#include "config/dialect.h"
#include "server/client/answer.h"
#include "server/cmd/cmd.h"

/* Sends a request to /admin/v1/ROUTE, with `name` encoded behind it unless that is NULL, and frees
 * `body`. Returns the answer's document, which the caller frees, or prints the error and returns
 * NULL. It also prints the answer's warnings. */
json_t *access_ask(const struct cmd_args *a, const char *method, const char *route,
                   const char *name, json_t *body);
/* Prints the document as JSON or its status in one line, frees it, and returns the exit status. */
int access_finish(const struct cmd_args *a, json_t *doc, const char *what, const char *name);
/* Sets a field to what was typed. Otherwise it prints a usage error, and returns false. */
bool access_set_text(const struct cmd_args *a, json_t *body, const char *field, const char *text);
/* Reads --dialect, which is DIALECT_UNSET if absent. Otherwise it prints a usage error, and returns
 * false. */
bool access_dialect(const struct cmd_args *a, enum dialect *ret_dialect);
/* These run `enable`, `disable` or `rm`, and `set --dialect`, and return the exit status. */
int access_change(const struct cmd_args *a, const char *route);
int access_change_dialect(const struct cmd_args *a, const char *route);
/* Prints the warnings of an entry or answer to stderr, behind `name` unless that is NULL. */
void access_print_warnings(const json_t *entry, const char *name);
/* Returns an array of the names in the words, which commas may also part. */
json_t *access_names(char *const *words, unsigned count);
/* Prints `before` and the names of an array with commas, or nothing if it is empty. */
void print_names(const char *before, const json_t *names);
/* Warns of each bucket that a key's or a named policy names, and that does not exist. */
void warn_of_missing_buckets(const char *address, const char *policy);

/* client_config.c: checks --for and --endpoint before a key is made. Returns CMD_OK, also without
 * them, or CMD_REFUSED after a printed usage error. */
_must_check_ int client_config_check(const struct cmd_args *a);
/* Prints the configuration alone on standard output, and where it belongs on standard error. */
void client_config_print(const struct cmd_args *a, const char *access_key, const char *secret_key);

#endif
