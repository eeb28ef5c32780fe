/* operator.h: an operator's requests to drives: orders, heal queues, and the chunks of one key. */
#ifndef KOFN_STORAGE_MAINTAIN_OPERATOR_OPERATOR_H
#define KOFN_STORAGE_MAINTAIN_OPERATOR_OPERATOR_H

#include "storage/await/await.h"

/* Sends the order to `count` drives at once, beginning with drive `first`. */
_waits_ void operator_order_send(struct object_layer *o, unsigned first, unsigned count,
                                 struct maintain_request order, int *ret_errors);

#define HEAL_CURSOR_BYTES_MAX 512

/* It is empty at the start, at the end and after an error. */
struct heal_cursor {
  uint8_t bytes[HEAL_CURSOR_BYTES_MAX];
  size_t len;
};

/* Reads the next page of the drive's heal queue, and advances the cursor. */
_waits_ int heal_page_read(struct object_layer *o, unsigned drive, struct heal_cursor *cursor,
                           void (*each)(void *arg, const struct peer_key_entry *e), void *arg);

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

/* Finds out what each drive of a key has of it. Each reads the chunks of its newest version again,
 * so that "whole" is more than a record of its index. No read of chunks begins later than
 * `verify_ms` after the first. `key` outlives the report. */
_waits_ struct key_report *key_inspect(struct object_layer *o, const struct bucket_info *bucket,
                                       struct slice key, uint64_t verify_ms);
void key_report_freep(struct key_report **report);

#endif
