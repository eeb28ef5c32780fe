/* receipts.c: see receipts.h. */
#include "server/replicate/state/receipts.h"

#include "config/base/alloc.h"
#include "server/s3/replication/board.h"

void receipt_sum_add(struct receipt_sum *sum, struct slice key, bool marker) {
  sum->markers += marker;
  if (marker) return;
  sum->count++;
  sum->hash += s3_key_hash(key);
}

static struct receipt_sum sums_merge(struct receipt_sum a, struct receipt_sum b) {
  return (struct receipt_sum){a.count + b.count, a.hash + b.hash, a.markers + b.markers};
}

static struct receipt_span spans_merge(struct receipt_span a, struct receipt_span b) {
  return (struct receipt_span){MIN(a.after_ms, b.after_ms), MAX(a.until_ms, b.until_ms),
                               MIN(a.date_ms, b.date_ms),   a.resent + b.resent,
                               sums_merge(a.sent, b.sent),  sums_merge(a.found, b.found)};
}

void receipts_append(struct receipts *r, struct receipt_span span) {
  struct receipt_span *least = r->spans;
  /* The remote's clock may have been set back. */
  if ((span.sent.count || span.sent.markers || span.resent) && span.after_ms < span.until_ms)
    r->spans[r->count++] = span;
  if (r->count <= RECEIPT_SPANS_MAX) return;
  const struct receipt_span *last = &r->spans[--r->count];
  for (struct receipt_span *s = r->spans; s < last; s++)
    if (s[0].sent.count + s[1].sent.count < least[0].sent.count + least[1].sent.count) least = s;
  *least = spans_merge(least[0], least[1]);
  for (struct receipt_span *s = least + 1; s < last; s++) s[0] = s[1];
}

void receipts_load(const json_t *stored, uint64_t after_ms, struct receipts *ret) {
  const json_t *item;
  size_t i;
  ret->count = 0;
  json_array_foreach(stored, i, item) {
    uint64_t n[7];
    for (size_t k = 0; k < ARRAY_LEN(n); k++)
      n[k] = (uint64_t)json_integer_value(json_array_get(item, k));
    const struct receipt_span span = {n[0], n[1], n[2], n[3], {n[4], n[5], n[6]}};
    if (span.until_ms > after_ms) receipts_append(ret, span);
  }
}

json_t *receipts_json(const struct receipts *r) {
  json_t *stored = alloc_checked(json_array());
  for (const struct receipt_span *s = r->spans; s < r->spans + r->count; s++)
    json_array_append_new(
        stored, json_pack("[IIIIIII]", (json_int_t)s->after_ms, (json_int_t)s->until_ms,
                          (json_int_t)s->date_ms, (json_int_t)s->resent, (json_int_t)s->sent.count,
                          (json_int_t)s->sent.hash, (json_int_t)s->sent.markers));
  return stored;
}

void receipts_note_found(struct receipts *r, struct slice key, bool marker, uint64_t arrived_ms) {
  for (struct receipt_span *s = r->spans; s < r->spans + r->count; s++)
    if (arrived_ms > s->after_ms && arrived_ms <= s->until_ms)
      receipt_sum_add(&s->found, key, marker);
}

struct receipt_span receipts_total(const struct receipts *r) {
  struct receipt_span total = {.after_ms = UINT64_MAX, .date_ms = UINT64_MAX};
  for (size_t i = 0; i < r->count; i++) total = spans_merge(total, r->spans[i]);
  return total;
}

static uint64_t span_missing(const struct receipt_span *s) {
  if (s->found.count == s->sent.count) return s->found.hash != s->sent.hash;
  return s->sent.count - MIN(s->sent.count, s->found.count);
}

uint64_t receipts_missing(const struct receipts *r, uint64_t date_ms) {
  const struct receipt_span total = receipts_total(r);
  uint64_t missing = 0;
  /* If the clocks of the remote's hosts differ, a version may be listed in the span next door. */
  if (total.found.count == total.sent.count && !span_missing(&total)) return 0;
  for (const struct receipt_span *s = r->spans; s < r->spans + r->count; s++) {
    if (s->date_ms >= date_ms) missing += span_missing(s);
    missing -= MIN(missing, s->resent);
  }
  return missing;
}

bool receipts_match(const struct receipts *r) {
  const struct receipt_span total = receipts_total(r);
  return total.found.count == total.sent.count && total.found.hash == total.sent.hash &&
         total.found.markers >= total.sent.markers;
}
