/* stamped.h: the copies at a store without a history, seen as their originals.
 *
 * A copy gets the id and date in its stamp, and one with a tombstone is left out. Delete markers,
 * and copies whose ETag the store has changed, keep the store's id and date. */
#ifndef KOFN_SERVER_COPY_STAMPED_H
#define KOFN_SERVER_COPY_STAMPED_H

#include "server/copy/tombstone.h"

/* The source of a copy is {&ops, the remote}. */
struct copy_stamped {
  struct copy_store_ops ops;
  /* Lists the store. It may leave out what has arrived after some time. */
  typeof(*copy_store_s3.list) *list;
  uint64_t deleted_until_ms; /* Later tombstones, by the store's clock, are ignored. 0: none is. */
  struct tombstones tombstones; /* The caller loads and unloads them. */
};

struct copy_store_ops copy_stamped_ops(void);

#endif
