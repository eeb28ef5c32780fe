/* layer.h: the state that all object operations of one event loop share. */
#ifndef KOFN_STORAGE_OBJECT_LAYER_H
#define KOFN_STORAGE_OBJECT_LAYER_H

#include "codec/codec.h"
#include "config/base/sim_mutant.h"
#include "storage/object/caches.h"
#include "storage/object/env.h"
#include "storage/protocol/maintain.h"
#include "storage/protocol/peer.h"
#include "storage/protocol/placement.h"

/* An answer waits at most this long for the drives beyond W (docs/internals/protocol.md 1). */
#define OBJECT_SUSPECT_MS 1000
/* If W acks leave a spare chunk, it waits as long again as W took, but at least this long. */
#define OBJECT_PATIENCE_MS_MIN 20
/* One loop leaves at most this much work pending at a drive that PUTs no longer wait for. */
#define OBJECT_LAG_OPS_MAX 64
#define OBJECT_LAG_BYTES_MAX (8u << 20)
/* A read waits this long for a PUT in flight (docs/internals/protocol.md 6). */
#define OBJECT_UNDETERMINED_MS 50
#define OBJECT_RESOLVE_TRIES 6
#define OBJECT_HEALED_MAX 64

/* Only its own loop writes a counter, but the metrics page reads it from another. */
#define STAT_ADD(counter, by) \
  __atomic_store_n(&(counter), (counter) + (uint64_t)(by), __ATOMIC_RELAXED)
struct object_layer_stats {
  uint64_t puts, gets, heads, deletes, lists;
  uint64_t degraded_writes; /* acked with fewer than N chunks */
  uint64_t decoded_stripes; /* rebuilt by the codec in a GET */
  uint64_t crc_failures;    /* units that failed at the gateway */
  uint64_t confirms, roll_forwards, resolves, resolve_retries, discards;
  uint64_t unavailable;    /* 503 for lack of drives */
  uint64_t damaged_chunks; /* that a drive of this host has found by reading them again */
  uint64_t hedges;
  uint64_t cache_waits; /* changes that a host has not confirmed (caches.h) */
  uint64_t bytes_in, bytes_out;
};

/* Copies a slice into `room`, which it may overlap, and returns the copy. */
static inline struct slice slice_copy(void *room, struct slice s) {
  if (s.len) memmove(room, s.data, s.len);
  return slice_of(room, s.len);
}

/* Compares two ids, or two structs that begin with one. It suits qsort and bsearch. */
static inline int id128_order(const void *a, const void *b) {
  return memcmp(a, b, sizeof(struct id128));
}

struct cache;
struct config;

/* The drives that have slots in a pool. */
struct pool_holders {
  uint16_t drives[MAP_DRIVES_MAX];
  unsigned count;
};

#define DIGEST_KEY_ID_LEN 16

/* The key that encrypts an object's ETag and checksums (digests.h). */
struct digest_key {
  char id[DIGEST_KEY_ID_LEN + 1]; /* empty: they are not encrypted */
  bool keeps_etag;                /* The ETag is random, and stays readable without the key. */
  uint8_t bytes[32];
};

struct digest_keys {
  /* Fills key->bytes for key->id, or returns false. It may be NULL. */
  bool (*find)(const struct config *config, struct digest_key *key);
  const struct config *config;
};

struct object_layer {
  struct env *env;
  /* These two change with object_layer_adopt. A map lives as long as the layer, and a later one
   * only adds numbers. An operation that keeps a placement must hold it. */
  const struct cluster_map *map;
  const struct placement *placement;
  /* Reports the bytes of a chosen layout that is newer than `placement`. The host stores it, tells
   * its peers, and calls object_layer_adopt on each loop, later. It may be NULL. */
  void (*layout_chosen)(struct object_layer *o, struct slice layout);
  bool layout_unsure;        /* the register may have a layout that no host has heard of */
  bool used[MAP_DRIVES_MAX]; /* see layout_drives_used */
  struct pool_holders holders[MAP_POOLS_MAX];
  struct peer *peers[MAP_DRIVES_MAX];  /* by drive index */
  struct codec *codecs[MAP_POOLS_MAX]; /* by pool */
  /* By N, those that the system pool has had. Operations that began then may still use them. */
  struct codec *earlier_codecs[MAP_SLOTS_MAX + 1];
  uint64_t inline_max_bytes, append_max_bytes;
  uint32_t peer_timeout_ms;
  uint64_t buffer_wait_ms;
  struct version hlc_last;              /* highest version seen or minted by this loop */
  _Atomic uint64_t *host_hlc;           /* the same for all loops of a host, or NULL */
  const _Atomic unsigned *level;        /* the cluster's; NULL stands for CLUSTER_LEVEL */
  struct cache_trust *trust, own_trust; /* The first is the host's. NULL: the loop's own. */
  caches_send_fn *caches_send;          /* NULL: every host counts as silent */
  struct cache *buckets;                /* see bucket_cache.h */
  unsigned reviving;                    /* the runs of bucket_revive */
  struct manifest_cache *manifests;
  /* By drive: the env_now_ms of its last refusal for lack of room, or 0 if it has taken data since.
   * The loops of a host share it, so that they agree on whether a PUT fits. NULL: its own. */
  _Atomic uint64_t *full_ms;
  _Atomic uint64_t own_full_ms[MAP_DRIVES_MAX];
  struct allowances *allowances; /* NULL: no quota applies */
  struct digest_keys digest_keys;
  /* Drives keep a tombstone for this long at least, so a round must not last longer. 0: for
   * ever. */
  uint64_t purge_after_ms;
  bool latches; /* Hosts set it. Tests also run without, since consistency must not need them. */
  struct object_layer_stats stats;
  unsigned running;          /* operations not yet freed */
  unsigned long_puts;        /* those of them that are PUTs and have read two windows of a body */
  unsigned compressing_puts; /* those that are PUTs and compress more than one window */
  unsigned starved;          /* reads and short PUTs of clients that wait for a buffer */
  size_t bytes_in_flight;    /* of STAGE and FETCH (quorum/flow.h) */
  /* This ring has the versions that reads have lately reported for heal, so that not every GET
   * reports them again. */
  struct {
    struct version ver;
    uint32_t missing;
  } healed[OBJECT_HEALED_MAX];
  unsigned healed_next;
  /* Only kofn-switches sets and reads these two. A PUT stops dead after this many ACCEPT acks (0:
   * never), and a conditional PUT skips its promise round. */
  unsigned test_stop_after_accepts;
  bool test_skip_promise;
};

