/* purge.h: the task that drops tombstones, marks and ends of uploads (docs/internals/repair.md). */
#ifndef KOFN_STORAGE_MAINTAIN_PURGE_PURGE_H
#define KOFN_STORAGE_MAINTAIN_PURGE_PURGE_H

#include "storage/maintain/task/walk.h"

extern const struct task_type task_purge;

#endif
