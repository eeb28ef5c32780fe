/* pause.c: lets a long PUT wait for a drive that pauses; see put.h.
 *
 * A drive that misses one window loses its whole chunk, and the heal must then read the whole
 * object. A long PUT therefore stops reading its body, or delays its answer, until the drive is
 * back. Two limits bound what that costs. Both belong to the drive, so all PUTs of a loop share
 * them:
 *
 * - A pause is over PEER_PAUSE_MS after the drive fell silent, so a dead drive costs one wait.
 * - Waits for an overdue drive are paid from a token bucket, a step at a time, so a drive that
 *   keeps pausing takes at most one part in PAUSE_SHARE of the time. */
#include "storage/object/put/put.h"

#define PAUSE_STEP_MS 100
#define PAUSE_BURST_MS 10000
#define PAUSE_SHARE 10

/* An object in parts is only as safe as its manifest and its last part, however short those are. */
static bool put_is_long(const struct object_put *put) {
  if (put->place.background) return false;
  if (put->in_parts) return put->args.upload.size >= PUT_LONG_BYTES;
  if (put->args.upload.is_part && put->args.upload.number > 1) return true;
  return (put->body.ended ? put->body.size : put->body.length) >= PUT_LONG_BYTES;
}
_Static_assert(BODY_LENGTH_UNKNOWN >= PUT_LONG_BYTES, "such a body is long until it ends");

bool put_pause_allowed(const struct object_put *put, const struct peer *peer) {
  if (!put_is_long(put) || !peer->up) return false;
  const uint64_t now = env_now_ms(put->env);
  if (peer_pause_is_over(peer, now)) return false;
  return now < peer->wait_paid_ms ||
         peer->wait_refilled_ms < now + (uint64_t)PAUSE_BURST_MS * PAUSE_SHARE;
}

static void pause_pay(struct peer *peer, uint64_t now) {
  if (now < peer->wait_paid_ms) return;
  peer->wait_paid_ms = now + PAUSE_STEP_MS;
  peer->wait_refilled_ms = MAX(peer->wait_refilled_ms, now) + (uint64_t)PAUSE_STEP_MS * PAUSE_SHARE;
}

bool put_pause_wait(struct object_put *put, uint32_t late) {
  bool waits = false;
  slots_foreach(i, late) {
    struct peer *peer = put->place.peers[i];
    if (!put_pause_allowed(put, peer)) continue;
    const uint64_t now = env_now_ms(put->env), waited = now - put->wait.w_ms;
    if (waited >= PEER_PAUSE_MS + peer_ramp_ms(peer)) continue;
    if (peer->suspect || waited >= put_wait_longest(put)) pause_pay(peer, now);
    waits = true;
  }
  if (waits) env_timer_start(put->env, &put->timer, PAUSE_STEP_MS);
  return waits;
}
