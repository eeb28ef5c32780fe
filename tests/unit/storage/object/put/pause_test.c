/* pause_test.c: a long PUT waits for a drive that pauses, within limits
 * (docs/internals/protocol.md 1). */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "storage/object/put/put.h"
#include "tests/unit/storage/object/put_bed.h"

#define UNIT (64u << 10)
#define KEY "a/key"
#define LONG ((size_t)PUT_LONG_BYTES)
#define SHORT (LONG - 1)
#define WINDOWS (PUT_LONG_BYTES / PUT_WINDOW_DATA_BYTES)
#define SLOT 2u
#define PAUSE_MS 3500
#define BUDGET_MS 10000ull
#define SOON_MS 300

static struct fake_bed bed;
static struct fake_cluster *c;
static struct fake_peer *drive; /* at SLOT */
static struct put_run run;
static uint8_t *bytes;

static void open_pool(unsigned hosts, unsigned each, unsigned k, unsigned m) {
  fake_bed_open(&bed, 43);
  bytes = bed_bytes(LONG, 6);
  c = fake_cluster_open(&bed, hosts, each, k, m, m == 1 ? "xor" : "reed_sol_van", UNIT);
  c->objects.peer_timeout_ms = 60000;
  drive = bed_slot(c, KEY, SLOT);
  fake_run_for(&bed, 60000);
}

static void close_pool(void) {
  fake_run(&bed);
  cr_assert(drive->peer.lag_ops == 0 && drive->peer.lag_bytes == 0);
  fake_cluster_close(c);
  fake_bed_close(&bed);
  free(bytes);
}

static void pause_host(uint64_t ms) {
  for (unsigned i = 0; i < c->drive_count; i++)
    if (c->map->drives[i].host == c->map->drives[drive->peer.drive].host)
      c->drives[i].paused_until_ms = bed.now_ms + ms;
}

static void start(size_t len, bool known) {
  put_run_open(&run, c, KEY, bytes, len);
  if (!known) run.body.body.length = BODY_LENGTH_UNKNOWN;
  put_run_start(&run);
}

/* Starts a long PUT, and returns when the drive has staged so many of its windows. */
static void start_until(unsigned windows, bool known) {
  const unsigned stages = drive->calls_of[PEER_STAGE] + windows;
  start(LONG, known);
  while (drive->calls_of[PEER_STAGE] < stages) cr_assert(fake_step(&bed));
}

static uint64_t finish_ms(void) {
  const uint64_t since = bed.now_ms;
  cr_assert_eq(put_run_wait(&run), 0);
  return bed.now_ms - since;
}

static uint64_t put_ms(size_t len) {
  start(len, true);
  return finish_ms();
}

static void check_whole(void) {
  cr_assert_eq(run.result.missing, 0);
  cr_assert_eq(fake_slots_with_row(c, slice_str(KEY), &run.result.ver), slots_all(c->drive_count));
  fake_run(&bed);
  for (unsigned i = 0; i < c->drive_count; i++)
    cr_assert_eq(
        fake_drive_heal(&c->drives[i].drive, &c->bucket.uuid, slice_str(KEY), &run.result.ver), 0);
}

Test(put_pause, a_pause_at_any_window_or_the_sync_costs_no_chunk) {
  static const unsigned pools[][4] = {{6, 1, 4, 2}, {3, 2, 4, 2}, {3, 1, 2, 1}};
  for (size_t p = 0; p < ARRAY_LEN(pools); p++) {
    open_pool(pools[p][0], pools[p][1], pools[p][2], pools[p][3]);
    for (unsigned i = 0; i < 2 * (WINDOWS + 1); i++) {
      start_until(i / 2, i % 2);
      pause_host(PAUSE_MS);
      cr_assert_lt(finish_ms(), PAUSE_MS + SOON_MS);
      check_whole();
      fake_run_for(&bed, 60000);
    }
    cr_assert(bed_reads_as(c, KEY, bytes, LONG));
    close_pool();
  }
}

