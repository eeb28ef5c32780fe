/* wide_test.c: which bodies get wide windows, and that they arrive whole. */
/* mark.slow */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "storage/object/quorum/flow.h"
#include "tests/unit/storage/object/put_bed.h"

#define MIB ((size_t)1 << 20)
#define UNIT (64u << 10)
#define KEY "a/key"
#define LEN (24 * MIB + 12345)
#define NARROW (3 * MIB / 2) /* a window's buffer at 4+2 */
#define WIDE (4 * NARROW)

static struct fake_bed bed;
static struct fake_cluster *cluster;
static struct put_run run;
static uint8_t *data;

static void open_pool(unsigned k, uint32_t unit_bytes) {
  fake_bed_open(&bed, 7);
  cluster = fake_cluster_open(&bed, k + 2, 1, k, 2, "reed_sol_van", unit_bytes);
  data = bed_bytes(LEN, 5);
  put_run_open(&run, cluster, KEY, data, LEN);
}

static void open_bed(void) {
  open_pool(4, UNIT);
}

static void close_bed(void) {
  free(data);
  fake_cluster_close(cluster);
  fake_bed_close(&bed);
}

TestSuite(put_wide, .init = open_bed, .fini = close_bed);

/* Ends the PUT and reads the object back with both parities. Returns the PUT's peak of buffers. */
static size_t finish(void) {
  cr_assert_eq(put_run_wait(&run), 0);
  cr_assert_eq(run.result.missing, 0);
  fake_run(&bed);
  size_t peak = bed.buffer_peak;
  bed_slot(cluster, KEY, 0)->peer.up = bed_slot(cluster, KEY, 1)->peer.up = false;
  cr_assert(bed_reads_as(cluster, KEY, data, LEN));
  return peak;
}

static void run_until_read(size_t at) {
  while (run.body.at < at) cr_assert(fake_step(&bed));
}

Test(put_wide, a_fast_body_is_wide_in_the_middle_and_narrow_at_its_end) {
  put_run_start(&run);
  run_until_read(10 * MIB);
  cr_assert_eq(run.body.want, 4 * MIB);
  run_until_read(LEN);
  cr_assert_leq(bed.buffer_used, 2 * NARROW);
  cr_assert_geq(finish(), 2 * WIDE);
}

Test(put_wide, a_slow_body_stays_narrow) {
  run.body.chunk = MIB / 4;
  run.body.delay_ms = 10;
  put_run_start(&run);
  cr_assert_leq(finish(), 2 * NARROW);
}

static void move_drives_away(void) {
  for (unsigned slot = 0; slot < 6; slot++) bed_slot(cluster, KEY, slot)->delay_ms = 200;
}

Test(put_wide, far_drives_get_several_windows_in_a_round_trip) {
  const uint64_t since = bed.now_ms;
  move_drives_away();
  put_run_start(&run);
  cr_assert_eq(put_run_wait(&run), 0);
  cr_assert_lt(bed.now_ms - since, 200 * (LEN / MIB) / 2);
  cr_assert_leq(finish(), FLOW_LOOP_BYTES_MAX + 3 * WIDE);
  cr_assert_eq(cluster->objects.bytes_in_flight, 0);
}

Test(put_wide, a_line_that_takes_long_for_one_window_gets_no_queue) {
  move_drives_away();
  cluster->objects.peer_timeout_ms = 600;
  put_run_start(&run);
  cr_assert_leq(finish(), 2 * NARROW);
}

Test(put_wide, far_drives_and_few_buffers_keep_it_at_two_windows) {
  move_drives_away();
  bed.buffer_limit = 4 * NARROW;
  put_run_start(&run);
  cr_assert_leq(finish(), 2 * NARROW);
}

Test(put_wide, a_far_drive_that_hangs_under_several_windows_is_left_out) {
  move_drives_away();
  put_run_start(&run);
  run_until_read(8 * MIB);
  struct fake_peer *hung = bed_slot(cluster, KEY, 2);
  cr_assert_gt(hung->in_flight, 1);
  hung->silent = hung->hangs = true;
  cr_assert_eq(put_run_wait(&run), 0);
  cr_assert_eq(run.result.missing, 1u << 2);
  fake_run(&bed);
  cr_assert(bed_reads_as(cluster, KEY, data, LEN));
}

