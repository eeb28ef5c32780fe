/* line_test.c: the stored form of a manifest's lines, and their sorting in bounded memory. */
#include "server/replicate/manifest/line.h"

#include <criterion/criterion.h>

static const char *const keys[] = {"a", "a/", "a/b", "ab", "b"};
constexpr unsigned SLOTS_PER_KEY = 40;
constexpr unsigned SLOTS = ARRAY_LEN(keys) * SLOTS_PER_KEY;

/* The slots are numbered in their order. */
static struct manifest_line line_of(unsigned slot, uint64_t time_ms) {
  const uint8_t age = slot % SLOTS_PER_KEY;
  return (struct manifest_line){slice_str(keys[slot / SLOTS_PER_KEY]),
                                slice_str(slot % 3 ? "" : "foreign"),
                                {{(uint8_t)(age == SLOTS_PER_KEY - 1 ? time_ms : 200u - age)}},
                                slot % 4,
                                age == SLOTS_PER_KEY - 1,
                                slot % 5 == 0,
                                time_ms,
                                slot,
                                ~time_ms};
}

static bool lines_equal(const struct manifest_line *a, struct manifest_line b) {
  return slice_eq(a->key, b.key) && slice_eq(a->foreign_id, b.foreign_id) &&
         id128_eq(&a->op_id, &b.op_id) && a->state == b.state && a->is_null == b.is_null &&
         a->replica == b.replica && a->time_ms == b.time_ms && a->size == b.size &&
         a->etag_hash == b.etag_hash;
}

/* Backups keep these bytes. */
Test(line, the_stored_form) {
  static const uint8_t stored[] = {0,        2,    0,        1,    'b',       0x09, 195,
                                   [22] = 0, 0,    [30] = 1, 2,    [39] = 85, 0xff, 0xff,
                                   0xff,     0xff, 0xff,     0xff, 0xfe,      0xfd};
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 100};
  const struct manifest_line line = line_of(85, 258);
  line_put(&w, &line, SLICE_LIT("a/a"));
  cr_assert(slice_eq(slice_of(w.data, w.len), slice_of(stored, sizeof stored)));
  struct byte_reader r = byte_reader_of(slice_of(stored, sizeof stored));
  cr_assert(!line_get(&r, &(struct line_decoder){}), "it shares bytes with no key");
}

Test(line, lines_come_back_unless_they_are_cut_short) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 1u << 20};
  for (unsigned slot = 0; slot < SLOTS; slot++) {
    const struct manifest_line line = line_of(slot, slot);
    line_put(&w, &line, slot ? line_of(slot - 1, 0).key : SLICE_LIT(""));
  }
  struct byte_reader r = byte_reader_of(slice_of(w.data, w.len - 1));
  struct line_decoder d = {};
  for (unsigned slot = 0; slot < SLOTS - 1; slot++)
    cr_assert(line_get(&r, &d) && lines_equal(&d.line, line_of(slot, slot)));
  cr_assert(!line_get(&r, &d));
}

/* Each pass adds the same random lines, whose ranks are their dates. */
static void window_fill(struct line_window *w, unsigned seed, uint64_t newest[SLOTS]) {
  line_window_advance(w);
  for (unsigned i = 0, count = seed * 7; i < count; i++) {
    const unsigned slot = (unsigned)rand_r(&seed) % SLOTS;
    const struct manifest_line line = line_of(slot, (uint64_t)rand_r(&seed) * 1000 + i + 1);
    newest[slot] = MAX(newest[slot], line.time_ms);
    line_window_add(w, &line, line.time_ms);
    cr_assert_leq(w->bytes, manifest_limits.window_bytes);
  }
  line_window_sort(w);
}

Test(line, windows_give_the_last_line_of_each_slot_in_order) {
  for (unsigned seed = 0; seed < 60; seed++) {
    _cleanup_(line_window_free) struct line_window w = {};
    uint64_t newest[SLOTS] = {};
    unsigned slot = 0;
    manifest_limits.window_bytes = 1000u << seed % 6;
    do {
      window_fill(&w, seed, newest);
      for (size_t i = 0; i < w.count; i++, slot++) {
        while (slot < SLOTS && !newest[slot]) slot++;
        cr_assert(slot < SLOTS && lines_equal(w.items[i].line, line_of(slot, newest[slot])));
      }
    } while (w.until);
    for (; slot < SLOTS; slot++) cr_assert(!newest[slot], "seed %u lacks slot %u", seed, slot);
  }
}
