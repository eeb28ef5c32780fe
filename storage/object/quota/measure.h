/* measure.h: adds up what buckets hold from the counters of the drives (docs/internals/quota.md).
 *
 * The first round asks all drives of a pool for their heal tallies and undecided rows. The second
 * takes each partition's figure from the holder that lacks least. A write that was acknowledged
 * before the first round is then in `used` or in `undecided`, if that holder lacks nothing. */
#ifndef KOFN_STORAGE_OBJECT_QUOTA_MEASURE_H
#define KOFN_STORAGE_OBJECT_QUOTA_MEASURE_H

#include "storage/object/object.h"
#include "storage/protocol/usage.h"

struct measured {
  struct id128 uuid; /* The caller fills these two, and names no bucket twice. */
  unsigned pool;

  bool known;    /* R drives of each partition have answered, and one of them has counters */
  bool exact;    /* that one lacks nothing */
  bool changing; /* the drives have yet to count a write or a delete */
  struct usage used;
  struct usage undecided; /* an upper bound, because each drive that has a row reports it */
};

/* Fills `buckets`, which must live until cb. If this returns 0, cb runs exactly once, later. */
_must_check_ int measure_start(struct object_layer *o, struct measured *buckets, unsigned count,
                               void (*cb)(void *arg), void *arg);

#endif
