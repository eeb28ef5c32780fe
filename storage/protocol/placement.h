/* placement.h: decides which drives hold a key (docs/protocol.md 10).
 *
 * The first slot table is a pure function of the map. For every partition it ranks the drives by a
 * rendezvous hash of "host id/drive name", with equal weights, and takes N so that no zone and then
 * no host holds more than its fair share. The drives store that table, and only the stored one
 * counts. */
#ifndef KOFN_STORAGE_PROTOCOL_PLACEMENT_H
#define KOFN_STORAGE_PROTOCOL_PLACEMENT_H

#include "codec/sum/digest.h"
#include "config/cluster_map.h"

#define PARTITION_COUNT 1024
#define PLACEMENT_EPOCH_FIRST 1
#define PLACEMENT_BYTES_MAX (4u << 20)

struct placement {
  uint32_t epoch;
  unsigned pool_count;
  unsigned n[MAP_POOLS_MAX];
  uint16_t *slots[MAP_POOLS_MAX]; /* [partition * n + slot] = drive index */
};

_must_check_ int placement_build(const struct cluster_map *map, struct placement **ret_placement);
void placement_free(struct placement *p);

/* Encodes the table for storage. It names drives by their stable names, not by their numbers. */
_must_check_ int placement_encode(const struct placement *p, const struct cluster_map *map,
                                  uint8_t **ret_bytes, size_t *ret_len);
_must_check_ int placement_decode(struct slice bytes, const struct cluster_map *map,
                                  struct placement **ret_placement);
/* SHA-256 of the encoded table. */
void placement_digest(struct slice encoded, uint8_t out[SHA256_LEN]);
/* SHA-256 of cluster_map_canonical(). */
void map_digest(const char *canonical, uint8_t out[SHA256_LEN]);

/* First 8 bytes of SHA-256(bucket uuid, key) mod PARTITION_COUNT. */
unsigned placement_partition(const struct id128 *bucket, struct slice key);

/* Returns whether every partition of the pool has at least `count` drives with have[drive]. */
bool placement_covered(const struct placement *p, unsigned pool, const bool have[MAP_DRIVES_MAX],
                       unsigned count);

/* The N drive indexes of a partition, slot order. */
static inline const uint16_t *placement_slots(const struct placement *p, unsigned pool,
                                              unsigned partition) {
  return p->slots[pool] + (size_t)partition * p->n[pool];
}

#endif
