/* lifecycle.h: the background task that does what the lifecycle rules of buckets say. It also
 * aborts abandoned uploads in buckets of the dialect minio.
 *
 * One loop of a host runs it. A bucket is looked after by the host of the first drive in reach of
 * its register's partition, so hosts agree without talking; where two disagree for a while, both do
 * the same: every deletion is conditional on the object being the one that was judged. */
#ifndef KOFN_SERVER_LIFECYCLE_LIFECYCLE_H
#define KOFN_SERVER_LIFECYCLE_LIFECYCLE_H

#include "storage/protocol/wire/work_report.h"

struct s3;

struct lifecycle {
  struct s3 *s3;
  /* The rest is private. A round fails if a pass over a bucket has errors and deletes nothing. */
  bool has_rules; /* in the last round */
  unsigned failed_rounds;
  uint64_t failing_since_ms, doubt_since_ms;
  char cause[WORK_WORDS_BYTES_MAX];
};

/* The task is a fiber, which runs until fibers_stop. */
_must_check_ int lifecycle_start(struct lifecycle *l, struct s3 *s3);
/* Says for how long the rules have not been applied. The caller asks every few seconds. */
struct work_stall lifecycle_stall(struct lifecycle *l);

#endif
