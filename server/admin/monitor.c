/* monitor.c: the routes that monitors poll: whether this host lives, can read or write, and may
 * stop; and its metrics. */
#include "config/base/fd_limit.h"
#include "server/admin/handlers.h"
#include "server/admin/metrics/metrics.h"

struct admin_reply admin_live(struct worker *w, struct http_request *req) {
  return admin_message(200, "live");
}

static _waits_ struct admin_reply ready_for_room(struct worker *w) {
  _cleanup_(health_freep) struct health *health = admin_health_query(w, POLL_QUICK);
  const struct cluster_map *map = w->objects.map;
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < map->pool_count; i++) {
    if (pool_is_removed(map, i)) continue;
    unsigned writable = admin_pool_writable(w, health->poll, i);
    if (writable >= map->pools[i].w) continue;
    return admin_message(503,
                         "pool %s: drives or their indexes are full: %u of its worst partition "
                         "have room, %u are needed",
                         map->pools[i].name, writable, map->pools[i].w);
  }
  return admin_message(200, "ready");
}

/* Without memory for the words, the obstacle must still count. */
static json_t *obstacle_of(json_t *words) {
  return words ? words : json_null();
}

/* Some pools need every host for a write, so only the absence of others forbids a stop. */
json_t *admin_stop_obstacle(const struct worker *w) {
  const struct cluster_map *map = w->objects.map;
  const struct placement *p = w->objects.placement;
  bool up[MAP_DRIVES_MAX];
  for (unsigned d = 0; d < map->drive_count; d++) up[d] = admin_drive_up(w, d);
  for (unsigned pool = 0; pool < map->pool_count; pool++) {
    for (unsigned part = 0; !pool_is_removed(map, pool) && part < partition_count; part++) {
      const uint16_t *slots = placement_slots(p, pool, part);
      const char *away = NULL;
      unsigned own = 0, left = 0;
      for (unsigned i = 0; i < p->n[pool]; i++) {
        if (map->drives[slots[i]].host == map->self)
          own += up[slots[i]];
        else if (up[slots[i]])
          left++;
        else
          away = map->drives[slots[i]].name;
      }
      if (!own || !away || left >= map->pools[pool].w) continue;
      return obstacle_of(admin_words(
          "pool %s: drive %s is offline; without this host %u drives are left, %u are needed",
          map->pools[pool].name, away, left, map->pools[pool].w));
    }
  }
  return NULL;
}

json_t *admin_quorum_obstacle(const struct worker *w, bool for_write) {
  const struct cluster_map *map = w->objects.map;
  for (unsigned i = 0; i < map->pool_count; i++) {
    if (pool_is_removed(map, i)) continue;
    const struct map_pool *pool = &map->pools[i];
    unsigned needed = for_write ? pool->w : MAX(pool->d, pool->r), up = admin_pool_up(w, i);
    if (up >= needed) continue;
    return obstacle_of(
        admin_words("pool %s: %u drives of its worst partition are reachable, %u are needed",
                    pool->name, up, needed));
  }
  return NULL;
}

bool admin_is_starting(const struct worker *w) {
  return catalog_jobs_delay_ready(&w->host->workers[0].catalog_jobs, w->host->config);
}

/* Without parameters this runs outside a fiber, and must not wait. */
_waits_ struct admin_reply admin_ready(struct worker *w, struct http_request *req) {
  char what[16];
  const bool given = admin_param_text(req, "for", what, sizeof what) != ERR_NOT_FOUND;
  const bool for_stop = strcmp(what, "stop") == 0, for_write = strcmp(what, "write") == 0;
  if (given && !for_stop && !for_write && strcmp(what, "read") != 0)
    return admin_message(400, "`for` is read, write or stop");
  json_t *obstacle = for_stop ? admin_stop_obstacle(w) : admin_quorum_obstacle(w, for_write);
  if (!obstacle && !for_stop && admin_is_starting(w))
    obstacle = obstacle_of(admin_words("the host is applying server.catalog_file"));
  if (!obstacle && !for_stop && !fd_admits_clients())
    obstacle = obstacle_of(admin_words("the host has no file descriptor for another client"));
  if (obstacle && !for_stop) http_header_add(req, "Retry-After", "1");
  if (obstacle) return admin_json(503, json_pack("{s:o}", "error", obstacle));
  return for_write ? ready_for_room(w) : admin_message(200, "ready");
}

_waits_ struct admin_reply admin_metrics(struct worker *w, struct http_request *req) {
  _cleanup_(byte_writer_free) struct byte_writer out = {.max = ADMIN_ANSWER_BYTES_MAX};
  admin_metrics_write(w, &out);
  if (out.failed) return admin_json(503, NULL);
  http_header_add(req, "Content-Type", "text/plain; version=0.0.4");
  http_respond(req, 200, slice_of(out.data, out.len));
  return ADMIN_ANSWERED;
}
