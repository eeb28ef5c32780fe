/* sweep.c: finds undecided rows and has them resolved (docs/internals/protocol.md 6).
 *
 *   every SWEEP_PERIOD_MS (and jitter), for each local drive, a page at a time:
 *     UNDECIDED -> keys -> object_resolve, SWEEP_RESOLVES_MAX at a time -> next page, next drive
 *
 * The hosts of all N drives find such a key. The host of the first slot whose drive is up acts at
 * once, and the others act if the key stays undecided for SWEEP_ANY_HOST_MS. A key that cannot be
 * decided now is found again in the next round. */
#include "storage/maintain/heal/heal.h"

#define SWEEP_FIRST_MS 1000 /* the peers' connections come up first */
#define SWEEP_PERIOD_MS 2000
#define SWEEP_AGE_MS 5000 /* docs/internals/protocol.md 6 */
#define SWEEP_ANY_HOST_MS 15000
#define SWEEP_KEYS_MAX 64
#define SWEEP_RESOLVES_MAX 4

struct sweep {
  struct object_layer *o;
  uint64_t started_ms;
  bool first_round;
  struct peer_key_entry entry; /* for the resolver that is about to start */
};

/* Returns whether this host should resolve the key now. Safety does not depend on it. */
static bool sweep_is_ours(const struct sweep *w, unsigned drive, const struct peer_key_entry *e) {
  if (e->pool >= w->o->map->pool_count) return false;
  const unsigned partition = placement_partition(&e->bucket, e->key);
  if (placement_slot_of(w->o->placement, e->pool, partition, drive) < 0) return false;
  const bool overdue =
      MUTANT(SWEEP_BY_DATE)
          ? (e->ver.hlc >> VERSION_HLC_SHIFT) + SWEEP_ANY_HOST_MS < env_wall_ms(w->o->env)
          : e->age_ms > SWEEP_ANY_HOST_MS;
  if (w->first_round || overdue) return true;
  struct key_place place = object_layer_place(w->o, e->pool, &e->bucket, e->key);
  for (unsigned i = 0; i < place.n; i++)
    if (place.peers[i]->up && !place.peers[i]->suspect) return place.peers[i]->local;
  return true;
}

static _waits_ void sweep_resolve(void *arg) {
  const struct sweep *w = arg;
  const struct peer_key_entry e = w->entry;
  const struct id128 *op_id = id128_is_zero(&e.op_id) ? nullptr : &e.op_id;
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  if (fiber_cancelled()) return;
  fiber_await(&wait,
              object_resolve_start(w->o, e.pool, &e.bucket, e.key, op_id, fiber_done, &wait));
}

/* Returns the cursor of the next page, which is empty after the last. */
static _waits_ struct slice sweep_page(struct sweep *w, unsigned drive, struct slice body) {
  struct byte_reader page = byte_reader_of(body);
  struct fiber_group resolvers = {0};
  struct slice previous = {0};
  int more;
  while ((more = peer_keys_next(&page, &w->entry)) > 0) {
    if (!sweep_is_ours(w, drive, &w->entry)) continue;
    /* Two resolvers of one key would refuse each other's promises. */
    if (slice_eq(w->entry.key, previous)) fiber_join(&resolvers);
    previous = w->entry.key;
    fiber_spawn(&resolvers, SWEEP_RESOLVES_MAX, sweep_resolve, w);
  }
  fiber_join(&resolvers);
  const struct slice cursor = peer_keys_cursor(&page);
  return more < 0 || page.failed ? (struct slice){0} : cursor;
}

static _waits_ void sweep_drive(struct sweep *w, unsigned drive) {
  struct object_layer *o = w->o;
  _cleanup_(peer_call_release) struct peer_call call = {
      {.verb = PEER_UNDECIDED, .timeout_ms = o->peer_timeout_ms, .keys.limit = SWEEP_KEYS_MAX}};
  do {
    [[maybe_unused]] _cleanup_(peer_call_release) struct peer_call previous =
        call; /* has the cursor */
    /* The first round takes what an earlier run of this host left, not PUTs that go on now. */
    call.req.keys.age_ms = w->first_round ? env_now_ms(o->env) - w->started_ms : SWEEP_AGE_MS;
    call.req.epoch = o->placement->epoch;
    if (await_peer(o->peers[drive], &call) < 0) return;
    call.req.keys.cursor = sweep_page(w, drive, reply_body(&call));
  } while (call.req.keys.cursor.len && !fiber_cancelled());
}

static _waits_ void sweep_main(void *arg) {
  struct object_layer *o = arg;
  struct sweep w = {o, env_now_ms(o->env), .first_round = true};
  for (uint64_t pause_ms = SWEEP_FIRST_MS, jitter; fiber_sleep(pause_ms) == 0;) {
    for (unsigned d = 0; d < o->map->drive_count && !fiber_cancelled(); d++)
      if (o->peers[d]->local) sweep_drive(&w, d);
    w.first_round = false;
    env_random(o->env, &jitter, sizeof jitter);
    pause_ms = SWEEP_PERIOD_MS + jitter % (SWEEP_PERIOD_MS / 2);
  }
}

int sweep_start(struct object_layer *o, struct fiber_group *group) {
  return fiber_start(o->env, group, "sweep", sweep_main, o);
}
