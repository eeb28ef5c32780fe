/* parts_test.c: a GET of a part whose chunk one of the last k drives is still syncing. */
#include "storage/object/get/parts.h"

#include <criterion/criterion.h>

#include "config/base/err.h"
#include "storage/protocol/instance.h"
#include "tests/unit/storage/object/fake_drive_pages.h"
#include "tests/unit/storage/object/get_bed.h"

#define PARTS 3

enum kind { LATE, SILENT, LOST, OLD, CANCELLED };

static void note_end(void *arg, int err, bool sent_any, uint32_t bad) {
  struct reading *r = arg;
  r->done_called = true;
  r->done_err = err;
}

/* Two drives are gone, and slot 3 lacks its chunk for `absent` halves of the peer timeout. All
 * parts are one blob. Returns the stream's result. */
static int read_parts(enum kind kind, unsigned absent) {
  struct get_bed b;
  struct upload_part parts[PARTS];
  struct parts_stream *stream;
  get_bed_open(&b, 4, 2, "reed_sol_van", 2 * STRIPE);
  get_bed_store(&b);
  const uint64_t timeout_ms = b.c->objects.peer_timeout_ms;
  const struct key_place place = fake_place(b.c, KEY);
  const struct id128 id = instance_blob(&place.bucket, &b.object.data_id);
  for (unsigned i = 0; i < PARTS; i++)
    parts[i] = (struct upload_part){.number = i + 1, .size = b.len, .data_id = id};
  const struct row row = {.ver.hlc = object_layer_version_ms(&b.c->objects) << VERSION_HLC_SHIFT,
                          .profile = b.c->objects.map->pools[b.c->pool].profile,
                          .size = PARTS * b.len};
  struct fake_blob *chunk = fake_drive_chunk(&get_bed_slot(&b, 3)->drive, &b.object.data_id);
  chunk->slot = 0;
  if (kind != SILENT) get_bed_down(&b, 0x30);
  get_bed_slot(&b, 4)->silent = get_bed_slot(&b, 5)->silent = kind == SILENT;
  if (kind == OLD) b.bed.now_ms += 2 * timeout_ms;
  fake_sink_open(&b.r.sink, &b.bed);
  const struct get_stream_args args = {.place = &place,
                                       .row = &row,
                                       .offset = 5,
                                       .len = row.size - 5,
                                       .sink = &b.r.sink.sink,
                                       .cb = note_end,
                                       .arg = &b.r};
  cr_assert_eq(parts_stream_start(&b.c->objects, &args, parts, PARTS, &stream), 0);
  fake_run_for(&b.bed, 50 + absent * timeout_ms / 2);
  cr_assert_eq(b.r.done_called, kind == LOST || kind == OLD);
  cr_assert_lt(fake_calls(b.c, PEER_FETCH), 30 * 2 * 6, "the pauses grow");
  if (kind == CANCELLED) parts_stream_cancel(stream);
  chunk->slot = 3;
  fake_run(&b.bed);
  cr_assert(b.r.done_called);
  cr_assert_eq(b.r.sink.len, b.r.done_err ? 0 : args.len);
  for (size_t i = 0; i < b.r.sink.len; i++) cr_assert_eq(b.r.sink.data[i], b.data[(i + 5) % b.len]);
  const int err = b.r.done_err;
  fake_sink_close(&b.r.sink);
  get_bed_close(&b);
  return err;
}

Test(parts, a_late_chunk_of_a_young_object_is_waited_for) {
  cr_assert_eq(read_parts(LATE, 1), 0);
  cr_assert_eq(read_parts(SILENT, 1), 0);
}

Test(parts, the_wait_ends_after_the_peer_timeout) {
  cr_assert_eq(read_parts(LOST, 3), ERR_UNAVAILABLE);
}

Test(parts, an_old_object_fails_at_once) {
  cr_assert_eq(read_parts(OLD, 0), ERR_UNAVAILABLE);
}

Test(parts, a_cancel_ends_the_wait) {
  cr_assert_eq(read_parts(CANCELLED, 1), ERR_CANCELLED);
}
