/* buckets.c: finishes the deletion or revival of a bucket whose gateway died.
 *
 * Drives that were told DELETING refuse promises, so the others cannot decide their rows of that
 * bucket, and the cluster would never be whole. A drive that waits for such a row therefore has all
 * buckets looked at. That is rare, since the sweep decides any other row within seconds. */
#include "storage/object/bucket/delete.h"
#include "storage/maintain/task/task.h"

#define BUCKETS_AFTER_MS 30000

struct buckets {
  struct walk walk;
  struct bucket_info last;
};

static void buckets_listed(void *arg, int err, const struct bucket_info *found, unsigned count,
                           bool truncated);

static void buckets_next(void *arg, int err, const struct bucket_info *info) {
  struct buckets *b = arg;
  bucket_list_any(b->walk.own->repair->o, slice_str(b->last.name), 1, buckets_listed, b);
}

static void buckets_listed(void *arg, int err, const struct bucket_info *found, unsigned count,
                           bool truncated) {
  struct buckets *b = arg;
  struct repair *r = b->walk.own->repair;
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

void buckets_consider(struct own *own, const struct peer_state *state) {
  const struct census *c = own->repair->census;
  bool heal_waits = own->heal.retry_pause_ms > BUCKETS_AFTER_MS && own->heal.met_undecided;
  if (state->undecided_ms > state->wall_ms - BUCKETS_AFTER_MS && !heal_waits) return;
  for (unsigned d = 0; d < c->o->map->drive_count; d++)
    if (c->o->used[d] && !census_votes(c, d)) return;
  struct buckets *b = walk_new(own, TASK_BUCKETS, sizeof *b);
  own->heal.met_undecided = false;
  if (b) buckets_next(b, 0, NULL);
}
