/* users_cache.c: one cache of access keys that exist, and one of keys that do not. */
#include "server/identity/users_cache.h"

#include <stdlib.h>

#include "config/base/alloc.h"
#include "config/base/cache.h"

struct users_cache {
  struct cache *present, *absent; /* The first holds references to identities. */
  uint64_t second;                /* in which `reads` were counted */
  unsigned reads;
};

static void present_release(void *value) {
  s3_identity_unref(*(struct s3_identity **)value);
}

struct users_cache *users_cache_new(void) {
  struct users_cache *cache = xcalloc(1, sizeof *cache);
  struct cache_args present = {.sets = USERS_CACHE_SETS,
                               .name_bytes_max = CONFIG_ACCESS_KEY_BYTES_MAX,
                               .value_bytes = sizeof(struct s3_identity *),
                               .release = present_release};
  struct cache_args absent = {.sets = USERS_ABSENT_SETS,
                              .name_bytes_max = CONFIG_ACCESS_KEY_BYTES_MAX,
                              .value_bytes = sizeof(struct users_refusal)};
  if (cache_new(&present, &cache->present) < 0 || cache_new(&absent, &cache->absent) < 0)
    alloc_checked(nullptr);
  return cache;
}

void users_cache_free(struct users_cache *cache) {
  if (!cache) return;
  cache_free(cache->present);
  cache_free(cache->absent);
  free(cache);
}

struct s3_identity *users_cache_find(struct users_cache *cache, struct slice access_key,
                                     uint64_t now_ms, uint64_t age_max_ms) {
  struct s3_identity *const *p = cache_find(cache->present, access_key, now_ms, age_max_ms);
  return p ? *p : nullptr;
}

bool users_cache_absent(const struct users_cache *cache, struct slice access_key, uint64_t now_ms) {
  return cache_find(cache->absent, access_key, now_ms, USERS_CACHE_FRESH_MS) != nullptr;
}

void users_cache_store(struct users_cache *cache, struct s3_identity *identity, uint64_t read_ms) {
  struct slice key = slice_str(identity->access_key);
  s3_identity_ref(identity); /* first: the entry that is replaced may hold the same identity */
  struct s3_identity **p = cache_store(cache->present, key, read_ms);
  if (!p) {
    s3_identity_unref(identity);
    return;
  }
  *p = identity;
  cache_drop(cache->absent, key);
}

struct users_refusal *users_cache_store_absent(struct users_cache *cache, struct slice access_key,
                                               uint64_t read_ms) {
  if (!cache_drop_as_of(cache->present, access_key, read_ms)) return nullptr;
  return cache_store(cache->absent, access_key, read_ms);
}

const struct users_refusal *users_cache_refusal(struct users_cache *cache, struct slice access_key,
                                                uint64_t now_ms) {
  return cache_find(cache->absent, access_key, now_ms, UINT64_MAX);
}

bool users_cache_may_read(struct users_cache *cache, uint64_t now_ms) {
  if (cache->second != now_ms / 1000) {
    cache->second = now_ms / 1000;
    cache->reads = 0;
  }
  if (cache->reads >= USERS_UNSEEN_PER_S) return false;
  cache->reads++;
  return true;
}

void users_cache_read_found(struct users_cache *cache) {
  if (cache->reads > 0) cache->reads--;
}
