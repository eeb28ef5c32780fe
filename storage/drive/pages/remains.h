/* remains.h: reads the entries that are left in a damaged tree.
 *
 * The sums say which pages are live leaves, and of which table. The meta pages, the branches and
 * the free list are therefore not needed, and damage to them loses nothing. Neither does a single
 * flipped bit in a page, which its CRC corrects. The file is only read. */
#ifndef KOFN_STORAGE_DRIVE_PAGES_REMAINS_H
#define KOFN_STORAGE_DRIVE_PAGES_REMAINS_H

#include "storage/drive/pages/pages.h"

struct remains {
  /* Takes each entry, in no order. It may be NULL. */
  int (*take)(void *arg, unsigned table, struct slice key, struct slice value);
  /* Is told of keys between which a leaf is lost. Either may be empty. It may be NULL. */
  void (*miss)(void *arg, unsigned table, struct slice from, struct slice to);
  void *arg;
  /* If this table has lost a page, `take` first gets the newest intact leaves that it has replaced.
   * One stretch of damage can hit all that a transaction has written. */
  unsigned fallback_table;
  /* The pages that hold entries, and the lost ones. Both are known before the first callback. */
  uint64_t page_counts[PAGES_TREE_COUNT], lost_counts[PAGES_TREE_COUNT];
  bool unsure; /* The damage is older than the sums, so more may be lost. */
};

/* Returns ERR_CORRUPT if the sums are unusable, or if most of the leaves are lost. */
_must_check_ int remains_read(const struct pages_options *options, struct remains *r);

#endif
