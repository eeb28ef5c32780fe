/* steady_test.c: a wrong wall clock neither ends nor prolongs the waits of a drive. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "storage/drive/rules/rules.h"
#include "storage/protocol/feed/entry.h"
#include "tests/unit/storage/drive/drive_bed.h"

#define GAP_WAIT_MS 600000

static struct bed bed;

static void setup(void) {
  bed_start(&bed);
}

static void teardown(void) {
  bed_end(&bed);
}

TestSuite(steady, .init = setup, .fini = teardown);

static void accept_version(unsigned ver) {
  struct bed_object o;
  bed_object(&o, "k", ROW_PUT, ver, 1 << 20, ver, ver);
  cr_assert_eq(bed_accept_staged(&bed, &o).err, 0);
  bed_object_free(&o);
}

static void restart_with_leap(int64_t leap_ms) {
  bed_leap_ms = leap_ms;
  bed_reopen(&bed);
}

/* The reply's body lives until the next call. */
static struct slice answer_to(struct peer_request req) {
  static struct peer_reply reply;
  free(reply.body);
  drive_read(bed.drive, &req, &reply);
  cr_assert_eq(reply.err, 0);
  return slice_of(reply.body, reply.body_len);
}

/* Returns whether a row has been undecided for so long. STATE and UNDECIDED must agree. */
static bool undecided_for(uint32_t age_ms) {
  struct peer_request req = bed_request(PEER_UNDECIDED, "");
  struct peer_state state;
  struct peer_key_entry entry;
  cr_assert_eq(peer_state_get(answer_to(bed_request(PEER_STATE, "")), &state), 0);
  req.keys.age_ms = age_ms;
  struct byte_reader r = byte_reader_of(answer_to(req));
  const bool listed = peer_keys_next(&r, &entry) > 0;
  cr_assert_eq(listed, state.undecided_ms <= state.wall_ms - age_ms);
  return listed;
}

static void note_gap(void) {
  struct peer_request req = bed_request(PEER_REPAIR, "bucket");
  req.repair.missing = FEED_COPY_OF_GAP;
  req.row = SLICE_LIT("consumer");
  cr_assert_eq(drive_batch_begin(bed.drive), 0);
  cr_assert_eq(feed_copy(bed.drive, &req), 0);
  cr_assert_eq(drive_batch_commit(bed.drive), 0);
}

static bool gap_waits(void) {
  struct byte_reader r = byte_reader_of(answer_to(bed_request(PEER_FEED_LIST, "consumer")));
  (void)get_bytes(&r, FEED_PAGE_HEAD_BYTES);
  const struct feed_gap gap = feed_gap_get(&r);
  cr_assert(!r.failed);
  return gap.token == 0;
}

Test(steady, a_leap_does_not_change_the_age_of_an_undecided_row) {
  const int64_t leaps_ms[] = {BED_YEAR_MS, 40000, -40000, -BED_YEAR_MS};
  accept_version(10);
  bed_now_ms += 5000;
  for (size_t i = 0; i < ARRAY_LEN(leaps_ms); i++) {
    bed_leap_ms = leaps_ms[i];
    cr_assert(undecided_for(5000) && !undecided_for(5001), "leap %zu", i);
  }
}

Test(steady, an_undecided_row_from_the_future_is_old) {
  restart_with_leap(40000);
  accept_version(10);
  cr_assert(!undecided_for(30000));
  restart_with_leap(0);
  cr_assert(undecided_for(30000));
}

Test(steady, a_start_in_1970_invents_no_old_row) {
  restart_with_leap(1000 - (int64_t)BED_NOW_MS);
  bed_leap_ms = 0;
  accept_version(10);
  cr_assert(!undecided_for(30000));
}

Test(steady, a_leap_does_not_empty_the_trash) {
  accept_version(10);
  accept_version(20);
  bed_commit(&bed, "k", 20, 0);
  bed_gc(&bed);
  bed_leap_ms = BED_YEAR_MS;
  cr_assert_eq(drive_gc(bed.drive, 10), BED_TRASH_MS);
  bed_reopen(&bed);
  bed_gc(&bed);
  cr_assert_eq(bed_files(&bed), 2);
  bed_leap_ms = 0;
  bed_now_ms += BED_TRASH_MS;
  bed_gc(&bed);
  cr_assert_eq(bed_files(&bed), 1);
}

Test(steady, a_gap_waits_ten_minutes_for_an_undecided_row) {
  accept_version(10);
  bed_leap_ms = -40000;
  note_gap();
  cr_assert(gap_waits());
  for (int64_t sign = -1; sign <= 1; sign += 2) {
    restart_with_leap(sign * BED_YEAR_MS);
    bed_now_ms += GAP_WAIT_MS;
    cr_assert(gap_waits());
    bed_now_ms++;
    cr_assert(!gap_waits());
  }
}
