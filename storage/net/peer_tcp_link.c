/* peer_tcp_link.c: the connection to a remote host: resolving, connecting, backing off; deadlines,
 * silence and PING.
 *
 *   link_connect -> resolve -> stream_connect -> ready ............ ended
 *        ^                                                            |
 *        +------------- retry timer (50 ms .. 1 s, jitter) -----------+ */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "config/config.h"
#include "config/util/backoff.h"
#include "storage/net/peer_tcp_impl.h"

#define HOSTNAME_BYTES 256
#define RESOLVE_WORDS_BYTES 160
/* A longer gap between two ticks means that this process stalled, not the peer. */
#define TICK_LATE_MS 1000
#define HURRY_MS 250 /* A younger attempt or PING is not repeated for a greeting. */

static const char *host_id(const struct peer_host *h) {
  return h->map->hosts[h->host].id;
}

const char *peer_host_address(const struct peer_host *h) {
  return h->move.address[0] ? h->move.address : h->map->hosts[h->host].address;
}

static void retry_fired(uv_timer_t *timer) {
  link_connect(timer->data);
}

static void retry_later(struct peer_host *h) {
  if (h->closing) return;
  uint32_t random;
  env_random(env_uv_env(h->env), &random, sizeof random);
  const uint64_t delay_ms = backoff_ms(PEER_BACKOFF_MS_MIN, PEER_BACKOFF_MS_MAX, h->retries++);
  uv_timer_start(&h->retry, retry_fired, backoff_jitter(delay_ms, random), 0);
}

/* A host with several addresses is tried at each in turn. */
static void next_address(struct peer_host *h) {
  h->move.address[0] = 0;
  while (h->policy->move && ++h->address_number < HELLO_ADDRESSES) {
    h->move = h->policy->move(h->policy, h->host, h->address_number);
    if (h->move.address[0]) return;
  }
  h->address_number = 0;
}

static bool host_is_gone(const struct peer_host *h) {
  return h->map->hosts[h->host].gone;
}

/* Records why there is no connection. Logs the start of an outage, and a refusal once a minute. */
static void link_away(struct peer_host *h, enum stream_end end, int err, const char *why) {
  char key[CONFIG_NAME_BYTES_MAX + 16];
  if (h->need == NEED_FIRST && ++h->first_attempts < PEER_FIRST_ATTEMPTS) {
    uv_timer_start(&h->retry, retry_fired, 1, 0);
    return;
  }
  waiting_release(h);
  snprintf(key, sizeof key, "away %s", host_id(h));
  h->refusal = end == STREAM_REFUSED_US || err == REFUSED_SECRET ? err : 0;
  if (end == STREAM_REFUSED_US && err != ERR_SHUTDOWN) {
    snprintf(h->trouble, sizeof h->trouble, "host %s refused us: %s", host_id(h), why);
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "peer", "host %s (%s) refused us: %s",
                host_id(h), peer_host_address(h), why);
  } else if (end == STREAM_WE_REFUSED) {
    snprintf(h->trouble, sizeof h->trouble, "we refused host %s: %s", host_id(h), why);
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "peer", "refused host %s (%s): %s",
                host_id(h), peer_host_address(h), why);
  } else if (end == STREAM_NONSENSE) {
    snprintf(h->trouble, sizeof h->trouble, "host %s sent %s", host_id(h), why);
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "peer",
                "host %s (%s) sent %s; the connection is closed", host_id(h), peer_host_address(h),
                why);
  } else {
    snprintf(h->trouble, sizeof h->trouble, "%s", why);
    /* A host that shut down cleanly is not reported as lost, but reconnection continues. */
    if (!h->away_logged)
      log_limited(err == ERR_SHUTDOWN ? LOG_INFO : LOG_WARN, LOG_LIMIT_EVENT_MS, key, "peer",
                  "host %s (%s) is offline: %s", host_id(h), peer_host_address(h), why);
  }
  h->away_logged = true;
  h->unanswered = end == STREAM_GONE;
  next_address(h);
  retry_later(h);
}

static void link_lost(struct peer_host *h, enum stream_end end, int err, const char *why) {
  h->stream = nullptr;
  h->ping_out = false;
  flights_end_all(h, ERR_PEER_DOWN);
  host_update_up(h);
  if (!h->closing && !host_is_gone(h)) link_away(h, end, err, why);
}

void link_drop(struct peer_host *h, const char *why) {
  struct stream *s = TAKE(h->stream);
  stream_reset(s);
  link_lost(h, STREAM_GONE, ERR_PEER_DOWN, why);
}

/* ---- drives ---- */

static struct hello_drive *hello_drive_find(struct hello *h, unsigned drive) {
  for (unsigned i = 0; i < h->drive_count; i++)
    if (h->drives[i].drive == drive) return &h->drives[i];
  return nullptr;
}

