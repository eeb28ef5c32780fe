/* sums.h: the file `index/sums`, which has a record for each page of the tree, and its copy in
 * memory.
 *
 * The file follows each commit of the tree, so a crash can leave it one transaction behind, or
 * partly written. Each record names the transaction that changed it, which lets a start undo that
 * one. The head has a total over the live records, which reveals any damage to the file itself.
 *
 * One thread changes records, while any number read them. */
#ifndef KOFN_STORAGE_DRIVE_PAGES_SUMS_H
#define KOFN_STORAGE_DRIVE_PAGES_SUMS_H

#include "config/base/base.h"

constexpr uint32_t SUM_TXN_MASK = (1u << 23) - 1;

/* A page that is no longer live keeps its CRC, for the readers of older snapshots. */
struct page_sum {
  alignas(8) uint32_t crc;
  uint32_t txn : 23, live : 1, kind : 3, table : 5;
};

struct sums_head {
  uint64_t txn, total, total_before; /* The last is that of the transaction before. */
  uint32_t meta_crcs[2];
  uint16_t page_bytes;
  uint16_t
      flawed; /* The tree was damaged before it had sums, so they may lack some of its pages. */
  uint32_t crc;
};

struct sums_file {
  struct sums_head head;
  struct page_sum records[];
};

struct sums {
  int fd; /* -1: they are kept only in memory */
  struct sums_file *file;
  size_t reserved_bytes, usable_bytes; /* of that memory */
  uint64_t count;                      /* of records */
  uint64_t total;
  uint8_t *dirty; /* one byte for each usable block */
};

/* Reads the file, if `fd` is one, and takes the descriptor. A head that is missing or damaged has
 * no page_bytes afterwards. The caller closes `s` even after an error. */
_must_check_ int sums_open(struct sums *s, int fd, uint64_t count_max);
void sums_close(struct sums *s);
/* Makes room for so many records. */
_must_check_ int sums_grow(struct sums *s, uint64_t count);

static inline struct page_sum sums_get(const struct sums *s, uint64_t page) {
  struct page_sum sum;
  __atomic_load(&s->file->records[page], &sum, __ATOMIC_RELAXED);
  return sum;
}
void sums_set(struct sums *s, uint64_t page, struct page_sum sum);

/* Undoes what this transaction has changed, and returns whether the total is then right. */
bool sums_undo(struct sums *s, uint64_t txn, uint64_t total);
/* Writes the changed records and the head, and syncs them. A full disk is no error: the next call
 * tries again, and a start computes outdated sums anew. */
_must_check_ int sums_save(struct sums *s);

#endif
