/* lifecycle.h: the background task that does what the lifecycle rules of buckets say. It also
 * aborts abandoned uploads in buckets of the dialect minio.
 *
 * One loop of a host runs it. A bucket is looked after by the host of the first drive in reach of
 * its register's partition, so hosts agree without talking; where two disagree for a while, both do
 * the same: every deletion is conditional on the object being the one that was judged. */
#ifndef KOFN_SERVER_LIFECYCLE_LIFECYCLE_H
#define KOFN_SERVER_LIFECYCLE_LIFECYCLE_H

#include "server/s3/request/front.h"

/* The task is a fiber, which runs until fibers_stop. */
_must_check_ int lifecycle_start(struct s3 *s3);

#endif
