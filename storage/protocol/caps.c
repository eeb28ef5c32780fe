/* caps.c: see caps.h. */
#include "storage/protocol/caps.h"

/* The most drives that a partition can take under the caps. */
static unsigned caps_reach(const struct cluster_map *map, const struct map_pool *pool,
                           struct caps caps) {
  unsigned hosts[MAP_HOSTS_MAX] = {0}, zones[MAP_HOSTS_MAX] = {0}, total = 0;
  for (unsigned i = 0; i < pool->drive_count; i++) {
    unsigned host = map->drives[pool->drives[i]].host, zone = map->hosts[host].zone_index;
    if (hosts[host] == caps.host || zones[zone] == caps.zone) continue;
    hosts[host]++;
    zones[zone]++;
    total++;
  }
  return total;
}

struct caps caps_of(const struct cluster_map *map, const struct map_pool *pool) {
  bool hosts[MAP_HOSTS_MAX] = {0}, zones[MAP_HOSTS_MAX] = {0};
  unsigned host_count = 0, zone_count = 0;
  for (unsigned i = 0; i < pool->drive_count; i++) {
    unsigned host = map->drives[pool->drives[i]].host, zone = map->hosts[host].zone_index;
    host_count += !hosts[host];
    zone_count += !zones[zone];
    hosts[host] = zones[zone] = true;
  }
  assert(host_count > 0 && zone_count > 0);
  /* Zones first, with hosts unbounded; then hosts under the zones' cap. */
  struct caps caps = {.zone = DIV_UP(pool->n, zone_count), .host = pool->n};
  while (caps_reach(map, pool, caps) < pool->n) caps.zone++;
  caps.host = DIV_UP(pool->n, host_count);
  while (caps_reach(map, pool, caps) < pool->n) caps.host++;
  return caps;
}
