/* cluster_map.h: hosts, drives and pools as numbers.
 *
 * The map is a pure function of the config and is the same on every host. Drives are numbered by
 * host id and then by drive name, so the order in the file does not matter. Pool 0 is the system
 * pool, with k = 1 and N = min(2 * largest m + 1, drives); see docs/internals/protocol.md 12. The
 * configured pools follow, sorted by name. cluster_members.h makes the maps that follow this first
 * one. */
#ifndef KOFN_CONFIG_CLUSTER_MAP_H
#define KOFN_CONFIG_CLUSTER_MAP_H

#include "config/base/config_types.h"

#define MAP_DRIVES_MAX CONFIG_DRIVES_MAX
#define MAP_HOSTS_MAX CONFIG_HOSTS_MAX
#define MAP_POOLS_MAX (CONFIG_POOLS_MAX + 1)
#define MAP_SLOTS_MAX 32 /* k + m */
#define MAP_POOL_SYSTEM 0

enum technique : uint8_t {
  TECHNIQUE_NONE,
  TECHNIQUE_REED_SOL_VAN,
  TECHNIQUE_CAUCHY,
  TECHNIQUE_XOR,
  TECHNIQUE_XOR3P, /* the values are stored on disk: add new ones at the end */
  TECHNIQUE_COUNT
};

/* A profile describes how a blob is encoded. It never changes for that blob, and is stored with
 * every row and chunk file. */
struct profile {
  enum technique technique;
  uint8_t k, m;
  uint32_t unit_bytes;
};

static inline unsigned profile_n(const struct profile *p) {
  return (unsigned)p->k + p->m;
}

/* With k = 1 every chunk is a copy, so a blob can get more chunks than it was written with. */
static inline bool profile_has_slot(const struct profile *p, unsigned slot) {
  return slot < (p->k == 1 ? MAP_SLOTS_MAX : profile_n(p));
}

static inline bool profile_eq(const struct profile *a, const struct profile *b) {
  return a->technique == b->technique && a->k == b->k && a->m == b->m &&
         a->unit_bytes == b->unit_bytes;
}
/* Returns the smallest d such that any d chunks decode, which is k for an MDS technique. codec_d
 * derives the same number from the code, and codec_test.c checks that they agree. */
static inline unsigned profile_d(const struct profile *p) {
  return p->technique == TECHNIQUE_XOR3P && p->m >= 2 ? profile_n(p) - 2 : p->k;
}

struct map_host {
  const char *id, *address, *zone;
  uint16_t zone_index;
  uint16_t drive_count; /* with the removed ones */
  const char *first_id; /* if it has been renamed, or NULL */
  bool gone;            /* all its drives are */
};

struct map_drive {
  const char *name; /* stable name "host id/drive name" */
  const char *path; /* on its host */
  uint16_t host;
  bool removed;           /* it keeps its number, and its slots until they have moved */
  bool gone;              /* removed, and without slots; only a running host sets this */
  uint16_t admission;     /* how often it has been added since the first start */
  const char *first_name; /* if its host has been renamed, or NULL */
  /* Drives that have the same number here, other than 0, keep their indexes on one disk. It comes
   * from a configuration, and is not stored. */
  uint16_t index_disk;
};

/* Drives, state directories and HELLO know a host by the name with which it has joined. */
static inline const char *host_first_id(const struct map_host *h) {
  return h->first_id ? h->first_id : h->id;
}
static inline const char *drive_first_name(const struct map_drive *d) {
  return d->first_name ? d->first_name : d->name;
}

/* Layouts store these values. */
enum pool_state : uint8_t {
  POOL_IN_USE,
  POOL_CLOSED,  /* It takes no new bucket, because an apply is about to remove it. */
  POOL_REMOVED, /* It keeps its number and its code, and has no drives. */
  POOL_STATES
};

struct map_pool {
  const char *name;
  struct profile profile;
  unsigned n, d, q, w, r; /* docs/internals/protocol.md 1 */
  unsigned w_first;       /* the W that the pool was made with, which decides rows of level 2 */
  enum pool_state state;
  uint16_t drives[MAP_DRIVES_MAX];
  unsigned drive_count;
};

