/* merge_sort.h: an external merge sort of short records, in bounded memory.
 *
 *   add -> a run in memory -> sorted, and spilled to an unlinked file -> merge of all runs -> next
 *
 * Records sort as bytes. The caller adds all of them before it takes the first. One thread at a
 * time may use a sorter. */
#ifndef KOFN_STORAGE_DRIVE_MAINTAIN_MERGE_SORT_H
#define KOFN_STORAGE_DRIVE_MAINTAIN_MERGE_SORT_H

#include "config/base/bytes.h"
#include "storage/drive/store/store.h"

#define SORT_RECORD_BYTES_MAX 2048u
#define SORT_RUNS_MAX 1024u
#define SORT_BUFFER_BYTES (16u << 10) /* what a spilled run keeps in memory */

/* The caller sets `store`, and zeroes the rest. */
struct merge_sort {
  struct store *store;
  struct byte_writer added; /* the records that are in no run yet */
  size_t added_count;
  struct sort_run *runs;
  unsigned run_count;
  struct store_file *file;
  uint64_t file_bytes;
};

/* An error comes out of merge_sort_next. */
void merge_sort_add(struct merge_sort *s, struct slice record);
/* Moves the added records to the disk. After false, they are still in memory, and the caller should
 * add no more. */
bool merge_sort_spill(struct merge_sort *s);
/* Returns 1 with a record that is valid until the next call, 0 at the end, or an error. */
_must_check_ int merge_sort_next(struct merge_sort *s, struct slice *ret_record);
/* Frees everything, and leaves an empty sorter. */
void merge_sort_clear(struct merge_sort *s);

#endif
