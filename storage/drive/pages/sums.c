/* sums.c: see sums.h. */
#include "storage/drive/pages/sums.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "codec/sum/crc32c.h"
#include "config/base/err.h"

constexpr size_t BLOCK_BYTES = 4096;
constexpr size_t GROWTH_BYTES = 64 << 10; /* a multiple of every machine's page size */

static size_t offset_of(uint64_t page) {
  return sizeof(struct sums_head) + page * sizeof(struct page_sum);
}

static uint32_t head_crc(const struct sums_head *head) {
  return crc32c(0, head, offsetof(struct sums_head, crc));
}

/* Returns the record's share of the total. */
static uint64_t weight_of(uint64_t page, struct page_sum sum) {
  constexpr uint64_t odd = 0x9e3779b97f4a7c15;
  const uint64_t x = (((page * odd + sum.crc) * odd + sum.kind) * odd + sum.table) * odd;
  return sum.live ? (x ^ x >> 32) * odd : 0;
}

int sums_grow(struct sums *s, uint64_t count) {
  if (count > (s->reserved_bytes - offset_of(0)) / sizeof(struct page_sum)) return ERR_CORRUPT;
  const size_t bytes = DIV_UP(offset_of(count), GROWTH_BYTES) * GROWTH_BYTES;
  if (bytes > s->usable_bytes) {
    uint8_t *dirty = realloc(s->dirty, bytes / BLOCK_BYTES);
    if (dirty) s->dirty = dirty;
    if (!dirty || mprotect(s->file, bytes, PROT_READ | PROT_WRITE) != 0) return -ENOMEM;
    memset(dirty + s->usable_bytes / BLOCK_BYTES, 0, (bytes - s->usable_bytes) / BLOCK_BYTES);
    s->usable_bytes = bytes;
  }
  s->count = MAX(s->count, count);
  return 0;
}

/* A block that cannot be read stays zero, and so spoils the total. */
int sums_open(struct sums *s, int fd, uint64_t count_max) {
  const off_t size = fd < 0 ? 0 : lseek(fd, 0, SEEK_END);
  const uint64_t count =
      size > (off_t)offset_of(0) ? ((size_t)size - offset_of(0)) / sizeof(struct page_sum) : 0;
  const size_t bytes = DIV_UP(offset_of(MAX(count, count_max)), GROWTH_BYTES) * GROWTH_BYTES;
  void *memory = mmap(nullptr, bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  *s = (struct sums){.fd = fd, .reserved_bytes = bytes};
  if (memory == MAP_FAILED) return -ENOMEM;
  s->file = memory;
  const int err = sums_grow(s, count);
  if (err < 0) return err;
  for (size_t at = 0; count && at < offset_of(count); at += GROWTH_BYTES)
    (void)!pread(fd, (uint8_t *)memory + at, MIN(GROWTH_BYTES, offset_of(count) - at), (off_t)at);
  if (s->file->head.crc != head_crc(&s->file->head)) s->file->head = (struct sums_head){};
  for (uint64_t page = 0; page < count; page++) s->total += weight_of(page, sums_get(s, page));
  return 0;
}

void sums_close(struct sums *s) {
  if (s->file) munmap(s->file, s->reserved_bytes);
  if (s->fd >= 0) close(s->fd);
  free(s->dirty);
}

void sums_set(struct sums *s, uint64_t page, struct page_sum sum) {
  s->total += weight_of(page, sum) - weight_of(page, sums_get(s, page));
  __atomic_store(&s->file->records[page], &sum, __ATOMIC_RELAXED);
  s->dirty[offset_of(page) / BLOCK_BYTES] = true;
}

bool sums_undo(struct sums *s, uint64_t txn, uint64_t total) {
  for (uint64_t page = 0; page < s->count; page++) {
    struct page_sum sum = sums_get(s, page);
    if (!sum.kind || sum.txn != (txn & SUM_TXN_MASK)) continue;
    sum.live = !sum.live;
    sum.txn = (txn - 1) & SUM_TXN_MASK;
    sums_set(s, page, sum.live ? sum : (struct page_sum){});
  }
  return s->total == total;
}

/* The head comes last, so that it stays outdated if the disk is full. */
int sums_save(struct sums *s) {
  const size_t len = offset_of(s->count);
  int err = 0;
  if (s->fd < 0) return 0;
  s->file->head.crc = head_crc(&s->file->head);
  s->dirty[0] = true;
  for (size_t block = DIV_UP(len, BLOCK_BYTES); err == 0 && block-- > 0;) {
    if (!s->dirty[block]) continue;
    const size_t at = block * BLOCK_BYTES;
    const ssize_t n = pwrite(s->fd, (uint8_t *)s->file + at, BLOCK_BYTES, (off_t)at);
    err = n == BLOCK_BYTES ? 0 : n < 0 ? -errno : -ENOSPC;
    s->dirty[block] = err < 0;
  }
  if (err == 0 && fdatasync(s->fd) != 0) err = -errno;
  return err == -ENOSPC || err == -EDQUOT ? 0 : err;
}
