/* progress_test.c: which tasks stand still, and how long a heal or a scrub has to go. */
#include <criterion/criterion.h>

#include "storage/maintain/task/activity.h"
#include "storage/protocol/wire/disk_order.h"
#include "tests/unit/storage/object/fake_env.h"

#define POLL_MS 2000
#define HOUR_MS 3600000

static struct fake_bed bed;
static struct object_layer layer = {&bed.env};
static struct runner runner = {&layer, {.bandwidth = BANDWIDTH_AUTO}};
static uint64_t position = 1;

static uint64_t position_of(const struct task *t, const struct peer_state *state) {
  return position;
}

static const struct task_type type = {.position = position_of, .work = KIND_SCRUB};
static struct task task = {&type, &runner, .running = true};

static void open_bed(void) {
  fake_bed_open(&bed, 1);
  pace_open(&runner);
  list_init(&runner.tasks);
  list_push_back(&runner.tasks, &task.link);
  progress_observe(&runner);
}

static void close_bed(void) {
  fake_bed_close(&bed);
}

TestSuite(progress, .init = open_bed, .fini = close_bed);

/* Lets an hour pass, with so much between two polls. Returns the reported stall. */
static uint64_t hour(uint64_t bytes, unsigned runs, unsigned advance) {
  for (unsigned ms = 0; ms < HOUR_MS; ms += POLL_MS) {
    fake_run_for(&bed, POLL_MS);
    if (bytes) pace_spend(&runner, bytes);
    task.runs_ended += runs;
    position += advance;
    progress_observe(&runner);
  }
  return progress_report(&runner).stalls[KIND_SCRUB].ms;
}

Test(progress, a_task_that_hangs_or_repeats_itself_stands_still) {
  cr_assert_eq(hour(0, 0, 0), HOUR_MS);
  cr_assert_eq(hour(0, 1, 1), 0);
  pace_set(&runner, 1000);
  cr_assert_gt(hour(4000, 1, 0), HOUR_MS * 0.99);
}

Test(progress, slow_throttled_paused_and_finished_work_does_not) {
  cr_assert_eq(hour(1, 0, 0), 0);
  pace_set(&runner, 1);
  pace_spend(&runner, 1u << 20);
  cr_assert_eq(hour(0, 0, 0), 0);
  pace_set(&runner, 0);
  cr_assert_eq(hour(0, 1, 0), 0);
  pace_set(&runner, BANDWIDTH_AUTO);
  position = 0;
  cr_assert_eq(hour(0, 1, 0), 0);
}

Test(progress, work_on_other_drives_excuses_only_one_that_waits_for_its_turn) {
  static struct peer peer;
  static struct drive_activity activity = {{&runner, &peer, "d"}};
  runner.poll = xcalloc(1, sizeof *runner.poll + sizeof *runner.poll->drives);
  runner.poll->drives[0].heard = true;
  runner.local[runner.local_count++] = task.local = &activity.local;
  list_remove(&task.link);
  list_init(&task.local->tasks);
  list_push_back(&task.local->tasks, &task.link);
  cr_assert_eq(hour(1, 0, 0), HOUR_MS);
  activity_spend(task.local, 1);
  cr_assert_eq(hour(1, 0, 0), HOUR_MS - POLL_MS);
  activity.waiting = 1;
  cr_assert_eq(hour(1, 0, 0), 0);
  cr_assert_eq(hour(0, 0, 0), HOUR_MS);
}

/* Heals small objects and then large ones, in batches. An entry takes the time of `entry_bytes`. */
static void check_estimates(uint64_t bytes_per_ms, uint64_t entry_bytes) {
  static const struct heal_amount batches[] = {{1000, 0, 16u << 20}, {40, 0, 160u << 20}};
  const uint64_t count = 500;
  struct heal_amount left = {count * 1040, 0, count * (176u << 20)};
  const uint64_t all_ms = (left.bytes + left.entries * entry_bytes) / bytes_per_ms;
  for (uint64_t i = 0, left_ms = all_ms; left_ms > all_ms / 50; i++) {
    const struct heal_amount b = batches[i / count];
    const uint64_t ms = (b.bytes + b.entries * entry_bytes) / bytes_per_ms;
    fake_run_for(&bed, ms);
    progress_note(&runner, b);
    pace_spend(&runner, b.bytes + b.entries * 512);
    left = (struct heal_amount){left.entries - b.entries, 0, left.bytes - b.bytes};
    left_ms -= ms;
    const struct work_report report = progress_report(&runner);
    const double ratio = (double)work_report_seconds(&report, left) * 1000 / (double)left_ms;
    if (left_ms < all_ms / 10 * 9) cr_assert_float_eq(ratio, 1, 1.0 / 3, "%f", ratio);
  }
  runner.progress.measuring = false;
}

Test(progress, the_time_left_is_right_within_a_third_from_the_first_tenth) {
  check_estimates(200000, 64u << 10);
  check_estimates(200000, 128u << 10);
  pace_set(&runner, 10000000);
  check_estimates(10000, 512);
}

/* Whole seconds cannot tell the last two within a third. */
static void check_seconds(uint64_t seconds, uint64_t left_ms, uint64_t all_ms) {
  if (left_ms > all_ms / 10 * 9 || left_ms < 2000) return;
  const double ratio = (double)seconds * 1000 / (double)left_ms;
  cr_assert_float_eq(ratio, 1, 1.0 / 3, "%f with %u ms left", ratio, (unsigned)left_ms);
}

