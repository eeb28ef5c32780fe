/* first_buckets.h: makes the buckets of the configuration that do not exist.
 *
 *   find root -> make all buckets side by side -> set host.buckets_made
 *
 * It tries again each second until all are there. A bucket that exists stays as it is. With
 * server.dialect minio, the log then warns of the buckets that have no dialect. */
#ifndef KOFN_SERVER_HOST_FIRST_BUCKETS_H
#define KOFN_SERVER_HOST_FIRST_BUCKETS_H

#include "server/host/host.h"

/* Runs as a fiber of worker 0. */
_waits_ void first_buckets_make(void *worker);

#endif
