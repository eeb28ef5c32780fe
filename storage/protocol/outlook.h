/* outlook.h: says what a pool survives on its way from its table to its target. */
#ifndef KOFN_STORAGE_PROTOCOL_OUTLOOK_H
#define KOFN_STORAGE_PROTOCOL_OUTLOOK_H

#include "storage/protocol/layout.h"

/* The worst partition survives the loss of any so many. A negative `drives` counts those it
 * lacks. Drives that share a disk, for data or indexes, count as one with all their chunks. */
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

/* Where a drive lies. The numbers can be compared only within its host, and 0 means unknown. */
struct drive_disks {
  uint32_t space;       /* the file system or pool whose free space it uses */
  uint32_t data, index; /* the disks whose failure ends it */
};

struct drive_facts {
  bool absent; /* It counts as lost already, and so does each slot while it moves. */
  struct drive_disks disks;
};

struct outlook outlook_of(const struct cluster_map *map, const struct placement *p, unsigned pool,
                          const struct drive_facts drives[MAP_DRIVES_MAX]);

/* Returns the outlook's `before` alone, without playing a change of the system pool's N. */
struct survived outlook_now(const struct cluster_map *map, const struct placement *p, unsigned pool,
                            const struct drive_facts drives[MAP_DRIVES_MAX]);

bool drives_share_disk(const struct cluster_map *map, const struct drive_facts *drives, unsigned a,
                       unsigned b);

/* Returns by how many per cent the pool's fullest drive is above its share at the target. A drive
 * of size 0 counts as an average one. */
double outlook_excess(const struct cluster_map *map, const struct placement *p, unsigned pool);

#endif
