/* mc.h: the `mc` of the image kofn:minio, with the commands that init jobs and health checks use.
 *
 *   command line -> row of mc.c -> alias.c opens the store -> requests to S3 or MinIO's admin API
 *
 * Any other command or flag fails before a request is sent. As with MinIO's client, every failure
 * exits with 1. No message repeats an argument that could be a secret. */
#ifndef KOFN_SERVER_MINIO_MC_MC_H
#define KOFN_SERVER_MINIO_MC_MC_H

/* Takes the arguments after `mc`, and returns the exit status. */
int mc_main(int argc, char **argv);

#endif
