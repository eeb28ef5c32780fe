/* server.h: what `kofn server` and `kofn minio check` share. */
#ifndef KOFN_SERVER_CMD_SERVER_SERVER_H
#define KOFN_SERVER_CMD_SERVER_SERVER_H

#include "server/cmd/cmd.h"
#include "server/minio/move/move.h"

/* server.c: is `kofn server`. With a directory for the drives of a trial, it ends in the call below
 * instead of serving. */
_must_check_ int server_main(const struct cmd_args *a, const char *trial_dir);
/* minio.c: prints what a start would do, and returns the exit status. */
_must_check_ int minio_check_print(struct move *m);

#endif