struct cluster_map {
  const char *name;
  struct map_host hosts[MAP_HOSTS_MAX];
  unsigned host_count;
  struct map_drive drives[MAP_DRIVES_MAX];
  unsigned drive_count;
  struct map_pool pools[MAP_POOLS_MAX];
  unsigned pool_count;
  unsigned pool_default;
  unsigned partitions; /* of each pool */
  unsigned zone_count;
  unsigned self; /* index of this host */
};

static inline bool pool_is_removed(const struct cluster_map *map, unsigned pool) {
  return map->pools[pool].state == POOL_REMOVED;
}

/* Builds the map, which borrows strings from `s`; `s` must outlive it. Returns ERR_CONFIG with a
 * message if a pool has fewer than k+m drives, names an unknown drive or has W out of range, or if
 * spread_check refuses every pool. A first start must pass spread_check as a whole. */
_must_check_ int cluster_map_build(const struct config *s, struct cluster_map **ret_map,
                                   struct config_error *ret_error);
void cluster_map_free(struct cluster_map *map);
static inline void cluster_map_freep(struct cluster_map **map) {
  cluster_map_free(*map);
}

/* These serve the other makers of maps. cluster_map_text returns a string that lives as long as the
 * map. */
struct cluster_map *cluster_map_new(void);
const char *cluster_map_text(struct cluster_map *map, const char *fmt, ...) _printf_(2, 3);
void cluster_map_number_zones(struct cluster_map *map);
/* Sets the `index_disk` of the drives that `s` names. */
void cluster_map_note_index_disks(struct cluster_map *map, const struct config *s);
/* Returns the number of a configured host in `map`, or ERR_NOT_FOUND. */
int cluster_map_match_host(const struct cluster_map *map, const struct config_host *host);
/* Returns the number of a host's drive by its configured name, or ERR_NOT_FOUND. */
int cluster_map_match_drive(const struct cluster_map *map, unsigned host, const char *name);
/* Fills `e` with "FILE:LINE: words" and returns ERR_CONFIG. */
int map_refuse(struct config_error *e, const struct config *s, int line, const char *fmt, ...)
    _printf_(4, 5);

/* Computes a new pool's N and quorums from its profile. A `write_quorum` of 0 selects the usual
 * one, which knows nothing of hosts. Any other value outside Q..N returns ERR_INVALID, and leaves
 * only N and Q set. */
_must_check_ int pool_set_quorums(struct map_pool *p, unsigned write_quorum);

/* Returns how many copies the system pool should have with the map's pools and drives. */
unsigned cluster_map_copies_due(const struct cluster_map *map);
/* Gives the system pool that N, from 1 to MAP_SLOTS_MAX, with its profile and quorums. */
void pool_set_copies(struct map_pool *p, unsigned copies);

/* Returns the membership as canonical text, which the caller frees. It has one line for the cluster
 * and for each host, drive and pool, and no addresses. Its SHA-256 is the map digest. Every drive
 * stores the text so that an error message can name a difference. */
char *cluster_map_canonical(const struct cluster_map *map);
/* Returns that text and the default pool, for people. Neither has removed drives or pools. */
char *cluster_map_describe(const struct cluster_map *map);

/* Describes the fault tolerance of `pool`, such as "reads survive the loss of any 2 hosts, writes
 * of any 1 host", under the placement rule of cluster_spread.h. Writes at most `cap` bytes, always
 * with a final NUL. */
void cluster_map_survival(const struct cluster_map *map, unsigned pool, char *out, size_t cap);

/* These return an index or ERR_NOT_FOUND. Hosts and drives are found by their first names too.
 * A pool is the last one that has had the name, and may be a removed one. */
int cluster_map_find_host(const struct cluster_map *map, const char *id);
int cluster_map_find_drive(const struct cluster_map *map, const char *name);
int cluster_map_find_pool(const struct cluster_map *map, struct slice name);
const char *technique_name(unsigned technique);
/* Returns the name of the technique that a pool with `m` parity chunks has by default. */
const char *technique_usual(unsigned m);
int technique_find(const char *name); /* enum technique or ERR_NOT_FOUND */

#endif
