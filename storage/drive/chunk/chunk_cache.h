/* chunk_cache.h: a thread-safe LRU cache of open chunk files and their CRC tables.
 *
 * An entry that is in use outlives its eviction, and the unlinking of its file: a running GET
 * finishes on the file that it began with.
 *
 * The chunks of a segment share a descriptor, and the caches of a process divide fd_cache_quota
 * equally. An entry whose file had to be closed stays, because it tells the trash that a GET is
 * still reading the chunk. */
#ifndef KOFN_STORAGE_DRIVE_CHUNK_CHUNK_CACHE_H
#define KOFN_STORAGE_DRIVE_CHUNK_CHUNK_CACHE_H

#include <pthread.h>

#include "config/base/list.h"
#include "storage/drive/chunk/chunk_file.h"

#define CHUNK_CACHE_FILES_MAX 256
#define CHUNK_CACHE_CRC_BYTES_MAX (16u << 20)
#define CHUNK_CACHE_BUCKETS 512

struct cached_file {
  struct list link;          /* in `files` while it is open */
  struct store_file *handle; /* NULL once it is closed; changes only without readers */
  uint64_t segment;          /* 0 for the file of one chunk */
  unsigned chunks, readers;
};

struct cached_chunk {
  struct list bucket_link, lru_link; /* not linked: evicted */
  struct chunk_name name;
  struct cached_file *file;
  struct chunk_info info;
  unsigned refs;
  uint64_t used_ms; /* the time of the last chunk_cache_get */
};

struct chunk_cache {
  pthread_mutex_t mutex;
  struct list buckets[CHUNK_CACHE_BUCKETS];
  struct list lru; /* least recently used first */
  unsigned count;
  uint64_t crc_bytes;
  struct list files; /* least recently used first */
  unsigned file_count, file_count_max;
  struct list link; /* among the caches of the process */
};

void chunk_cache_init(struct chunk_cache *c);
void chunk_cache_close(struct chunk_cache *c); /* no entry may be in use */
/* Returns NULL if the chunk is not in the cache, or its file was closed. */
struct cached_chunk *chunk_cache_get(struct chunk_cache *c, const struct id128 *data_id,
                                     unsigned index, uint64_t now_ms);
/* Returns true if a request is reading the chunk or has last read it after this time. */
bool chunk_cache_used(struct chunk_cache *c, const struct id128 *data_id, unsigned index,
                      uint64_t since_ms);
/* Takes ownership of `file` and info.crcs, even on failure. The new entry replaces an earlier
 * one of the chunk. Returns NULL if memory runs out. */
struct cached_chunk *chunk_cache_add(struct chunk_cache *c, const struct chunk_name *name,
                                     struct store_file *file, const struct chunk_info *info,
                                     uint64_t now_ms);
void chunk_cache_put(struct chunk_cache *c, struct cached_chunk *chunk);
/* Evicts a chunk whose file is about to be unlinked. */
void chunk_cache_forget(struct chunk_cache *c, const struct id128 *data_id, unsigned index);

#endif
