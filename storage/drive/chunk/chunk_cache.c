/* chunk_cache.c: keeps open chunk files in a hash table with an LRU list (see chunk_cache.h). */
#include "storage/drive/chunk/chunk_cache.h"

#include <stdlib.h>

#include "config/base/fd_limit.h"

/* Closing a file may wait for its disk, so no mutex is held meanwhile. */
static struct {
  pthread_mutex_t mutex; /* taken before that of a cache */
  struct list list;
  _Atomic unsigned count;
} caches = {PTHREAD_MUTEX_INITIALIZER, {&caches.list, &caches.list}};

/* ---- files; the caller of the first three holds the cache's mutex ---- */

/* Returns the handle for closing, or NULL if the file is closed already. */
static struct store_file *file_detach(struct chunk_cache *c, struct cached_file *file) {
  if (file->handle) c->file_count--;
  list_remove(&file->link);
  return TAKE(file->handle);
}

static struct store_file *files_detach_idle(struct chunk_cache *c) {
  list_foreach(it, &c->files) {
    struct cached_file *file = container_of(it, struct cached_file, link);
    if (file->readers == 0) return file_detach(c, file);
  }
  return nullptr;
}

static struct cached_file *files_find_idle(struct chunk_cache *c, uint64_t segment) {
  for (struct list *it = c->files.prev; segment && it != &c->files; it = it->prev) {
    struct cached_file *file = container_of(it, struct cached_file, link);
    if (file->segment == segment && file->readers == 0) return file;
  }
  return nullptr;
}

static bool caches_close_one(void) {
  struct store_file *handle = nullptr;
  pthread_mutex_lock(&caches.mutex);
  for (struct list *it = caches.list.next; !handle && it != &caches.list; it = it->next) {
    struct chunk_cache *c = container_of(it, struct chunk_cache, link);
    pthread_mutex_lock(&c->mutex);
    handle = files_detach_idle(c);
    pthread_mutex_unlock(&c->mutex);
  }
  /* The file's store may be freed as soon as the mutex is released. */
  void (*file_close)(struct store_file *f) = handle ? handle->store->ops->file_close : nullptr;
  pthread_mutex_unlock(&caches.mutex);
  if (file_close) file_close(handle);
  return file_close != nullptr;
}

/* The loop is bounded because other threads may keep adding files. */
static void caches_reclaim(void) {
  for (unsigned left = caches.count * CHUNK_CACHE_FILES_MAX; left > 0; left--)
    if (!caches_close_one()) break;
}

static unsigned files_allowed(struct store_file *newest) {
  const struct store_ops *ops = newest->store->ops;
  if (!ops->file_fd) return CHUNK_CACHE_FILES_MAX;
  const uint64_t share = fd_cache_quota(ops->file_fd(newest)) / caches.count;
  return (unsigned)MIN(share, (uint64_t)CHUNK_CACHE_FILES_MAX);
}

/* ---- chunks ---- */

void chunk_cache_init(struct chunk_cache *c) {
  *c = (struct chunk_cache){0};
  pthread_mutex_init(&c->mutex, nullptr);
  for (unsigned i = 0; i < CHUNK_CACHE_BUCKETS; i++) list_init(&c->buckets[i]);
  list_init(&c->lru);
  list_init(&c->files);
  pthread_mutex_lock(&caches.mutex);
  list_push_back(&caches.list, &c->link);
  caches.count++;
  pthread_mutex_unlock(&caches.mutex);
  fd_set_reclaimer(caches_reclaim);
}

static void cached_free(struct chunk_cache *c, struct cached_chunk *chunk) {
  if (!chunk) return;
  pthread_mutex_lock(&c->mutex);
  const bool last = --chunk->file->chunks == 0;
  struct store_file *handle = last ? file_detach(c, chunk->file) : nullptr;
  pthread_mutex_unlock(&c->mutex);
  store_file_close(handle);
  if (last) free(chunk->file);
  free(chunk->info.crcs);
  free(chunk);
}

static struct list *cache_bucket(struct chunk_cache *c, const struct id128 *data_id) {
  return &c->buckets[load_be16(data_id->bytes + 6) % CHUNK_CACHE_BUCKETS];
}

static struct cached_chunk *cache_find(struct chunk_cache *c, const struct id128 *data_id,
                                       unsigned index) {
  list_foreach(it, cache_bucket(c, data_id)) {
    struct cached_chunk *chunk = container_of(it, struct cached_chunk, bucket_link);
    if (chunk->info.index == index && id128_eq(&chunk->info.data_id, data_id)) return chunk;
  }
  return nullptr;
}

static void cache_use(struct chunk_cache *c, struct cached_chunk *chunk, uint64_t now_ms) {
  chunk->refs++;
  chunk->used_ms = now_ms;
  list_remove(&chunk->lru_link);
  list_push_back(&c->lru, &chunk->lru_link);
  chunk->file->readers++;
  list_remove(&chunk->file->link);
  list_push_back(&c->files, &chunk->file->link);
}

