/* peer_tcp_sight.c: what one loop's peer_host learns from the other loops of its process.
 *
 *   a listener's handshake -> greetings --+
 *   any HELLO or PONG      -> terms ------+-> policy.stir -> peer_host_refresh on every loop
 *   the scout's connection -> sights -----+ */
#include "storage/net/peer_tcp_impl.h"

static void sight_publish(struct peer_host *h) {
  bool changed = false;
  __atomic_store_n(&h->policy->hosts[h->host].address_number, h->address_number, __ATOMIC_RELAXED);
  for (unsigned i = 0; i < h->drive_count; i++) {
    const struct drive_peer *d = h->drives[i];
    struct drive_sight *s = &h->policy->sights[d->peer.drive];
    __atomic_store_n(&s->term, d->term, __ATOMIC_RELAXED);
    __atomic_store_n(&s->epoch, d->peer.epoch, __ATOMIC_RELAXED);
    __atomic_store_n(&s->suspect, d->peer.suspect, __ATOMIC_RELAXED);
    if (__atomic_exchange_n(&s->up, d->peer.up, __ATOMIC_RELEASE) != d->peer.up) changed = true;
  }
  if (changed) hello_stir(h->policy);
}

static void sight_borrow(struct peer_host *h, struct drive_peer *d) {
  const struct drive_sight *s = &h->policy->sights[d->peer.drive];
  d->usable = __atomic_load_n(&s->up, __ATOMIC_ACQUIRE) && !h->map->hosts[h->host].gone;
  __atomic_store_n(&d->term, __atomic_load_n(&s->term, __ATOMIC_RELAXED), __ATOMIC_RELAXED);
  d->peer.epoch = __atomic_load_n(&s->epoch, __ATOMIC_RELAXED);
  if (h->need == NEED_NONE)
    peer_set_suspect(&d->peer, __atomic_load_n(&s->suspect, __ATOMIC_RELAXED));
}

void host_update_up(struct peer_host *h) {
  bool reaches = peer_host_connected(h) || h->need != NEED_ALWAYS;
  for (unsigned i = 0; i < h->drive_count; i++)
    peer_set_up(&h->drives[i]->peer, reaches && h->drives[i]->usable);
  if (h->role == PEER_SCOUT && !h->closing) sight_publish(h);
}

bool peer_tcp_is_replaced(struct peer *peer) {
  const struct drive_peer *d = drive_peer_of(peer);
  return hello_term_is_over(d->host->policy, peer->drive,
                            __atomic_load_n(&d->term, __ATOMIC_RELAXED));
}

void peer_host_refresh(struct peer_host *h) {
  uint32_t greetings = __atomic_load_n(&h->policy->hosts[h->host].greetings, __ATOMIC_RELAXED);
  bool news = greetings != h->greetings;
  h->greetings = greetings;
  for (unsigned i = 0; i < h->drive_count; i++) {
    struct drive_peer *d = h->drives[i];
    if (h->need != NEED_ALWAYS) sight_borrow(h, d);
    if (!d->usable || !peer_tcp_is_replaced(&d->peer)) continue;
    d->usable = false;
    news = true;
  }
  host_update_up(h);
  link_check_run(h);
  if (news && h->need == NEED_ALWAYS) link_hurry(h);
}
