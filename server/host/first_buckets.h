/* first_buckets.h: makes the buckets of the configuration that do not exist.
 *
 *   find root -> make all buckets side by side -> set host.buckets_made
 *
 * It tries again each second until all are there. A bucket that exists stays as it is. With
 * server.dialect minio, the log then warns of the buckets that have no dialect. */
#ifndef KOFN_SERVER_HOST_FIRST_BUCKETS_H
#define KOFN_SERVER_HOST_FIRST_BUCKETS_H

#include "server/host/host.h"

/* Leaves *ret_task as it is if there is nothing to do. */
_must_check_ int first_buckets_start(struct worker *w, struct first_buckets **ret_task);
/* Begins no further step. Once the task is not busy, the caller frees it with free. Both calls
 * accept NULL. */
void first_buckets_stop(struct first_buckets *task);
bool first_buckets_busy(const struct first_buckets *task);

#endif
