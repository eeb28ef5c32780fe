/* space.h: what takes a bucket's space, for `kofn bucket info`. */
#ifndef KOFN_SERVER_CMD_BUCKET_SPACE_H
#define KOFN_SERVER_CMD_BUCKET_SPACE_H

#include "server/client/answer.h"
#include "server/cmd/cmd.h"

/* Adds `space` to the bucket's entry. Returns the exit status. */
int bucket_space_add(const struct cmd_args *a, json_t *bucket);
void bucket_space_print(const json_t *bucket);
/* Counts and prints all that begins with --prefix, and returns the exit status. */
int bucket_prefix_info(const struct cmd_args *a, json_t *bucket);

#endif
