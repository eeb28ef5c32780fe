/* stage_memory.c: see stage_memory.h. */
#include "storage/drive/chunk/stage_memory.h"

#include <assert.h>
#include <string.h>
#include <sys/mman.h>

static bool memory_map(struct stage_memory *m) {
  if (m->map) return true;
  const size_t bytes = m->block_count * STAGE_BLOCK_BYTES;
  void *map = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (map == MAP_FAILED) return false;
  (void)madvise(map, bytes, MADV_HUGEPAGE);
  m->map = map;
  return true;
}

static void memory_unmap(struct stage_memory *m) {
  if (m->map) munmap(TAKE(m->map), m->block_count * STAGE_BLOCK_BYTES);
}

void stage_memory_init(struct stage_memory *m, uint64_t bytes_max) {
  const uint64_t count = MIN(bytes_max / STAGE_BLOCK_BYTES, (uint64_t)STAGE_MEMORY_BLOCKS_MAX);
  *m = (struct stage_memory){.block_count = (unsigned)count};
  pthread_mutex_init(&m->mutex, nullptr);
}

void stage_memory_close(struct stage_memory *m) {
  assert(!m->taken);
  memory_unmap(m);
  pthread_mutex_destroy(&m->mutex);
}

void stage_memory_trim(struct stage_memory *m, uint64_t now_ms) {
  pthread_mutex_lock(&m->mutex);
  if (!m->taken && now_ms >= m->taken_ms + STAGE_MEMORY_IDLE_MS) memory_unmap(m);
  pthread_mutex_unlock(&m->mutex);
}

void stage_memory_note_head(struct stage_memory *m, size_t head_bytes) {
  pthread_mutex_lock(&m->mutex);
  if (head_bytes == m->last_head_bytes) m->usual_head_bytes = head_bytes;
  m->last_head_bytes = head_bytes;
  pthread_mutex_unlock(&m->mutex);
}

static size_t block_head_bytes(const struct stage_blocks *b, unsigned index) {
  return index == 0 ? b->head_bytes : 0;
}

/* The lowest free blocks are taken, so that a light load touches few pages. */
bool stage_blocks_reserve(struct stage_blocks *b, struct stage_memory *m, uint64_t len,
                          uint64_t now_ms) {
  pthread_mutex_lock(&m->mutex);
  if (b->count == 0) b->head_bytes = m->usual_head_bytes;
  const uint64_t count = DIV_UP(b->head_bytes + len, STAGE_BLOCK_BYTES);
  const unsigned free_count = m->block_count - (unsigned)__builtin_popcountll(m->taken);
  const bool fits =
      count <= STAGE_CHUNK_BLOCKS_MAX && count <= b->count + free_count && memory_map(m);
  while (fits && b->count < count) {
    const unsigned block = (unsigned)__builtin_ctzll(~m->taken);
    m->taken |= UINT64_C(1) << block;
    m->taken_ms = now_ms;
    uint8_t *start = m->map + block * STAGE_BLOCK_BYTES + block_head_bytes(b, b->count);
    b->iov[b->count++] = (struct iovec){start, 0};
  }
  pthread_mutex_unlock(&m->mutex);
  return fits;
}

void stage_blocks_append(struct stage_blocks *b, const uint8_t *data, size_t len) {
  for (unsigned i = 0; len > 0; i++) {
    assert(i < b->count);
    struct iovec *block = &b->iov[i];
    const size_t part = MIN(len, STAGE_BLOCK_BYTES - block_head_bytes(b, i) - block->iov_len);
    memcpy((uint8_t *)block->iov_base + block->iov_len, data, part);
    block->iov_len += part;
    data += part;
    len -= part;
  }
}

void stage_blocks_copy(const struct stage_blocks *b, uint8_t *to) {
  for (unsigned i = 0; i < b->count; i++) {
    memcpy(to, b->iov[i].iov_base, b->iov[i].iov_len);
    to += b->iov[i].iov_len;
  }
}

void stage_blocks_frame(const struct stage_blocks *b, const uint8_t *head, size_t span,
                        struct iovec *ret_iov) {
  assert(DIV_UP(span, STAGE_BLOCK_BYTES) == b->count);
  for (unsigned i = 0; i < b->count; i++) {
    const size_t head_bytes = block_head_bytes(b, i), used = head_bytes + b->iov[i].iov_len;
    const size_t len = MIN(span - i * STAGE_BLOCK_BYTES, STAGE_BLOCK_BYTES);
    uint8_t *start = (uint8_t *)b->iov[i].iov_base - head_bytes;
    memcpy(start, head, head_bytes);
    memset(start + used, 0, len - used);
    ret_iov[i] = (struct iovec){start, len};
  }
}

void stage_blocks_free(struct stage_blocks *b, struct stage_memory *m) {
  if (b->count == 0) return;
  pthread_mutex_lock(&m->mutex);
  while (b->count > 0) {
    const size_t at = (size_t)((uint8_t *)b->iov[--b->count].iov_base - m->map);
    m->taken &= ~(UINT64_C(1) << at / STAGE_BLOCK_BYTES);
  }
  pthread_mutex_unlock(&m->mutex);
}
