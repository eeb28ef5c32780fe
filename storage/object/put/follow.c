/* follow.c: takes a PUT's chunk to the new drive of a slot that has moved while the body came
 * (docs/internals/moves.md); see put.h.
 *
 *   the former drive refuses an ACCEPT, and keeps the chunk -> copy it -> the slot changes drives
 *
 * This happens before any drive has the row, so the copy may take any time. If one of the two
 * drives is silent, the PUT goes on without that slot, as any PUT does. If both answer, it does not
 * propose a row that would survive no failure for lack of that chunk, unless it has named the
 * version already. */
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/invariant.h"
#include "storage/object/put/put.h"
#include "storage/object/quorum/rebuild.h"

#define FOLLOW_WATCH_MS 100

struct put_copy {
  struct object_put *put;
  unsigned slot;
  struct peer *to;
  struct key_place place;
  struct accept accept;
  struct rebuild *rebuild;
};

static struct peer *put_present_drive(const struct object_put *put, unsigned slot) {
  const struct key_place *place = &put->place;
  return put->o->peers[placement_slots(put->o->placement, place->pool, place->partition)[slot]];
}

/* Returns the slots that have moved, unless a slow or silent drive keeps the PUT from following. */
static uint32_t put_left_behind(const struct object_put *put) {
  uint32_t behind = 0;
  if (put->place.pool == MAP_POOL_SYSTEM || MUTANT(PUT_STAYS_BEHIND)) return 0;
  slots_foreach(i, put->live & ~put->stage.pending) {
    const struct peer *to = put_present_drive(put, i);
    if (to != put->place.peers[i] && to->up && !to->suspect) behind |= 1u << i;
  }
  return behind & (~put->stage.held | key_place_awake(&put->place));
}

static void put_change_drive(struct object_put *put, unsigned slot, struct peer *to) {
  struct key_place *place = &put->place;
  place->peers[slot] = to;
  put->follow.tried &= ~(1u << slot); /* It may move again. */
  place->moving = placement_moving(put->o->placement, place->pool, place->partition);
  object_layer_epochs(put->o, place, place->epochs);
  latch_free(TAKE(put->latch));
  put_latch_begin(put);
}

static void copy_done(void *arg, int err, uint32_t ready) {
  struct put_copy *c = arg;
  struct object_put *put = c->put;
  const bool wanted = put->follow.copy == c;
  if (wanted) put->follow.copy = nullptr;
  if (err == 0 && wanted) {
    put_stage_drop(put, ready);
    put_change_drive(put, c->slot, c->to);
    put->stage.held |= ready;
  } else if (err == 0) {
    rebuild_discard(c->rebuild);
  }
  rebuild_close(c->rebuild);
  accept_close(&c->accept);
  free(c);
  put_unref_advance(put);
}

static void copy_refused(void *arg) {
  struct put_copy *c = arg;
  const uint32_t bit = 1u << c->slot;
  const struct rebuild_args args = {.place = &c->place,
                                    .key = c->accept.key,
                                    .row = &c->accept.row,
                                    .healthy = bit,
                                    .want = bit,
                                    .avoid = ~bit,
                                    .cb = copy_done,
                                    .arg = c};
  const bool goes_on = c->put->follow.copy == c && c->accept.refused;
  const int err = goes_on ? rebuild_start(c->put->o, &args, &c->rebuild) : ERR_CANCELLED;
  /* The rebuild reads from the place as it was at its start, and stages at the present one. */
  c->place.peers[c->slot] = c->to;
  if (err < 0) copy_done(c, err, 0);
}

static void copy_start(struct object_put *put, unsigned slot, struct peer *to) {
  struct put_copy *c = malloc(sizeof *c);
  const struct version ver = object_layer_mint(put->o, &put->query.seen);
  uint8_t *bytes = nullptr;
  size_t len = 0;
  if (!c) return;
  *c = (struct put_copy){put, slot, to, put->place};
  if (put_row_encode(put, &ver, &bytes, &len) < 0 ||
      accept_open(&c->accept, put->o, &c->place, put->args.key, bytes, len, copy_refused, c) < 0) {
    free(bytes);
    free(c);
    return;
  }
  INVARIANT((uint32_t)c->accept.epochs[slot] == 0); /* No drive stores this row. */
  for (unsigned i = 0; i < PUT_WINDOWS; i++) put_window_release(put, &put->windows[i]);
  accept_send(&c->accept, slot, nullptr, 0);
  put->follow.copy = c;
  put_ref(put);
}

bool put_follow_step(struct object_put *put) {
  const struct key_place *place = &put->place;
  if (put->args.import) return true;
  const struct put_copy *c = put->follow.copy;
  const uint64_t now = env_now_ms(put->env);
  if (c && (peer_pause_is_over(c->to, now) || peer_pause_is_over(place->peers[c->slot], now)))
    put_follow_stop(put);
  slots_foreach(i, put_left_behind(put) & ~put->follow.tried) {
    if (put->follow.copy) break;
    put->follow.tried |= 1u << i;
    if (put->stage.held >> i & 1)
      copy_start(put, i, put_present_drive(put, i));
    else
      put_change_drive(put, i, put_present_drive(put, i));
  }
  if (put->follow.copy) env_timer_start(put->env, &put->timer, FOLLOW_WATCH_MS);
  return !put->follow.copy;
}

bool put_follow_allows(struct object_put *put) {
  const uint32_t behind = put_left_behind(put);
  if (!behind || !put->body.size || put->accept.maybe || MUTANT(ACK_LEFT_BEHIND)) return true;
  if (put->args.import || !(behind & ~put->follow.tried)) {
    if (object_layer_has_spare(put->o, &put->place, slots_count(put->live & ~behind))) return true;
    put_fail(put, ERR_UNAVAILABLE);
  } else if (put->name.given && !put->name.again) {
    return true; /* Its version is fixed, and without the latch another write could overtake it. */
  } else {
    put->state = PUT_FOLLOW; /* It takes a new version, as the new drive's floor may be higher. */
  }
  return false;
}

void put_follow_stop(struct object_put *put) {
  const struct put_copy *c = TAKE(put->follow.copy);
  if (c && c->rebuild) rebuild_cancel(c->rebuild);
}
