/* placement.h: decides which drives hold a key (docs/internals/protocol.md 10).
 *
 * The first slot table is a pure function of the map. For every partition it ranks the drives by a
 * rendezvous hash of "host id/drive name", with equal weights, and takes N so that no zone and then
 * no host holds more than its fair share. assign_first evens the result. The drives store that
 * table, and only the stored one counts. */
#ifndef KOFN_STORAGE_PROTOCOL_PLACEMENT_H
#define KOFN_STORAGE_PROTOCOL_PLACEMENT_H

#include "codec/sum/digest.h"
#include "config/cluster_map.h"

#define PLACEMENT_EPOCH_FIRST 1
#define PLACEMENT_BYTES_MAX (4u << 20)

/* The partitions of the cluster that this process serves, a power of two. A host sets it before it
 * uses a drive. Maps and placements have the number too, since a joining host reads them first. */
extern unsigned partition_count;

/* A slot on its way. The table names its new drive already. */
struct slot_move {
  bool runs;
  uint8_t slot;
  uint16_t former; /* the drive that had it, and serves its chunks until the tranche is over */
};

/* What a tranche does to the number of the system pool's copies (copies.h). Layouts store these
 * values. */
enum resize { RESIZE_NONE, RESIZE_GAIN, RESIZE_DROP, RESIZES };

/* Layouts store these values. */
enum placed_status : uint8_t {
  PLACED_IN,
  PLACED_OUT,       /* its slots may move without it, where W other drives answer */
  PLACED_DESTROYED, /* a person has said so, and R others are enough */
  PLACED_STATUSES
};

struct placed_drive {
  uint32_t size_mib; /* as the last plan knew it, or 0 */
  uint32_t left;     /* the last finished tranche that took slots from it */
  bool arriving;     /* it is not known to vote in the slots that this tranche gives it */
  enum placed_status status;
};

/* A placement does not change once it is shared. Threads share it by placement_hold. */
struct placement {
  uint32_t epoch;
  unsigned partitions, pool_count;
  unsigned n[MAP_POOLS_MAX];
  uint16_t *slots[MAP_POOLS_MAX]; /* [partition * n + slot] = drive index */

  /* The rest is zero in the table of the first start. layout.h explains it. */
  uint32_t number, tranche;
  unsigned pools_open;    /* Later pools wait until all their drives vote. */
  uint32_t pools_removed; /* a bit for each; such a table stays as it was, and binds no drive */
  uint16_t *target[MAP_POOLS_MAX];        /* like `slots`, or NULL where nothing is left to move */
  struct slot_move *moves[MAP_POOLS_MAX]; /* by partition, or NULL where no tranche runs */
  unsigned copies;                        /* the N that the system pool is on its way to, or 0 */
  enum resize resize;                     /* of the tranche that runs */
  struct placed_drive drives[MAP_DRIVES_MAX];
  uint8_t *members; /* the encoded cluster map, or NULL while that of the first start holds */
  size_t members_len;
  unsigned holds; /* besides its maker's */
};

/* How many drives one zone and one host may give to a partition. */
struct caps {
  unsigned zone, host;
};
/* Returns the lowest caps that leave N drives. The pool must have that many. */
struct caps caps_of(const struct cluster_map *map, const struct map_pool *pool);

_must_check_ int placement_build(const struct cluster_map *map, struct placement **ret_placement);
/* Each hold, and the maker, end with one placement_free. */
const struct placement *placement_hold(const struct placement *p);
void placement_free(const struct placement *p);
/* Frees a placement that was never shared, such as a half-made one. */
void placement_discard(struct placement *p);

/* Encodes the table for storage. It names drives by their stable names, not by their numbers. */
_must_check_ int placement_encode(const struct placement *p, const struct cluster_map *map,
                                  uint8_t **ret_bytes, size_t *ret_len);
_must_check_ int placement_decode(struct slice bytes, const struct cluster_map *map,
                                  struct placement **ret_placement);
