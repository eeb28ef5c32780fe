/* chunk_conn.c: serves one connection of the chunk server by turning frames into local peer calls.
 *
 *   REQUEST -> checks -> memory (may wait) -> bulk -> peer_send -> reply -> write
 *
 * The server answers an invalid request with an error and discards its bulk. It closes the
 * connection only for bytes that it cannot parse. A connection is freed when its stream has closed,
 * its calls have ended and its remaining stages have been dropped. */
#include "storage/net/chunk_conn.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "storage/net/peer_local.h"

#define SPAN_BYTES_MIN (64u << 10) /* Less is cheaper to copy into the write of the whole turn. */

static const char *conn_host(const struct chunk_conn *c) {
  const struct handshake *hs = &c->stream->hs;
  if (c->open) return c->host_id;
  return hs->remote && hs->remote->host_id[0] ? hs->remote->host_id : "(unknown)";
}

/* ---- the end of calls and of the connection ---- */

static void conn_advance(struct chunk_conn *c);

static void call_end(struct chunk_call *call) {
  struct chunk_conn *c = call->conn;
  list_remove(&call->link);
  c->call_count--;
  if (c->receiving == call) c->receiving = nullptr;
  chunk_server_block_put(c->server, call);
  peer_call_release(&call->call);
  free(call->reply_bytes);
  free(call);
  if (c->waits == CHUNK_WAITS_CALLS && c->call_count < CHUNK_CONN_CALLS_MAX && !c->gone) {
    c->waits = CHUNK_RESUMABLE;
    list_push_back(&c->server->resumable, &c->wait);
    chunk_server_wake(c->server);
  }
  conn_advance(c);
}

struct drop {
  struct peer_call call;
  struct chunk_conn *conn;
};

static void drop_done(struct peer_call *call) {
  struct drop *drop = container_of(call, struct drop, call);
  struct chunk_conn *c = drop->conn;
  peer_call_release(call);
  free(drop);
  c->drops--;
  conn_advance(c);
}

static void stage_forget(struct chunk_conn *c, struct chunk_stage *st) {
  if (!st) return;
  list_remove(&st->link);
  c->stage_count--;
  free(st);
}

/* Tells the drive to forget a stage. If memory runs out, the drive keeps it until it is opened
 * again. */
static void stage_drop(struct chunk_conn *c, struct chunk_stage *stage) {
  struct peer *peer = c->server->local[stage->drive];
  struct drop *drop = peer ? calloc(1, sizeof *drop) : nullptr;
  if (drop) {
    drop->conn = c;
    drop->call.req.verb = PEER_DROP;
    drop->call.req.timeout_ms = CHUNK_SERVER_DROP_MS;
    drop->call.req.chunk.data_id = stage->data_id;
    drop->call.req.slot = stage->slot;
    drop->call.done = drop_done;
    c->drops++;
    peer_send(peer, &drop->call);
  }
  stage_forget(c, stage);
}

static void stages_sweep(struct chunk_conn *c) {
  for (unsigned i = 0; i < CHUNK_CONN_STAGE_HASH; i++)
    while (!list_empty(&c->stages[i]))
      stage_drop(c, container_of(list_pop_front(&c->stages[i]), struct chunk_stage, link));
}

static void conn_advance(struct chunk_conn *c) {
  struct chunk_server *s = c->server;
  if (c->draining && !c->gone && c->call_count == 0) {
    c->gone = true;
    stream_bye(c->stream, ERR_SHUTDOWN,
               s->policy->starting ? "the host is still starting" : err_words(ERR_SHUTDOWN));
  }
  if (!c->gone || c->call_count > 0) return;
  if (!c->swept) { /* only now, or a running STAGE could follow its DROP */
    c->swept = true;
    stages_sweep(c);
  }
  if (c->stream || c->drops > 0) return;
  list_remove(&c->link);
  s->conn_count--;
  free(c);
  chunk_server_stop_advance(s);
}

static bool reads_only(uint8_t verb) {
  return verb == PEER_READ || verb == PEER_FETCH || verb == PEER_LIST;
}

