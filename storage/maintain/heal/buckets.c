/* buckets.c: finishes the deletion or revival of a bucket whose gateway died.
 *
 * Drives that were told DELETING refuse promises, so the others cannot decide their rows of that
 * bucket, and the cluster would never be whole. A drive that waits for such a row therefore has all
 * buckets looked at. That is rare, since the sweep decides any other row within seconds. */
#include "storage/maintain/heal/heal.h"
#include "storage/object/bucket/delete.h"

#define BUCKETS_AFTER_MS 30000

struct buckets {
  struct walk walk;
  struct bucket_info last;
};

static void buckets_listed(void *arg, int err, const struct bucket_info *found, unsigned count,
                           bool truncated);

static void buckets_next(void *arg, int err, const struct bucket_info *info) {
  struct buckets *b = arg;
  bucket_list_any(b->walk.local->runner->o, slice_str(b->last.name), 1, buckets_listed, b);
}

static void buckets_listed(void *arg, int err, const struct bucket_info *found, unsigned count,
                           bool truncated) {
  struct buckets *b = arg;
  struct runner *r = b->walk.local->runner;
  if (count == 0 || r->stopping) {
    walk_end(&b->walk, BUCKETS_AFTER_MS);
    return;
  }
  b->last = found[0];
  if (b->last.state == BUCKET_DELETING)
    bucket_delete_resume(r->o, slice_str(b->last.name), buckets_next, b);
  else /* The look-up tells the drives of a revival that they have missed. */
    bucket_lookup_anew(r->o, slice_str(b->last.name), buckets_next, b);
}

static void buckets_consider(struct task *task, const struct peer_state *state) {
  struct heal_task *heal = heal_task_of(task->local);
  const struct state_poll *c = task->runner->poll;
  bool heal_waits = heal->retry_pause_ms > BUCKETS_AFTER_MS && heal->met_undecided;
  if (state->undecided_ms > state->wall_ms - BUCKETS_AFTER_MS && !heal_waits) return;
  for (unsigned d = 0; d < c->o->map->drive_count; d++)
    if (c->o->used[d] && !state_poll_votes(c, d)) return;
  struct buckets *b = walk_new(task, sizeof *b);
  heal->met_undecided = false;
  if (b) buckets_next(b, 0, NULL);
}

const struct task_type task_buckets = {.name = "buckets",
                                       .backs_off = true,
                                       .size = sizeof(struct task),
                                       .consider = buckets_consider};
