/* lag.c: the drives beyond W: how long a PUT waits for them, and when it leaves them out; see
 * put.h.
 *
 * An object shall have all its chunks when it is acknowledged, but a host at a tenth of its speed
 * must not slow every PUT down to its own (docs/internals/protocol.md 1). So a PUT whose W acks
 * leave a spare chunk waits for the others as long again as W took, and goes on behind the answer.
 * What goes on holds buffers: a drive that lags behind with too much is left out of new PUTs until
 * it has caught up, like one that is away, and the heal queue has its chunks. */
#include "storage/object/put/put.h"

/* An object without a spare chunk at W acks is worth the longer wait. A tombstone has no chunks. */
bool put_has_spare(const struct object_put *put) {
  return put->args.kind == ROW_TOMB || object_layer_has_spare(put->o, &put->place, put->place.w);
}

bool put_lag_is_behind(const struct peer *peer) {
  return peer->lag_ops >= OBJECT_LAG_OPS_MAX || peer->lag_bytes >= OBJECT_LAG_BYTES_MAX;
}

/* Calls to a suspect drive hold their buffers, even cancelled ones, and would soon hold them all. A
 * PUT that waits for the drive leaves no calls behind. */
static bool put_lag_is_too_much(const struct object_put *put, const struct peer *peer) {
  if (put_pause_keeps(put, peer)) return false;
  if (peer->suspect && peer->lag_bytes && (put->shape.appended || !put->shape.is_inline))
    return true;
  return put_lag_is_behind(peer) && (peer->suspect || put_has_spare(put));
}

void put_lag_leave_out(struct object_put *put) {
  uint32_t able = key_place_awake(&put->place);
  if (put->args.kind != ROW_TOMB) able &= ~put_full_slots(put);
  slots_foreach(i, put->live) {
    const struct peer *peer = put->place.peers[i];
    const uint32_t others = ~(1u << i);
    if (!peer->up || slots_count(able & others) < put->place.w || !put_lag_is_too_much(put, peer))
      continue;
    put->live &= others;
    able &= others;
  }
}

static uint32_t put_lags(const struct object_put *put) {
  if (put->state == PUT_DONE) return put_unanswered(put);
  return put->state == PUT_FAIL ? 0 : put_trailing(put);
}

void put_lag_update(struct object_put *put) {
  uint32_t lags = put_lags(put) | put->stage.abandoned;
  uint32_t changed = lags ^ put->lag.slots;
  if (!put->lag.slots) {
    put->lag.bytes = put_stage_bytes(put);
    for (unsigned i = 0; i < PUT_WINDOWS; i++) put->lag.bytes += put->windows[i].buf.size;
  }
  slots_foreach(i, changed) {
    struct peer *peer = put->place.peers[i];
    if (lags >> i & 1) {
      peer->lag_ops++;
      peer->lag_bytes += put->lag.bytes;
    } else {
      peer->lag_ops--;
      peer->lag_bytes -= put->lag.bytes;
    }
  }
  put->lag.slots = lags;
}

void put_wait_begin(struct object_put *put) {
  put->wait = (struct put_wait){.began_ms = env_now_ms(put->env)};
}

void put_wait_w(struct object_put *put) {
  if (put->wait.w_acked) return;
  put->wait.w_acked = true;
  put->wait.w_ms = env_now_ms(put->env);
}

uint64_t put_wait_longest(const struct object_put *put) {
  return OBJECT_SUSPECT_MS + peer_ramp_ms(key_place_farthest(&put->place));
}

uint64_t put_wait_patience(const struct object_put *put) {
  if (!put_has_spare(put)) return put_wait_longest(put);
  uint64_t took = put->wait.w_ms - put->wait.began_ms;
  return MIN(MAX(took, (uint64_t)OBJECT_PATIENCE_MS_MIN), (uint64_t)OBJECT_SUSPECT_MS);
}

bool put_wait_goes_on(struct object_put *put, uint64_t longest_ms) {
  uint64_t waited = env_now_ms(put->env) - put->wait.w_ms;
  if (waited >= longest_ms) return false;
  env_timer_start(put->env, &put->timer, longest_ms - waited);
  return true;
}