/* Stops all traffic on the connection. Running calls continue, so a write may still take effect. */
static void conn_gone(struct chunk_conn *c) {
  if (c->gone) return;
  c->gone = true;
  if (!c->open) c->server->handshakes--;
  if (c->waits == CHUNK_WAITS_MEMORY || c->waits == CHUNK_RESUMABLE) list_remove(&c->wait);
  c->waits = CHUNK_READS;
  list_foreach(l, &c->calls) {
    struct chunk_call *call = container_of(l, struct chunk_call, link);
    if (call->running && reads_only(call->call.req.verb)) peer_cancel(&call->call);
  }
  if (c->receiving)
    call_end(c->receiving);
  else
    conn_advance(c);
}

/* ---- stages ---- */

static struct list *stage_bucket(struct chunk_conn *c, const struct id128 *data_id) {
  return &c->stages[data_id->bytes[8] % CHUNK_CONN_STAGE_HASH];
}

static struct chunk_stage *stage_find(struct chunk_conn *c, uint16_t drive, uint8_t slot,
                                      const struct id128 *data_id) {
  list_foreach(l, stage_bucket(c, data_id)) {
    struct chunk_stage *st = container_of(l, struct chunk_stage, link);
    if (st->drive == drive && st->slot == slot && id128_eq(&st->data_id, data_id)) return st;
  }
  return nullptr;
}

static int stage_note(struct chunk_conn *c, const struct chunk_call *call) {
  const struct peer_request *req = &call->call.req;
  if (stage_find(c, call->drive, req->slot, &req->chunk.data_id)) return 0;
  if (c->stage_count >= CHUNK_CONN_STAGES_MAX) return ERR_SLOW_DOWN;
  struct chunk_stage *st = malloc(sizeof *st);
  if (!st) return -ENOMEM;
  *st =
      (struct chunk_stage){.data_id = req->chunk.data_id, .drive = call->drive, .slot = req->slot};
  list_push_back(stage_bucket(c, &req->chunk.data_id), &st->link);
  c->stage_count++;
  return 0;
}

/* Updates the stage after an ACCEPT, which has either taken it or (if superseded) will never need
 * it. After a refusal the gateway drops the stage or uses it in another ACCEPT. A gateway that has
 * cancelled the ACCEPT never sees the refusal, so the server drops the stage for it. */
static void stage_answered(struct chunk_conn *c, const struct chunk_call *call) {
  const struct peer_request *req = &call->call.req;
  bool refused = call->call.reply.err < 0;
  struct row row;
  if (row_decode(req->row, &req->bucket, req->key, &row) < 0) return;
  struct chunk_stage *st = stage_find(c, call->drive, req->slot, &row.data_id);
  if (!st) return;
  st->refused = refused;
  st->refused_on = call->stream;
  st->refused_until_ms =
      uv_now(c->server->loop) + (uint64_t)req->timeout_ms * CHUNK_CONN_REFUSED_TIMEOUTS;
  if (call->call.reply.accept.superseded || (refused && call->given_up))
    stage_drop(c, st);
  else if (!refused)
    stage_forget(c, st);
}

/* Drops the stages whose ACCEPT on this stream was refused before its CANCEL arrived. */
static void stages_given_up(struct chunk_conn *c, uint32_t stream) {
  for (unsigned i = 0; i < CHUNK_CONN_STAGE_HASH && c->stage_count > 0; i++) {
    list_foreach_safe(l, &c->stages[i]) {
      struct chunk_stage *st = container_of(l, struct chunk_stage, link);
      if (st->refused && st->refused_on == stream) stage_drop(c, st);
    }
  }
}

/* A connection can live for months, and each forgotten stage would hold a descriptor so long. */
static void stages_expire(struct chunk_conn *c, uint64_t now) {
  for (unsigned i = 0; i < CHUNK_CONN_STAGE_HASH && c->stage_count > 0; i++) {
    list_foreach_safe(l, &c->stages[i]) {
      struct chunk_stage *st = container_of(l, struct chunk_stage, link);
      if (st->refused && now >= st->refused_until_ms) stage_drop(c, st);
    }
  }
}

/* ---- replies ---- */

static void reply_written(struct stream_tx *tx, int err) {
  (void)err; /* a lost connection is found by reading */
  call_end(container_of(tx, struct chunk_call, tx));
}

