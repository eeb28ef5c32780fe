/* receipts.h: the versions that a copy has acknowledged since its summary, by spans between cuts.
 * See docs/internals/points.md. It does no I/O.
 *
 * Each span is a lower bound on its own. The sender leaves out whatever is in doubt, and the point
 * then records a gap. */
#ifndef KOFN_SERVER_REPLICATE_RECEIPTS_H
#define KOFN_SERVER_REPLICATE_RECEIPTS_H

#include <jansson.h>

#include "config/base/bytes.h"

#define RECEIPT_SPANS_MAX 16

struct receipt_sum {
  uint64_t count, hash; /* of versions other than delete markers, and of their keys */
  uint64_t markers;
};
void receipt_sum_add(struct receipt_sum *sum, struct slice key, bool marker);

struct receipt_span {
  uint64_t after_ms, until_ms; /* two cuts, by the remote's clock */
  uint64_t date_ms;            /* of the first acknowledgement, by the sender's clock */
  uint64_t resent;             /* So many of the versions may have replaced lost copies. */
  struct receipt_sum sent;
  struct receipt_sum found; /* by a restore */
};

struct receipts {
  struct receipt_span spans[RECEIPT_SPANS_MAX + 1]; /* the oldest first */
  size_t count;
};

/* Reads the spans that end after `after_ms`. `stored` may be NULL. */
void receipts_load(const json_t *stored, uint64_t after_ms, struct receipts *ret);
json_t *receipts_json(const struct receipts *r);
/* Ignores an empty span. With too many, it merges the two smallest neighbours. */
void receipts_append(struct receipts *r, struct receipt_span span);
/* Counts a version that the copy lists. */
void receipts_note_found(struct receipts *r, struct slice key, bool marker, uint64_t arrived_ms);
struct receipt_span receipts_total(const struct receipts *r);
/* Returns a lower bound of the versions that the copy lacks, in the spans from that date on. */
uint64_t receipts_missing(const struct receipts *r, uint64_t date_ms);
/* Returns whether the copy has exactly the versions that were sent, and all of the markers. */
bool receipts_match(const struct receipts *r);

#endif
