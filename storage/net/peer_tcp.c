/* peer_tcp.c: sends calls to a remote host, and creates and closes its peer_host.
 *
 *   peer_send -> flight (slot, frame, uv_write) -> answer | deadline | cancel | connection lost
 *             -> flight_end (the result is known) -> flight_finish (the buffers are free) -> done
 *
 * `done` runs from the check handle, right after the poll that brought the answer. */
#include "storage/net/peer_tcp.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/log.h"
#include "storage/net/peer_tcp_impl.h"
#include "storage/protocol/maintain.h"

#define SLOT_NONE UINT32_MAX
#define SLOT_INDEX(stream) ((stream) & 0xffffu)

struct drive_peer *drive_peer_of(struct peer *peer) {
  return container_of(peer, struct drive_peer, peer);
}

/* ---- delivering results ---- */

static void deliver(struct peer_host *h) {
  struct list calls, controls;
  list_init(&calls);
  list_init(&controls);
  /* Calls that end during delivery wait for the next turn. Otherwise a caller that keeps resending
   * to a host that is down would monopolise the loop. */
  list_splice_back(&calls, &h->finished);
  list_splice_back(&controls, &h->controls_over);
  for (struct list *l; (l = list_pop_front(&calls));) {
    struct peer_call *call = container_of(l, struct peer_call, link);
    call->state = CALL_IDLE;
    call->done(call);
  }
  for (struct list *l; (l = list_pop_front(&controls));) {
    struct flight *f = container_of(l, struct flight, link);
    f->control_cb(f->control_arg, f->err, slice_of(f->control_reply, f->control_reply_len));
    free(f->control_reply);
    free(f);
  }
  if (list_empty(&h->finished) && list_empty(&h->controls_over)) {
    uv_idle_stop(&h->idle);
    uv_check_stop(&h->check); /* A turn of the loop must not cost more with more hosts. */
  }
  host_close_advance(h);
}

static void check_turn(uv_check_t *check) {
  deliver(check->data);
}

static void idle_turn(uv_idle_t *idle) {
  (void)idle; /* an active idle handle keeps the poll from blocking */
}

static void wake(struct peer_host *h) {
  uv_check_start(&h->check, check_turn);
  uv_idle_start(&h->idle, idle_turn);
}

static void call_finish(struct peer_host *h, struct peer_call *call, int err) {
  call->reply.err = err;
  call->state = CALL_FINISHED;
  call->priv[0] = nullptr;
  list_push_back(&h->finished, &call->link);
  wake(h);
}

static void flight_finish(struct flight *f) {
  struct peer_host *h = f->host;
  list_remove(&f->link);
  free(TAKE(f->bytes));
  if (f->call) {
    call_finish(h, f->call, f->err);
    free(f);
    return;
  }
  list_push_back(&h->controls_over, &f->link);
  wake(h);
}

/* ---- slots ---- */

static bool slots_grow(struct peer_host *h) {
  if (h->slot_count == PEER_SLOTS_MAX) return false;
  uint32_t count = h->slot_count ? h->slot_count * 2 : PEER_SLOTS_FIRST;
  struct flight_slot *slots = realloc(h->slots, count * sizeof *slots);
  if (!slots) return false;
  for (uint32_t i = h->slot_count; i < count; i++)
    slots[i] = (struct flight_slot){.free_next = i + 1 < count ? i + 1 : SLOT_NONE};
  h->slot_free = h->slot_count;
  h->slots = slots;
  h->slot_count = count;
  return true;
}

static bool slot_take(struct peer_host *h, struct flight *f) {
  if (h->slot_free == SLOT_NONE && !slots_grow(h)) return false;
  uint32_t i = h->slot_free;
  struct flight_slot *slot = &h->slots[i];
  h->slot_free = slot->free_next;
  slot->flight = f;
  f->stream = (uint32_t)slot->generation << 16 | i;
  return true;
}