/* Encodes header and meta into call->reply_bytes. Returns their length, or 0 if memory runs out. */
static size_t reply_encode(struct chunk_call *call, const struct frame_reply *r) {
  struct byte_writer w = {0};
  uint32_t bulk = (uint32_t)frame_units_bytes(r->units, r->unit_count);
  frame_begin(&w, FRAME_REPLY);
  frame_put_reply(&w, r);
  if (frame_end(&w, FRAME_REPLY, call->stream, bulk) < 0) {
    byte_writer_free(&w);
    return 0;
  }
  call->reply_bytes = w.data;
  return w.len;
}

static void reply(struct chunk_call *call) {
  struct chunk_conn *c = call->conn;
  const struct peer_reply *from = &call->call.reply;
  struct frame_reply r = {.err = call->refused ? call->refused : from->err,
                          .columns = wire_pack_reply(&call->call.req, from),
                          .body = slice_of(from->body, from->body_len)};
  if (r.err == 0 && call->call.req.verb == PEER_FETCH) {
    r.unit_count = call->call.req.unit_count;
    memcpy(r.units, call->call.req.units, r.unit_count * sizeof r.units[0]);
  }
  size_t len = reply_encode(call, &r);
  if (len == 0) {
    r = (struct frame_reply){.err = ERR_TOO_LARGE};
    len = reply_encode(call, &r);
  }
  if (len == 0) { /* a connection that cannot even report an error is useless */
    stream_reset(c->stream);
    conn_gone(c);
    call_end(call);
    return;
  }
  uv_buf_t bufs[STREAM_IOVECS_MAX];
  unsigned count = 1;
  bufs[0] = uv_buf_init((char *)call->reply_bytes, (unsigned)len);
  for (unsigned i = 0; i < r.unit_count; i++)
    if (r.units[i].len)
      bufs[count++] = uv_buf_init((char *)r.units[i].data, (unsigned)r.units[i].len);
  if (stream_unsent_bytes(c->stream) == 0) c->write_ms = uv_now(c->server->loop);
  call->tx.done = reply_written;
  stream_write(c->stream, &call->tx, bufs, count);
}

/* Answers a FETCH straight from the file. The gateway verifies the units, as it always does. */
static bool reply_span(struct chunk_call *call) {
  struct frame_reply r = {.unit_count = call->call.req.unit_count};
  memcpy(r.units, call->call.req.units, r.unit_count * sizeof r.units[0]);
  size_t len = reply_encode(call, &r);
  struct slice head = slice_of(call->reply_bytes, len);
  call->tx.done = reply_written;
  bool ok = len && stream_write_span(call->conn->stream, &call->tx, head, &call->bulk);
  if (!ok) free(TAKE(call->reply_bytes));
  return ok;
}

/* ---- requests ---- */

static void call_done(struct peer_call *pc) {
  struct chunk_call *call = container_of(pc, struct chunk_call, call);
  struct chunk_conn *c = call->conn;
  call->running = false;
  if (pc->req.verb == PEER_ACCEPT) stage_answered(c, call);
  if (call->bulk.piped && !c->gone && reply_span(call)) return;
  span_unpipe(&call->bulk);
  if (c->gone)
    call_end(call);
  else
    reply(call);
}

static void submit(struct chunk_call *call) {
  if (call->refused) {
    reply(call);
    return;
  }
  struct chunk_conn *c = call->conn;
  struct peer_request *req = &call->call.req;
  struct peer *peer = c->server->local[call->drive];
  if (req->verb == PEER_DROP) {
    struct chunk_stage *st = stage_find(c, call->drive, req->slot, &req->chunk.data_id);
    if (peer->suspect) { /* Waiting DROPs would take all of the connection's calls. */
      if (st) stage_drop(c, st);
      reply(call);
      return;
    }
    stage_forget(c, st);
  }
  call->running = true;
  call->call.done = call_done;
  peer_send(peer, &call->call);
  if (req->verb == PEER_FETCH && call->block_bytes >= SPAN_BYTES_MIN && !c->stream->tls) {
    call->bulk.copy = call->block->data;
    peer_local_pipe(peer, &call->call, &call->bulk);
  }
}