/* SHA-256 of the encoded table. */
void placement_digest(struct slice encoded, uint8_t out[SHA256_LEN]);
/* SHA-256 of cluster_map_canonical(). */
void map_digest(const char *canonical, uint8_t out[SHA256_LEN]);

/* First 8 bytes of SHA-256(bucket uuid, key) mod `count`, which is a power of two. */
unsigned partition_of(const struct id128 *bucket, struct slice key, unsigned count);
/* Returns a key's partition in this cluster. */
unsigned placement_partition(const struct id128 *bucket, struct slice key);

/* Returns whether every partition of the pool has at least `count` drives with have[drive]. A
 * drive does not count in a slot where it is still arriving. */
bool placement_covered(const struct placement *p, unsigned pool, const bool have[MAP_DRIVES_MAX],
                       unsigned count);

/* The N drive indexes of a partition, slot order. */
static inline const uint16_t *placement_slots(const struct placement *p, unsigned pool,
                                              unsigned partition) {
  return p->slots[pool] + (size_t)partition * p->n[pool];
}

/* Returns the partition's move, or NULL. */
static inline const struct slot_move *placement_move(const struct placement *p, unsigned pool,
                                                     unsigned partition) {
  return p->moves[pool] && p->moves[pool][partition].runs ? &p->moves[pool][partition] : nullptr;
}

static inline bool placement_is_removed(const struct placement *p, unsigned pool) {
  return p->pools_removed >> pool & 1;
}

/* Returns true for a new pool that waits for its drives. */
static inline bool placement_is_opening(const struct placement *p, unsigned pool) {
  return p->pools_open && pool >= p->pools_open && !placement_is_removed(p, pool);
}

static inline bool placement_is_open(const struct placement *p, unsigned pool) {
  return !placement_is_opening(p, pool) && !placement_is_removed(p, pool);
}

/* Returns the bit of the slot that the running tranche takes away, or 0. */
static inline uint32_t placement_leaving(const struct placement *p, unsigned pool) {
  const bool drops = pool == MAP_POOL_SYSTEM && p->resize == RESIZE_DROP;
  return drops ? (uint32_t)((1ull << p->n[pool]) >> 1) : 0;
}

/* Returns the slots whose drives copy rows and chunks in the running tranche. */
static inline uint32_t placement_filling(const struct placement *p, unsigned pool,
                                         unsigned partition) {
  const struct slot_move *m = placement_move(p, pool, partition);
  const uint32_t leaving = placement_leaving(p, pool);
  return !m ? 0 : leaving ? leaving - 1 : 1u << m->slot;
}

/* Returns the slots that have a chunk at a drive which is out of reach after the tranche. */
static inline uint32_t placement_moving(const struct placement *p, unsigned pool,
                                        unsigned partition) {
  const struct slot_move *m = placement_move(p, pool, partition);
  return m && p->resize != RESIZE_GAIN ? 1u << m->slot | placement_leaving(p, pool) : 0;
}

/* Returns the bit of the slot that lists must not count, because its drive is still arriving or
 * the slot is leaving; or 0. */
static inline uint32_t placement_arriving(const struct placement *p, unsigned pool,
                                          unsigned partition) {
  const struct slot_move *m = placement_move(p, pool, partition);
  if (placement_leaving(p, pool)) return placement_leaving(p, pool);
  return m && p->drives[placement_slots(p, pool, partition)[m->slot]].arriving ? 1u << m->slot : 0;
}

/* Returns a drive's slot in a partition, or -1. */
static inline int placement_slot_of(const struct placement *p, unsigned pool, unsigned partition,
                                    unsigned drive) {
  if (pool >= p->pool_count || placement_is_removed(p, pool)) return -1;
  for (unsigned slot = 0; slot < p->n[pool]; slot++)
    if (placement_slots(p, pool, partition)[slot] == drive) return (int)slot;
  return -1;
}

#endif
