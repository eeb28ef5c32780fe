/* outlook.h: says what a pool survives on its way from its table to its target. */
#ifndef KOFN_STORAGE_PROTOCOL_OUTLOOK_H
#define KOFN_STORAGE_PROTOCOL_OUTLOOK_H

#include "storage/protocol/layout.h"

/* The worst partition survives the loss of any so many. A negative `drives` counts those it
 * lacks. A disk that holds several indexes counts as one drive, and takes all their chunks. */
struct losses {
  int drives, hosts, zones, chunks;
};

static inline struct losses losses_least(struct losses a, struct losses b) {
  return (struct losses){MIN(a.drives, b.drives), MIN(a.hosts, b.hosts), MIN(a.zones, b.zones),
                         MIN(a.chunks, b.chunks)};
}

struct survived {
  struct losses reads, writes;
};

struct outlook {
  unsigned moves; /* that have not begun */
  struct survived before, during, after;
};

/* A drive with absent[drive] counts as lost already, and so does each slot while it moves. */
struct outlook outlook_of(const struct cluster_map *map, const struct placement *p, unsigned pool,
                          const bool absent[MAP_DRIVES_MAX]);

/* Returns the outlook's `before` alone, without playing a change of the system pool's N. */
struct survived outlook_now(const struct cluster_map *map, const struct placement *p, unsigned pool,
                            const bool absent[MAP_DRIVES_MAX]);

/* Returns by how many per cent the pool's fullest drive is above its share at the target. A drive
 * of size 0 counts as an average one. */
double outlook_excess(const struct cluster_map *map, const struct placement *p, unsigned pool);

#endif
