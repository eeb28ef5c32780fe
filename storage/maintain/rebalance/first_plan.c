/* first_plan.c: gives the drives of a new cluster their shares by size (docs/protocol.md 10).
 *
 *   all drives vote -> their sizes -> assign the slots, on a CPU thread -> layout 1
 *
 * The first table cannot depend on sizes, because a host without drives must be able to compute it
 * again. So the mover does once what an apply of the unchanged file would, and ordinary tranches
 * follow. With drives of one size there is nothing to do. */
#include "config/base/err.h"
#include "config/base/log.h"
#include "storage/maintain/rebalance/rebalance.h"
#include "storage/object/doc/layout.h"
#include "storage/protocol/assign.h"

struct first_plan {
  struct task task;
  bool done;
  struct env_work work;
  const struct cluster_map *map;
  struct placement *next;
  bool told; /* The file gives a size, which the layout must keep. */
  int err;
};

static void first_plan_end(void *arg, int err) {
  struct first_plan *f = arg;
  f->done = err == 0;
  if (f->done && layout_slots_left(f->next))
    log_info("move", "first start: the drives differ in size, and get their shares accordingly");
  placement_free(TAKE(f->next));
  task_end(&f->task, (struct task_result){0, err < 0, err < 0 ? err_words(err) : NULL}, 0);
}

static void first_plan_assign(struct env_work *work) {
  struct first_plan *f = container_of(work, struct first_plan, work);
  f->err = assign_all(f->map, f->next);
}

static void first_plan_assigned(struct env_work *work) {
  struct first_plan *f = container_of(work, struct first_plan, work);
  struct runner *r = f->task.runner;
  const bool stores = f->err == 0 && (f->told || layout_slots_left(f->next));
  if (stores)
    f->err = r->stopping ? ERR_SHUTDOWN : layout_change_start(r->o, f->next, first_plan_end, f);
  if (!stores || f->err < 0) first_plan_end(f, f->err);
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

static void first_plan_consider(struct task *task, const struct peer_state *unused) {
  struct first_plan *f = container_of(task, struct first_plan, task);
  const struct runner *r = task->runner;
  if (!r->options.first_sizes || f->done || task->running || r->o->placement->number) return;
  f->map = r->o->map;
  for (unsigned d = 0; d < f->map->drive_count; d++)
    if (!state_poll_votes(r->poll, d)) return;
  if (!mover_drive(r)->local || !(f->next = layout_next(r->o->placement))) return;
  task_begin(task);
  f->work =
      (struct env_work){first_plan_assign, first_plan_assigned, .cost_bytes = PLACEMENT_BYTES_MAX};
  if (first_plan_weigh(f))
    env_work(r->o->env, &f->work);
  else
    first_plan_end(f, 0);
}

const struct task_type task_first_plan = {.name = "first plan",
                                          .scope = TASK_OF_HOST,
                                          .size = sizeof(struct first_plan),
                                          .consider = first_plan_consider};
