/* rebalance.h: the tasks that move slots from drive to drive (docs/internals/moves.md). */
#ifndef KOFN_STORAGE_MAINTAIN_REBALANCE_REBALANCE_H
#define KOFN_STORAGE_MAINTAIN_REBALANCE_REBALANCE_H

#include "storage/maintain/task/task.h"

extern const struct task_type task_first_plan, task_rebalance, task_evict;

/* Returns whether every drive with a slot in the pool votes. */
bool pool_votes(const struct runner *r, unsigned pool);
/* Returns the first drive that votes, whose host is the mover, or NULL. */
const struct peer *mover_drive(const struct runner *r);

#endif
