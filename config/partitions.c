/* partitions.c: see partitions.h. */
#include "config/partitions.h"

#include "config/config.h"

/* Releases that know only PARTITIONS_USUAL can start a cluster of up to so many drives. */
#define USUAL_DRIVES_MAX 256
/* A layout travels in one frame of 4 MiB, together with the members. */
#define TABLES_BYTES_MAX (3u << 20)

/* While slots move, a layout has two tables of u16 for each pool, and three bytes for each move. */
static bool tables_fit(const struct cluster_map *map, unsigned count) {
  unsigned bytes = 0;
  for (unsigned i = 0; i < map->pool_count; i++) bytes += count * (4 * map->pools[i].n + 3);
  return bytes <= TABLES_BYTES_MAX;
}

unsigned partitions_choose(const struct cluster_map *map) {
  unsigned count = PARTITIONS_USUAL;
  if (map->drive_count <= USUAL_DRIVES_MAX) return count;
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < map->pool_count; i++)
    while (count * map->pools[i].n < EVEN_SLOTS_MIN * map->pools[i].drive_count &&
           count < PARTITIONS_MAX && tables_fit(map, 2 * count))
      count *= 2;
  return count;
}

int partitions_check(const struct cluster_map *map, const struct config *s,
                     struct config_error *ret_error) {
  if (s->cluster.partitions && s->cluster.partitions != map->partitions)
    return map_refuse(ret_error, s, 0,
                      "cluster.partitions: the cluster has had %u since its first start, and that "
                      "cannot change to %u; give %u or auto",
                      map->partitions, s->cluster.partitions, map->partitions);
  if (!tables_fit(map, map->partitions))
    return map_refuse(ret_error, s, 0,
                      "pools: with %u partitions (cluster.partitions), their tables would take "
                      "more than %u MiB; use fewer pools, or a smaller k + m",
                      map->partitions, TABLES_BYTES_MAX >> 20);
  return 0;
}
