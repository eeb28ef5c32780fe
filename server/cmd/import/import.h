/* import.h: `kofn import`. */
#ifndef KOFN_SERVER_CMD_IMPORT_IMPORT_H
#define KOFN_SERVER_CMD_IMPORT_IMPORT_H

#include "server/cmd/cmd.h"
#include "server/import/import.h"

cmd_fn cmd_import;

/* Also serves `kofn site restore`. Returns CMD_OK, or CMD_REFUSED after a printed usage error. The
 * caller frees ret_options->buckets. */
_must_check_ int cmd_import_options_read(const struct cmd_args *a,
                                         struct import_options *ret_options);

/* The document of --json. Its hooks print the findings at once, and keep the rest for its end. */
struct cmd_document {
  struct import_hooks hooks;
  FILE *out;
  json_t *buckets, *changes;
  json_t *configuration; /* NULL until it is known */
  bool has_begun;
};
struct cmd_document cmd_document_new(FILE *out);
/* `more` has further members, or is NULL. */
void cmd_document_end(struct cmd_document *d, const struct import_result *r, json_t *more,
                      int status);
void cmd_document_free(struct cmd_document *d);

#endif