static void note_usable(struct peer_host *h, struct hello *from) {
  for (unsigned i = 0; i < h->drive_count; i++) {
    const struct hello_drive *d = hello_drive_find(from, h->drives[i]->peer.drive);
    h->drives[i]->usable = d && d->usable && !hello_drive_is_replaced(h->policy, d);
    if (d) __atomic_store_n(&h->drives[i]->term, term_of(&d->drive_id), __ATOMIC_RELAXED);
    if (d) h->drives[i]->peer.epoch = d->epoch;
    h->drives[i]->peer.round_trip_ms = h->path.round_trip_us / 1000;
    h->drives[i]->peer.encrypted = h->stream->tls;
  }
  host_update_up(h);
  h->layout_number = from->layout_number;
  peer_host_trade(h);
  if (h->role == PEER_VISITOR) {
    h->hello->level = from->level; /* That of 0.5.0 can rise while it is connected. */
    return;
  }
  free(TAKE(h->hello_bytes));
  free(TAKE(h->hello));
}

static void suspect_if_silent(struct drive_peer *d, uint64_t since, uint64_t now) {
  if (now - since >= PEER_SUSPECT_MS + peer_ramp_ms(&d->peer)) peer_suspect_since(&d->peer, since);
}

static void suspect_if_overdue(const struct flight *f, uint64_t now) {
  struct drive_peer *d = drive_peer_of(f->call->peer);
  suspect_if_silent(d, MAX(f->started_ms, d->answered_ms), now);
}

/* Callers cancel their calls to a suspect drive, so its answers alone might never clear it. */
void link_take_suspects(struct peer_host *h, struct hello *pong) {
  for (unsigned i = 0; i < h->drive_count; i++) {
    struct peer *peer = &h->drives[i]->peer;
    const struct hello_drive *d = hello_drive_find(pong, peer->drive);
    h->drives[i]->stalls = d && d->suspect;
    if (h->drives[i]->stalls)
      peer_suspect_since(peer, uv_now(h->loop) - PEER_SUSPECT_MS);
    else
      peer_set_suspect(peer, false);
  }
  list_foreach(l, &h->flights) {
    const struct flight *f = container_of(l, struct flight, link);
    if (f->call && !f->ended) suspect_if_overdue(f, uv_now(h->loop));
  }
}

/* Returns true if another machine has formatted a newer disk for each of the sender's drives. */
static bool host_is_replaced(const struct hello_policy *p, const struct hello *h) {
  for (unsigned i = 0; i < h->drive_count; i++)
    if (!hello_drive_is_replaced(p, &h->drives[i])) return false;
  return h->drive_count > 0;
}

void link_take_drives(struct peer_host *h, struct hello *from) {
  if (host_is_replaced(h->policy, from))
    link_drop(h, "the machine that answers has only disks that were replaced");
  else
    note_usable(h, from);
}

/* ---- the stream ---- */

static void link_ready(struct stream *s) {
  struct peer_host *h = s->owner;
  uv_os_fd_t fd;
  if (uv_fileno((uv_handle_t *)&s->tcp, &fd) == 0) h->path = tcp_path_of(fd);
  free(h->hello);
  free(h->hello_bytes);
  h->hello = TAKE(s->hs.remote);
  h->hello_bytes = TAKE(s->hs.theirs);
  h->retries = 0;
  h->active_ms = h->ping_ms = uv_now(h->loop);
  h->tick_handed = h->tick_unsent = 0;
  h->ping_out = false;
  byte_writer_free(&s->hs.ours);
  h->release.level = h->hello->level_max;
  snprintf(h->release.version, sizeof h->release.version, "%s", h->hello->release);
  note_usable(h, h->hello);
  for (unsigned i = 0; i < h->drive_count; i++) {
    h->drives[i]->stalls = false;
    peer_set_suspect(&h->drives[i]->peer, false);
    h->drives[i]->answered_ms = h->active_ms;
  }
  char key[CONFIG_NAME_BYTES_MAX + 16];
  snprintf(key, sizeof key, "here %s", host_id(h));
  log_limited(LOG_INFO, LOG_LIMIT_EVENT_MS, key, "peer", "host %s (%s) is connected%s", host_id(h),
              peer_host_address(h), s->hs.tls ? " under TLS" : "");
  h->away_logged = false;
  waiting_release(h);
}

bool peer_host_encrypted(const struct peer_host *h) {
  return peer_host_connected(h) && h->stream->hs.tls;
}

static void link_ended(struct stream *s) {
  struct peer_host *h = s->owner;
  if (h->stream != s) return;
  link_lost(h, s->end, s->err, s->why);
}

static void link_closed(struct stream *s) {
  struct peer_host *h = s->owner;
  h->streams_open--;
  host_close_advance(h);
}

