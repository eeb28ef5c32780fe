/* largest_test.c: ranges of an object of 10,000 parts of 5 GiB, through its row and manifest.
 *
 * The fake drives hold only the stripes that the test reads, so a wrong offset finds no data. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "storage/object/get/manifest.h"
#include "storage/object/quorum/flow.h"
#include "storage/protocol/instance.h"
#include "storage/protocol/upload_key.h"
#include "tests/unit/storage/object/get_bed.h"

#define LARGEST (PART_NUMBER_MAX * OBJECT_BYTES_MAX)
#define PART_STRIPES ((unsigned)(OBJECT_BYTES_MAX / STRIPE))
#define SHA256_TEXT_LEN 44

static struct upload_part parts[PART_NUMBER_MAX];

static uint8_t byte_at(uint64_t offset) {
  return (uint8_t)(offset % 251);
}

/* Stores the manifest as an ordinary object, then makes its rows those of an object in parts. */
static void manifest_store(struct get_bed *b) {
  static uint32_t chosen[PART_NUMBER_MAX];
  for (unsigned i = 0; i < PART_NUMBER_MAX; i++) {
    chosen[i] = i;
    parts[i] = (struct upload_part){.number = i + 1, .size = OBJECT_BYTES_MAX};
    store_be32(parts[i].data_id.bytes, i + 1);
    memset(parts[i].md5, 'a', sizeof parts[i].md5 - 1);
    memset(parts[i].note, 'A', SHA256_TEXT_LEN - 1);
    parts[i].note[SHA256_TEXT_LEN - 1] = '=';
  }
  free(b->data);
  cr_assert_eq(manifest_encode(parts, chosen, PART_NUMBER_MAX, &b->data, &b->len), 0);
  get_bed_store(b);
  const struct id128 *bucket = &b->c->bucket.uuid;
  for (unsigned slot = 0; slot < 6; slot++) {
    struct fake_row *stored = fake_drive_newest(&get_bed_slot(b, slot)->drive, bucket, KEY);
    uint8_t *old = stored->bytes;
    struct row row;
    cr_assert_eq(row_decode(slice_of(old, stored->len), bucket, KEY, &row), 0);
    row.manifest_len = (uint32_t)b->len;
    row.size = LARGEST;
    cr_assert_eq(row_encode(&row, nullptr, 0, bucket, KEY, &stored->bytes, &stored->len), 0);
    free(old);
  }
}

/* Gives the data drives `count` stripes of one part, from `offset` of the object on. */
static void stripes_store(struct get_bed *b, uint64_t offset, unsigned count) {
  const struct id128 id =
      instance_blob(&b->c->bucket.uuid, &parts[offset / OBJECT_BYTES_MAX].data_id);
  uint64_t first = offset % OBJECT_BYTES_MAX / STRIPE;
  for (unsigned slot = 0; slot < 4; slot++) {
    struct fake_blob *blob = malloc(sizeof *blob);
    struct fake_unit *units = calloc(PART_STRIPES, sizeof *units);
    FAKE_CHECK(blob && units);
    for (unsigned s = 0; s < count; s++) {
      uint8_t *data = malloc(UNIT);
      FAKE_CHECK(data);
      for (unsigned i = 0; i < UNIT; i++) data[i] = byte_at(offset + s * STRIPE + slot * UNIT + i);
      units[first + s] = (struct fake_unit){data, UNIT, unit_crc(&id, slot, first + s, data, UNIT)};
    }
    *blob = (struct fake_blob){
        .data_id = id, .slot = slot, .units = units, .unit_count = PART_STRIPES, .whole = true};
    list_push_back(&get_bed_slot(b, slot)->drive.blobs, &blob->link);
  }
}

static void range_check(struct get_bed *b, uint64_t offset, uint64_t len) {
  b->r.offset = offset;
  b->r.len = len;
  get_bed_start(b, true);
  get_bed_finish(b);
  cr_assert(b->r.found_err == 0 && b->r.done_err == 0);
  cr_assert(b->r.size == LARGEST && b->r.sink.len == len);
  for (uint64_t i = 0; i < len; i++) FAKE_CHECK(b->r.sink.data[i] == byte_at(offset + i));
  fake_sink_close(&b->r.sink);
}

Test(get_largest, across_two_late_parts_and_up_to_the_last_byte) {
  const uint64_t border = 9000 * OBJECT_BYTES_MAX;
  struct get_bed b;
  get_bed_open(&b, 4, 2, "reed_sol_van", 0);
  manifest_store(&b);
  stripes_store(&b, border - STRIPE, 1);
  stripes_store(&b, border, 1);
  stripes_store(&b, LARGEST - STRIPE, 1);
  range_check(&b, border - 5000, 10000);
  range_check(&b, LARGEST - 5000, 5000);
  get_bed_close(&b);
}

/* Returns the time until the last byte. */
static uint64_t far_range_ms(struct get_bed *b, uint64_t offset, uint64_t len) {
  const uint64_t since = b->bed.now_ms;
  b->r.offset = offset;
  b->r.len = len;
  get_bed_start(b, true);
  cr_assert(fake_run_while_not(&b->bed, &b->r.ended));
  const uint64_t took_ms = b->bed.now_ms - since;
  get_bed_finish(b);
  cr_assert(b->r.done_err == 0 && b->r.sink.len == len);
  fake_sink_close(&b->r.sink);
  return took_ms;
}

Test(get_largest, the_border_of_two_parts_costs_far_drives_no_time_and_no_buffers) {
  enum { STRIPES = 20 * PEER_UNITS_MAX, DELAY_MS = 40 };
  const uint64_t border = OBJECT_BYTES_MAX, len = STRIPES * STRIPE;
  struct get_bed b;
  get_bed_open(&b, 4, 2, "reed_sol_van", 0);
  manifest_store(&b);
  stripes_store(&b, border - len, STRIPES);
  stripes_store(&b, border, STRIPES);
  for (unsigned slot = 0; slot < 6; slot++) get_bed_slot(&b, slot)->delay_ms = DELAY_MS;
  b.r.sink.delay_ms = 8;
  (void)far_range_ms(&b, border, len); /* Both timed reads then follow the same idle time. */
  const uint64_t within_ms = far_range_ms(&b, border, len);
  cr_assert_lt(far_range_ms(&b, border - len / 2, len), within_ms + DELAY_MS / 2);
  cr_assert_leq(b.bed.buffer_count_peak, 2 + FLOW_AHEAD_MAX);
  get_bed_close(&b);
}
