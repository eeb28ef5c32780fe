/* peer_tcp_runs.c: what an outgoing connection does for the table of runs (runs.h). */
#include "storage/net/peer_tcp_impl.h"

static bool host_has_connected(const struct peer_host *h) {
  return __atomic_load_n(&h->policy->hosts[h->host].greetings, __ATOMIC_RELAXED) > 0;
}

bool link_is_outdated(const struct peer_host *h) {
  return h->stream->hs.edition != hello_edition(h->policy) && h->role != PEER_VISITOR &&
         !host_has_connected(h);
}

void link_check_run(struct peer_host *h) {
  if (!peer_host_connected(h)) return;
  const struct run_claim *claim = &h->stream->hs.claim;
  if (runs_superseded(claim))
    link_drop(h, STREAM_SUPERSEDED_WORDS);
  else if (link_is_outdated(h))
    link_drop(h, "it has never connected to this host, whose drives have changed");
  else if (!h->ping_out && runs_wants_ping(claim, h->ping_ms))
    link_ping(h, uv_now(h->loop));
}

static void list_received(void *arg, int err, struct slice reply) {
  struct peer_host *h = arg;
  if (err == 0 && reply.len)
    runs_take_list(h->policy->runs, reply, h->runs_asked_ms, handshake_now_ms());
  h->runs_asked_ms = 0;
}

void link_take_run(struct peer_host *h, const struct hello *pong) {
  struct hello_policy *p = h->policy;
  if (!p->runs || h->role == PEER_VISITOR || !peer_host_connected(h)) return;
  struct run_claim *claim = &h->stream->hs.claim;
  const uint64_t now = handshake_now_ms();
  claim->run = p->run_of(p, h->host, pong);
  /* A host that had no drive at the handshake may have one now. */
  if (claim->run && !claim->runs && runs_admit(p->runs, claim, now) != RUN_ADMITTED) {
    link_drop(h, "its drives have changed");
    return;
  }
  runs_pong(claim, h->ping_ms);
  if (h->role != PEER_SCOUT || h->runs_asked_ms || !pong->runs_digest ||
      pong->runs_digest == runs_digest(p->runs, h->map->self, now))
    return;
  h->runs_asked_ms = now;
  peer_host_control(h, p->runs_request, PEER_TIMEOUT_MS_DEFAULT, list_received, h);
}

static void serials_told(void *arg, int err, struct slice reply) {}

bool link_tell_serials(struct peer_host *h) {
  struct hello_policy *p = h->policy;
  if (!p->put_pong || !peer_host_connected(h)) return true;
  const bool once = host_has_connected(h);
  const uint32_t edition = hello_edition(p);
  if (once && h->stream->hs.edition == edition) return true;
  struct byte_writer w = {.max = FRAME_CONTROL_BYTES_MAX};
  p->put_pong(p, &w);
  const bool sent =
      w.len && !w.failed &&
      peer_host_control(h, slice_of(w.data, w.len), PEER_TIMEOUT_MS_DEFAULT, serials_told, nullptr);
  byte_writer_free(&w);
  if (sent && once && peer_host_connected(h)) h->stream->hs.edition = edition;
  return sent;
}