Test(put_pause, short_puts_pass_the_drive_and_a_long_one_behind_them_waits) {
  for (unsigned m = 1; m <= 2; m++) {
    open_pool(3 * m, 1, 2 * m, m);
    pause_host(PAUSE_MS);
    cr_assert_lt(put_ms(5000), OBJECT_SUSPECT_MS + SOON_MS);
    cr_assert_lt(put_ms(SHORT), OBJECT_SUSPECT_MS + SOON_MS);
    for (unsigned i = 0; i < 2 * OBJECT_LAG_OPS_MAX; i++) {
      start(5000, i % 2);
      cr_assert_lt(finish_ms(), OBJECT_PATIENCE_MS_MIN);
    }
    cr_assert_leq(drive->peer.lag_ops, OBJECT_LAG_OPS_MAX);
    put_ms(LONG);
    check_whole();
    close_pool();
  }
}

Test(put_pause, readers_do_not_wait_with_the_answer) {
  open_pool(6, 1, 4, 2);
  start_until(WINDOWS, true);
  pause_host(PAUSE_MS);
  fake_run_for(&bed, SOON_MS);
  cr_assert(bed_reads_as(c, KEY, bytes, LONG));
  cr_assert(!run.done && c->objects.stats.roll_forwards == 0);
  finish_ms();
  check_whole();
  close_pool();
}

Test(put_pause, a_dead_host_costs_one_wait) {
  for (unsigned windows = 0; windows <= WINDOWS; windows++) {
    open_pool(6, 1, 4, 2);
    start_until(windows, true);
    drive->silent = true;
    cr_assert_lt(finish_ms(), PEER_PAUSE_MS + SOON_MS);
    cr_assert_eq(run.result.missing, 1u << SLOT);
    cr_assert_lt(put_ms(LONG), SOON_MS);
    fake_run_for(&bed, 600000);
    cr_assert_lt(put_ms(LONG), SOON_MS);
    close_pool();
  }
}

Test(put_pause, a_host_that_is_known_to_be_gone_costs_no_wait) {
  open_pool(6, 1, 4, 2);
  start_until(1, true);
  fake_peer_down(drive);
  cr_assert_lt(finish_ms(), SOON_MS);
  fake_peer_up(drive);
  drive->silent = true;
  put_ms(5000);
  fake_run_for(&bed, PEER_PAUSE_MS);
  cr_assert_lt(put_ms(LONG), SOON_MS);
  close_pool();
}

Test(put_pause, a_drive_that_keeps_pausing_uses_up_its_budget) {
  open_pool(6, 1, 4, 2);
  drive->delay_ms = PAUSE_MS;
  for (uint64_t waited = 0; waited < 2 * BUDGET_MS;) {
    drive->peer.suspect = false;
    waited += put_ms(LONG);
  }
  for (unsigned i = 0; i < 5; i++) {
    drive->peer.suspect = false; /* as after a PONG */
    cr_assert_lt(put_ms(LONG), OBJECT_SUSPECT_MS + 2 * SOON_MS);
  }
  fake_peer_heal(drive);
  fake_run_for(&bed, 60000);
  pause_host(PAUSE_MS);
  put_ms(LONG);
  check_whole();
  close_pool();
}

Test(put_pause, puts_that_wait_together_pay_once) {
  static struct put_run runs[8];
  open_pool(6, 1, 4, 2);
  pause_host(PAUSE_MS);
  for (size_t i = 0; i < ARRAY_LEN(runs); i++) {
    put_run_open(&runs[i], c, KEY, bytes, LONG);
    put_run_start(&runs[i]);
    fake_run_for(&bed, 30);
  }
  for (size_t i = 0; i < ARRAY_LEN(runs); i++)
    cr_assert(put_run_wait(&runs[i]) == 0 && runs[i].result.missing == 0);
  fake_run_for(&bed, SOON_MS);
  pause_host(PAUSE_MS);
  put_ms(LONG);
  check_whole();
  close_pool();
}

