/* stage.c: sends a window's units to the drives, and leaves out slow ones; see put.h.
 *
 * A slot leaves the PUT when its STAGE fails, or when W others have acked the window and it is
 * suspect or silent for OBJECT_SUSPECT_MS. The PUT drops its chunk once the call has ended. It does
 * not wait for that, because a local disk that hangs gives no buffer back. With the last window, a
 * slot that is only late trails behind, and its ACCEPT follows its STAGE. */
#include "config/base/err.h"
#include "storage/object/put/put.h"
#include "storage/object/quorum/oneway.h"

static _Atomic uint64_t *put_full_ms(const struct object_put *put, unsigned slot) {
  return &put->o->full_ms[put->place.peers[slot]->drive];
}

uint32_t put_full_slots(const struct object_put *put) {
  uint32_t full = 0;
  for (unsigned i = 0; i < put->place.n; i++) full |= (uint32_t)(*put_full_ms(put, i) != 0) << i;
  return full;
}

void put_no_space(struct object_put *put, unsigned slot) {
  put->no_space |= 1u << slot;
  *put_full_ms(put, slot) = env_now_ms(put->env);
}

void put_has_space(struct object_put *put, uint32_t slots) {
  slots_foreach(i, slots) if (*put_full_ms(put, i)) * put_full_ms(put, i) = 0;
}

bool put_room_is_gone(const struct object_put *put) {
  uint64_t now = env_now_ms(put->env);
  unsigned full = 0;
  for (unsigned i = 0; i < put->place.n; i++) {
    uint64_t seen = *put_full_ms(put, i);
    full += seen && now < seen + PUT_FULL_BELIEVED_MS;
  }
  return put->place.n - full < put->place.w;
}

void put_stage_abandon(struct object_put *put, struct put_window *w) {
  if (!put->stage.pending || (put->stage.pending & put->live)) return;
  put->slots[__builtin_ctz(put->stage.pending)].buf = w->buf;
  w->buf = (struct env_buf){0};
  put->stage.abandoned |= put->stage.pending;
  put->stage.pending = 0;
}

static void put_stage_reclaim(struct object_put *put, uint32_t bit) {
  if (!(put->stage.abandoned & bit)) return;
  put->stage.abandoned &= ~bit;
  for (unsigned i = 0; !put->stage.abandoned && i < put->place.n; i++)
    if (put->slots[i].buf.data) env_buf_put(put->env, &put->slots[i].buf);
}

static void put_stage_done(struct peer_call *call) {
  struct put_slot *s = container_of(call, struct put_slot, call);
  struct object_put *put = s->put;
  uint32_t bit = 1u << (s - put->slots);
  int err = call->reply.err;
  put->stage.pending &= ~bit;
  put_stage_reclaim(put, bit);
  if (err == 0) {
    put->stage.acked |= bit;
    put_has_space(put, bit);
  } else if (put->live & bit) {
    put->live &= ~bit;
    if (err == ERR_NO_SPACE) put_no_space(put, (unsigned)(s - put->slots));
  }
  peer_call_release(call);
  if (!(put->live & bit) && (put->state != PUT_FAIL || put->fail.drops_sent))
    (void)put_stage_drop(put, bit);
  else if (err == 0 && put->state >= PUT_ACCEPT)
    put_accept_late(put, (unsigned)(s - put->slots));
  put_unref_advance(put);
}

static void put_stage_send(struct object_put *put, struct put_window *w, unsigned slot) {
  uint32_t bit = 1u << slot;
  struct peer *peer = put->place.peers[slot];
  if (!peer->up) {
    put->live &= ~bit;
    return;
  }
  struct peer_call *call = &put->slots[slot].call;
  *call = (struct peer_call){.done = put_stage_done};
  object_layer_request(put->o, &put->place, slot, put->args.key, PEER_STAGE, call);
  call->req.chunk.data_id = put->data_id;
  call->req.chunk.profile = put->profile;
  call->req.chunk.unit_first = w->stripe_first;
  call->req.unit_count = w->stripe_count;
  memcpy(call->req.units, w->units[slot], w->stripe_count * sizeof w->units[slot][0]);
  put->stage.held |= bit;
  put->stage.pending |= bit;
  put_ref(put);
  peer_send(peer, call);
}

void put_stage_start(struct object_put *put, struct put_window *w) {
  put->stage.acked = 0;
  put_wait_begin(put);
  slots_foreach(i, put->live) put_stage_send(put, w, i);
}

static void put_stage_cut(struct object_put *put, unsigned slot) {
  put->live &= ~(1u << slot);
  peer_cancel(&put->slots[slot].call);
}

/* Whether the window is as good as staged although `late` slots have not acked it. */
static bool put_stage_without(struct object_put *put, uint32_t late) {
#ifdef KOFN_TEST_SWITCHES
  /* The switch promises rows on exactly the first n live slots. A slot that trailed would be passed
   * over, and put_accept_late would then send it one ACCEPT too many. */
  if (put->o->test_stop_after_accepts) return false;
#endif
  bool last = put->body.ended && put->stage.seq + 1 == put->body.seq;
  put_wait_w(put);
  slots_foreach(i, late) {
    if (put->place.peers[i]->suspect) put_stage_cut(put, i);
  }
  late &= put->live;
  if (late && put_wait_goes_on(put, last ? put_wait_patience(put) : OBJECT_SUSPECT_MS))
    return false;
  slots_foreach(i, last ? 0 : late) put_stage_cut(put, i);
  return true;
}

bool put_stage_step(struct object_put *put) {
  if (slots_count(put->live) < put->place.w) {
    put_fail(put, put_stage_shortage(put));
    return false;
  }
  uint32_t late = put->stage.pending & put->live;
  bool enough = slots_count(put->stage.acked & put->live) >= put->place.w;
  if (late && !(enough && put_stage_without(put, late))) return false;
  env_timer_stop(put->env, &put->timer);
  return true;
}

void put_stage_stop(struct object_put *put) {
  slots_foreach(i, put->stage.pending) peer_cancel(&put->slots[i].call);
}

int put_stage_shortage(const struct object_put *put) {
  /* 507 only where the full drives alone make W unreachable: else a drive that comes back helps. */
  unsigned with_space = put->place.n - slots_count(put->no_space);
  return with_space < put->place.w ? ERR_NO_SPACE : ERR_UNAVAILABLE;
}

static void put_stage_dropped(void *arg) {
  struct object_put *put = arg;
  put->stage.dropping--;
  put_unref_advance(put);
}

unsigned put_stage_drop(struct object_put *put, uint32_t slots) {
  /* Where an ACCEPT is under way, or ended without an answer, the stage may be turning into the
   * row's chunk: it is not ours to take away. */
  const struct accept *a = &put->accept.round;
  slots &= put->stage.held & ~put->stage.pending & ~put->stage.abandoned &
           ~(a->pending | (a->failed & ~a->overtaken));
  put->stage.held &= ~slots;
  struct peer_request drop = {.verb = PEER_DROP,
                              .chunk = {.data_id = put->data_id, .profile = put->profile}};
  unsigned sent =
      oneway_send(put->o, &put->place, put->args.key, &drop, slots, put_stage_dropped, put);
  if (sent) {
    put->stage.dropping++;
    put_ref(put);
  }
  return sent;
}
