/* walk.h: the lifecycle task's walks through what a list of objects does not show: older versions,
 * lone delete markers and unfinished uploads.
 *
 * A walk runs one operation at a time. The next round finds again whatever fails. */
#ifndef KOFN_SERVER_LIFECYCLE_WALK_H
#define KOFN_SERVER_LIFECYCLE_WALK_H

#include "server/lifecycle/lifecycle.h"

struct s3_lifecycle;

#define LIFECYCLE_ACTOR "kofn:lifecycle" /* the principal of its events */

/* All of it lives until `done`. */
struct lifecycle_walk {
  struct s3 *s3;
  struct object_layer *objects;
  const struct bucket_info *bucket;
  const struct s3_lifecycle *rules; /* may be NULL for the walk through uploads */
  const struct s3_settings *settings;
  uint64_t day_ms;
  const bool *stopping; /* set: `done` comes soon */
  struct lifecycle_stats *stats;
  void (*done)(void *arg);
  void *arg;
};

/* Each of these returns -ENOMEM, or 0 and then calls `done` once, later. */
_must_check_ int lifecycle_versions_start(const struct lifecycle_walk *walk);
_must_check_ int lifecycle_uploads_start(const struct lifecycle_walk *walk);

#endif
