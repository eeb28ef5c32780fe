/* migrate.h: the task that moves buckets to another pool (docs/internals/instances.md). */
#ifndef KOFN_STORAGE_MAINTAIN_MIGRATE_MIGRATE_H
#define KOFN_STORAGE_MAINTAIN_MIGRATE_MIGRATE_H

#include "storage/maintain/task/task.h"

extern const struct task_type task_migrate;

#endif
