/* first_plan.c: gives the drives of a new cluster their shares by size
 * (docs/internals/protocol.md 10).
 *
 *   all drives vote -> their sizes -> assign the slots, on a CPU thread -> layout 1
 *
 * The first table cannot depend on sizes, because a host without drives must be able to compute it
 * again. So the mover does once what an apply of the unchanged file would, and ordinary tranches
 * follow. With drives of one size there is nothing to do. */
#include "config/base/log.h"
#include "storage/await/layout.h"
#include "storage/maintain/rebalance/rebalance.h"
#include "storage/protocol/assign.h"

struct first_plan {
  struct task task;
  bool done;
  const struct cluster_map *map;
  struct placement *next;
  bool told; /* The file gives a size, which the layout must keep. */
};

static int first_plan_assign(void *arg) {
  struct first_plan *f = arg;
  return assign_all(f->map, f->next);
}

/* Notes the sizes in the next layout, and returns whether they can make a difference. */
static bool first_plan_weigh(struct first_plan *f) {
  const struct runner *r = f->task.runner;
  struct placed_drive *placed = f->next->drives;
  bool differ = false;
  for (unsigned d = 0; d < f->map->drive_count; d++) {
    const uint64_t told = r->options.first_sizes[d];
    const uint64_t bytes = told ? told : r->poll->drives[d].state.total_bytes;
    placed[d].size_mib = (uint32_t)MIN(bytes >> 20, UINT32_MAX);
    f->told = f->told || told;
    differ = differ || placed[d].size_mib != placed[0].size_mib;
  }
  return differ || f->told;
}

static bool first_plan_is_due(struct task *task, const struct peer_state *unused) {
  const struct first_plan *f = container_of(task, struct first_plan, task);
  const struct runner *r = task->runner;
  if (!r->options.first_sizes || f->done || r->o->placement->number) return false;
  for (unsigned d = 0; d < r->o->map->drive_count; d++)
    if (!state_poll_votes(r->poll, d)) return false;
  return mover_drive(r)->local;
}

static _waits_ struct task_result first_plan_run(struct task *task,
                                                 const struct peer_state *unused) {
  struct first_plan *f = container_of(task, struct first_plan, task);
  struct object_layer *o = task->runner->o;
  f->map = o->map;
  f->next = layout_next(o->placement);
  if (!f->next) return task_result_of(-ENOMEM);
  int err = first_plan_weigh(f) ? await_work(first_plan_assign, f, PLACEMENT_BYTES_MAX) : 0;
  if (err == 0 && (f->told || layout_slots_left(f->next)))
    err = fiber_cancelled() ? ERR_SHUTDOWN : await_layout_change(o, f->next);
  f->done = err == 0;
  if (f->done && layout_slots_left(f->next))
    log_info("move", "first start: the drives differ in size, and get their shares accordingly");
  placement_free(TAKE(f->next));
  return task_result_of(err);
}

const struct task_type task_first_plan = {.name = "first plan",
                                          .scope = TASK_OF_HOST,
                                          .size = sizeof(struct first_plan),
                                          .is_due = first_plan_is_due,
                                          .run = first_plan_run};
