/* bucket_cache.h: what this loop last read of buckets: a bounded table of positive answers, with
 * their age. */
#ifndef KOFN_STORAGE_OBJECT_BUCKET_CACHE_H
#define KOFN_STORAGE_OBJECT_BUCKET_CACHE_H

#include "config/base/cache.h"
#include "storage/object/object.h"

#define BUCKET_CACHE_SETS 256
#define BUCKET_CACHE_FRESH_MS CACHES_FRESH_MS
#define BUCKET_CACHE_STALE_MS 60000 /* and for reads, while no quorum answers */

_must_check_ int bucket_cache_new(struct cache **ret_cache);

/* True and a copy where `name` was stored at most `age_max_ms` ago. */
bool bucket_cache_find(const struct cache *cache, struct slice name, uint64_t now_ms,
                       uint64_t age_max_ms, struct bucket_info *ret_info);
/* The same for an entry that the loop may believe without asking. */
bool bucket_cache_find_fresh(struct object_layer *o, struct slice name,
                             struct bucket_info *ret_info);
/* The oldest entry of the name's set makes room. `read_ms`: when the read that found it began. */
void bucket_cache_store(struct cache *cache, const struct bucket_info *info, uint64_t read_ms);
/* Drops a bucket that this loop has changed. The other loops of its host look anew, too. */
void bucket_cache_changed(struct object_layer *o, struct slice name);

#endif
