/* stage.c: sends a window's units to the drives, and leaves out slow ones; see put.h.
 *
 * A slot leaves the PUT when its STAGE fails, or when W others have acked the window and it is
 * suspect or silent for put_wait_longest. The PUT drops its chunk once the call has ended. It does
 * not wait for that, because a local disk that hangs gives no buffer back. With the last window, a
 * slot that is only late trails behind, and its ACCEPT follows its STAGE. A long PUT first waits
 * for as long as pause.c allows. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/put/put.h"
#include "storage/object/quorum/oneway.h"

struct put_slot {
  struct peer_call call;
  struct put_send *send;
  size_t bytes;
};

/* The STAGEs of one window. The PUT closes its sends in their order, when it waits no longer. */
struct put_send {
  struct object_put *put;
  struct list link;
  struct put_window *window; /* until the PUT needs it again */
  struct env_buf buf;        /* the window's, from then on */
  size_t buffer_bytes;
  uint64_t sent_ms;
  uint32_t pending, acked;
  bool waits; /* W slots have acked, and put->wait is for the others */
  bool closed;
  struct put_slot slots[];
};

static _Atomic uint64_t *put_full_ms(const struct object_put *put, unsigned slot) {
  return &put->o->full_ms[put->place.peers[slot]->drive];
}

/* A drive that refuses objects still takes the records of the system pool, and the manifest of
 * an interrupted complete. */
static bool put_uses_reserve(const struct object_put *put) {
  return put->place.pool == MAP_POOL_SYSTEM || put->name.again;
}

uint32_t put_full_slots(const struct object_put *put) {
  uint32_t full = 0;
  if (put_uses_reserve(put)) return 0;
  for (unsigned i = 0; i < put->place.n; i++) full |= (uint32_t)(*put_full_ms(put, i) != 0) << i;
  return full;
}

void put_no_space(struct object_put *put, unsigned slot) {
  put->no_space |= 1u << slot;
  *put_full_ms(put, slot) = env_now_ms(put->env);
}

void put_has_space(struct object_put *put, uint32_t slots) {
  if (put_uses_reserve(put)) return;
  slots_foreach(i, slots) if (*put_full_ms(put, i)) * put_full_ms(put, i) = 0;
}

bool put_room_is_gone(const struct object_put *put) {
  uint64_t now = env_now_ms(put->env);
  unsigned full = 0;
  if (put_uses_reserve(put)) return false;
  for (unsigned i = 0; i < put->place.n; i++) {
    uint64_t seen = *put_full_ms(put, i);
    full += seen && now < seen + PUT_FULL_BELIEVED_MS;
  }
  return put->place.n - full < put->place.w;
}

/* ---- sends ---- */

static struct put_send *send_of(struct list *link) {
  return container_of(link, struct put_send, link);
}

static void send_free(struct put_send *send) {
  if (send->window) send->window->send = nullptr;
  put_buffer_free(send->put, &send->buf);
  list_remove(&send->link);
  free(send);
}

/* Frees the sends that are over, and finds the slots that have calls under way. */
static void put_stage_recount(struct object_put *put) {
  uint32_t pending = 0;
  list_foreach_safe(l, &put->stage.sends) {
    struct put_send *send = send_of(l);
    pending |= send->pending;
    if (send->pending) continue;
    put_buffer_free(put, &send->buf);
    if (send->closed) send_free(send);
  }
  put->stage.abandoned &= pending;
  put->stage.pending = pending & ~put->stage.abandoned;
}

void put_stage_leave(struct put_window *w) {
  struct put_send *send = TAKE(w->send);
  if (!send) return;
  send->window = nullptr;
  if (!send->pending) return;
  send->buf = w->buf;
  w->buf = (struct env_buf){0};
}

size_t put_stage_bytes(const struct object_put *put) {
  size_t bytes = 0;
  list_foreach(l, &put->stage.sends) bytes += send_of(l)->buf.size;
  return bytes;
}

static void put_stage_cancel(struct object_put *put, uint32_t slots) {
  list_foreach(l, &put->stage.sends) {
    slots_foreach(i, send_of(l)->pending & slots) peer_cancel(&send_of(l)->slots[i].call);
  }
}

static void put_stage_done(struct peer_call *call) {
  struct put_slot *s = container_of(call, struct put_slot, call);
  struct put_send *send = s->send;
  struct object_put *put = send->put;
  const unsigned slot = (unsigned)(s - send->slots);
  const uint32_t bit = 1u << slot;
  const int err = call->reply.err;
  peer_call_release(call);
  flow_call_end(put->o, s->bytes);
  send->pending &= ~bit;
  if (err == 0) {
    send->acked |= bit;
    put_has_space(put, bit);
    if (!send->pending) flow_trip(&put->stage.flow, env_now_ms(put->env) - send->sent_ms);
  } else if (put->live & bit) {
    put->live &= ~bit;
    if (err == ERR_NO_SPACE) put_no_space(put, slot);
  }
  put_stage_recount(put);
  if (!(put->live & bit) && (put->state != PUT_FAIL || put->fail.drops_sent))
    put_stage_drop(put, bit);
  else if (err == 0 && put->state >= PUT_ACCEPT && !(put->stage.pending & bit))
    put_accept_late(put, slot);
  put_unref_advance(put);
}

