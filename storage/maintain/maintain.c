/* maintain.c: the table of tasks (see maintain.h). */
#include "storage/maintain/maintain.h"

#include "storage/maintain/heal/heal.h"
#include "storage/maintain/migrate/migrate.h"
#include "storage/maintain/purge/purge.h"
#include "storage/maintain/rebalance/rebalance.h"

static const struct task_type *const tasks[] = {
    &task_sync,       /* A drive copies the rows of slots that it has gained or lost. */
    &task_evict,      /* It drops the rows of the slots that it has given away. */
    &task_heal,       /* It gets the rows and chunks for which a queue names it. */
    &task_scrub,      /* It reads its chunks again, and compares its rows with the other holders. */
    &task_purge,      /* It drops the tombstones, marks and ends that nothing needs any more. */
    &task_buckets,    /* It finishes the deletion of a bucket whose gateway died. */
    &task_first_plan, /* One host of a new cluster plans for the sizes of the drives. */
    &task_rebalance,  /* One host moves slots until the layout has reached its target. */
    &task_migrate,    /* The same host moves buckets to other pools. */
    nullptr,
};

int maintenance_start(struct object_layer *o, const struct runner_options *options,
                      struct runner **ret_runner) {
  return runner_start(o, options, tasks, ret_runner);
}