static const struct stream_ops link_ops = {
    .ready = link_ready,
    .frame = peer_rx_frame,
    .bulk_done = peer_rx_bulk_done,
    .ended = link_ended,
    .closed = link_closed,
};

static void link_open(struct peer_host *h, const struct sockaddr *address) {
  struct stream *s;
  int err = stream_new(h->loop, &link_ops, h, h->policy, h->map, HELLO_CONNECTOR, (int)h->host, &s);
  if (err < 0) {
    link_away(h, STREAM_GONE, err, err_words(err));
    return;
  }
  h->stream = s;
  h->opened_ms = uv_now(h->loop);
  h->streams_open++;
  stream_connect(s, address);
}

static void link_resolve(struct peer_host *h, const char *hostname, uint16_t port) {
  struct sockaddr_storage address;
  const char *why = nullptr;
  char words[RESOLVE_WORDS_BYTES];
  struct resolver_question *name = h->move.address[0] ? &h->moved_name : &h->name;
  int err = resolver_ask(name, hostname, port, &address, &why);
  if (err == 0) {
    link_open(h, (struct sockaddr *)&address);
  } else if (err == -EAGAIN) {
    uv_timer_start(&h->retry, retry_fired, name->poll_ms, 0);
  } else {
    snprintf(words, sizeof words, "its name does not resolve: %s", why);
    link_away(h, STREAM_GONE, ERR_PEER_DOWN, words);
  }
}

void link_connect(struct peer_host *h) {
  char hostname[HOSTNAME_BYTES];
  uint16_t port;
  struct sockaddr_storage address;
  if (host_is_gone(h) || h->need == NEED_NONE) return;
  int err = config_parse_address(peer_host_address(h), hostname, &port);
  if (err < 0) {
    link_away(h, STREAM_GONE, err, "its address is not host:port");
    return;
  }
  /* A numeric address needs no resolver. */
  if (uv_ip4_addr(hostname, port, (struct sockaddr_in *)&address) == 0 ||
      uv_ip6_addr(hostname, port, (struct sockaddr_in6 *)&address) == 0)
    link_open(h, (struct sockaddr *)&address);
  else
    link_resolve(h, hostname, port);
}

void link_demand(struct peer_host *h) {
  struct hello_policy *p = h->policy;
  tick_hurry(h);
  if (h->need != NEED_NONE) return;
  h->need = NEED_FIRST;
  h->address_number = __atomic_load_n(&p->hosts[h->host].address_number, __ATOMIC_RELAXED);
  if (h->address_number) h->move = p->move(p, h->host, h->address_number);
  link_connect(h);
}

void link_ping(struct peer_host *h, uint64_t now) {
  h->ping_out = true;
  h->ping_ms = now;
  stream_post_meta(h->stream, FRAME_PING, 0, SLICE_LIT("")); /* The loss of a PING is harmless. */
}

void link_hurry(struct peer_host *h) {
  const uint64_t now = uv_now(h->loop);
  /* A connection that has outlived a cut can stay silent for as long again. */
  if (peer_host_connected(h) && now - h->stream->last_rx_ms >= PEER_SILENCE_MS_MIN &&
      stream_backs_off(h->stream))
    link_drop(h, "its connection has lost packets for too long");
  if (peer_host_connected(h)) { /* It may lead to a machine that was rebooted or replaced. */
    if (!h->ping_out && now - h->ping_ms >= HURRY_MS) link_ping(h, now);
    return;
  }
  h->retries = 0;
  /* The kernel repeats a lost SYN only after seconds. */
  if (h->stream && h->stream->state == STREAM_CONNECTING && now - h->opened_ms >= HURRY_MS)
    stream_reset(TAKE(h->stream));
  if (h->stream) return;
  uv_timer_stop(&h->retry);
  link_connect(h);
}

/* ---- deadlines, silence, PING ---- */

/* Records when bytes last arrived or left a backlog. Bytes that the kernel took at once prove
 * nothing, because it buffers some even for a dead host. */
static void tick_activity(struct peer_host *h, uint64_t now) {
  const struct stream *s = h->stream;
  uint64_t unsent = stream_unsent_bytes(s);
  uint64_t handed = s->tx_bytes - MIN(unsent, s->tx_bytes);
  if (h->tick_unsent > 0 && handed > h->tick_handed) h->active_ms = now;
  h->tick_handed = handed;
  h->tick_unsent = unsent;
  h->active_ms = MAX(h->active_ms, s->last_rx_ms);
  if (h->rx) drive_peer_of(h->rx->call->peer)->answered_ms = s->last_rx_ms;
}

/* A late read raises the drive's latency estimate even before it is answered. */
static void tick_latency(const struct flight *f, uint64_t now) {
  uint8_t verb = f->call->req.verb;
  if (f->ended || (verb != PEER_READ && verb != PEER_FETCH)) return;
  if (now - f->started_ms < PEER_TICK_BUSY_MS) return;
  peer_latency_waits(f->call->peer, (now - f->started_ms) * 1000, now);
}

