/* lifecycle.h: the background task that does what the lifecycle rules of buckets say. It also
 * aborts abandoned uploads in buckets of the dialect minio.
 *
 * One loop of a host runs it. A bucket is looked after by the host of the first drive in reach of
 * its register's partition, so hosts agree without talking; where two disagree for a while, both do
 * the same: every deletion is conditional on the object being the one that was judged. */
#ifndef KOFN_SERVER_LIFECYCLE_LIFECYCLE_H
#define KOFN_SERVER_LIFECYCLE_LIFECYCLE_H

#include "server/s3/request/front.h"

#define LIFECYCLE_PERIOD_MS_MIN 1000
#define LIFECYCLE_PERIOD_MS_MAX 3600000

struct lifecycle_stats {
  uint64_t rounds, buckets, looked_at, expired, failed;
};

struct lifecycle;
_must_check_ int lifecycle_start(struct s3 *s3, struct lifecycle **ret_lifecycle);
/* Stops the task. cb runs when nothing is pending and the task is freed. */
void lifecycle_stop(struct lifecycle *l, void (*cb)(void *arg), void *arg);

#endif