static void slot_give(struct peer_host *h, struct flight *f) {
  uint32_t i = SLOT_INDEX(f->stream);
  struct flight_slot *slot = &h->slots[i];
  assert(slot->flight == f);
  slot->flight = nullptr;
  slot->generation++;
  slot->free_next = h->slot_free;
  h->slot_free = i;
}

struct flight *flight_find(struct peer_host *h, uint32_t stream) {
  uint32_t i = SLOT_INDEX(stream);
  if (i >= h->slot_count || h->slots[i].generation != stream >> 16) return nullptr;
  return h->slots[i].flight;
}

/* ---- flights ---- */

static void note_latency(struct flight *f) {
  uint8_t verb = f->call->req.verb;
  uint64_t now = uv_hrtime();
  call_stats_end(&f->host->stats, verb, now - f->started_ns);
  if (f->err != 0 || (verb != PEER_READ && verb != PEER_FETCH)) return;
  peer_latency_note(f->call->peer, (now - f->started_ns) / 1000, now / 1000000);
}

void flight_end(struct flight *f, int err) {
  struct peer_host *h = f->host;
  assert(!f->ended);
  f->ended = true;
  f->err = err;
  slot_give(h, f);
  if (h->rx == f) {
    h->rx = nullptr;
    if (h->stream) stream_bulk_drop(h->stream);
  }
  if (f->call) note_latency(f);
  if (!f->writing) flight_finish(f);
}

static void flight_written(struct stream_tx *tx, int err) {
  struct flight *f = container_of(tx, struct flight, tx);
  f->writing = false;
  free(TAKE(f->bytes));
  if (f->ended)
    flight_finish(f);
  else if (err < 0)
    flight_end(f, ERR_PEER_DOWN);
}

void flights_end_all(struct peer_host *h, int err) {
  list_foreach_safe(l, &h->flights) {
    struct flight *f = container_of(l, struct flight, link);
    if (!f->ended) flight_end(f, err);
  }
}

void flight_abandon(struct flight *f, int err) {
  struct peer_host *h = f->host;
  uint32_t stream = f->stream;
  flight_end(f, err);
  if (h->stream && h->stream->state == STREAM_OPEN)
    stream_post_meta(h->stream, FRAME_CANCEL, stream, SLICE_LIT(""));
}

/* Appends the units to `bufs`, merging those that are adjacent in memory. Returns the new count. */
static unsigned add_units(uv_buf_t *bufs, unsigned count, const struct peer_request *req) {
  for (unsigned i = 0; i < req->unit_count; i++) {
    const struct peer_unit *u = &req->units[i];
    if (u->len == 0) continue;
    uv_buf_t *last = &bufs[count - 1];
    if (count > 1 && (uint8_t *)last->base + last->len == u->data)
      last->len += u->len;
    else
      bufs[count++] = uv_buf_init((char *)u->data, u->len);
  }
  return count;
}

/* Takes ownership of `w`, assigns a slot and sends the frame. Returns NULL if there is no memory or
 * no free slot. */
static struct flight *flight_start(struct peer_host *h, struct byte_writer *w, uint8_t type,
                                   struct peer_call *call, uint32_t timeout_ms) {
  uint32_t bulk = call ? frame_request_bulk(&call->req) : 0;
  struct flight *f = calloc(1, sizeof *f);
  if (!f || !slot_take(h, f)) goto fail;
  f->host = h;
  if (frame_end(w, type, f->stream, bulk) < 0) {
    slot_give(h, f);
    goto fail;
  }
  f->on = h->stream;
  f->call = call;
  f->started_ms = uv_now(h->loop);
  f->started_ns = uv_hrtime();
  if (call) call_stats_begin(&h->stats);
  f->timeout_ms = timeout_ms;
  f->bytes = w->data;
  f->tx.done = flight_written;
  f->writing = true;
  list_push_back(&h->flights, &f->link);
  uv_buf_t bufs[STREAM_IOVECS_MAX];
  bufs[0] = uv_buf_init((char *)w->data, (unsigned)w->len);
  unsigned count = call && bulk ? add_units(bufs, 1, &call->req) : 1;
  *w = (struct byte_writer){0};
  stream_write(h->stream, &f->tx, bufs, count);
  tick_hurry(h);
  return f;
fail:
  byte_writer_free(w);
  free(f);
  return nullptr;
}

