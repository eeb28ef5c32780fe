/* block_pool.h: the memory in which the chunk server holds units in transit.
 *
 * One block holds all units of a request, so two requests cannot deadlock with half of their memory
 * each. Block sizes are powers of two. The pool maps a block on first use and keeps it for later
 * requests until block_pool_trim. */
#ifndef KOFN_STORAGE_NET_BLOCK_POOL_H
#define KOFN_STORAGE_NET_BLOCK_POOL_H

#include "config/base/list.h"

#define BLOCK_BYTES_MIN 4096
#define BLOCK_CLASSES 13 /* 4 KiB .. 16 MiB */
#define BLOCK_BYTES_MAX (BLOCK_BYTES_MIN << (BLOCK_CLASSES - 1))

struct block {
  uint8_t *data; /* page-aligned */
  size_t size;
  struct list link;
  uint8_t class_index;
};

struct block_pool {
  size_t max, used, kept; /* bytes; used + kept <= max */
  struct list free[BLOCK_CLASSES];
};

/* max is at least BLOCK_BYTES_MAX. */
void block_pool_open(struct block_pool *p, size_t max);
/* No block may be in use. */
void block_pool_close(struct block_pool *p);
/* Returns 0, -ENOMEM, or ERR_SLOW_DOWN if the caller must wait for a block to be returned. `bytes`
 * must not exceed BLOCK_BYTES_MAX. */
_must_check_ int block_pool_get(struct block_pool *p, size_t bytes, struct block **ret_block);
void block_pool_put(struct block_pool *p, struct block *b); /* NULL is allowed */
/* Gives every kept block back to the kernel. */
void block_pool_trim(struct block_pool *p);

#endif
