/* stage_memory.h: the memory in which a hard disk collects short chunks on their way to a segment.
 *
 * A drive has a fixed number of blocks. It maps them for the first chunk and unmaps them when it is
 * idle. Nothing waits for a block: a chunk that finds none moves into a file (stage.c).
 *
 * A direct write needs aligned memory, and an entry's units follow a head of unknown length until
 * the seal. The parts of an upload have equal heads, so a chunk leaves room for the usual one.
 * If that guess is right, the blocks are written as they are. Otherwise they are copied.
 *
 * The functions are thread-safe, but only one thread at a time may use a stage_blocks. */
#ifndef KOFN_STORAGE_DRIVE_CHUNK_STAGE_MEMORY_H
#define KOFN_STORAGE_DRIVE_CHUNK_STAGE_MEMORY_H

#include <pthread.h>
#include <sys/uio.h>

#include "config/base/base.h"

#define STAGE_BLOCK_BYTES ((size_t)516 << 10) /* 512 KiB and the longest head */
#define STAGE_MEMORY_BLOCKS_MAX 64u
#define STAGE_CHUNK_BLOCKS_MAX 9
#define STAGE_MEMORY_IDLE_MS 1000

struct stage_memory {
  pthread_mutex_t mutex;
  uint8_t *map; /* or NULL */
  unsigned block_count;
  uint64_t taken; /* a bit for each block */
  uint64_t taken_ms;
  size_t usual_head_bytes, last_head_bytes;
};

/* The bytes of one chunk. Zero it to begin. */
struct stage_blocks {
  struct iovec iov[STAGE_CHUNK_BLOCKS_MAX]; /* the filled part of each block */
  unsigned count;
  size_t head_bytes; /* left free before iov[0] */
};

void stage_memory_init(struct stage_memory *m, uint64_t bytes_max);
void stage_memory_close(struct stage_memory *m);
/* Gives the memory back to the system if no chunk has used it lately. */
void stage_memory_trim(struct stage_memory *m, uint64_t now_ms);
/* A length becomes the usual one when it comes twice in a row, which a last part rarely does. */
void stage_memory_note_head(struct stage_memory *m, size_t head_bytes);

/* Makes room for `len` bytes in all. Returns false, and takes no block, if too few are free. */
bool stage_blocks_reserve(struct stage_blocks *b, struct stage_memory *m, uint64_t len,
                          uint64_t now_ms);
/* The caller has reserved the room. */
void stage_blocks_append(struct stage_blocks *b, const uint8_t *data, size_t len);
void stage_blocks_copy(const struct stage_blocks *b, uint8_t *to);
/* Puts a head of b->head_bytes before the units, and zeros after them up to `span`, the end
 * of their last 4 KiB. Fills b->count elements of ret_iov. The units stay intact. */
void stage_blocks_frame(const struct stage_blocks *b, const uint8_t *head, size_t span,
                        struct iovec *ret_iov);
void stage_blocks_free(struct stage_blocks *b, struct stage_memory *m);

#endif
