/* inspect.h: finds out what each drive of a key has of it.
 *
 * Each drive reads the chunks of its newest version again, so that "whole" is more than a record of
 * its index. */
#ifndef KOFN_STORAGE_MAINTAIN_OPERATOR_INSPECT_H
#define KOFN_STORAGE_MAINTAIN_OPERATOR_INSPECT_H

#include "storage/await/await.h"

struct key_report {
  unsigned pool, partition, slot_count;
  struct slot_report {
    unsigned drive;
    int err; /* The drive has not answered, and the rest is not valid. */
    struct peer_rows rows;
    /* For the newest row: ERR_CORRUPT or ERR_NOT_FOUND if a chunk is damaged or missing, and
     * another error if the drive did not get to the end of its chunks. */
    int verify_err;
  } slots[MAP_SLOTS_MAX];
  struct peer_call reads[MAP_SLOTS_MAX]; /* private; the rows point into their replies */
};

/* No read of chunks begins later than `verify_ms` after the first. `key` outlives the report. */
_waits_ struct key_report *key_inspect(struct object_layer *o, const struct bucket_info *bucket,
                                       struct slice key, uint64_t verify_ms);
void key_report_freep(struct key_report **report);

#endif