/* Runs the checks that need no drive. Returns 0 or the error to reply with. */
static int check_request(struct chunk_conn *c, struct chunk_call *call) {
  const struct chunk_server *s = c->server;
  const struct peer_request *req = &call->call.req;
  const char *why = nullptr;
  int err = frame_request_check(req, &why);
  /* The sender may have a newer layout, so this is not worth a line in the log. */
  if (err == 0 && call->drive >= s->map->drive_count) return ERR_PROTOCOL;
  if (err == 0 && s->map->drives[call->drive].host != s->map->self) {
    why = "a drive of another host";
    err = ERR_PROTOCOL;
  }
  if (err < 0) {
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "peer", "host %s sent %s with %s",
                conn_host(c), peer_verb_name(req->verb), why);
    return err;
  }
  if (!s->local[call->drive]) return ERR_DRIVE_FAILED;
  if (req->verb == PEER_STAGE) return stage_note(c, call);
  return 0;
}

/* Lays the units out contiguously in the block. */
static void place_units(struct chunk_call *call) {
  uint8_t *at = call->block ? call->block->data : call->meta;
  for (unsigned i = 0; i < call->call.req.unit_count; i++) {
    call->call.req.units[i].data = at;
    if (call->block) at += call->call.req.units[i].len;
  }
}

/* Returns true if the request has timed out, or if its drive is stuck and already holds its share
 * of the memory. During a pause the request waits, because a refusal costs a PUT its chunk. */
static bool waits_in_vain(const struct chunk_call *call) {
  const struct chunk_server *s = call->conn->server;
  if (peer_pause_is_over(s->local[call->drive], uv_now(s->loop)) &&
      s->drive_bytes[call->drive] >= CHUNK_SERVER_STUCK_BYTES)
    return true;
  return uv_now(s->loop) - call->call.started_ms >= call->call.req.timeout_ms;
}

/* Continues a request that has received its memory or has been refused. */
static void memory_settled(struct chunk_call *call) {
  struct chunk_conn *c = call->conn;
  bool bulk = frame_request_bulk(&call->call.req) > 0;
  if (!call->refused) place_units(call);
  if (bulk) { /* read, or dropped, before anything else */
    c->receiving = call;
    if (!call->refused)
      stream_bulk_into(c->stream, call->call.req.units, call->call.req.unit_count);
    return;
  }
  c->receiving = nullptr;
  submit(call);
}

/* Returns false if the request must wait. */
static bool take_memory(struct chunk_call *call) {
  struct chunk_server *s = call->conn->server;
  if (call->block_bytes == 0 || call->refused) return true;
  if (waits_in_vain(call)) {
    call->refused = ERR_TIMEOUT;
    return true;
  }
  int err = block_pool_get(&s->pool, call->block_bytes, &call->block);
  if (err == ERR_SLOW_DOWN) return false;
  if (err < 0)
    call->refused = err;
  else
    s->drive_bytes[call->drive] += call->block->size;
  return true;
}

bool chunk_conn_take_memory(struct chunk_conn *c) {
  struct chunk_call *call = c->receiving;
  if (!take_memory(call)) return false;
  /* Leave the queue first: answering the call may end the connection, which also unlinks it. */
  list_remove(&c->wait);
  c->waits = CHUNK_RESUMABLE;
  list_push_back(&c->server->resumable, &c->wait);
  chunk_server_wake(c->server);
  memory_settled(call);
  return true;
}

/* Stops reading when too many calls are in flight. Further requests wait in the socket. */
static void limit_calls(struct chunk_conn *c) {
  if (c->call_count < CHUNK_CONN_CALLS_MAX || c->waits != CHUNK_READS) return;
  c->waits = CHUNK_WAITS_CALLS;
  stream_pause(c->stream);
}

static int rx_request(struct chunk_conn *c, const struct frame_header *head, struct slice meta) {
  struct chunk_server *s = c->server;
  struct chunk_call *call = calloc(1, sizeof *call + meta.len);
  if (!call) return -ENOMEM;
  memcpy(call->meta, meta.data, meta.len);
  struct peer_request *req = &call->call.req;
  if (frame_get_request(slice_of(call->meta, meta.len), &call->drive, req) < 0 ||
      frame_request_bulk(req) != head->bulk_len) {
    free(call);
    return stream_complain(c->stream, "a malformed request");
  }
  call->conn = c;
  call->stream = head->stream;
  call->call.started_ms = uv_now(s->loop);
  list_push_back(&c->calls, &call->link);
  c->call_count++;
  call->refused = check_request(c, call);
  call->block_bytes = (size_t)frame_units_bytes(req->units, req->unit_count);
  bool first = list_empty(&s->waiting) || call->block_bytes == 0 || call->refused;
  if (!first || !take_memory(call)) {
    c->receiving = call;
    c->waits = CHUNK_WAITS_MEMORY;
    list_push_back(&s->waiting, &c->wait);
    return STREAM_WAIT;
  }
  memory_settled(call);
  if (head->bulk_len == 0) limit_calls(c);
  return 0;
}

