/* local.c: what this host knows without asking a drive. */
#include "server/admin/health/health.h"

/* Each loop has its own connections and a request may reach any of them, so the worst loop counts.
 * A local drive is asked directly, because a loop notices its failure only at the next call. */
bool admin_drive_up(const struct worker *w, unsigned drive) {
  struct drive_lanes *lanes = cluster_lanes(w->host->cluster, (uint16_t)drive);
  bool up = !lanes || (drive_votes(lanes_drive(lanes)) && !lanes_stall(lanes).hangs);
  if (!host_look_begin(w->host)) return false;
  for (unsigned i = 0; i < w->host->worker_count && up; i++) {
    struct peer *peer = w->host->workers[i].objects.peers[drive]; /* NULL until it adopts */
    up = peer && __atomic_load_n(&peer->up, __ATOMIC_RELAXED) &&
         (peer->local || !peer_tcp_is_replaced(peer));
  }
  host_look_end(w->host);
  return up;
}

bool admin_drive_suspect(const struct worker *w, unsigned drive) {
  bool suspect = false;
  if (!host_look_begin(w->host)) return false;
  for (unsigned i = 0; i < w->host->worker_count && !suspect; i++) {
    const struct peer *peer = w->host->workers[i].objects.peers[drive];
    suspect = peer && __atomic_load_n(&peer->suspect, __ATOMIC_RELAXED);
  }
  host_look_end(w->host);
  return suspect;
}

unsigned admin_pool_up(const struct worker *w, unsigned pool) {
  const struct placement *p = w->objects.placement;
  bool up[MAP_DRIVES_MAX];
  for (unsigned d = 0; d < w->objects.map->drive_count; d++) up[d] = admin_drive_up(w, d);
  unsigned worst = p->n[pool];
  for (unsigned partition = 0; partition < partition_count; partition++) {
    const uint16_t *slots = placement_slots(p, pool, partition);
    unsigned count = 0;
    for (unsigned i = 0; i < p->n[pool]; i++) count += up[slots[i]];
    worst = MIN(worst, count);
  }
  return worst;
}

struct tls_cert_state admin_certificate(const struct worker *w, unsigned index) {
  struct tls_cert_state state;
  tls_certs_state(w->host->tls->certs, index, (int64_t)(env_wall_ms(w->objects.env) / 1000),
                  &state);
  return state;
}
