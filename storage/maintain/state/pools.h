/* pools.h: finds the pool of a row, which the drives do not store with it. */
#ifndef KOFN_STORAGE_MAINTAIN_STATE_POOLS_H
#define KOFN_STORAGE_MAINTAIN_STATE_POOLS_H

#include "storage/maintain/state/names.h"

struct bucket_pools {
  struct object_layer *o;
  unsigned count; /* of the pools when it was loaded */
  struct byte_writer sorted;
};
/* Learns the pool of every bucket that exists now. `p` is zeroed or was loaded before. A cluster
 * with one pool for objects needs no list of its buckets. */
_waits_ int bucket_pools_load(struct bucket_pools *p, struct object_layer *o);
/* After a load has failed, this adds the buckets that `drives` know without a quorum. */
_waits_ int bucket_pools_salvage(struct bucket_pools *p, const bool drives[MAP_DRIVES_MAX]);
void bucket_pools_free(struct bucket_pools *p);
/* Adds the instance of a drive's bucket state, which a register may have lost. Returns false
 * without memory. */
bool bucket_pools_learn(struct bucket_pools *p, const struct peer_work *state);
/* Fills e->pool. Returns false for a row of a bucket that is gone, or newer than the list. */
bool bucket_pools_fill(const struct bucket_pools *p, struct peer_work *e);

#endif
