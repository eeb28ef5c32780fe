/* pause.c: lets a long PUT wait for a drive that pauses; see put.h.
 *
 * A drive that misses one window loses its whole chunk, and the heal must then read the whole
 * object. A long PUT therefore stops reading its body, or delays its answer, until the drive is
 * back. These limits, which all PUTs of a loop share, bound what that costs:
 *
 * - A pause is over PEER_PAUSE_MS after the drive fell silent, so a dead drive costs one wait.
 * - Waits for an overdue drive are paid from a token bucket, a step at a time, so a drive that
 *   keeps pausing takes at most one part in PAUSE_SHARE of the time.
 * - A shorter wait that a short PUT would not make is paid from a second bucket, so a drive that is
 *   always slow neither sets the pace nor uses up the bucket for pauses.
 * - A waiting PUT holds buffers, so it goes on as soon as a read or a short PUT lacks one. */
#include "storage/object/put/put.h"

#define PAUSE_STEP_MS 20
#define PAUSE_BURST_MS 10000
#define PAUSE_SHARE 10

/* An object in parts is only as safe as its manifest and its last part, however short those are. */
static bool put_is_long(const struct object_put *put) {
  if (put->place.background) return false;
  if (put->in_parts) return put->args.upload.size >= PUT_LONG_BYTES;
  if (put->args.upload.is_part && put->args.upload.number > 1) return true;
  return (put->body.ended ? put->body.size : put->body.length) >= PUT_LONG_BYTES;
}
static_assert(BODY_LENGTH_UNKNOWN >= PUT_LONG_BYTES, "such a body is long until it ends");

/* A long PUT would wait for the drive anyway, but it must not time out in the queue. */
bool put_pause_starves(const struct object_put *put) {
  const uint64_t wait_ms = put->o->buffer_wait_ms;
  if (put->place.background) return false;
  return !put->shape.decided || !put_is_long(put) || (wait_ms && wait_ms / 2 < PEER_PAUSE_MS);
}

static bool budget_exceeds(const struct wait_budget *b, uint64_t ms, uint64_t now) {
  return b->refilled_ms < now + (PAUSE_BURST_MS - ms) * PAUSE_SHARE;
}

static bool budget_allows(const struct wait_budget *b, uint64_t now) {
  return now < b->paid_ms || budget_exceeds(b, 0, now);
}

static bool budget_pay(struct wait_budget *b, uint64_t now) {
  if (now < b->paid_ms) return true;
  if (!budget_exceeds(b, 0, now)) return false;
  b->paid_ms = now + PAUSE_STEP_MS;
  b->refilled_ms = MAX(b->refilled_ms, now) + (uint64_t)PAUSE_STEP_MS * PAUSE_SHARE;
  return true;
}

static bool pause_allowed(const struct object_put *put, const struct peer *peer, uint64_t now) {
  if (!put_is_long(put) || !peer->up || peer_pause_is_over(peer, now)) return false;
  if (put->o->starved && put->state != PUT_ACCEPT) return false; /* An answer frees no buffer. */
  return budget_allows(&peer->pause_budget, now);
}

/* A slow drive that is kept sets the pace of the whole body, so a few tokens are not enough. */
bool put_pause_keeps(const struct object_put *put, const struct peer *peer) {
  const uint64_t now = env_now_ms(put->env);
  return pause_allowed(put, peer, now) &&
         (peer->suspect || budget_exceeds(&peer->slow_budget, PAUSE_BURST_MS / 2, now));
}

static bool pause_step(const struct object_put *put, struct peer *peer, bool last) {
  const uint64_t now = env_now_ms(put->env), waited = now - put->wait.w_ms;
  if (!pause_allowed(put, peer, now) || waited >= PEER_PAUSE_MS + peer_ramp_ms(peer)) return false;
  if (peer->suspect || waited >= put_wait_longest(put)) return budget_pay(&peer->pause_budget, now);
  if (waited < put_wait_patience(put) || !(last || put_lag_is_behind(peer))) return true;
  return budget_pay(&peer->slow_budget, now);
}

bool put_pause_wait(struct object_put *put, uint32_t late, bool last) {
  bool waits = false;
  slots_foreach(i, late) waits |= pause_step(put, put->place.peers[i], last);
  if (waits) env_timer_start(put->env, &put->timer, PAUSE_STEP_MS);
  return waits;
}
