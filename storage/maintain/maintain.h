/* maintain.h: the background work that keeps objects protected (docs/internals/repair.md).
 *
 * Each host works for its own drives alone, and maintain.c lists the tasks. All progress is stored
 * on the drives, so the work goes on after any crash. */
#ifndef KOFN_STORAGE_MAINTAIN_MAINTAIN_H
#define KOFN_STORAGE_MAINTAIN_MAINTAIN_H

#include "storage/maintain/task/task.h"

/* Calls runner_start with all tasks. */
_must_check_ int maintenance_start(struct object_layer *o, const struct runner_options *options,
                                   struct runner **ret_runner);

#endif
