/* unseal_range.c: see unseal_range.h. Units are numbered through the whole blob. */
#include "codec/unseal_range.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"

struct unit_place {
  struct seal_unit unit;
  uint64_t stored_at, plain_at;
};

static struct unit_place place_of(const struct unseal_range *r, uint64_t number) {
  const uint64_t full = stripe_sealed_bytes(&r->shape), stripe = number / r->shape.k,
                 index = number % r->shape.k, bytes = MIN(full, r->size - stripe * full);
  const uint32_t len = stripe_sealed_unit_len(&r->shape, bytes);
  return (struct unit_place){
      .unit = {.len = len, .index = (uint32_t)index, .stripe = stripe, .stripe_bytes = bytes},
      .stored_at = stripe * stripe_data_bytes(&r->shape) + index * len,
      .plain_at = stripe * full + index * (len - SEAL_TAG_LEN)};
}

/* Returns the number of the unit that holds a plain byte. */
static uint64_t unit_at(const struct unseal_range *r, uint64_t plain) {
  const uint64_t full = stripe_sealed_bytes(&r->shape), first = plain / full * r->shape.k;
  return first + plain % full / (place_of(r, first).unit.len - SEAL_TAG_LEN);
}

/* Returns the stored bytes from the next unit up to `last`, inclusive. */
static uint64_t stored_len(const struct unseal_range *r, uint64_t last) {
  const struct unit_place end = place_of(r, last);
  return end.stored_at + end.unit.len - place_of(r, unit_at(r, r->at)).stored_at;
}

static uint64_t batch_last(const struct unseal_range *r) {
  const uint64_t count = MAX(1u, UNSEAL_BATCH_BYTES / r->shape.unit_bytes);
  return MIN(unit_at(r, r->at) + count - 1, unit_at(r, r->end - 1));
}

static int batch_open(struct unseal_range *r, struct slice *ret_plain) {
  const uint64_t first = unit_at(r, r->at), last = batch_last(r);
  const struct unit_place front = place_of(r, first);
  size_t opened = 0;
  for (uint64_t number = first; number <= last; number++) {
    struct unit_place p = place_of(r, number);
    p.unit.data = r->batch + (p.stored_at - front.stored_at);
    if (!seal_open(&r->seal, &p.unit)) return ERR_CORRUPT;
    memmove(r->batch + opened, p.unit.data, p.unit.len - SEAL_TAG_LEN);
    opened += p.unit.len - SEAL_TAG_LEN;
  }
  const uint64_t end = MIN(front.plain_at + opened, r->end);
  *ret_plain = slice_of(r->batch + (r->at - front.plain_at), end - r->at);
  r->at = end;
  r->taken = 0;
  return 0;
}

int unseal_range_begin(struct unseal_range *r, const uint8_t key[CIPHER_KEY_LEN],
                       const struct seal_blob *blob) {
  assert(r->at < r->end && r->end <= r->size);
  r->shape = (struct profile){.k = (uint8_t)blob->k, .unit_bytes = blob->unit_bytes};
  r->batch = malloc(stored_len(r, batch_last(r))); /* No later batch is longer. */
  return r->batch ? seal_begin(&r->seal, key, blob) : -ENOMEM;
}

void unseal_range_end(struct unseal_range *r) {
  seal_end(&r->seal);
  free(TAKE(r->batch));
}

void unseal_range_rewind(struct unseal_range *r, uint64_t *ret_offset, uint64_t *ret_len) {
  r->taken = 0;
  *ret_offset = place_of(r, unit_at(r, r->at)).stored_at;
  *ret_len = stored_len(r, unit_at(r, r->end - 1));
}

int unseal_range_take(struct unseal_range *r, struct slice *stored, struct slice *ret_plain) {
  *ret_plain = (struct slice){0};
  if (r->at == r->end) stored->len = 0;
  if (stored->len == 0) return 0;
  const size_t whole = stored_len(r, batch_last(r)), len = MIN(stored->len, whole - r->taken);
  memcpy(r->batch + r->taken, stored->data, len);
  r->taken += len;
  *stored = slice_of(stored->data + len, stored->len - len);
  return r->taken == whole ? batch_open(r, ret_plain) : 0;
}
