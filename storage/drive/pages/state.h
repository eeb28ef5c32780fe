/* state.h: what the files of this module share. */
#ifndef KOFN_STORAGE_DRIVE_PAGES_STATE_H
#define KOFN_STORAGE_DRIVE_PAGES_STATE_H

#include <limits.h>
#include <pthread.h>

#include "storage/drive/pages/pages.h"
#include "storage/drive/pages/sums.h"

constexpr unsigned CHECKED_SLOTS = 8192;

struct pages {
  const struct pages_table *tables;
  unsigned table_count;
  struct sums sums;
  bool sums_fit; /* they are of this tree, or of its previous transaction */
  const uint8_t *map;
  int fd;
  char name[PATH_MAX]; /* of the file, for the log */
  uint32_t page_bytes;
  pthread_mutex_t mutex; /* guards `sealed`, and is never held while the map is read */
  struct pages_snapshot sealed;
  _Atomic uint64_t checked[CHECKED_SLOTS]; /* a page's number, and the second of its check */
};

static inline const struct page *page_at(const struct pages *p, uint64_t number) {
  return (const void *)(p->map + number * p->page_bytes);
}

static inline bool tree_is_self_checking(const struct pages *p, unsigned tree) {
  return tree < p->table_count && p->tables[tree].self_checking;
}

/* pages.c */
/* Works like pages_open, but checks nothing. */
_must_check_ int pages_load(const struct pages_options *options, struct pages **ret_pages);
bool page_matches(const struct pages *p, const void *bytes, struct page_sum sum);
/* Returns whether flipping one bit has made the bytes match. Otherwise they are unchanged. */
bool page_correct(const struct pages *p, uint8_t *bytes, struct page_sum sum);
/* Does that to a copy of a page that a snapshot uses, and writes the result into the file. */
bool page_rewrite(const struct pages *p, uint64_t number, const void *bytes);
uint32_t meta_crc(const void *meta);

/* cursor.c */
/* Returns whether a page matches its sum, or has done so in this second. */
bool page_is_intact(const struct pages_snapshot *s, uint64_t number);
/* Finds the newest entry of the free list. */
_must_check_ int free_list_last(const struct pages_snapshot *s, struct slice *ret_key,
                                struct slice *ret_value);

#endif
