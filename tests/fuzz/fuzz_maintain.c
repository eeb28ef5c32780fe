/* fuzz_maintain.c: the reply bodies of LOOK, WORK and STATE.
 *
 * The input is read as each of them. Bytes that are taken encode to themselves. */
#include "storage/protocol/maintain.h"
#include "storage/protocol/placement.h"
#include "tests/fuzz/fuzz.h"

static void check_look(struct slice in) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = in.len};
  struct peer_look look;
  if (peer_look_get(in, &look) < 0) return;
  peer_look_put(&w, &look);
  FUZZ_CHECK(!w.failed && slice_eq(in, slice_of(w.data, w.len)));
}

static void check_work(struct slice in) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = in.len};
  struct byte_reader r = byte_reader_of(in);
  struct peer_work e;
  while (peer_work_next(&r, &e) > 0) {
    FUZZ_CHECK(e.key.len <= KEY_BYTES_MAX && e.row.len <= ROW_BYTES_MAX);
    peer_work_put(&w, &e);
    FUZZ_CHECK(!w.failed && w.len + byte_reader_left(&r) == in.len);
  }
  FUZZ_CHECK(!w.len || slice_starts_with(in, slice_of(w.data, w.len)));
}

static void check_state(struct slice in) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = in.len};
  struct peer_state state;
  struct heal_tally tally;
  if (peer_state_get(in, &state) < 0) return;
  FUZZ_CHECK(state.scrub.cursor.len <= WORK_CURSOR_BYTES_MAX);
  peer_state_put(&w, &state);
  struct byte_reader r = byte_reader_of(state.tallies);
  while (heal_tally_next(&r, &tally)) {
    FUZZ_CHECK(tally.partition < PARTITIONS_USUAL && tally.pool < MAP_POOLS_MAX);
    heal_tally_put(&w, &tally);
  }
  /* The first byte is only for 0.5.0, and is not read. */
  FUZZ_CHECK(!w.failed && w.len == in.len && memcmp(in.data + 1, w.data + 1, w.len - 1) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
  struct slice in = slice_of(data, len);
  check_look(in);
  check_work(in);
  check_state(in);
  FUZZ_CHECK(heal_reason_words(fuzz_u8(&in)));
  return 0;
}
