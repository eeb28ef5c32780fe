/* deliver.c: delays a PUT's success until each chunk is at its slot's present drive, if a move has
 * overtaken the row (docs/internals/moves.md); see put.h.
 *
 *   READ: is this layout current? -> VERIFY: has the new drive the chunk? -> copy it -> READ ...
 *
 * The row is chosen already, and nothing here is a vote. A silent drive is left to heal, as after
 * any PUT. */
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/put/put.h"
#include "storage/object/quorum/rebuild.h"
#include "storage/object/quorum/settle.h"

#define DELIVER_TICK_MS 50
#define DELIVER_READS_MAX 200 /* A count, because this gateway may stall again. */
#define DELIVER_COPIES_MAX 4  /* Heal may stage the same chunk, and then both fail. */

struct put_delivery {
  struct object_put *put; /* Its `follow.delivery` is NULL once it has answered. */
  uint32_t todo;          /* The first of these slots is in progress. */
  uint32_t failed;
  unsigned reads, copies;
  bool busy;
  struct key_place place; /* by the present layout */
  struct peer_call call;
  struct rebuild *rebuild;
  bool rebuilding;
  struct env_timer tick;
};

static void deliver_next(struct put_delivery *d);

static unsigned deliver_slot(const struct put_delivery *d) {
  return slots_first(d->todo);
}

static bool deliver_is_wanted(const struct put_delivery *d) {
  return d->put->follow.delivery == d;
}

static struct key_place put_present_place(const struct object_put *put) {
  struct key_place place =
      object_layer_place(put->o, put->place.pool, &put->place.bucket, put->args.key);
  place.background = put->place.background;
  return place;
}

static void deliver_slot_end(struct put_delivery *d, bool failed) {
  const uint32_t bit = 1u << deliver_slot(d);
  if (failed) d->failed |= bit;
  d->todo &= ~bit;
  d->copies = 0;
  deliver_next(d);
}

static struct peer_request *deliver_request(struct put_delivery *d, enum peer_verb verb,
                                            void (*done)(struct peer_call *call)) {
  const struct accept *a = &d->put->accept.round;
  d->call = (struct peer_call){.done = done};
  object_layer_request(a->o, &d->place, deliver_slot(d), a->key, verb, &d->call);
  if (verb != PEER_READ) d->call.req.row = slice_of(a->bytes, a->bytes_len);
  return &d->call.req;
}

static void deliver_send(struct put_delivery *d) {
  d->busy = true;
  peer_send(d->place.peers[deliver_slot(d)], &d->call);
}

static struct put_delivery *deliver_replied(struct peer_call *call) {
  struct put_delivery *d = container_of(call, struct put_delivery, call);
  peer_call_release(call);
  d->busy = false;
  return d;
}

static void deliver_stored(struct peer_call *call) {
  struct put_delivery *d = deliver_replied(call);
  rebuild_discard(d->rebuild);
  rebuild_close(TAKE(d->rebuild));
  deliver_next(d);
}

static void deliver_copied(void *arg, int err, uint32_t ready) {
  struct put_delivery *d = arg;
  const struct row *row = &d->put->accept.round.row;
  d->busy = d->rebuilding = false;
  if (err < 0) {
    rebuild_close(TAKE(d->rebuild));
    return; /* The next tick tries again. */
  }
  struct peer_request *req = deliver_request(d, PEER_ACCEPT, deliver_stored);
  req->epoch &= ~(uint64_t)UINT32_MAX; /* The drive refuses the row, and keeps the chunk. */
  req->ver = row->ver;
  req->accept = (struct accept_request){.data_id = row->data_id, .profile = row->profile};
  unsigned count;
  const struct peer_unit *units = rebuild_units(d->rebuild, slots_first(ready), &count);
  for (unsigned i = 0; i < count; i++) req->units[req->unit_count++] = units[i];
  deliver_send(d);
}

static void deliver_copy(struct put_delivery *d) {
  const struct accept *a = &d->put->accept.round;
  const unsigned slot = deliver_slot(d);
  const struct rebuild_args args = {.place = &d->place,
                                    .key = a->key,
                                    .row = &a->row,
                                    .healthy = a->acked,
                                    .want = 1u << slot,
                                    .cb = deliver_copied,
                                    .arg = d};
  /* The rebuild reads from the place as it was at its start, and stages at the present one. */
  struct peer *to = d->place.peers[slot];
  d->place.peers[slot] = a->place->peers[slot];
  d->busy = d->rebuilding = rebuild_start(a->o, &args, &d->rebuild) == 0;
  d->place.peers[slot] = to;
}

