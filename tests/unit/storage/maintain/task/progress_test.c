/* progress_test.c: which tasks stand still, and how long a heal has to go. */
#include <criterion/criterion.h>

#include "storage/maintain/task/activity.h"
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
