/* fuzz_layout.c: a layout that is taken can be used, copied and read again.
 *
 * The input is a list of pieces, each behind its length in one byte. With the top bit set, the
 * piece is repeated for every partition, so that a short input makes whole tables. */
#include "storage/protocol/layout.h"
#include "tests/fuzz/fuzz.h"

#define REPEATED 0x80u

static void check_copy(const struct placement *p) {
  _cleanup_(byte_writer_free) struct byte_writer first = {.max = PLACEMENT_BYTES_MAX};
  _cleanup_(byte_writer_free) struct byte_writer second = {.max = PLACEMENT_BYTES_MAX};
  struct placement *next = layout_next(p), *again = nullptr;
  bool used[MAP_DRIVES_MAX], used_again[MAP_DRIVES_MAX];
  FUZZ_CHECK(next);
  layout_put(&first, next);
  FUZZ_CHECK(layout_get(slice_of(first.data, first.len), &again) == 0);
  layout_put(&second, again);
  FUZZ_CHECK(slice_eq(slice_of(first.data, first.len), slice_of(second.data, second.len)));
  FUZZ_CHECK(layout_slots_left(p) == layout_slots_left(again));
  layout_drives_used(p, used);
  layout_drives_used(again, used_again);
  FUZZ_CHECK(memcmp(used, used_again, sizeof used) == 0);
  placement_free(next);
  placement_free(again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = PLACEMENT_BYTES_MAX};
  struct placement *p = nullptr;
  for (struct slice in = slice_of(data, len); in.len;) {
    uint8_t head = fuzz_u8(&in);
    struct slice piece = fuzz_take(&in, head & ~REPEATED);
    for (unsigned i = head & REPEATED ? PARTITIONS_USUAL : 1; piece.len && i > 0; i--)
      put_bytes(&w, piece);
  }
  uint8_t *bytes = fuzz_copy(slice_of(w.data, w.len));
  int err = layout_get(slice_of(bytes, w.len), &p);
  free(bytes);
  if (err < 0) return 0;
  for (unsigned pool = 0; pool < p->pool_count; pool++)
    for (unsigned part = 0; part < p->partitions; part++)
      FUZZ_CHECK(placement_arriving(p, pool, part) < 1ull << p->n[pool]);
  check_copy(p);
  placement_free(p);
  return 0;
}
