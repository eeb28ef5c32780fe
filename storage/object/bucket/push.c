/* push.c: see push.h. */
#include "storage/object/bucket/push.h"

#include "storage/object/bucket/change.h"

#define REVIVES_MAX 4

struct push_call {
  struct peer_call call;
  struct bucket_push *push;
  uint16_t drive;
};

struct bucket_push {
  struct object_layer *o;
  const struct placement *placement;
  unsigned pool, need;
  struct fiber_wait *wait; /* NULL once the caller has its result */
  unsigned pending;
  bool have[MAP_DRIVES_MAX];
  bool newer;
  struct env_timer patience;
  struct push_call calls[];
};

static void push_report(struct bucket_push *p, int err) {
  if (!p->wait) return;
  env_timer_stop(p->o->env, &p->patience);
  if (err == 0 && p->wait->result) memcpy(p->wait->result, p->have, sizeof p->have);
  fiber_done(TAKE(p->wait), err);
}

static void push_impatient(struct env_timer *t) {
  push_report(container_of(t, struct bucket_push, patience), 0);
}

static void push_done(struct peer_call *call) {
  struct push_call *pc = container_of(call, struct push_call, call);
  struct bucket_push *p = pc->push;
  int err = call->reply.err;
  peer_call_release(call);
  p->pending--;
  p->have[pc->drive] = err == 0;
  if (err == ERR_PROMISED) p->newer = true;
  bool covered = placement_covered(p->placement, p->pool, p->have, p->need);
  if (p->newer)
    push_report(p, ERR_CONFLICT);
  else if (p->pending == 0)
    push_report(p, covered ? 0 : ERR_UNAVAILABLE);
  else if (covered && p->wait && !p->patience.armed)
    env_timer_start(p->o->env, &p->patience, OBJECT_SUSPECT_MS);
  if (p->pending > 0) return;
  p->o->running--;
  placement_free(p->placement);
  free(p);
}

_waits_ int bucket_push(struct object_layer *o, const struct bucket_row *row, unsigned need,
                        bool *ret_have) {
  const struct pool_holders *pool = &o->holders[row->info.pool];
  struct fiber_wait wait = FIBER_WAIT(ret_have);
  struct bucket_push *p = xcalloc(1, sizeof *p + pool->count * sizeof *p->calls);
  *p = (struct bucket_push){o, placement_hold(o->placement), row->info.pool, need, &wait};
  p->patience.fire = push_impatient;
  p->pending = pool->count;
  o->running++;
  for (unsigned i = 0; i < pool->count; i++) {
    struct push_call *c = &p->calls[i];
    c->push = p;
    c->drive = pool->drives[i];
    c->call.done = push_done;
    c->call.req = (struct peer_request){.verb = PEER_BUCKET,
                                        .pool = (uint8_t)row->info.pool,
                                        .epoch = object_layer_epoch(o, o->peers[c->drive]),
                                        .timeout_ms = o->peer_timeout_ms,
                                        .bucket = row->info.uuid,
                                        .set_bucket.state = row->info.state,
                                        .ver = row->ver};
    peer_send(o->peers[pool->drives[i]], &c->call);
  }
  return fiber_await(&wait, 0);
}

struct revive {
  struct object_layer *o;
  struct bucket_row row;
};

static _waits_ void revive_main(void *arg) {
  struct revive r = *(struct revive *)arg;
  r.o->running++;
  r.row.revived = false;
  if (bucket_push(r.o, &r.row, r.o->map->pools[r.row.info.pool].n, nullptr) == 0)
    bucket_row_swap(r.o, &r.row, ROW_PUT); /* After a failure the next look-up tries again. */
  r.o->reviving--;
  r.o->running--;
}

void bucket_revive(struct object_layer *o, const struct bucket_row *row) {
  if (o->reviving == REVIVES_MAX) return;
  o->reviving++;
  if (fiber_start(o->env, nullptr, "revive bucket", revive_main, &(struct revive){o, *row}) < 0)
    o->reviving--;
}
