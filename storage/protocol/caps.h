/* caps.h: how many drives one zone and one host may give to a partition. */
#ifndef KOFN_STORAGE_PROTOCOL_CAPS_H
#define KOFN_STORAGE_PROTOCOL_CAPS_H

#include "config/cluster_map.h"

struct caps {
  unsigned zone, host;
};

/* Returns the lowest caps that leave N drives. The pool must have that many. */
struct caps caps_of(const struct cluster_map *map, const struct map_pool *pool);

#endif
