/* activity.h: what shows that repair is busy with a local drive, although no row is finished. */
#ifndef KOFN_STORAGE_MAINTAIN_TASK_ACTIVITY_H
#define KOFN_STORAGE_MAINTAIN_TASK_ACTIVITY_H

#include "storage/maintain/task/scrub_meter.h"
#include "storage/maintain/task/task.h"

/* The runner allocates each local drive as one of these. */
struct drive_activity {
  struct local_drive local;
  bool worked;                   /* since the last poll */
  bool heals_aside;              /* The running pass succeeds with entries that were set aside. */
  enum heal_reason aside_reason; /* the latest, while entries are set aside */
  bool aside_is_new;             /* The next poll may not show that entry yet. */
  unsigned waiting;              /* fibers that wait for a permit or a ticket */
  uint64_t copied_pages;         /* by the longest run of the present sync */
  struct scrub_meter scrub;
};

static inline struct drive_activity *activity_of(struct local_drive *local) {
  return container_of(local, struct drive_activity, local);
}

/* Works like pace_spend, for the heal or scrub of this drive. */
static inline uint64_t activity_spend(struct local_drive *local, uint64_t bytes) {
  activity_of(local)->worked = true;
  return pace_spend(local->runner, bytes);
}

static inline void activity_note_aside(struct local_drive *local, enum heal_reason reason) {
  struct drive_activity *a = activity_of(local);
  a->aside_reason = (uint8_t)reason;
  a->aside_is_new = true;
  a->heals_aside = false;
}

#endif