/* Removes the entry from the cache. Returns it for freeing, or NULL if it is still in use. */
static struct cached_chunk *cache_evict(struct chunk_cache *c, struct cached_chunk *chunk) {
  list_remove(&chunk->bucket_link);
  list_remove(&chunk->lru_link);
  c->count--;
  c->crc_bytes -= chunk->info.unit_count * sizeof chunk->info.crcs[0];
  return chunk->refs == 0 ? chunk : nullptr;
}

void chunk_cache_close(struct chunk_cache *c) {
  pthread_mutex_lock(&caches.mutex);
  list_remove(&c->link);
  caches.count--;
  pthread_mutex_unlock(&caches.mutex);
  while (!list_empty(&c->lru))
    cached_free(
        c, cache_evict(c, container_of(list_pop_front(&c->lru), struct cached_chunk, lru_link)));
  pthread_mutex_destroy(&c->mutex);
}

struct cached_chunk *chunk_cache_get(struct chunk_cache *c, const struct id128 *data_id,
                                     unsigned index, uint64_t now_ms) {
  pthread_mutex_lock(&c->mutex);
  struct cached_chunk *chunk = cache_find(c, data_id, index);
  if (chunk && !chunk->file->handle) chunk = nullptr;
  if (chunk) cache_use(c, chunk, now_ms);
  pthread_mutex_unlock(&c->mutex);
  return chunk;
}

bool chunk_cache_used(struct chunk_cache *c, const struct id128 *data_id, unsigned index,
                      uint64_t since_ms) {
  pthread_mutex_lock(&c->mutex);
  struct cached_chunk *chunk = cache_find(c, data_id, index);
  bool used = chunk && (chunk->refs > 0 || chunk->used_ms > since_ms);
  pthread_mutex_unlock(&c->mutex);
  return used;
}

struct cached_chunk *chunk_cache_add(struct chunk_cache *c, const struct chunk_name *name,
                                     struct store_file *file, const struct chunk_info *info,
                                     uint64_t now_ms) {
  struct list gone;
  list_init(&gone);
  struct cached_chunk *chunk = calloc(1, sizeof *chunk);
  struct cached_file *own = calloc(1, sizeof *own);
  if (!chunk || !own) {
    free(chunk);
    free(own);
    store_file_close(file);
    free(info->crcs);
    return nullptr;
  }
  chunk->name = *name;
  chunk->info = *info;
  own->segment = name->in_segment ? name->gen : 0;
  const unsigned allowed = files_allowed(file);

  pthread_mutex_lock(&c->mutex);
  struct cached_chunk *other = cache_find(c, &info->data_id, info->index);
  if (other && cache_evict(c, other)) list_push_back(&gone, &other->lru_link);
  chunk->file = files_find_idle(c, own->segment);
  if (!chunk->file) chunk->file = TAKE(own);
  /* The new descriptor is the one to share, because the segment's file may have been replaced. */
  struct store_file *older = file_detach(c, chunk->file);
  chunk->file->handle = file;
  chunk->file->chunks++;
  c->file_count++;
  c->file_count_max = allowed;
  list_push_back(cache_bucket(c, &info->data_id), &chunk->bucket_link);
  c->count++;
  c->crc_bytes += info->unit_count * sizeof info->crcs[0];
  cache_use(c, chunk, now_ms);
  while (c->count > CHUNK_CACHE_FILES_MAX || c->crc_bytes > CHUNK_CACHE_CRC_BYTES_MAX) {
    struct cached_chunk *oldest = container_of(c->lru.next, struct cached_chunk, lru_link);
    if (cache_evict(c, oldest)) list_push_back(&gone, &oldest->lru_link);
  }
  pthread_mutex_unlock(&c->mutex);

  store_file_close(older);
  free(own);
  for (struct list *it; (it = list_pop_front(&gone));)
    cached_free(c, container_of(it, struct cached_chunk, lru_link));
  return chunk;
}

void chunk_cache_put(struct chunk_cache *c, struct cached_chunk *chunk) {
  pthread_mutex_lock(&c->mutex);
  bool last = --chunk->refs == 0 && !list_linked(&chunk->lru_link);
  chunk->file->readers--;
  for (struct store_file *f; c->file_count > c->file_count_max && (f = files_detach_idle(c));) {
    pthread_mutex_unlock(&c->mutex);
    store_file_close(f);
    pthread_mutex_lock(&c->mutex);
  }
  pthread_mutex_unlock(&c->mutex);
  if (last) cached_free(c, chunk);
}

void chunk_cache_forget(struct chunk_cache *c, const struct id128 *data_id, unsigned index) {
  pthread_mutex_lock(&c->mutex);
  struct cached_chunk *chunk = cache_find(c, data_id, index);
  if (chunk) chunk = cache_evict(c, chunk);
  pthread_mutex_unlock(&c->mutex);
  cached_free(c, chunk);
}
