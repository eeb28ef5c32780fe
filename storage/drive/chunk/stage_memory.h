/* stage_memory.h: the memory in which a hard disk collects short chunks on their way to a segment.
 *
 * A drive has a fixed number of blocks. It maps them for the first chunk and unmaps them when it is
 * idle. Nothing waits for a block: a chunk that finds none moves into a file (stage.c).
 *
 * The functions are thread-safe, but only one thread at a time may use a stage_blocks. */
#ifndef KOFN_STORAGE_DRIVE_CHUNK_STAGE_MEMORY_H
#define KOFN_STORAGE_DRIVE_CHUNK_STAGE_MEMORY_H

#include <pthread.h>
#include <sys/uio.h>

#include "config/base/base.h"

#define STAGE_BLOCK_BYTES ((size_t)512 << 10)
#define STAGE_MEMORY_BLOCKS_MAX 64u
#define STAGE_CHUNK_BLOCKS_MAX 9
#define STAGE_MEMORY_IDLE_MS 1000

struct stage_memory {
  pthread_mutex_t mutex;
  uint8_t *map; /* or NULL */
  unsigned block_count;
  uint64_t taken; /* a bit for each block */
  uint64_t taken_ms;
};

/* The bytes of one chunk. Zero it to begin. */
struct stage_blocks {
  struct iovec iov[STAGE_CHUNK_BLOCKS_MAX]; /* the filled part of each block */
  unsigned count;
};

void stage_memory_init(struct stage_memory *m, uint64_t bytes_max);
void stage_memory_close(struct stage_memory *m);
/* Gives the memory back to the system if no chunk has used it lately. */
void stage_memory_trim(struct stage_memory *m, uint64_t now_ms);

/* Makes room for `len` bytes in all. Returns false, and takes no block, if too few are free. */
bool stage_blocks_reserve(struct stage_blocks *b, struct stage_memory *m, uint64_t len,
                          uint64_t now_ms);
/* The caller has reserved the room. */
void stage_blocks_append(struct stage_blocks *b, const uint8_t *data, size_t len);
void stage_blocks_copy(const struct stage_blocks *b, uint8_t *to);
void stage_blocks_free(struct stage_blocks *b, struct stage_memory *m);

#endif
