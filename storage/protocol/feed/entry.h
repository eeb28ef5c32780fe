/* entry.h: the records of the feed, on a drive and on the wire (docs/internals/feed.md).
 *
 * Decoded structs borrow from their bytes. Every function here is pure. */
#ifndef KOFN_STORAGE_PROTOCOL_FEED_ENTRY_H
#define KOFN_STORAGE_PROTOCOL_FEED_ENTRY_H

#include "storage/protocol/feed/note.h"

/* A drive's record of its vote for a row with a note. */
struct feed_entry {
  struct version ver; /* the highest at which the drive has voted for the change */
  uint32_t holders;   /* of the row that had some */
  bool confirmed;     /* one of the votes was for a confirmed row */
  bool again;         /* the votes were at more than one version */
  bool copied;        /* it has come from another drive, and says nothing about this slot's vote */
  uint8_t pool;
  uint16_t partition;
  struct id128 bucket;
  struct slice key, row;
};
#define FEED_ENTRY_HEAD_BYTES 46
static inline size_t feed_entry_len(const struct feed_entry *e) {
  return FEED_ENTRY_HEAD_BYTES + e->key.len + e->row.len;
}
/* `out` has room for feed_entry_len bytes. */
void feed_entry_encode(const struct feed_entry *e, uint8_t *out);
/* Returns ERR_CORRUPT if the head is damaged. The row's own CRC covers the key. */
_must_check_ int feed_entry_decode(struct slice bytes, struct feed_entry *ret_entry);

/* A drive has dropped changes of this bucket. */
struct feed_gap {
  struct id128 bucket;
  uint64_t token; /* It changes with each change that is dropped, and is never 0. */
  uint64_t first_ms, last_ms;
  struct slice bucket_name;
};
void feed_gap_put(struct byte_writer *w, const struct feed_gap *gap);
struct feed_gap feed_gap_get(struct byte_reader *r);

/* In WORK_FEED and REPAIR_FEED, `missing` is the place of the entry's consumer in the row's note.
 * With this value the record is a gap: `row` is the consumer, and `key` the bucket's name. */
#define FEED_COPY_OF_GAP UINT32_MAX

/* ---- FEED_LIST: the cursor is empty, or the id behind which the page begins ---- */

#define FEED_PAGE_GAPS_MAX 256

/* The head of a page. Its gaps follow, and then its entries in the order of their ids. */
struct feed_page {
  bool more; /* It has at least one entry then. */
  bool has_gaps;
  uint16_t gap_count; /* Only the first page has them. One whose token is 0 is not due yet. */
  uint64_t count;     /* of the consumer's entries on the drive */
  struct version floor;
};
#define FEED_PAGE_HEAD_BYTES 28
void feed_page_encode(const struct feed_page *page, uint8_t out[FEED_PAGE_HEAD_BYTES]);
struct feed_page feed_page_get(struct byte_reader *r);

/* What the drive has at the entry's version. */
enum feed_row_state { FEED_ROW_GONE, FEED_ROW_UNDECIDED, FEED_ROW_FLAGGED };

struct feed_listed {
  struct id128 id;
  enum feed_row_state state;
  struct slice entry; /* as it is stored */
};
void feed_listed_put(struct byte_writer *w, const struct feed_listed *listed);
struct feed_listed feed_listed_get(struct byte_reader *r);

/* ---- FEED_ACK: with `ver`, the drive's floor also makes its way to that version ---- */

#define FEED_ACK_BYTES 33
#define FEED_ACKS_MAX (ROW_BYTES_MAX / FEED_ACK_BYTES)
#define FEED_ANY_VERSION ((struct version){UINT64_MAX, UINT64_MAX})

struct feed_ack {
  bool of_gap;
  struct id128 id;     /* of the change, or the gap's bucket */
  struct version upto; /* The entry stays if its version is higher. */
  uint64_t token;      /* The gap stays if it has another. */
};
void feed_ack_put(struct byte_writer *w, const struct feed_ack *ack);
struct feed_ack feed_ack_get(struct byte_reader *r);

#endif