static void deliver_verified(struct peer_call *call) {
  struct put_delivery *d = deliver_replied(call);
  const bool lacks = call->reply.err == ERR_NOT_FOUND || call->reply.err == ERR_CORRUPT;
  if (lacks && deliver_is_wanted(d) && d->copies++ < DELIVER_COPIES_MAX)
    deliver_copy(d);
  else
    deliver_slot_end(d, lacks);
}

static void deliver_read(struct peer_call *call) {
  struct put_delivery *d = deliver_replied(call);
  const unsigned slot = deliver_slot(d);
  const int err = call->reply.err;
  if (err == ERR_STALE_EPOCH) { /* The newer layout is on its way, and the next tick asks again. */
    if (++d->reads >= DELIVER_READS_MAX) deliver_slot_end(d, true);
  } else if ((err == 0 || err == ERR_NO_VOTE) && deliver_is_wanted(d) &&
             d->place.peers[slot] != d->put->place.peers[slot]) {
    (void)deliver_request(d, PEER_VERIFY, deliver_verified);
    deliver_send(d);
  } else {
    deliver_slot_end(d, false);
  }
}

/* The first COMMIT may have come from a retired tranche. A later tranche waits for a chunk without
 * a row only if the heal queues have it. */
static void deliver_answer(struct put_delivery *d) {
  struct object_put *put = d->put;
  const struct accept *a = &put->accept.round;
  const struct key_place place = put_present_place(put);
  if (accept_chosen(a) && !a->superseded)
    commit_send(a->o, &place, a->key, &a->row.ver, slots_all(place.n) & ~a->acked, a->acked);
  put->follow.delivery = NULL;
  const bool safe = !d->failed || object_layer_has_spare(a->o, &place, slots_count(a->acked));
  put_report(put, safe ? 0 : ERR_UNKNOWN_OUTCOME);
}

static void deliver_next(struct put_delivery *d) {
  struct object_put *put = d->put;
  if (deliver_is_wanted(d) && d->todo) {
    d->place = put_present_place(put);
    (void)deliver_request(d, PEER_READ, deliver_read);
    deliver_send(d);
    return;
  }
  if (deliver_is_wanted(d)) deliver_answer(d);
  env_timer_stop(put->env, &d->tick);
  free(d);
  put_unref_advance(put);
}

/* The answer does not wait for a cancelled call, which lasts as long as a local drive hangs. */
static void deliver_tick(struct env_timer *t) {
  struct put_delivery *d = container_of(t, struct put_delivery, tick);
  struct object_put *put = d->put;
  const unsigned slot = deliver_slot(d);
  env_timer_start(put->env, t, DELIVER_TICK_MS);
  if (deliver_is_wanted(d) &&
      (put->cancelled || peer_pause_is_over(d->place.peers[slot], env_now_ms(put->env)))) {
    d->failed |= put->cancelled ? d->todo : d->todo & ~(1u << slot);
    if (d->rebuilding)
      rebuild_cancel(d->rebuild);
    else if (d->busy)
      peer_cancel(&d->call);
    deliver_answer(d);
  }
  if (!d->busy) deliver_next(d);
}

/* Returns the slots without the row that have moved, or whose refusal says that they may have. */
static uint32_t put_overtaken_slots(const struct object_put *put) {
  const struct accept *a = &put->accept.round;
  const uint32_t missing = put->live & ~a->acked;
  if (!missing || !a->slots || !row_has_data(&a->row) || put->place.pool == MAP_POOL_SYSTEM)
    return 0;
  const struct key_place now = put_present_place(put);
  uint32_t slots = 0;
  slots_foreach(i, missing) {
    const bool hint = (a->refused >> i & 1) &&
                      (a->slots[i].err == ERR_STALE_EPOCH || (a->epochs[i] & EPOCH_ARRIVING));
    if ((hint || now.peers[i] != put->place.peers[i]) && now.peers[i]->up) slots |= 1u << i;
  }
  return slots;
}

void put_deliver(struct object_put *put) {
  const uint32_t slots = MUTANT(ACK_LEFT_BEHIND) ? 0 : put_overtaken_slots(put);
  struct put_delivery *d = slots ? malloc(sizeof *d) : NULL;
  if (!d) {
    put_report(put, slots ? ERR_UNKNOWN_OUTCOME : 0);
    return;
  }
  *d = (struct put_delivery){.put = put, .todo = slots, .tick.fire = deliver_tick};
  put->follow.delivery = d;
  put_ref(put);
  env_timer_start(put->env, &d->tick, DELIVER_TICK_MS);
  deliver_next(d);
}
