/* pools.h: finds the pool of a row, which the drives do not store with it. */
#ifndef KOFN_STORAGE_MAINTAIN_STATE_POOLS_H
#define KOFN_STORAGE_MAINTAIN_STATE_POOLS_H

#include "storage/maintain/state/names.h"

struct bucket_pools {
  struct object_layer *o;
  unsigned count; /* of the pools when it was loaded */
  struct byte_writer sorted;
  void (*done)(void *arg, int err);
  void *arg;
};
/* Returns false if the pool of a row follows without a list of the buckets. Otherwise `done` runs
 * later, when `p` knows every bucket that exists now. */
bool bucket_pools_load(struct bucket_pools *p, struct object_layer *o,
                       void (*done)(void *arg, int err), void *arg);
/* Goes on after a load has failed, with the buckets that were found without a quorum. It calls
 * `done` at once. */
void bucket_pools_take(struct bucket_pools *p, const struct bucket_names *names, int err);
/* Adds the instance of a drive's bucket state, which a register may have lost. Returns false
 * without memory. */
bool bucket_pools_learn(struct bucket_pools *p, const struct peer_work *state);
/* Fills e->pool. Returns false for a row of a bucket that is gone, or newer than the list. */
bool bucket_pools_fill(const struct bucket_pools *p, struct peer_work *e);

#endif
