/* pending_entry.h: an entry of a segment that a reader lane has written (index/appender.h).
 *
 * It is not durable, and no record names it, until a batch takes it. Its holder is a stage or a
 * job, which must release it whether or not a batch has taken it. */
#ifndef KOFN_STORAGE_DRIVE_CHUNK_PENDING_ENTRY_H
#define KOFN_STORAGE_DRIVE_CHUNK_PENDING_ENTRY_H

#include <stdatomic.h>

#include "config/base/list.h"
#include "storage/drive/store/store.h"

struct pending_entry {
  struct list link;       /* in the appender */
  struct list batch_link; /* in the batch that has taken it */
  struct open_segment *segment;
  struct chunk_name name;
  bool recorded; /* a commit has named it, or may have */
  atomic_bool released;
};

/* Any thread may call this, and it does no I/O. The writer lane frees the entry later. */
static inline void pending_entry_release(struct pending_entry *entry) {
  if (entry) atomic_store(&entry->released, true);
}

#endif
