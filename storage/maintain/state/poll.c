/* poll.c: see poll.h. A poll is freed when it is closed and no call is pending, for a local
 * drive that hangs keeps its call past any deadline. */
#include "storage/maintain/state/poll.h"

#include "config/base/sim_mutant.h"
#include "storage/protocol/layout.h"

#define POLL_MS 1000
#define POLL_AGAIN_MS 60 /* A COMMIT takes effect within 100 ms. */

static void poll_free(struct state_poll *c) {
  for (unsigned d = 0; d < c->map->drive_count; d++) peer_call_release(&c->drives[d].call);
  placement_free(c->placement);
  c->o->running--;
  free(c);
}

void state_poll_close(struct state_poll *c) {
  if (!c) return;
  c->closed = true;
  if (!c->pending) poll_free(c);
}

static void poll_heard(struct peer_call *call) {
  struct polled_drive *d = container_of(call, struct polled_drive, call);
  struct state_poll *c = d->poll;
  d->pending = false;
  c->pending--;
  if (c->over) {
    if (c->closed) state_poll_close(c);
    return;
  }
  d->heard = call->reply.err == 0 && peer_state_get(reply_body(call), &d->state) == 0;
  /* A drive that says it votes counts as silent while requests do not reach it. */
  if (!call->peer->local && !call->peer->up && d->state.vote_state == VOTE_STATE_VOTING)
    d->heard = false;
  if (!d->first_wall_ms) d->first_wall_ms = d->state.wall_ms;
  d->undecided =
      d->heard && d->state.undecided_ms <= d->first_wall_ms && !MUTANT(UNDECIDED_IS_WHOLE);
  if (!c->pending) fiber_cond_broadcast(&c->answered);
}

static void poll_ask(struct state_poll *c, unsigned drive) {
  struct polled_drive *d = &c->drives[drive];
  peer_call_release(&d->call);
  d->poll = c;
  d->heard = false;
  d->pending = true;
  c->pending++;
  d->call = (struct peer_call){.req = {.verb = PEER_STATE, .timeout_ms = c->o->peer_timeout_ms},
                               .done = poll_heard};
  d->call.req.state.wants_sizes = c->wants_sizes;
  peer_send(c->o->peers[drive], &d->call);
}

static bool drive_may_decide_soon(const struct polled_drive *d) {
  return d->heard && d->undecided && d->state.undecided_ms + POLL_MS > d->first_wall_ms;
}

static _waits_ void poll_await_decisions(struct state_poll *c, uint64_t deadline_ms) {
  while (!c->pending && env_now_ms(c->o->env) < deadline_ms) {
    unsigned d = 0;
    while (d < c->map->drive_count && !drive_may_decide_soon(&c->drives[d])) d++;
    if (d == c->map->drive_count) return;
    fiber_sleep(POLL_AGAIN_MS);
    for (; d < c->map->drive_count; d++)
      if (drive_may_decide_soon(&c->drives[d])) poll_ask(c, d);
    fiber_cond_wait(&c->answered, POLL_MS);
  }
}

_waits_ struct state_poll *state_poll_take(struct object_layer *o, enum state_poll_kind kind) {
  struct state_poll *c = xcalloc(1, sizeof *c + o->map->drive_count * sizeof *c->drives);
  const uint64_t deadline_ms = env_now_ms(o->env) + POLL_MS;
  *c = (struct state_poll){o, o->map, placement_hold(o->placement)};
  c->wants_sizes = kind == POLL_PATIENT;
  o->running++;
  for (unsigned d = 0; d < o->map->drive_count; d++) {
    const struct peer *peer = o->peers[d];
    if (peer->suspect && (peer->local || kind != POLL_PROBING)) continue;
    if (peer->local || peer->up || o->used[d]) poll_ask(c, d);
  }
  const bool shielded = fiber_shield(true);
  fiber_cond_wait(&c->answered, c->pending ? POLL_MS : 0);
  if (kind == POLL_PATIENT) poll_await_decisions(c, deadline_ms);
  fiber_shield(shielded);
  c->over = true;
  for (unsigned d = 0; d < c->map->drive_count; d++)
    if (c->drives[d].pending) peer_cancel(&c->drives[d].call);
  return c;
}

/* ---- what the answers say ---- */

const char *polled_drive_unknown(const struct polled_drive *d) {
  if (d->state.scrub.flags & SCRUB_OWED) return "a drive is being compared with its peers";
  return d->undecided ? "a write is undecided" : nullptr;
}

/* What is queued for a removed pool belongs to deleted buckets, and is purged with them. */
static bool drive_has_queue(const struct state_poll *c, unsigned drive) {
  struct byte_reader r = byte_reader_of(c->drives[drive].state.tallies);
  for (struct heal_tally t; byte_reader_left(&r);)
    if (!heal_tally_next(&r, &t) || !placement_is_removed(c->placement, t.pool)) return true;
  return false;
}

bool state_poll_whole(const struct state_poll *c) {
  for (unsigned d = 0; d < c->map->drive_count; d++)
    if (c->o->used[d] &&
        (!state_poll_votes(c, d) || polled_drive_unknown(&c->drives[d]) || drive_has_queue(c, d)))
      return false;
  return c->placement == c->o->placement && layout_slots_left(c->placement) == 0;
}