static int conn_bulk_done(struct stream *stream) {
  struct chunk_conn *c = stream->owner;
  struct chunk_call *call = TAKE(c->receiving);
  submit(call);
  limit_calls(c);
  return 0;
}

static void rx_cancel(struct chunk_conn *c, uint32_t stream) {
  list_foreach(l, &c->calls) {
    struct chunk_call *call = container_of(l, struct chunk_call, link);
    if (call->stream != stream) continue;
    call->given_up = true;
    if (!call->running) break;
    peer_cancel(&call->call);
    return;
  }
  stages_given_up(c, stream);
}

static int control_answer(struct stream *s, struct slice request, struct byte_writer *w) {
  struct hello_policy *p = s->hs.policy;
  if (!request.len || request.data[0] != CONTROL_RENEW)
    return p->control ? p->control(p, s->hs.host, request, w) : ERR_INVALID;
  uint8_t message[RENEWAL_BYTES];
  int err = renewal_take(&s->hs, s->tls, request);
  if (err == 0) err = renewal_prove(&s->hs, s->tls, s->hs.secret, message);
  if (err == 0) put_bytes(w, slice_of(message, sizeof message));
  return err;
}

static int rx_control(struct chunk_conn *c, uint32_t stream, struct slice request) {
  struct byte_writer w = {0};
  frame_begin(&w, FRAME_CONTROL_REPLY);
  put_u32(&w, 0);
  int err = control_answer(c->stream, request, &w);
  if (w.failed) { /* the answer does not fit, so send only an error */
    byte_writer_free(&w);
    w = (struct byte_writer){0};
    frame_begin(&w, FRAME_CONTROL_REPLY);
    put_u32(&w, 0);
    err = ERR_TOO_LARGE;
  }
  if (w.failed) return -ENOMEM;
  store_be32(w.data + FRAME_HEADER_BYTES, (uint32_t)MIN(err, 0));
  return stream_post(c->stream, &w, FRAME_CONTROL_REPLY, stream);
}

static int conn_frame(struct stream *stream, const struct frame_header *head, struct slice meta) {
  struct chunk_conn *c = stream->owner;
  switch (head->type) {
    case FRAME_REQUEST:
      return rx_request(c, head, meta);
    case FRAME_CANCEL:
      rx_cancel(c, head->stream);
      return 0;
    case FRAME_CONTROL:
      return rx_control(c, head->stream, meta);
    case FRAME_PING:
      return chunk_server_pong(c);
    default:
      return stream_complain(stream, "an unexpected frame");
  }
}

/* ---- the connection ---- */

static void conn_ready(struct stream *stream) {
  struct chunk_conn *c = stream->owner;
  if (stream->hs.host >= 0) chunk_server_greeted(c->server, (unsigned)stream->hs.host);
  memcpy(c->host_id, stream->hs.remote->host_id, sizeof c->host_id);
  handshake_close(&stream->hs); /* The two HELLOs are ten times the rest of a connection. */
  c->open = true;
  c->server->handshakes--;
  log_debug("peer", "host %s has connected from %s", conn_host(c), stream->from);
}

static void conn_ended(struct stream *stream) {
  struct chunk_conn *c = stream->owner;
  const char *host = conn_host(c), *from = stream->from, *why = stream->why;
  if (stream->end == STREAM_WE_REFUSED)
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "peer", "refused host %s from %s: %s",
                host, from, why);
  else if (stream->end == STREAM_REFUSED_US)
    log_limited(stream->err == ERR_SHUTDOWN ? LOG_DEBUG : LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr,
                "peer", "host %s at %s refused us: %s", host, from, why);
  else if (stream->end == STREAM_NONSENSE)
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "peer",
                "closed the connection from %s (host %s): it sent %s", from, host, why);
  else
    log_debug("peer", "the connection from %s (host %s) has ended: %s", from, host, why);
  conn_gone(c);
}