static void put_stage_send(struct put_send *send, unsigned slot) {
  struct object_put *put = send->put;
  const struct put_window *w = send->window;
  uint32_t bit = 1u << slot;
  struct peer *peer = put->place.peers[slot];
  if (!peer->up) {
    put->live &= ~bit;
    return;
  }
  struct peer_call *call = &send->slots[slot].call;
  call->done = put_stage_done;
  object_layer_request(put->o, &put->place, slot, put->args.key, PEER_STAGE, call);
  call->req.chunk.data_id = put->data_id;
  call->req.chunk.profile = put->profile;
  call->req.chunk.unit_first = w->stripe_first;
  call->req.unit_count = w->stripe_count;
  memcpy(call->req.units, w->units[slot], w->stripe_count * sizeof w->units[slot][0]);
  send->slots[slot].send = send;
  send->slots[slot].bytes = flow_call_begin(put->o, &call->req);
  send->pending |= bit;
  put->stage.held |= bit;
  put->stage.pending |= bit;
  put_ref(put);
  peer_send(peer, call);
}

int put_stage_start(struct object_put *put, struct put_window *w) {
  struct put_send *send = calloc(1, sizeof *send + put->place.n * sizeof send->slots[0]);
  if (!send) return -ENOMEM;
  send->put = put;
  send->window = w;
  send->buffer_bytes = w->buf.size;
  send->sent_ms = env_now_ms(put->env);
  w->send = send;
  list_push_back(&put->stage.sends, &send->link);
  put->stage.open++;
  flow_pass(&put->stage.flow, send->sent_ms);
  slots_foreach(i, put->live) put_stage_send(send, i);
  return 0;
}

static void put_stage_cut(struct object_put *put, uint32_t slots) {
  put->live &= ~slots;
  put_stage_cancel(put, slots);
}

/* Whether the window is as good as staged although `late` slots have not acked it. */
static bool put_stage_without(struct object_put *put, struct put_send *send, uint32_t late) {
#ifdef KOFN_TEST_SWITCHES
  /* The switch promises rows on exactly the first n live slots. A slot that trailed would be passed
   * over, and put_accept_late would then send it one ACCEPT too many. */
  if (put->o->test_stop_after_accepts) return false;
#endif
  const bool all_sent = put->stage.seq + (send->window != nullptr) == put->body.seq;
  const bool last = !put_body_has_more(put) && all_sent && put->stage.open == 1;
  if (!send->waits) put->wait = (struct put_wait){.began_ms = send->sent_ms};
  send->waits = true;
  put_wait_w(put);
  if (put_pause_wait(put, late, last)) return false;
  slots_foreach(i, late) {
    if (put->place.peers[i]->suspect) put_stage_cut(put, 1u << i);
  }
  late &= put->live;
  if (late && put_wait_goes_on(put, last ? put_wait_patience(put) : put_wait_longest(put)))
    return false;
  if (!last) put_stage_cut(put, late);
  return true;
}

/* Returns true if the PUT no longer waits for this send. */
static bool put_stage_close(struct object_put *put, struct put_send *send) {
  if (send->closed) return true;
  uint32_t late = send->pending & put->live;
  bool enough = slots_count(send->acked & put->live) >= put->place.w;
  if (late && !(enough && put_stage_without(put, send, late))) return false;
  env_timer_stop(put->env, &put->timer);
  send->closed = true;
  put->stage.open--;
  put->stage.abandoned |= send->pending & ~put->live;
  return true;
}

bool put_stage_step(struct object_put *put) {
  if (list_empty(&put->stage.sends)) return true;
  list_foreach(l, &put->stage.sends) {
    if (slots_count(put->live) < put->place.w || !put_stage_close(put, send_of(l))) break;
  }
  if (slots_count(put->live) < put->place.w) {
    put_fail(put, put_stage_shortage(put));
    return false;
  }
  const size_t bytes = send_of(put->stage.sends.prev)->buffer_bytes;
  put_stage_recount(put);
  return put->stage.open == 0 ||
         flow_allows(&put->stage.flow, put->o, &put->place, put->stage.open - 1, bytes);
}

void put_stage_stop(struct object_put *put) {
  put_stage_cancel(put, put->stage.pending);
}

void put_stage_free(struct object_put *put) {
  list_foreach_safe(l, &put->stage.sends) send_free(send_of(l));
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

void put_stage_drop(struct object_put *put, uint32_t slots) {
  /* Where an ACCEPT is under way, or ended without an answer, the stage may be turning into the
   * row's chunk: it is not ours to take away. */
  const struct accept *a = &put->accept.round;
  slots &= put->stage.held & ~put->stage.pending & ~put->stage.abandoned &
           ~(a->pending | (a->failed & ~a->overtaken));
  put->stage.held &= ~slots;
  struct peer_request drop = {.verb = PEER_DROP,
                              .chunk = {.data_id = put->data_id, .profile = put->profile}};
  if (oneway_send(put->o, &put->place, put->args.key, &drop, slots, put_stage_dropped, put)) {
    put->stage.dropping++;
    put_ref(put);
  }
}
