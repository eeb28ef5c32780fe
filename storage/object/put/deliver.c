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
  uint32_t whole, failed, lacked;
  struct slice bytes; /* the PUT's */
  struct row row;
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
  return (unsigned)__builtin_ctz(d->todo);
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

static bool is_outage(int err) {
  return err == ERR_PEER_DOWN || err == ERR_TIMEOUT || err == ERR_DRIVE_FAILED ||
         err == ERR_NO_VOTE;
}

static void deliver_slot_end(struct put_delivery *d, int err) {
  const unsigned slot = deliver_slot(d);
  if (put_present_place(d->put).peers[slot] == d->place.peers[slot]) { /* It may move again. */
    if (err == 0) d->whole |= 1u << slot;
    if (err < 0 && !is_outage(err)) d->failed |= 1u << slot;
    d->todo &= ~(1u << slot);
  }
  d->copies = 0;
  deliver_next(d);
}

/* Unless it ends the slot, the next tick asks again. */
static void deliver_refused(struct put_delivery *d, int err) {
  if (is_outage(err) || ++d->reads >= DELIVER_READS_MAX) deliver_slot_end(d, err);
}

static struct peer_request *deliver_request(struct put_delivery *d, enum peer_verb verb,
                                            void (*done)(struct peer_call *call)) {
  d->call = (struct peer_call){.done = done};
  object_layer_request(d->put->o, &d->place, deliver_slot(d), d->put->args.key, verb, &d->call);
  if (verb != PEER_READ) d->call.req.row = d->bytes;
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
  const struct row *row = &d->row;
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
  const unsigned slot = deliver_slot(d);
  const struct rebuild_args args = {.place = &d->place,
                                    .key = d->put->args.key,
                                    .row = &d->row,
                                    .healthy = d->whole,
                                    .want = 1u << slot,
                                    .cb = deliver_copied,
                                    .arg = d};
  /* The rebuild reads from the place as it was at its start, and stages at the present one. */
  struct peer *to = d->place.peers[slot];
  d->place.peers[slot] = d->put->place.peers[slot];
  d->busy = d->rebuilding = rebuild_start(d->put->o, &args, &d->rebuild) == 0;
  d->place.peers[slot] = to;
}

static void deliver_verified(struct peer_call *call) {
  struct put_delivery *d = deliver_replied(call);
  const int err = call->reply.err;
  if (err == ERR_NOT_FOUND) d->lacked |= 1u << deliver_slot(d);
  if (err == ERR_NOT_FOUND && deliver_is_wanted(d) && d->copies++ < DELIVER_COPIES_MAX)
    deliver_copy(d);
  else if (err == 0 || err == ERR_NOT_FOUND || err == ERR_CORRUPT)
    deliver_slot_end(d, err);
  else
    deliver_refused(d, err);
}

static void deliver_read(struct peer_call *call) {
  struct put_delivery *d = deliver_replied(call);
  const unsigned slot = deliver_slot(d);
  const int err = call->reply.err;
  const bool has_had_it =
      d->place.peers[slot] == d->put->place.peers[slot] && !d->put->follow.found;
  if (err < 0 && !(err == ERR_NO_VOTE && (call->req.epoch & EPOCH_ARRIVING))) {
    deliver_refused(d, err); /* After ERR_STALE_EPOCH, the newer layout is on its way. */
  } else if (has_had_it || !deliver_is_wanted(d)) {
    deliver_slot_end(d, 0);
  } else {
    (void)deliver_request(d, PEER_VERIFY, deliver_verified);
    deliver_send(d);
  }
}

/* The first COMMIT may have come from a retired tranche. A later tranche waits for a chunk without
 * a row only if the heal queues have it. */
static void deliver_answer(struct put_delivery *d) {
  struct object_put *put = d->put;
  const struct key_place place = put_present_place(put);
  const uint32_t all = slots_all(place.n);
  put->follow.delivery = nullptr;
  if (put->follow.found) { /* A drive that cannot take its chunk must not fail every retry. */
    if (d->lacked) commit_send(put->o, &place, put->args.key, &d->row.ver, d->lacked, all);
    const bool stored = !d->failed || slots_count(d->whole) >= place.w || MUTANT(REPEAT_UNCHECKED);
    put_report(put, stored ? ERR_DONE : ERR_UNKNOWN_OUTCOME);
    return;
  }
  commit_send(put->o, &place, put->args.key, &put->result.ver, all & ~put->accept.round.acked, all);
  const bool safe = !d->failed || object_layer_has_spare(put->o, &place, slots_count(d->whole));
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
  if (a->superseded || put->recover.deleted) return 0;
  const struct key_place now = put_present_place(put);
  uint32_t slots = 0;
  slots_foreach(i, missing) {
    const bool hint = (a->refused >> i & 1) &&
                      (a->slots[i].err == ERR_STALE_EPOCH || (a->epochs[i] & EPOCH_ARRIVING));
    if ((hint || now.peers[i] != put->place.peers[i]) && now.peers[i]->up) slots |= 1u << i;
  }
  return slots;
}

void put_deliver_found(struct object_put *put, const struct row *row) {
  struct put_follow *f = &put->follow;
  free(TAKE(f->found));
  if (row_has_data(row) && put->o->placement->tranche &&
      row_encode(row, nullptr, 0, &put->place.bucket, put->args.key, &f->found, &f->found_len) < 0)
    f->found = nullptr;
}

void put_deliver(struct object_put *put, int err) {
  const struct accept *a = &put->accept.round;
  struct put_delivery start = {.put = put, .tick.fire = deliver_tick};
  if (err != ERR_DONE) free(TAKE(put->follow.found));
  if (put->follow.found) {
    const struct key_place now = put_present_place(put);
    start.todo = key_place_awake(&now);
    start.bytes = slice_of(put->follow.found, put->follow.found_len);
  } else if (err == 0) {
    start.todo = put_overtaken_slots(put);
    start.whole = a->acked;
    start.bytes = slice_of(a->bytes, a->bytes_len);
  }
  if (MUTANT(PUT_STAYS_BEHIND)) start.todo = 0;
  if (!start.todo || MUTANT(ACK_LEFT_BEHIND)) {
    put_report(put, err);
    return;
  }
  struct put_delivery *d = malloc(sizeof *d);
  if (!d || row_decode(start.bytes, &put->place.bucket, put->args.key, &start.row) < 0) {
    free(d);
    put_report(put, ERR_UNKNOWN_OUTCOME);
    return;
  }
  *d = start;
  put->follow.delivery = d;
  put_ref(put);
  env_timer_start(put->env, &d->tick, DELIVER_TICK_MS);
  deliver_next(d);
}