/* ---- struct peer ---- */

static void tcp_send(struct peer *peer, struct peer_call *call) {
  struct drive_peer *d = drive_peer_of(peer);
  struct peer_host *h = d->host;
  const char *why;
  call->started_ms = uv_now(h->loop);
  if (call->req.timeout_ms == 0) call->req.timeout_ms = PEER_TIMEOUT_MS_DEFAULT;
  call->req.timeout_ms = MIN(call->req.timeout_ms, (uint32_t)FRAME_TIMEOUT_MS_MAX);
  if (h->need != NEED_ALWAYS && peer->up) {
    call->state = CALL_WAITING;
    list_push_back(&h->waiting, &call->link);
    link_demand(h);
    return;
  }
  if (call->req.verb == PEER_ACCEPT && !link_tell_serials(h)) {
    call_finish(h, call, -ENOMEM);
    return;
  }
  if (!peer_host_connected(h) || (call->req.verb == PEER_ACCEPT && link_is_outdated(h))) {
    call_finish(h, call, ERR_PEER_DOWN);
    return;
  }
  if (!d->usable && !peer_needs_no_vote(&call->req)) {
    call_finish(h, call, ERR_DRIVE_FAILED);
    return;
  }
  if (frame_request_check(&call->req, &why) < 0) { /* the other end would refuse it too */
    log_warn("peer", "%s to host %s was not sent: %s", peer_verb_name(call->req.verb),
             h->map->hosts[h->host].id, why);
    call_finish(h, call, ERR_INVALID);
    return;
  }
  struct byte_writer w = {0};
  frame_begin(&w, FRAME_REQUEST);
  frame_put_request(&w, peer->drive, &call->req);
  call->state = CALL_FLYING;
  struct flight *f = flight_start(h, &w, FRAME_REQUEST, call, call->req.timeout_ms);
  call->priv[0] = f;
  if (!f) call_finish(h, call, -ENOMEM);
}

static void waiting_end(struct peer_call *call, int err) {
  list_remove(&call->link);
  call_finish(drive_peer_of(call->peer)->host, call, err);
}

static void orphan_written(struct stream_tx *tx, int err) {
  struct flight *f = container_of(tx, struct flight, tx);
  free(f->bytes);
  free(f);
}

/* Ends the call of an abandoned flight whose frame is still queued but borrows no units. */
static void flight_orphan(struct flight *f) {
  list_remove(&f->link);
  f->tx.done = orphan_written;
  call_finish(f->host, f->call, f->err);
}

/* Only a reset frees the units of a write that the kernel does not take. It also ends the stages of
 * all PUTs at that host, so a host that may only be pausing is spared while buffers are left. */
static bool flight_is_stuck(const struct flight *f) {
  const struct peer_host *h = f->host;
  const struct peer *peer = f->call->peer;
  struct env *env = env_uv_env(h->env);
  if (f->on != h->stream || !peer->suspect) return false;
  if (uv_now(h->loop) - h->stream->last_rx_ms < PEER_STUCK_MS) return false;
  return peer_pause_is_over(peer, env_now_ms(env)) || env_buf_spare(env) == 0;
}

static void tcp_cancel(struct peer *peer, struct peer_call *call) {
  if (call->state == CALL_WAITING) waiting_end(call, ERR_CANCELLED);
  if (call->state != CALL_FLYING) return;
  struct flight *f = call->priv[0];
  if (f->ended) return;
  struct peer_host *h = f->host;
  const bool queued = f->writing;
  flight_abandon(f, ERR_CANCELLED);
  if (!queued || call->state != CALL_FLYING) return; /* Its frame was written, and f is freed. */
  if (frame_request_bulk(&call->req) == 0)
    flight_orphan(f);
  else if (peer_host_connected(h) && flight_is_stuck(f))
    link_drop(h, "it has stopped reading");
}

