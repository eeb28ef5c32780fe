/* caches.h: says how long a host believes what it has read of buckets, users and quotas.
 *
 * A loop believes what it has read for CACHES_FRESH_MS from the start of the read. A host that is
 * told of a change (bucket/notice.h) notes the time, and its loops believe no read of that kind
 * that began earlier, even if it is still in flight. */
#ifndef KOFN_STORAGE_OBJECT_CACHES_H
#define KOFN_STORAGE_OBJECT_CACHES_H

#include "config/base/base.h"

#define CACHES_FRESH_MS 1000

struct fiber_wait;
struct object_layer;

/* These travel between hosts. Users include their keys, groups and policies. */
enum cached { CACHED_BUCKETS, CACHED_USERS, CACHED_QUOTAS, CACHED_KINDS };

/* The loops of a host share this. It is zero at first. */
struct cache_trust {
  _Atomic uint64_t from_ms[CACHED_KINDS]; /* A read must have begun at this time or later. */
};

struct cache_notice {
  enum cached kind;
  unsigned host_count; /* of the sender's map */
};

/* Has `host`, which may be the own one, call caches_hear. It ends `wait` with the result, or with
 * an error after about CACHES_FRESH_MS. */
typedef void caches_send_fn(struct object_layer *o, unsigned host, struct cache_notice notice,
                            struct fiber_wait *wait);

/* Any thread may call it. Returns ERR_STALE_EPOCH if the sender has not told some hosts because it
 * does not know them yet. */
int caches_hear(struct cache_trust *trust, struct cache_notice notice, unsigned host_count,
                uint64_t now_ms);
/* Tells only this host, and never waits. */
void caches_void_own(struct object_layer *o, enum cached kind);

/* Returns the time at which a read must have begun for a request that begins now. */
uint64_t caches_trusted_from(struct object_layer *o, enum cached kind);
/* Returns the time against which a cache measures the age of its entries. That is env_now_ms, or a
 * later time at which all that this host no longer believes is older than `age_max_ms`. */
uint64_t caches_now_ms(struct object_layer *o, enum cached kind, uint64_t age_max_ms);

#endif