/* If a host does not answer a PING, all its drives become suspect, so that no request has to
 * discover the silence by waiting. */
static void tick_silence(struct peer_host *h, uint64_t now) {
  for (unsigned i = 0; h->ping_out && i < h->drive_count; i++)
    suspect_if_silent(h->drives[i], MAX(h->active_ms, h->ping_ms), now);
}

/* Ends late calls and marks silent drives. Returns true if the whole host has been silent for as
 * long as a call may take. */
static bool tick_flights(struct peer_host *h, uint64_t now) {
  bool silent = false;
  list_foreach_safe(l, &h->flights) {
    struct flight *f = container_of(l, struct flight, link);
    uint64_t since = MAX(f->started_ms, h->active_ms);
    /* The short deadline of a CONTROL frame, such as the status page's, must not end the calls. */
    uint32_t least_ms = f->call ? PEER_SILENCE_MS_MIN : PEER_PING_SILENCE_MS;
    if (f->on == h->stream && now - since >= MAX(f->timeout_ms, least_ms)) silent = true;
    if (f->call) {
      suspect_if_overdue(f, now);
      tick_latency(f, now);
    }
    if (!f->ended && now - f->started_ms >= f->timeout_ms) flight_abandon(f, ERR_TIMEOUT);
  }
  return silent;
}

static void tick_ping(struct peer_host *h, uint64_t now) {
  if (h->ping_out) return;
  bool busy = !list_empty(&h->flights);
  bool due = now - h->ping_ms >= PEER_PING_MS;
  if (busy && now - MAX(h->active_ms, h->ping_ms) >= PEER_PING_BUSY_MS) due = true;
  for (unsigned i = 0; i < h->drive_count; i++)
    if (h->drives[i]->stalls && now - h->ping_ms >= PEER_PING_BUSY_MS) due = true;
  if (due) link_ping(h, now);
}

static bool link_is_idle(const struct peer_host *h, uint64_t now) {
  for (unsigned i = 0; i < h->drive_count; i++)
    if (now - h->drives[i]->answered_ms < PEER_GONE_IDLE_MS) return false;
  return list_empty(&h->flights);
}

static void renewal_answered(void *arg, int err, struct slice reply) {
  struct peer_host *h = arg;
  if (err == 0 && peer_host_connected(h) &&
      renewal_take(&h->stream->hs, h->stream->tls, reply) == 0)
    log_debug("peer", "the connection to host %s continues with the new cluster secret",
              host_id(h));
}

static void tick_renewal(struct peer_host *h, uint64_t now) {
  const struct slice secret = hello_secrets(h->policy).secret;
  uint8_t message[RENEWAL_BYTES];
  if (slice_eq(h->stream->hs.secret, secret) || now - h->renewal_ms < PEER_PING_MS) return;
  h->renewal_ms = now;
  if (renewal_prove(&h->stream->hs, h->stream->tls, secret, message) == 0)
    peer_host_control(h, slice_of(message, sizeof message), PEER_TIMEOUT_MS_DEFAULT,
                      renewal_answered, h);
}

void tick_fired(uv_timer_t *timer) {
  struct peer_host *h = timer->data;
  uint64_t now = uv_now(h->loop);
  uint64_t period = h->tick_busy ? PEER_TICK_BUSY_MS : PEER_TICK_IDLE_MS;
  if (h->closing) return;
  if (now - h->tick_ms > period + TICK_LATE_MS) h->active_ms = now;
  h->tick_ms = now;
  if (peer_host_connected(h)) {
    tick_activity(h, now);
    bool silent = tick_flights(h, now);
    tick_silence(h, now);
    if (h->ping_out && now - MAX(h->active_ms, h->ping_ms) >= PEER_PING_SILENCE_MS) silent = true;
    if (silent)
      link_drop(h, "it has been silent for too long");
    else if (host_is_gone(h) && link_is_idle(h, now))
      link_drop(h, "it has been removed");
    else if (handshake_secret_expired(&h->stream->hs, now))
      link_drop(h, HANDSHAKE_EXPIRED_WORDS);
    else
      tick_ping(h, now);
  }
  if (peer_host_connected(h)) tick_renewal(h, now);
  waiting_tick(h, now);
  h->tick_busy = !list_empty(&h->flights) || !list_empty(&h->waiting);
  uv_timer_start(&h->tick, tick_fired, h->tick_busy ? PEER_TICK_BUSY_MS : PEER_TICK_IDLE_MS, 0);
}

void tick_hurry(struct peer_host *h) {
  if (h->tick_busy) return;
  h->tick_busy = true;
  uv_timer_start(&h->tick, tick_fired, PEER_TICK_BUSY_MS, 0);
}
