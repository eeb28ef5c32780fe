/* partitions.h: how many partitions a cluster has (docs/plan/sizing.md).
 *
 * The first start fixes the number, because the partition of a key is stored with its rows. */
#ifndef KOFN_CONFIG_PARTITIONS_H
#define KOFN_CONFIG_PARTITIONS_H

#include "config/cluster_map.h"

#define EVEN_PERCENT 5
/* A drive gets whole slots. With so many for each drive, none is further above its share. */
#define EVEN_SLOTS_MIN (100 / EVEN_PERCENT)

/* Stored forms may have fewer than a configuration can ask for, which the simulator uses. */
static inline bool partitions_valid(unsigned count) {
  return count > 0 && count <= PARTITIONS_MAX && !(count & (count - 1));
}

/* Returns the number for a first start whose configuration gives none. */
unsigned partitions_choose(const struct cluster_map *map);
/* Returns ERR_CONFIG with a message if `s` gives another number than the map has, or if the tables
 * of the map's pools would not fit into a layout. */
_must_check_ int partitions_check(const struct cluster_map *map, const struct config *s,
                                  struct config_error *ret_error);

#endif