Test(put_wide, a_drive_that_is_late_only_by_its_distance_keeps_its_chunk) {
  struct fake_peer *far = bed_slot(cluster, KEY, 2);
  far->peer.round_trip_ms = 200;
  far->delay_ms = 7 * 200; /* TCP's slow start */
  put_run_start(&run);
  run_until_read(6 * MIB);
  cr_assert_eq(run.body.want, MIB);
  cr_assert_eq(put_run_wait(&run), 0);
  fake_run(&bed);
  bed_slot(cluster, KEY, 0)->peer.up = bed_slot(cluster, KEY, 1)->peer.up = false;
  cr_assert(bed_reads_as(cluster, KEY, data, LEN));
}

Test(put_wide, a_cancel_with_several_windows_under_way_leaves_nothing) {
  move_drives_away();
  put_run_start(&run);
  run_until_read(10 * MIB);
  object_put_cancel(run.put);
  cr_assert_eq(put_run_wait(&run), ERR_CANCELLED);
  fake_run(&bed);
  cr_assert(bed_is_empty(cluster));
}

Test(put_wide, a_body_that_slows_down_gives_its_wide_buffers_back) {
  put_run_start(&run);
  run_until_read(4 * MIB);
  cr_assert_geq(bed.buffer_used, WIDE);
  run.body.chunk = MIB / 4;
  run.body.delay_ms = 10;
  run_until_read(13 * MIB);
  cr_assert_leq(bed.buffer_used, 2 * NARROW);
  finish();
}

Test(put_wide, a_loop_with_few_spare_buffers_stays_narrow) {
  bed.buffer_limit = 10 * MIB;
  put_run_start(&run);
  cr_assert_eq(finish(), 2 * NARROW);
}

Test(put_wide, wide_buffers_shrink_when_none_are_spare) {
  put_run_start(&run);
  run_until_read(4 * MIB);
  cr_assert_geq(bed.buffer_used, WIDE);
  bed.buffer_limit = NARROW;
  run_until_read(13 * MIB);
  cr_assert_leq(bed.buffer_used, 2 * NARROW);
  bed.buffer_limit = FAKE_BUFFER_BYTES;
  finish();
}

Test(put_wide, a_body_that_began_with_single_stripes_widens_later) {
  bed.buffer_limit = NARROW / 2;
  put_run_start(&run);
  run_until_read(2 * MIB);
  cr_assert_eq(run.body.want, 4 * UNIT);
  bed.buffer_limit = FAKE_BUFFER_BYTES;
  cr_assert_geq(finish(), WIDE);
}

Test(put_wide, a_drive_gets_at_most_sixteen_units_and_a_mib_at_once) {
  static const struct {
    unsigned k, unit_bytes;
    size_t widest;
  } pools[] = {
      {2, 4096, MIB / 8}, {2, 256 << 10, 2 * MIB}, {8, UNIT, 4 * MIB}, {3, UNIT, 15 * MIB / 8}};
  for (size_t i = 0; i < ARRAY_LEN(pools); i++) {
    size_t widest = 0;
    close_bed();
    open_pool(pools[i].k, pools[i].unit_bytes);
    put_run_start(&run);
    while (!run.done && fake_step(&bed)) widest = MAX(widest, run.body.want);
    cr_assert_eq(widest, pools[i].widest, "pool %zu: %zu", i, widest);
    finish();
  }
}

Test(put_wide, it_stays_narrow_while_four_others_run) {
  static struct put_run others[4];
  static const char *const keys[ARRAY_LEN(others)] = {"a", "b", "c", "d"};
  for (unsigned i = 0; i < ARRAY_LEN(others); i++) {
    put_run_open(&others[i], cluster, keys[i], data, LEN);
    others[i].body.chunk = MIB;
    others[i].body.delay_ms = 60000;
    put_run_start(&others[i]);
  }
  while (others[3].body.at < 3 * MIB) cr_assert(fake_step(&bed));
  put_run_start(&run);
  run_until_read(6 * MIB);
  cr_assert_eq(run.body.want, MIB);
  for (unsigned i = 0; i < ARRAY_LEN(others); i++) object_put_cancel(others[i].put);
  run_until_read(14 * MIB);
  cr_assert_eq(run.body.want, 4 * MIB);
  finish();
}

Test(put_wide, a_body_of_unknown_length_stays_narrow) {
  run.body.body.length = BODY_LENGTH_UNKNOWN;
  put_run_start(&run);
  cr_assert_eq(finish(), 2 * NARROW);
}

Test(put_wide, a_cancel_in_a_wide_window_leaves_nothing) {
  put_run_start(&run);
  run_until_read(10 * MIB);
  object_put_cancel(run.put);
  cr_assert_eq(put_run_wait(&run), ERR_CANCELLED);
  fake_run(&bed);
  cr_assert(bed_is_empty(cluster));
}
