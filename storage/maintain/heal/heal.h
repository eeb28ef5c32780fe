/* heal.h: the tasks that bring back the rows and chunks that a drive lacks
 * (docs/internals/repair.md). */
#ifndef KOFN_STORAGE_MAINTAIN_HEAL_HEAL_H
#define KOFN_STORAGE_MAINTAIN_HEAL_HEAL_H

#include "storage/maintain/state/pools.h"
#include "storage/maintain/task/activity.h"
#include "storage/maintain/task/walk.h"
#include "storage/protocol/wire/disk_order.h"

extern const struct task_type task_sync, task_heal, task_scrub, task_buckets;

/* Starts the fiber that resolves the undecided rows of the local drives. One loop of each host has
 * it. `group` may be NULL. */
_must_check_ int sweep_start(struct object_layer *o, struct fiber_group *group);

/* The rest is for the files of this folder. */

struct heal_task {
  struct task task;
  uint64_t added, heard; /* what the poll said when the last run began */
  unsigned worst;        /* the most slots that an entry missed then */
  unsigned retries;
  uint64_t retry_ms, retry_pause_ms; /* for the entries that were set aside */
  bool met_undecided;                /* an entry has had to wait for a write to be decided */
};
static inline struct heal_task *heal_task_of(const struct local_drive *local) {
  return container_of(task_of(local, &task_heal), struct heal_task, task);
}

/* Counts a damaged chunk at once, because a repeat of the page would find it queued or healed. */
_waits_ void scrub_note_damage(struct local_drive *local);
/* Makes the drive's next scrub list the buckets again. */
void scrub_forget_pools(const struct local_drive *local);

/* Returns the ticket for work at some `slots` of a row that lacks the slots `missing`. */
struct share_ticket heal_ticket(const struct object_layer *o, const struct key_place *place,
                                enum permit kind, uint32_t missing, uint32_t slots);

enum heal_role {
  ROLE_ROW,   /* another drive's queue names this one; a chunk file is left to ROLE_CHUNK */
  ROLE_CHUNK, /* its own queue does */
  ROLE_SCRUB, /* the scrub has come to this row, with these SCRUB_ flags */
};
/* Heals the current entry of a walk, in a fiber of that walk. */
_waits_ void row_heal_spawn(struct walk *w, const struct peer_work *e, enum heal_role role,
                            unsigned scrub_flags);

#endif