static const struct peer_ops tcp_ops = {tcp_send, tcp_cancel};

void waiting_release(struct peer_host *h) {
  h->need = NEED_ALWAYS;
  host_update_up(h);
  for (struct list *l; (l = list_pop_front(&h->waiting));) {
    struct peer_call *call = container_of(l, struct peer_call, link);
    uint64_t started_ms = call->started_ms;
    tcp_send(call->peer, call);
    struct flight *f = call->priv[0];
    if (f) f->started_ms = started_ms;
  }
}

void waiting_tick(struct peer_host *h, uint64_t now) {
  list_foreach_safe(l, &h->waiting) {
    struct peer_call *call = container_of(l, struct peer_call, link);
    if (now - call->started_ms >= PEER_SUSPECT_MS) peer_suspect_since(call->peer, call->started_ms);
    if (!call->peer->up)
      waiting_end(call, ERR_PEER_DOWN);
    else if (now - call->started_ms >= call->req.timeout_ms)
      waiting_end(call, ERR_TIMEOUT);
  }
}

/* ---- struct peer_host ---- */

static void host_add_drives(struct peer_host *h, const struct cluster_map *map) {
  for (uint16_t drive = 0; drive < map->drive_count; drive++) {
    if (map->drives[drive].host != h->host || peer_host_drive(h, drive)) continue;
    h->drives =
        alloc_checked(reallocarray(h->drives, h->drive_count + 1, sizeof(struct drive_peer *)));
    struct drive_peer *d = xcalloc(1, sizeof *d);
    *d = (struct drive_peer){.peer = {.ops = &tcp_ops, .drive = drive}, .host = h};
    h->drives[h->drive_count++] = d;
  }
}

void peer_host_follow(struct peer_host *h, const struct cluster_map *map) {
  h->map = map;
  h->name.lookup = 0; /* The address may be another one now. */
  if (!h->stream) {
    uv_timer_stop(&h->retry);
    h->retries = 0;
    link_connect(h);
  }
  host_add_drives(h, map);
}

struct peer_host *peer_host_new(enum peer_role role, struct env_uv *env,
                                const struct cluster_map *map, unsigned host,
                                struct hello_policy *policy) {
  struct peer_host *h = xcalloc(1, sizeof *h);
  *h = (struct peer_host){.env = env, .map = map, .host = host, .policy = policy};
  h->loop = env_uv_loop(env);
  host_add_drives(h, map);
  h->role = role;
  h->need =
      role == PEER_FOLLOWER && map->host_count > PEER_EAGER_HOSTS_MAX ? NEED_NONE : NEED_ALWAYS;
  h->slot_free = SLOT_NONE;
  list_init(&h->waiting);
  list_init(&h->flights);
  list_init(&h->finished);
  list_init(&h->controls_over);
  uv_timer_init(h->loop, &h->retry);
  uv_timer_init(h->loop, &h->tick);
  uv_check_init(h->loop, &h->check);
  uv_idle_init(h->loop, &h->idle);
  h->handles = 4;
  h->retry.data = h->tick.data = h->check.data = h->idle.data = h;
  h->tick_ms = uv_now(h->loop);
  uv_timer_start(&h->tick, tick_fired, PEER_TICK_IDLE_MS, 0);
  snprintf(h->trouble, sizeof h->trouble, "not connected yet");
  link_connect(h);
  return h;
}

struct peer *peer_host_drive(struct peer_host *h, uint16_t drive) {
  for (unsigned i = 0; i < h->drive_count; i++)
    if (h->drives[i]->peer.drive == drive) return &h->drives[i]->peer;
  return nullptr;
}

const struct call_stats *peer_host_stats(const struct peer_host *h) {
  return &h->stats;
}

bool peer_host_connected(const struct peer_host *h) {
  return !h->closing && h->stream && h->stream->state == STREAM_OPEN;
}

bool peer_host_away(const struct peer_host *h) {
  return h->away_logged;
}

bool peer_host_absent(const struct peer_host *h) {
  return peer_host_away(h) && h->unanswered;
}

