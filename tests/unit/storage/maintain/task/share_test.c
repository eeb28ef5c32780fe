/* share_test.c: repair and clients at one disk, which serves its queue in order. */
#include <criterion/criterion.h>

#include "storage/maintain/task/task.h"
#include "storage/object/origin.h"
#include "tests/unit/storage/object/fake_env.h"

#define REQUEST_MS 10
#define SETTLE_MS 20000
#define RUN_MS 120000
#define REPAIRERS 32

static struct fake_bed bed;
static struct object_layer layer = {&bed.env};
static struct runner runner = {&layer, {.bandwidth = BANDWIDTH_AUTO}};
static struct disk {
  uint64_t free_ms, client_ms, repair_ms, slowest_ms;
} disks[2];
static bool urgent;
static unsigned steps = 1; /* of each job */

static _waits_ uint64_t disk_serve(struct disk *d) {
  const uint64_t now = env_now_ms(&bed.env);
  d->free_ms = MAX(d->free_ms, now) + REQUEST_MS;
  const uint64_t took_ms = d->free_ms - now;
  fiber_sleep(took_ms);
  return took_ms;
}

static _waits_ void client(void *period_ms) {
  while (!fiber_cancelled()) {
    const uint64_t took_ms = disk_serve(&disks[0]);
    disks[0].client_ms += took_ms;
    disks[0].slowest_ms = MAX(disks[0].slowest_ms, took_ms);
    if (period_ms) fiber_sleep(MAX(*(uint64_t *)period_ms, took_ms) - took_ms);
  }
}

static _waits_ void repairer(void *arg) {
  struct disk *d = arg;
  while (!fiber_cancelled()) {
    struct share_ticket row = {PERMIT_ROW, urgent, 1, 1, {(uint16_t)(d - disks)}}, file = row;
    file.kind = PERMIT_FILE;
    share_enter(&runner, &row);
    share_enter(&runner, &file);
    share_leave(&runner, &row);
    for (unsigned i = 0; i < steps && !fiber_cancelled(); i++) {
      if (i) fiber_sleep(share_pause_ms(&runner, &file));
      disk_serve(d);
      d->repair_ms += REQUEST_MS;
      share_heard(&runner, row.drives[0], d->client_ms);
    }
    share_leave(&runner, &file);
  }
}

static void start(unsigned count, fiber_fn *fn, void *arg) {
  while (count--) cr_assert_eq(fiber_start(&bed.env, &runner.runs, "test", fn, arg), 0);
}

static void open_bed(void) {
  fake_bed_open(&bed, 1);
  pace_open(&runner);
  share_open(&runner);
}

/* Returns the repair's part of the first disk's time. */
static double run(void) {
  for (unsigned i = 0; i < 2; i++) start(REPAIRERS, repairer, &disks[i]);
  fake_run_for(&bed, SETTLE_MS);
  disks[0].repair_ms = disks[1].repair_ms = disks[0].slowest_ms = 0;
  fake_run_for(&bed, RUN_MS);
  const double part = (double)disks[0].repair_ms / RUN_MS;
  cr_assert_gt(disks[1].repair_ms, RUN_MS * 0.99, "a disk without clients was held back");
  fiber_group_cancel(&runner.runs);
  fake_run(&bed);
  cr_assert_eq(runner.share.drives[0].classes[PERMIT_ROW][urgent].jobs, 0);
  return part;
}

static void close_bed(void) {
  fake_bed_close(&bed);
}

TestSuite(share, .init = open_bed, .fini = close_bed);

Test(share, a_light_load_leaves_repair_two_thirds) {
  static uint64_t period_ms = 100;
  start(1, client, &period_ms);
  cr_assert_gt(run(), 2.0 / 3);
}

Test(share, urgent_repair_gets_a_quarter_and_at_most_doubles_the_latency) {
  urgent = true;
  for (unsigned clients = 1; clients <= 32; clients += clients / 2 + 1) {
    start(clients, client, nullptr);
    const double part = run();
    cr_assert_geq(part, 0.249, "%u clients leave %f", clients, part);
    cr_assert_leq(disks[0].slowest_ms, 2 * clients * REQUEST_MS);
  }
}

Test(share, other_repair_gives_way_even_within_a_long_chunk) {
  for (steps = 1; steps <= 10000; steps *= 10000) {
    start(8, client, nullptr);
    const double part = run();
    cr_assert(part > 0.05 && part < 0.2, "%u steps get %f", steps, part);
  }
}

Test(share, other_repair_keeps_a_tenth_beside_one_client) {
  start(1, client, nullptr);
  cr_assert_gt(run(), 0.1);
}

Test(share, a_scan_rests_only_at_a_busy_drive_or_under_a_low_bandwidth) {
  runner.share.drives[0].load = 1;
  cr_assert_eq(share_scan_rest_ms(&runner, 0, 100), 300);
  cr_assert_eq(share_scan_rest_ms(&runner, 1, 100), 0);
  pace_set(&runner, 1u << 30);
  cr_assert_eq(share_scan_rest_ms(&runner, 0, 100), 0);
  pace_set(&runner, 1u << 20);
  cr_assert_eq(share_scan_rest_ms(&runner, 1, 100), 300);
}

Test(share, a_drive_stays_busy_through_a_short_pause_of_its_clients) {
  for (unsigned ms = 0; ms <= 7000; ms += 500) {
    share_heard(&runner, 0, MIN(ms, 5000u));
    cr_assert_eq(share_is_busy(&runner, 0), ms > 0 && ms < 7000, "at %u ms", ms);
    fake_run_for(&bed, 500);
  }
}

/* A PUT waits for its slowest drive, so each drive sees little more than half of a full load. */
Test(share, a_drive_stays_busy_while_its_writers_wait_for_another) {
  uint64_t client_ms = 0;
  for (unsigned i = 0; i < 20; i++) {
    share_heard(&runner, 0, client_ms += i % 4 == 3 ? 150 : 260);
    cr_assert_eq(share_is_busy(&runner, 0), i > 0, "in window %u", i);
    fake_run_for(&bed, 500);
  }
}

Test(share, a_fixed_bandwidth_ignores_the_clients) {
  pace_set(&runner, 1u << 30);
  start(8, client, nullptr);
  cr_assert_gt(run(), 0.75);
}

static _waits_ void child(void *arg) {
  fiber_sleep(1);
  cr_assert_eq(origin_is_background(), arg != nullptr);
}

static void parent(void *arg) {
  origin_set_background(true);
  start(1, child, &bed);
}

Test(share, only_the_children_of_background_work_are_background_work) {
  start(1, parent, nullptr);
  start(1, child, nullptr);
  fake_run(&bed);
  cr_assert_not(origin_is_background());
}
