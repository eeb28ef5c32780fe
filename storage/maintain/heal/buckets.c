/* buckets.c: finishes the deletion or revival of a bucket whose gateway died.
 *
 * Drives that were told DELETING refuse promises, so the others cannot decide their rows of that
 * bucket, and the cluster would never be whole. A drive that waits for such a row therefore has all
 * buckets looked at. That is rare, since the sweep decides any other row within seconds. */
#include "storage/maintain/heal/heal.h"
#include "storage/object/bucket/delete.h"

#define BUCKETS_AFTER_MS 30000

static bool buckets_is_due(struct task *task, const struct peer_state *state) {
  const struct heal_task *heal = heal_task_of(task->local);
  const struct state_poll *c = task->runner->poll;
  bool heal_waits = heal->retry_pause_ms > BUCKETS_AFTER_MS && heal->met_undecided;
  if (state->undecided_ms > state->wall_ms - BUCKETS_AFTER_MS && !heal_waits) return false;
  for (unsigned d = 0; d < c->o->map->drive_count; d++)
    if (c->o->used[d] && !state_poll_votes(c, d)) return false;
  return true;
}

static _waits_ struct task_result buckets_run(struct task *task, const struct peer_state *state) {
  struct object_layer *o = task->runner->o;
  _cleanup_(iter_free) struct iter it = {o, .page_items = 1, .with_deleting = true};
  heal_task_of(task->local)->met_undecided = false;
  for (const struct bucket_info *b; (b = iter_next_bucket(&it));) {
    if (b->state == BUCKET_DELETING)
      bucket_delete_resume(o, b);
    else /* The look-up tells the drives of a revival that they have missed. */
      await_bucket_lookup_anew(o, slice_str(b->name), nullptr);
  }
  return (struct task_result){.rest_ms = BUCKETS_AFTER_MS};
}

const struct task_type task_buckets = {.name = "buckets",
                                       .backs_off = true,
                                       .size = sizeof(struct task),
                                       .is_due = buckets_is_due,
                                       .run = buckets_run};
