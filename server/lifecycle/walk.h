/* walk.h: the walks of the lifecycle task through what a list of objects does not show:
 * versions below the newest, delete markers that stand alone, and uploads that nobody completed.
 *
 * One operation at a time, as lifecycle.c does; what fails is found again in the next round. */
#ifndef KOFN_SERVER_LIFECYCLE_WALK_H
#define KOFN_SERVER_LIFECYCLE_WALK_H

#include "server/lifecycle/lifecycle.h"

struct s3_lifecycle;

/* All of it lives until `done`. */
struct lifecycle_walk {
  struct s3 *s3;
  struct object_layer *objects;
  const struct bucket_info *bucket;
  const struct s3_lifecycle *rules;
  uint64_t day_ms;
  const bool *stopping; /* set: `done` comes soon */
  struct lifecycle_stats *stats;
  void (*done)(void *arg);
  void *arg;
};

/* 0: `done` runs once, later. -ENOMEM. */
_must_check_ int lifecycle_versions_start(const struct lifecycle_walk *walk);
_must_check_ int lifecycle_uploads_start(const struct lifecycle_walk *walk);

#endif