static void conn_closed(struct stream *stream) {
  struct chunk_conn *c = stream->owner;
  c->stream = nullptr;
  conn_advance(c);
}

static const struct stream_ops conn_ops = {
    .ready = conn_ready,
    .frame = conn_frame,
    .bulk_done = conn_bulk_done,
    .ended = conn_ended,
    .closed = conn_closed,
};

/* Resets a connection that exceeds a limit, so that the other host does not wait for it. */
static int refuse_connection(int fd, const char *why) {
  log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "peer",
              "a connection was closed at once: %s", why);
  struct linger reset = {.l_onoff = 1};
  setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
  close(fd);
  return 0;
}

int chunk_conn_accept(struct chunk_server *s, int fd) {
  if (s->conn_count >= CHUNK_SERVER_CONNECTIONS_MAX)
    return refuse_connection(fd, "too many connections");
  if (s->handshakes >= CHUNK_SERVER_HANDSHAKES_MAX)
    return refuse_connection(fd, "too many unfinished handshakes");
  struct chunk_conn *c = calloc(1, sizeof *c);
  int err = c ? stream_new(s->loop, &conn_ops, c, s->policy, s->map, HELLO_LISTENER, -1, &c->stream)
              : -ENOMEM;
  if (err < 0) {
    free(c);
    return err;
  }
  c->server = s;
  c->returns = s->returns;
  c->write_ms = uv_now(s->loop);
  list_init(&c->calls);
  for (unsigned i = 0; i < CHUNK_CONN_STAGE_HASH; i++) list_init(&c->stages[i]);
  list_push_back(&s->conns, &c->link);
  s->conn_count++;
  s->handshakes++;
  if (stream_accept(c->stream, fd) < 0) {
    stream_reset(c->stream);
    conn_gone(c);
  }
  return 0;
}

static void conn_give_up(struct chunk_conn *c, const char *why) {
  log_limited(LOG_WARN, LOG_LIMIT_EVENT_MS, nullptr, "peer",
              "closed the connection of host %s (%s): %s", conn_host(c), c->stream->from, why);
  stream_reset(c->stream);
  conn_gone(c);
}

void chunk_conn_tick(struct chunk_conn *c, uint64_t now) {
  if (c->gone || !c->open) return;
  if (handshake_secret_expired(&c->stream->hs, now)) {
    conn_give_up(c, HANDSHAKE_EXPIRED_WORDS);
    return;
  }
  stages_expire(c, now);
  uint64_t unsent = stream_unsent_bytes(c->stream);
  uint64_t handed = c->stream->tx_bytes - MIN(unsent, c->stream->tx_bytes);
  if (unsent == 0 || handed > c->handed) c->write_ms = now;
  c->handed = handed;
  if (now - c->write_ms >= CHUNK_CONN_WRITE_MS) {
    conn_give_up(c, "it does not read our replies");
    return;
  }
  if (c->waits == CHUNK_WAITS_MEMORY && waits_in_vain(c->receiving)) {
    chunk_conn_take_memory(c); /* refuses the request, at any position in the queue */
    return;
  }
  if (c->waits != CHUNK_READS || c->draining) return;
  uint64_t silent = now - MIN(now, c->stream->last_rx_ms);
  if (c->receiving && silent >= CHUNK_CONN_BULK_MS)
    conn_give_up(c, "it stopped in the middle of a request");
  else if (silent >= CHUNK_CONN_SILENCE_MS)
    conn_give_up(c, "it is silent");
}

void chunk_conn_stop(struct chunk_conn *c) {
  if (!c->gone && c->call_count) (void)chunk_server_pong(c); /* Otherwise BYE leaves at once. */
  if (c->gone) return;
  if (!c->open) {
    stream_reset(c->stream);
    conn_gone(c);
    return;
  }
  if (c->waits == CHUNK_WAITS_MEMORY || c->waits == CHUNK_RESUMABLE) list_remove(&c->wait);
  c->waits = CHUNK_READS;
  stream_pause(c->stream);
  stream_bulk_drop(c->stream);
  c->draining = true;
  if (c->receiving)
    call_end(c->receiving);
  else
    conn_advance(c);
}
