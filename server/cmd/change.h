/* change.h: a command reads the configuration that the cluster keeps, edits it, and gives it back.
 *
 * The functions that return int have printed their errors, and return an exit status. */
#ifndef KOFN_SERVER_CMD_CHANGE_H
#define KOFN_SERVER_CMD_CHANGE_H

#include "server/cmd/cmd.h"

struct change {
  const struct cmd_args *a;
  json_t *before; /* the host's answer */
  json_t *fields; /* a copy to edit (server/managed/tree.h) */
};
void change_free(struct change *c);

_must_check_ int change_begin(struct change *c);
/* Takes over `value`. */
_must_check_ int change_put(struct change *c, const char *path, json_t *value);
/* Sets a field as an operator has typed it. A file is read, unless --keep-paths is given. */
_must_check_ int change_set(struct change *c, const char *path, const char *text);
/* Has all hosts check and take the edited fields, and says what each has done. */
_must_check_ int change_commit(const struct change *c);
/* Prints a result of tree_diff, and returns false if it is empty. */
bool change_diff_print(FILE *out, json_t *diff);

#define SECRET_HEX_BYTES 65
void secret_draw(char out[SECRET_HEX_BYTES]);
static inline int cmd_refuse(const struct config_error *e) {
  return cmd_fail(CAUSE_REFUSED, "kofn: %s", e->text);
}

cmd_fn cmd_config_get, cmd_config_set;

#endif
