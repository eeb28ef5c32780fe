/* commands.h: the verbs of `kofn bucket` that manage a bucket and what it holds. */
#ifndef KOFN_SERVER_CMD_BUCKET_COMMANDS_H
#define KOFN_SERVER_CMD_BUCKET_COMMANDS_H

#include "server/cmd/cmd.h"

cmd_fn cmd_bucket_list, cmd_bucket_info, cmd_bucket_create, cmd_bucket_remove; /* manage.c */
cmd_fn cmd_bucket_set;                                                         /* manage.c */
cmd_fn cmd_bucket_restore;                                                     /* restore.c */

/* Sends a request about the bucket of the command line. `route` follows /admin/v1/buckets, and ends
 * with ? or &. Returns the exit status, and has printed the reason unless that is CMD_OK. Only then
 * does the caller own *ret_doc. */
_must_check_ int bucket_request(const struct cmd_args *a, const char *method, const char *route,
                                json_t **ret_doc);

#endif
