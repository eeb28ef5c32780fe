/* adopt.c: see adopt.h. Peers are only added, because running operations point at them. */
#include "server/host/adopt.h"

#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "config/config.h"
#include "server/host/reload.h"
#include "server/replicate/state/damage.h"
#include "server/s3/object/copy.h"
#include "storage/cluster/report.h"
#include "storage/maintain/task/guard.h"

/* The other hosts store the layout while this one does. */
static void layout_chosen(struct object_layer *o, struct slice layout) {
  struct worker *w = container_of(o, struct worker, objects);
  if (!cluster_offer_layout(w->host->cluster, layout)) return;
  for (unsigned h = 0; h < o->map->host_count; h++)
    if (w->peer_hosts[h]) peer_host_trade(w->peer_hosts[h]);
}

static void adopt_peers(struct worker *w, const struct cluster_map *map) {
  struct cluster *c = w->host->cluster;
  for (unsigned h = 0; h < map->host_count; h++) {
    if (w->peer_hosts[h])
      peer_host_follow(w->peer_hosts[h], map);
    else if (h != map->self)
      w->peer_hosts[h] = peer_host_new(w->index == 0 ? PEER_SCOUT : PEER_FOLLOWER, w->env, map, h,
                                       cluster_policy(c));
  }
  for (uint16_t d = 0; d < map->drive_count; d++) {
    struct peer_host *host = w->peer_hosts[map->drives[d].host];
    if (!host && !w->local[d]) w->local[d] = peer_local_new(w->env, d, cluster_lanes(c, d));
    w->objects.peers[d] = host ? peer_host_drive(host, d) : w->local[d];
  }
}

static int adopt_listener(struct worker *w, const struct cluster_map *map) {
  const struct config *s = w->host->config;
  if (w->chunk_server) chunk_server_follow(w->chunk_server, map);
  const bool alone = map->host_count == 1 && !s->cluster.managed; /* No host could join it. */
  if (w->chunk_server || alone || !s->cluster.secret_len) return 0;
  int err = chunk_server_start(w->env, map, w->local, cluster_policy(w->host->cluster),
                               s->server.peer_listen, &w->chunk_server);
  if (err < 0)
    log_limited(LOG_ERROR, LOG_LIMIT_REFUSAL_MS, nullptr, "server",
                "cannot listen on %s for peers: %s", s->server.peer_listen, err_words(err));
  return err;
}

static int adopt_map(struct worker *w, const struct cluster_map *map) {
  pthread_mutex_lock(&w->host->look);
  adopt_peers(w, map);
  env_uv_raise_buffers(w->env, s3_copy_bytes(map)); /* A new pool may have larger stripes. */
  pthread_mutex_unlock(&w->host->look);
  return adopt_listener(w, map);
}

/* An apply removes a pool only when the last loop has learned that it is closed. */
static void adopt_report(struct worker *w) {
  struct host *h = w->host;
  uint32_t least = w->objects.placement->number;
  pthread_mutex_lock(&h->look);
  w->layout_number = least;
  for (unsigned i = 0; i < h->worker_count; i++) least = MIN(least, h->workers[i].layout_number);
  cluster_set_layout_in_use(h->cluster, least);
  pthread_mutex_unlock(&h->look);
}

int worker_adopt(struct worker *w) {
  struct object_layer *o = &w->objects;
  const struct cluster_map *map;
  const struct placement *p = cluster_layout(w->host->cluster, &map);
  int err = map == o->map ? 0 : adopt_map(w, map);
  if (err == 0 && !o->map) {
    o->map = map;
    o->placement = p;
    o->latches = true;
    o->layout_chosen = layout_chosen;
    err = object_layer_open(o);
  } else if (err == 0 && p != o->placement) {
    err = object_layer_adopt(o, map, p);
    if (w->maintenance) runner_wake(w->maintenance);
  }
  if (err == 0 && w->layout_number != p->number) adopt_report(w);
  placement_free(p);
  return err;
}

void worker_follow(struct worker *w) {
  int err = worker_adopt(w);
  if (err < 0)
    log_limited(LOG_ERROR, LOG_LIMIT_REFUSAL_MS, nullptr, "server",
                "worker %u stays at layout %u: %s", w->index, w->objects.placement->number,
                err_words(err));
  for (unsigned h = 0; h < w->objects.map->host_count; h++)
    if (w->peer_hosts[h]) peer_host_refresh(w->peer_hosts[h]);
  /* The new layout may need a drive that has just begun to vote. */
  for (uint16_t d = 0; d < w->objects.map->drive_count; d++)
    if (w->local[d]) peer_local_refresh(w->local[d], cluster_lanes(w->host->cluster, d));
  if (w->chunk_server) chunk_server_announce(w->chunk_server);
  reload_follow(w);
}

static void news_deliver(struct mail *m) {
  struct worker *w = container_of(m, struct worker, news);
  __atomic_store_n(&w->news_posted, false, __ATOMIC_SEQ_CST);
  worker_follow(w);
}

static void news_post(void *arg) {
  struct host *h = arg;
  for (struct worker *w = h->workers; w < h->workers + h->worker_count; w++) {
    if (__atomic_exchange_n(&w->news_posted, true, __ATOMIC_SEQ_CST)) continue;
    w->news.deliver = news_deliver;
    mailbox_post(env_uv_mailbox(w->env), &w->news);
  }
}

void host_follow(struct host *h, bool on) {
  cluster_watch(h->cluster, on ? news_post : nullptr, h);
}

void host_wake_workers(struct host *h) {
  if (!host_look_begin(h)) return;
  news_post(h);
  host_look_end(h);
}

/* ---- the guard against erasing ---- */

#define ANSWER_BYTES_MAX 256

struct host_guard {
  struct erase_guard guard;
  struct worker *worker;
};

static struct worker *worker_of(struct erase_guard *g) {
  return container_of(g, struct host_guard, guard)->worker;
}

/* The cluster cannot record a trust before it has a write quorum, so the hosts are asked too. */
static _waits_ enum overruled overruled(struct erase_guard *g) {
  struct worker *w = worker_of(g);
  const struct cluster_map *map = w->objects.map;
  bool all_heard = true;
  for (unsigned h = 0; h < map->host_count; h++) {
    _cleanup_(byte_writer_free) struct byte_writer reply = {.max = ANSWER_BYTES_MAX};
    struct peer_host *peer = w->peer_hosts[h];
    int err = 0;
    if (h != map->self) {
      if (map->hosts[h].gone) continue;
      if (!peer || !peer_host_connected(peer)) err = ERR_PEER_DOWN;
    }
    if (err == 0)
      err = cluster_control(w->host->cluster, peer, cluster_trusted_request(),
                            w->objects.peer_timeout_ms, &reply);
    if (err < 0 || !reply.len)
      all_heard = false;
    else if (reply.data[0])
      return OVERRULED_ONCE;
  }
  const int damaged = damage_since(&w->objects, 0);
  if (damaged > 0) return OVERRULED_ONCE;
  return damaged == 0 && all_heard ? OVERRULED_NEVER : OVERRULED_UNKNOWN;
}

static bool has_consent(struct erase_guard *g, unsigned drive) {
  return cluster_drive_may_erase(worker_of(g)->host->cluster, drive);
}

static void report(struct erase_guard *g, unsigned drive, bool keeps) {
  cluster_drive_set_keeps(worker_of(g)->host->cluster, drive, keeps);
}

struct erase_guard *erase_guard_new(struct worker *w) {
  struct host_guard *g = xcalloc(1, sizeof *g);
  *g = (struct host_guard){{overruled, has_consent, report}, w};
  return &g->guard;
}
