/* hints_test.c: what a GET tells the drives about the parts that it will read. */
#include <criterion/criterion.h>

#include "storage/object/get/parts.h"
#include "storage/protocol/instance.h"
#include "tests/unit/storage/object/get_bed.h"

#define PARTS 40
#define PART_STRIPES 20

static unsigned hints, reads, lead_max;
static uint64_t last_units;

static void note_request(struct fake_cluster *c, struct fake_peer *p,
                         const struct peer_request *req) {
  if (req->verb != PEER_FETCH) return;
  cr_assert(req->slot < 4, "only the sources are asked");
  if (req->slot != 0 || req->chunk.unit_first != 0) return;
  if (req->units[0].len > 0) {
    reads++;
    return;
  }
  hints++;
  last_units = req->chunk.units_after;
  lead_max = MAX(lead_max, hints + 1 - reads);
}

static void note_end(void *arg, int err, bool sent_any, uint32_t bad) {
  cr_assert_eq(err, 0);
}

/* Reads 30 parts and a stripe. All parts are one blob. */
static void read_parts(uint64_t delay_ms) {
  struct get_bed b;
  struct upload_part parts[PARTS];
  struct parts_stream *stream;
  get_bed_open(&b, 4, 2, "reed_sol_van", PART_STRIPES * STRIPE);
  get_bed_store(&b);
  for (unsigned i = 0; i < 6; i++) get_bed_slot(&b, i)->delay_ms = delay_ms;
  const struct key_place place = fake_place(b.c, KEY);
  const struct id128 id = instance_blob(&place.bucket, &b.object.data_id);
  for (unsigned i = 0; i < PARTS; i++)
    parts[i] = (struct upload_part){.number = i + 1, .size = b.len, .data_id = id};
  const struct row row = {.profile = b.c->objects.map->pools[b.c->pool].profile,
                          .size = PARTS * b.len};
  fake_sink_open(&b.r.sink, &b.bed);
  const struct get_stream_args args = {.place = &place,
                                       .row = &row,
                                       .len = 30 * b.len + STRIPE,
                                       .sink = &b.r.sink.sink,
                                       .cb = note_end};
  b.c->on_request = note_request;
  cr_assert_eq(parts_stream_start(&b.c->objects, &args, parts, PARTS, &stream), 0);
  fake_run(&b.bed);
  cr_assert_eq(b.r.sink.len, args.len);
  fake_sink_close(&b.r.sink);
  get_bed_close(&b);
}

Test(hints, slow_drives_hear_once_of_each_later_part_of_the_range) {
  read_parts(20);
  cr_assert_eq(hints, 30);
  cr_assert_eq(last_units, 1);
  cr_assert(lead_max > 8 && lead_max <= 16);
}

Test(hints, quick_drives_get_none) {
  read_parts(1);
  cr_assert(reads == 31 && hints == 0);
}