bool peer_host_pending(const struct peer_host *h) {
  return h->need != NEED_NONE && !peer_host_connected(h) && !peer_host_away(h) &&
         !h->map->hosts[h->host].gone;
}

const struct peer_release *peer_host_release(const struct peer_host *h) {
  return &h->release;
}

int peer_host_refusal(const struct peer_host *h) {
  return peer_host_connected(h) ? 0 : h->refusal;
}

const char *peer_host_trouble(const struct peer_host *h) {
  return peer_host_connected(h) ? "" : h->trouble;
}

const struct hello *peer_host_hello(const struct peer_host *h) {
  return h->hello;
}

/* Fails a CONTROL request that could not be sent. Its callback runs later, as always. */
static void control_fail(struct peer_host *h, struct flight *f, int err) {
  f->host = h;
  f->err = err;
  f->ended = true;
  list_push_back(&h->controls_over, &f->link);
  wake(h);
}

bool peer_host_control(struct peer_host *h, struct slice request, uint32_t timeout_ms,
                       peer_control_cb cb, void *arg) {
  struct flight *f = nullptr;
  int err = ERR_PEER_DOWN;
  if (h->need == NEED_NONE && !h->closing) link_demand(h); /* for the next request */
  if (peer_host_connected(h)) {
    struct byte_writer w = {0};
    frame_begin(&w, FRAME_CONTROL);
    put_bytes(&w, request);
    err = w.failed ? ERR_TOO_LARGE : -ENOMEM;
    f = flight_start(h, &w, FRAME_CONTROL, nullptr, timeout_ms);
  }
  bool sent = f != nullptr;
  if (!f) f = xcalloc(1, sizeof *f); /* without a flight the callback could never run */
  f->control_cb = cb;
  f->control_arg = arg;
  if (!sent) control_fail(h, f, err);
  return sent;
}

/* After a failure, the next PONG leads to another trade. */
static void traded(void *arg, int err, struct slice reply) {
  struct hello_policy *policy = arg;
  if (err == 0 && reply.len) policy->traded(policy, reply);
}

void peer_host_trade(struct peer_host *h) {
  struct hello_policy *p = h->policy;
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = FRAME_CONTROL_BYTES_MAX};
  if (!p->trade || !peer_host_connected(h) || h->layout_number == hello_layout_number(p)) return;
  p->trade(p, h->layout_number, &w);
  if (!w.failed) peer_host_control(h, slice_of(w.data, w.len), PEER_TIMEOUT_MS_DEFAULT, traded, p);
}

static void handle_closed(uv_handle_t *handle) {
  struct peer_host *h = handle->data;
  if (--h->handles > 0) return;
  void (*closed)(void *) = h->closed;
  void *arg = h->closed_arg;
  free(h->hello);
  free(h->hello_bytes);
  free(h->slots);
  for (unsigned i = 0; i < h->drive_count; i++) free(h->drives[i]);
  free(h->drives);
  free(h);
  if (closed) closed(arg);
}

void host_close_advance(struct peer_host *h) {
  if (!h->closing || h->handles_closing) return;
  if (h->streams_open || !list_empty(&h->flights)) return;
  if (!list_empty(&h->finished) || !list_empty(&h->controls_over)) return;
  h->handles_closing = true;
  uv_close((uv_handle_t *)&h->retry, handle_closed);
  uv_close((uv_handle_t *)&h->tick, handle_closed);
  uv_close((uv_handle_t *)&h->check, handle_closed);
  uv_close((uv_handle_t *)&h->idle, handle_closed);
}

void peer_host_close(struct peer_host *h, void (*closed)(void *arg), void *arg) {
  assert(!h->closing);
  h->closing = true;
  h->closed = closed;
  h->closed_arg = arg;
  uv_timer_stop(&h->retry);
  struct stream *s = TAKE(h->stream);
  if (s) stream_reset(s);
  flights_end_all(h, ERR_PEER_DOWN);
  waiting_release(h);
  wake(h); /* the check handle goes on with the close */
}
