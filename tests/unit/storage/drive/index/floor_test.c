/* floor_test.c: the floor follows the highest version by the monotonic clock. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "storage/drive/index/index.h"
#include "tests/unit/storage/drive/drive_bed.h"

#define PURGE_AFTER_MS 8000
#define YEAR_MS (365 * 86400000ull)

static struct bed bed;
static _Atomic uint64_t monotonic_ms = 1000000;

static uint64_t monotonic(void) {
  return monotonic_ms;
}

static void setup(void) {
  atomic_store(&bed_now_ms, BED_NOW_MS);
  bed_start(&bed);
  bed.opt.now_ms = monotonic;
  bed.opt.purge_after_ms = PURGE_AFTER_MS;
  bed_reopen(&bed);
}
static void teardown(void) {
  bed_end(&bed);
}
TestSuite(floors, .init = setup, .fini = teardown);

static int promise(uint64_t n) {
  struct peer_reply reply = bed_promise(&bed, "k", n);
  free(reply.body);
  return reply.err;
}

static bool floor_covers(uint64_t n) {
  struct version floor, ver = bed_ver(n);
  cr_assert_eq(drive_batch_begin(bed.drive), 0);
  cr_assert_eq(floor_advance(bed.drive, &floor), 0);
  cr_assert_eq(drive_batch_commit(bed.drive), 0);
  return version_cmp(&ver, &floor) <= 0;
}

Test(floors, the_wall_clock_neither_shortens_nor_lengthens_the_wait) {
  cr_assert_eq(promise(YEAR_MS), 0);
  bed_now_ms += 2 * YEAR_MS;
  monotonic_ms += PURGE_AFTER_MS - 1;
  cr_assert(!floor_covers(1));
  bed_now_ms -= 2 * YEAR_MS;
  monotonic_ms += 1;
  cr_assert(floor_covers(YEAR_MS) && !floor_covers(YEAR_MS + 1));
}

Test(floors, a_start_is_the_first_sample) {
  cr_assert_eq(promise(5), 0);
  monotonic_ms = 0;
  bed_reopen(&bed);
  monotonic_ms += PURGE_AFTER_MS - 1;
  cr_assert(!floor_covers(5));
  monotonic_ms += 1;
  cr_assert(floor_covers(5));
}

/* With the last pause, each sample replaces the one before it in the ring. */
Test(floors, it_keeps_its_distance_under_steady_writes) {
  static const uint64_t step_ms = PURGE_AFTER_MS / 8 + 1;
  const uint64_t pauses_ms[] = {500, 3000, DRIVE_FLOOR_SAMPLES * step_ms};
  for (size_t p = 0; p < ARRAY_LEN(pauses_ms); p++) {
    for (unsigned i = 0; i < 25; i++) {
      monotonic_ms += pauses_ms[p];
      cr_assert_eq(promise(monotonic_ms), 0);
    }
    cr_assert(!floor_covers(monotonic_ms - PURGE_AFTER_MS + 1));
    cr_assert(floor_covers(monotonic_ms - PURGE_AFTER_MS - MAX(step_ms, pauses_ms[p])));
  }
}

Test(floors, only_a_version_above_the_limit_is_refused) {
  const uint64_t last = (VERSION_HLC_MAX >> VERSION_HLC_SHIFT) - BED_NOW_MS;
  cr_assert_eq(promise(last + 1), ERR_CLOCK);
  cr_assert_eq(promise(last), 0);
}

static struct peer_look look_at(const struct version *ver) {
  struct peer_request req = bed_request(PEER_LOOK, "k");
  struct peer_reply reply;
  struct peer_look look;
  req.ver = *ver;
  req.epoch = epoch_in_tranche(PLACEMENT_EPOCH_FIRST, 1);
  drive_read(bed.drive, &req, &reply);
  cr_assert(reply.err == 0 && peer_look_get(slice_of(reply.body, reply.body_len), &look) == 0);
  free(reply.body);
  return look;
}

static bool asks_for_gc(void) {
  struct peer_request req = {.verb = PEER_STATE};
  struct peer_reply reply;
  struct peer_state state;
  drive_read(bed.drive, &req, &reply);
  cr_assert(reply.err == 0 && peer_state_get(slice_of(reply.body, reply.body_len), &state) == 0);
  free(reply.body);
  return state.has_garbage;
}

/* The drive takes over a slot with an unreadable row, whose write may still be under way. */
Test(floors, an_early_floor_does_not_make_a_row_old) {
  struct peer_request blank = bed_request(PEER_REPAIR, "k"), steer = {.verb = PEER_MAINTAIN};
  blank.repair.op = REPAIR_BLANK;
  blank.ver = bed_ver(5);
  blank.epoch = steer.epoch = epoch_in_tranche(PLACEMENT_EPOCH_FIRST, 1);
  cr_assert_eq(bed_apply(&bed, &blank).err, 0);
  steer.maintain = (struct maintain_request){.op = MAINTAIN_ARRIVE, .vote.floor = blank.ver};
  cr_assert_eq(bed_apply(&bed, &steer).err, 0);

  steer.maintain = (struct maintain_request){.op = MAINTAIN_GC};
  monotonic_ms += PURGE_AFTER_MS - 1;
  cr_assert_eq(bed_apply(&bed, &steer).err, 0);
  cr_assert(floor_covers(5) && look_at(&blank.ver).unreadable);
  cr_assert(!look_at(&blank.ver).floored);
  monotonic_ms += 1;
  cr_assert(asks_for_gc());
  cr_assert_eq(bed_apply(&bed, &steer).err, 0);
  cr_assert(look_at(&blank.ver).floored && !asks_for_gc());
}

static const struct store_ops *real_ops;
static unsigned promise_cursors;

static int count_cursor(struct store_txn *txn, enum store_table table, struct store_cursor **ret) {
  promise_cursors += table == STORE_PROMISED;
  return real_ops->cursor_open(txn, table, ret);
}

Test(floors, an_idle_drive_reads_its_promises_again_only_when_the_floor_rises) {
  static struct store_ops ops;
  struct peer_request steer = {.verb = PEER_MAINTAIN, .maintain.op = MAINTAIN_GC};
  cr_assert_eq(promise(5), 0);
  cr_assert_eq(bed_apply(&bed, &steer).err, 0);
  real_ops = bed.drive->store->ops;
  ops = *real_ops;
  ops.cursor_open = count_cursor;
  bed.drive->store->ops = &ops;
  cr_assert_eq(bed_apply(&bed, &steer).err, 0);
  cr_assert(promise_cursors == 0 && asks_for_gc());
  monotonic_ms += PURGE_AFTER_MS;
  cr_assert_eq(bed_apply(&bed, &steer).err, 0);
  cr_assert(promise_cursors > 0 && !asks_for_gc());
}
