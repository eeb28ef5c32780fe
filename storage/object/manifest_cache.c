/* manifest_cache.c: see manifest_cache.h. */
#include "storage/object/manifest_cache.h"

#include "config/base/alloc.h"

struct manifest_cache {
  struct env *env;
  struct list entries; /* least recently used first */
  unsigned entry_count, part_count;
  struct env_timer expiry;
};

struct manifest_key manifest_key_of(const struct id128 *bucket, const struct row *row,
                                    const struct object_key *cipher_key) {
  struct manifest_key key = {*bucket, row->data_id, row->digests[0], .size = row->size};
  if (cipher_key) key.sealed_digest = cipher_key->manifest;
  return key;
}

unsigned manifest_part_at(const struct manifest *m, uint64_t offset) {
  unsigned low = 0, high = m->count;
  while (high - low > 1) {
    const unsigned middle = low + (high - low) / 2;
    if (m->starts[middle] <= offset)
      low = middle;
    else
      high = middle;
  }
  return low;
}

void manifest_unref(struct manifest *m) {
  if (!m || --m->refs > 0) return;
  free(m->parts);
  free(m);
}

static void evict_oldest(struct manifest_cache *cache) {
  struct manifest *m = container_of(list_pop_front(&cache->entries), struct manifest, link);
  cache->entry_count--;
  cache->part_count -= m->count;
  manifest_unref(m);
}

static void evict_idle(struct env_timer *t) {
  struct manifest_cache *cache = container_of(t, struct manifest_cache, expiry);
  while (cache->entry_count > 0) {
    const struct manifest *oldest = container_of(cache->entries.next, struct manifest, link);
    const uint64_t idle_ms = env_now_ms(cache->env) - oldest->used_ms;
    if (idle_ms < MANIFEST_CACHE_IDLE_MS) {
      env_timer_start(cache->env, t, MANIFEST_CACHE_IDLE_MS - idle_ms);
      return;
    }
    evict_oldest(cache);
  }
}

struct manifest_cache *manifest_cache_new(struct env *env) {
  struct manifest_cache *cache = xcalloc(1, sizeof *cache);
  cache->env = env;
  cache->expiry.fire = evict_idle;
  list_init(&cache->entries);
  return cache;
}

void manifest_cache_free(struct manifest_cache *cache) {
  if (!cache) return;
  if (cache->expiry.armed) env_timer_stop(cache->env, &cache->expiry);
  while (cache->entry_count > 0) evict_oldest(cache);
  free(cache);
}

static struct manifest *ref_as_newest(struct manifest_cache *cache, struct manifest *m) {
  list_push_back(&cache->entries, &m->link);
  m->used_ms = env_now_ms(cache->env);
  m->refs++;
  return m;
}

struct manifest *manifest_cache_find(struct manifest_cache *cache, const struct manifest_key *key) {
  list_foreach(it, &cache->entries) {
    struct manifest *m = container_of(it, struct manifest, link);
    if (memcmp(&m->key, key, sizeof *key) != 0) continue;
    list_remove(it);
    return ref_as_newest(cache, m);
  }
  return nullptr;
}

struct manifest *manifest_cache_add(struct manifest_cache *cache, const struct manifest_key *key,
                                    struct upload_part *parts, unsigned count) {
  struct manifest *m = manifest_cache_find(cache, key);
  if (m) { /* Another GET has read it meanwhile. */
    free(parts);
    return m;
  }
  m = xcalloc(1, sizeof *m + count * sizeof m->starts[0]);
  *m = (struct manifest){.refs = 1, .count = count, .key = *key, .parts = parts};
  for (unsigned i = 1; i < count; i++) m->starts[i] = m->starts[i - 1] + parts[i - 1].size;
  if (count < MANIFEST_CACHE_PARTS_MIN) return m;
  while (cache->entry_count == MANIFEST_CACHE_ENTRIES_MAX ||
         cache->part_count + count > MANIFEST_CACHE_PARTS_MAX)
    evict_oldest(cache);
  cache->entry_count++;
  cache->part_count += count;
  if (!cache->expiry.armed) env_timer_start(cache->env, &cache->expiry, MANIFEST_CACHE_IDLE_MS);
  return ref_as_newest(cache, m);
}
