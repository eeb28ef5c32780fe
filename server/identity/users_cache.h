/* users_cache.h: what this loop last read of access keys: bounded tables of those that exist and of
 * those that do not, with their age; and a limit on reads for keys in neither table. Pure; the
 * clock is the caller's.
 *
 * A flood of made-up access keys fills the negative cache, and uses up the look-ups of each second.
 * Keys that are in use stay in the positive cache, and are refreshed outside that budget. */
#ifndef KOFN_SERVER_IDENTITY_USERS_CACHE_H
#define KOFN_SERVER_IDENTITY_USERS_CACHE_H

#include "server/identity/users.h"
#include "storage/object/caches.h"

#define USERS_CACHE_SETS 2048
#define USERS_ABSENT_SETS 256
#define USERS_CACHE_FRESH_MS CACHES_FRESH_MS
#define USERS_CACHE_STALE_MS 60000 /* for reads, while no quorum answers */
#define USERS_UNSEEN_PER_S 100     /* reads for keys that are in no table, in one loop */

struct users_cache;

struct users_cache *users_cache_new(void);
void users_cache_free(struct users_cache *cache);

/* Borrowed until the next store or drop; NULL where there is none of at most that age. */
struct s3_identity *users_cache_find(struct users_cache *cache, struct slice access_key,
                                     uint64_t now_ms, uint64_t age_max_ms);
/* The key was read at most USERS_CACHE_FRESH_MS ago, and there was none. */
bool users_cache_absent(const struct users_cache *cache, struct slice access_key, uint64_t now_ms);
/* `read_ms`: when the read began. The identity gets a reference. */
void users_cache_store(struct users_cache *cache, struct s3_identity *identity, uint64_t read_ms);
/* There is no such key (any more). Returns the place for the cause, or NULL. */
struct users_refusal *users_cache_store_absent(struct users_cache *cache, struct slice access_key,
                                               uint64_t read_ms);
/* Returns the cause for a key that is stored as absent, or NULL. */
const struct users_refusal *users_cache_refusal(struct users_cache *cache, struct slice access_key,
                                                uint64_t now_ms);
/* True while the limit of reads for unseen keys is not used up; counts one. */
bool users_cache_may_read(struct users_cache *cache, uint64_t now_ms);
/* Takes one such read back, because it has found a key that works. */
void users_cache_read_found(struct users_cache *cache);

#endif