/* Returns when a long PUT waits for a suspect drive and holds all buffers. */
static void wait_with_all_buffers(void) {
  open_pool(6, 1, 4, 2);
  put_ms(SHORT);
  start_until(1, true);
  pause_host(PAUSE_MS);
  fake_run_for(&bed, OBJECT_SUSPECT_MS + SOON_MS);
  bed.buffer_limit = bed.buffer_used;
}

Test(put_pause, a_short_put_or_a_read_that_lacks_a_buffer_ends_the_wait) {
  static struct put_run small;
  for (unsigned kind = 0; kind < 3; kind++) {
    wait_with_all_buffers();
    const uint64_t since = bed.now_ms;
    if (kind == 0) {
      cr_assert(bed_reads_as(c, KEY, bytes, SHORT));
    } else {
      put_run_open(&small, c, "small", bytes, 5000);
      if (kind == 2) small.body.body.length = BODY_LENGTH_UNKNOWN;
      put_run_start(&small);
      cr_assert_eq(put_run_wait(&small), 0);
    }
    cr_assert_lt(bed.now_ms - since, SOON_MS, "kind %u", kind);
    finish_ms();
    fake_run_for(&bed, PAUSE_MS);
    pause_host(PAUSE_MS);
    put_ms(LONG);
    check_whole();
    close_pool();
  }
}

Test(put_pause, a_long_put_that_lacks_a_buffer_ends_it_only_to_avoid_a_timeout) {
  static struct put_run next;
  for (unsigned patient = 0; patient < 2; patient++) {
    wait_with_all_buffers();
    c->objects.buffer_wait_ms = patient ? 10000 : 1000;
    put_run_open(&next, c, "next", bytes, LONG);
    put_run_start(&next);
    finish_ms();
    cr_assert_eq(put_run_wait(&next), 0);
    cr_assert_eq(run.result.missing | next.result.missing, patient ? 0 : 1u << SLOT);
    close_pool();
  }
}

Test(put_pause, a_drive_that_is_always_slow_stops_setting_the_pace) {
  open_pool(6, 1, 4, 2);
  drive->delay_ms = 2 * SOON_MS;
  drive->peer.lag_ops += OBJECT_LAG_OPS_MAX;
  for (unsigned i = 0; i < 5; i++) put_ms(LONG);
  for (unsigned i = 0; i < 5; i++) {
    fake_run_for(&bed, 1000);
    cr_assert_lt(put_ms(LONG), SOON_MS);
  }
  drive->peer.lag_ops -= OBJECT_LAG_OPS_MAX;
  for (unsigned i = 0; i < 10; i++) put_ms(LONG);
  cr_assert_lt(put_ms(LONG), WINDOWS * drive->delay_ms);
  fake_peer_heal(drive);
  fake_run(&bed);
  pause_host(PAUSE_MS); /* The budget for pauses is untouched. */
  put_ms(LONG);
  check_whole();
  close_pool();
}

Test(put_pause, cancelled_windows_do_not_pile_up) {
  open_pool(6, 1, 4, 2);
  drive->hangs = true;
  pause_host(PAUSE_MS);
  put_ms(SHORT);
  const unsigned stages = drive->sent_of[PEER_STAGE];
  cr_assert_lt(put_ms(SHORT), SOON_MS);
  cr_assert_eq(drive->sent_of[PEER_STAGE], stages);
  close_pool();
}

Test(put_pause, a_suspect_drive_does_not_stand_in_for_one_that_lags) {
  open_pool(6, 1, 4, 2);
  struct peer *lagging = &bed_slot(c, KEY, 0)->peer;
  drive->silent = drive->peer.suspect = true;
  lagging->lag_ops = OBJECT_LAG_OPS_MAX;
  cr_assert_lt(put_ms(SHORT), SOON_MS);
  close_pool();
}
