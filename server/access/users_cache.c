/* users_cache.c: set-associative tables: fixed memory, no list to keep. */
#include "server/access/users_cache.h"

#include <errno.h>
#include <stdlib.h>

struct present {
  struct s3_identity *identity; /* NULL: free */
  uint64_t read_ms;
};

struct absent {
  uint8_t len; /* 0: free */
  uint8_t key[CONFIG_ACCESS_KEY_BYTES_MAX];
  uint64_t read_ms;
};

struct users_cache {
  struct present present[USERS_CACHE_SETS][USERS_CACHE_WAYS];
  struct absent absent[USERS_ABSENT_SETS][USERS_CACHE_WAYS];
  uint64_t second; /* in which `reads` were counted */
  unsigned reads;
};

int users_cache_new(struct users_cache **ret_cache) {
  struct users_cache *cache = calloc(1, sizeof *cache);
  if (!cache) return -ENOMEM;
  *ret_cache = cache;
  return 0;
}

void users_cache_free(struct users_cache *cache) {
  if (!cache) return;
  for (unsigned s = 0; s < USERS_CACHE_SETS; s++)
    for (unsigned i = 0; i < USERS_CACHE_WAYS; i++)
      s3_identity_unref(cache->present[s][i].identity);
  free(cache);
}

/* FNV-1a: an attacker who finds collisions gains nothing but misses. */
static uint32_t hash_of(struct slice key) {
  uint32_t hash = 2166136261u;
  for (size_t i = 0; i < key.len; i++) hash = (hash ^ key.data[i]) * 16777619u;
  return hash ^ hash >> 16;
}

static struct present *present_of(struct users_cache *cache, struct slice key) {
  struct present *set = cache->present[hash_of(key) % USERS_CACHE_SETS];
  for (unsigned i = 0; i < USERS_CACHE_WAYS; i++)
    if (set[i].identity && slice_eq(slice_str(set[i].identity->access_key), key)) return &set[i];
  return NULL;
}

static bool absent_is(const struct absent *a, struct slice key) {
  return a->len > 0 && slice_eq(slice_of(a->key, a->len), key);
}

struct s3_identity *users_cache_find(struct users_cache *cache, struct slice access_key,
                                     uint64_t now_ms, uint64_t age_max_ms) {
  const struct present *p = present_of(cache, access_key);
  return p && now_ms - p->read_ms <= age_max_ms ? p->identity : NULL;
}

bool users_cache_absent(const struct users_cache *cache, struct slice access_key, uint64_t now_ms) {
  const struct absent *set = cache->absent[hash_of(access_key) % USERS_ABSENT_SETS];
  for (unsigned i = 0; i < USERS_CACHE_WAYS; i++)
    if (absent_is(&set[i], access_key)) return now_ms - set[i].read_ms <= USERS_CACHE_FRESH_MS;
  return false;
}

static void absent_forget(struct users_cache *cache, struct slice key) {
  struct absent *set = cache->absent[hash_of(key) % USERS_ABSENT_SETS];
  for (unsigned i = 0; i < USERS_CACHE_WAYS; i++)
    if (absent_is(&set[i], key)) set[i].len = 0;
}

void users_cache_store(struct users_cache *cache, struct s3_identity *identity, uint64_t read_ms) {
  struct slice key = slice_str(identity->access_key);
  struct present *to = present_of(cache, key);
  if (!to) {
    struct present *set = cache->present[hash_of(key) % USERS_CACHE_SETS];
    to = &set[0];
    for (unsigned i = 1; i < USERS_CACHE_WAYS; i++)
      if (to->identity && (!set[i].identity || set[i].read_ms < to->read_ms)) to = &set[i];
  } else if (to->read_ms > read_ms) {
    return; /* a slow read must not replace what a later one found */
  }
  absent_forget(cache, key);
  s3_identity_ref(identity);
  s3_identity_unref(to->identity);
  *to = (struct present){identity, read_ms};
}

void users_cache_store_absent(struct users_cache *cache, struct slice access_key,
                              uint64_t read_ms) {
  struct absent *set = cache->absent[hash_of(access_key) % USERS_ABSENT_SETS], *to = &set[0];
  struct present *p = present_of(cache, access_key);
  if (p && p->read_ms > read_ms) return;
  if (p) {
    s3_identity_unref(p->identity);
    *p = (struct present){NULL, 0};
  }
  if (access_key.len == 0 || access_key.len > sizeof to->key) return;
  for (unsigned i = 0; i < USERS_CACHE_WAYS; i++) {
    if (absent_is(&set[i], access_key)) {
      to = &set[i];
      break;
    }
    if (to->len > 0 && (set[i].len == 0 || set[i].read_ms < to->read_ms)) to = &set[i];
  }
  to->len = (uint8_t)access_key.len;
  memcpy(to->key, access_key.data, access_key.len);
  to->read_ms = read_ms;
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