/* Rebuilds a MiB in each step. The objects leave the queue after every `group` steps. */
static void check_groups(uint64_t steps, uint64_t step_ms, uint64_t group) {
  uint64_t unfinished = 0;
  for (uint64_t i = 1; i < steps; i++) {
    fake_run_for(&bed, step_ms);
    progress_note_bytes(&runner, &unfinished, 1u << 20);
    if (i % group == 0) runner.progress.unfinished_bytes = 0;
    const struct work_report report = progress_report(&runner);
    const struct heal_amount queued = {1, .bytes = (steps - i + i % group) << 20};
    check_seconds(work_report_seconds(&report, queued), (steps - i) * step_ms, steps * step_ms);
  }
}

Test(progress, the_time_left_allows_for_chunks_that_wait_for_their_commit) {
  check_groups(1200, 10, 150);
}

Test(progress, the_time_left_falls_during_one_large_object) {
  check_groups(1000, 100, 1000);
}

/* ---- a scrub ---- */

#define PAGE_ROWS 100
#define STAGE_PAGES 40

static const struct scrub_stage {
  unsigned type;
  uint64_t bytes;
} stages[] = {{0, 2000},
              {RECORD_ROW_ONLY},
              {RECORD_ROW_ONLY},
              {RECORD_CHUNK_ONLY, 256u << 10},
              {RECORD_CHUNK_ONLY, 2u << 20}};

static uint64_t scrub_seconds(const struct scrub_meter *m, uint64_t rows_left, uint64_t bytes) {
  const struct work_report report = {.bandwidth = runner.pace.bandwidth,
                                     .scrub_count = 1,
                                     .scrubs = {scrub_meter_report(m, &runner)}};
  return work_report_scrub_seconds(&report, 0, rows_left, bytes);
}

/* A row takes the time of `row_bytes`. The host is down for an hour amid the large chunks. */
static void check_scrub(uint64_t bytes_per_ms, uint64_t row_bytes) {
  const uint64_t rows = (uint64_t)PAGE_ROWS * STAGE_PAGES, pages = ARRAY_LEN(stages) * STAGE_PAGES;
  const uint64_t bytes = rows * (stages[0].bytes + stages[3].bytes + stages[4].bytes);
  const uint64_t all_ms = (bytes + pages * PAGE_ROWS * row_bytes) / bytes_per_ms;
  uint8_t cursor[WORK_CURSOR_RESUME_AT + 1] = {0};
  struct scrub_meter m = {0};
  struct scrub_state s = {
      .number = 1, .flags = SCRUB_CHUNKS | SCRUB_HURRIES, .cursor = {cursor, sizeof cursor}};
  for (uint64_t page = 0, left = bytes, left_ms = all_ms; page < pages; page++) {
    const struct scrub_stage *stage = &stages[page / STAGE_PAGES];
    const uint64_t ms = PAGE_ROWS * (stage->bytes + row_bytes) / bytes_per_ms;
    if (page == pages - STAGE_PAGES / 2) {
      m = (struct scrub_meter){0};
      fake_run_for(&bed, HOUR_MS);
    }
    if (stage->type == RECORD_CHUNK_ONLY) cursor[0] = WORK_CURSOR_SORTED;
    store_be64(cursor + WORK_CURSOR_LEFT_AT, left);
    scrub_meter_begin_page(&m, &runner, &s);
    for (unsigned i = 0; i < PAGE_ROWS; i++) scrub_meter_note_row(&m, &runner, stage->type);
    scrub_meter_note_bytes(&m, PAGE_ROWS * stage->bytes);
    pace_spend(&runner, PAGE_ROWS * (stage->bytes + 512));
    fake_run_for(&bed, ms);
    left -= PAGE_ROWS * stage->bytes;
    left_ms -= ms;
    check_seconds(scrub_seconds(&m, 3 * rows - s.rows, bytes), left_ms, all_ms);
    scrub_meter_end_page(&m, &runner);
    if (stage->type != RECORD_ROW_ONLY) s.rows += PAGE_ROWS;
  }
}

Test(progress, the_time_left_of_a_scrub_follows_its_bytes) {
  check_scrub(150000, 8u << 10);
  check_scrub(150000, 64u << 10);
  pace_set(&runner, 1000000);
  check_scrub(1000, 512);
}

Test(progress, a_regular_scrub_ends_on_schedule_unless_the_disk_is_too_slow) {
  const struct scrub_state s = {
      .number = 1, .started_ms = env_wall_ms(&bed.env), .flags = SCRUB_CHUNKS};
  struct scrub_meter m = {0};
  runner.options.scrub_every_ms = UINT64_C(5) * HOUR_MS;
  scrub_meter_begin_page(&m, &runner, &s);
  scrub_meter_note_bytes(&m, 1000);
  fake_run_for(&bed, 1000);
  scrub_meter_end_page(&m, &runner);
  fake_run_for(&bed, 599000);
  cr_assert_eq(scrub_seconds(&m, 0, 2000), 3000);
  cr_assert_eq(scrub_seconds(&m, 0, 5001000), 5000);
  cr_assert_eq(scrub_seconds(&m, 0, WORK_BYTES_UNKNOWN), 0);
  pace_set(&runner, 0);
  cr_assert_eq(scrub_seconds(&m, 0, 2000), 0);
}