/* Fills codecs and the bucket cache; env, map, placement, peers and limits are set by the caller
 * before. object_layer_close frees what object_layer_open made; no operation may be running. */
_must_check_ int object_layer_open(struct object_layer *o);
void object_layer_close(struct object_layer *o);
/* Goes on with a newer layout, which it holds. The caller has set `peers` for every drive of the
 * map, removed ones too, and no peer goes before the layer does. */
_must_check_ int object_layer_adopt(struct object_layer *o, const struct cluster_map *map,
                                    const struct placement *placement);

/* Returns a new version above `seen`, which the caller has read from the key. It is also above what
 * this host has seen of any key. */
struct version object_layer_mint(struct object_layer *o, const struct version *seen);
/* `seen` must come from a drive's rows, promises or floor, never from a client's id. */
void object_layer_saw(struct object_layer *o, const struct version *seen);
/* Returns the milliseconds that a new version would get. The distance to a version is at least
 * about its age, but far more after a clock's leap, so it must never permit a deletion. */
uint64_t object_layer_version_ms(const struct object_layer *o);

/* The drives and quorums of one key. */
struct key_place {
  unsigned pool, partition;
  unsigned n, d, q, w, r, w_first;
  uint32_t slow;   /* slots that answer reads much later than the others: asked last */
  uint32_t costly; /* slots behind encrypted links, to which a local parity is preferred */
  uint32_t moving; /* the slots whose chunks may still be at their former drives */
  /* While the system pool gains or drops its last slot, this is EPOCH_ARRIVING or EPOCH_LEAVING. */
  uint64_t resizing;
  struct id128 bucket;
  struct id128 reading; /* the upload whose parts are read one after the other; zero: none */
  struct peer *peers[MAP_SLOTS_MAX]; /* by slot */
  /* A round sends each drive the epoch that it had when the round began
   * (docs/internals/repair.md). */
  uint64_t epochs[MAP_SLOTS_MAX];
  bool background; /* Repair makes the requests, and they take no extra buffers. */
  bool no_client;  /* Any background work makes them (origin.h). */
};
struct key_place object_layer_place(struct object_layer *o, unsigned pool,
                                    const struct id128 *bucket, struct slice key);

/* Does the same by an earlier layout that the caller holds. */
struct key_place object_layer_place_in(struct object_layer *o, const struct cluster_map *map,
                                       const struct placement *placement, unsigned pool,
                                       const struct id128 *bucket, struct slice key);
struct codec *object_layer_codec(const struct object_layer *o, const struct key_place *place);

/* Returns whether the slot's acks and promises count, while its lack of a row proves nothing. That
 * holds for the last of an even number while it comes or goes (docs/internals/moves.md). */
static inline bool key_place_is_witness(const struct key_place *place, unsigned slot) {
  return place->resizing && slot == place->n - 1 && place->n % 2 == 0;
}

/* Returns the slots whose drives are up and not suspect. Only those are worth waiting for. */
uint32_t key_place_awake(const struct key_place *place);
/* Returns the drive with the longest round trip, among those that are up if there are any. */
const struct peer *key_place_farthest(const struct key_place *place);
/* Returns whether so many chunks outlast a further loss: that of any host where the pool survives
 * it, and that of a drive otherwise. */
bool object_layer_has_spare(const struct object_layer *o, const struct key_place *place,
                            unsigned chunks);

/* Fills the fields of `req` that every request for this key carries (pool, partition, epoch, slot,
 * bucket, key, timeout). `key` stays the caller's and must outlive the call. */
void object_layer_request(struct object_layer *o, const struct key_place *place, unsigned slot,
                          struct slice key, enum peer_verb verb, struct peer_call *call);

static inline uint64_t object_layer_epoch(const struct object_layer *o, const struct peer *peer) {
  return epoch_in_tranche(peer->epoch ? peer->epoch : o->placement->epoch, o->placement->tranche);
}
/* Takes the epochs for a round that counts no earlier reply. A drive that has lost its slot since
 * the place was made gets one that it refuses. A place with another N keeps its epochs, because
 * its quorums belong to their tranche. */
void object_layer_epochs(const struct object_layer *o, const struct key_place *place,
                         uint64_t ret_epochs[MAP_SLOTS_MAX]);

/* Returns the other drive that may have the chunk of a slot that moves or has moved, or NULL. */
struct peer *object_layer_other(const struct object_layer *o, const struct key_place *place,
                                unsigned slot);

/* Returns whether these chunks, and the one of a slot that moves, could be enough. */
bool object_layer_decodable(const struct object_layer *o, const struct key_place *place,
                            uint32_t healthy);

/* Returns true if a round has run for so long that one drive may have shown a deleted row, and
 * another may since have purged its tombstone. */
bool object_layer_outlasted(struct object_layer *o, uint64_t began_ms);

#endif
