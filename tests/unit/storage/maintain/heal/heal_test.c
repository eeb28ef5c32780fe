/* heal_test.c: when a pass over a drive's own queue ends. The test replaces walk.c and row.c. */
#include "storage/maintain/heal/heal.h"

#include <criterion/criterion.h>

#include "tests/unit/storage/object/bucket/bucket_bed.h"
#include "tests/unit/storage/object/fiber_test_case.h"

#define PAGES 100
#define PAGE_MS 1000

static struct runner runner;
static struct drive_activity activity;
static struct byte_writer tallies = {.max = 2 * HEAL_TALLY_BYTES_MAX};
static unsigned pages, empty_pages, timeouts, other_pages;
static bool gets_worse;

TestSuite(heal, .init = setup, .fini = teardown);

static void queue_add(unsigned drive, uint32_t missing) {
  heal_tally_put(&tallies, &(struct heal_tally){.missing = missing, .count = 1});
  runner.poll->drives[drive].heard = true;
  runner.poll->drives[drive].state = (struct peer_state){
      .vote_state = VOTE_STATE_VOTING, .tallies = slice_of(tallies.data, tallies.len)};
}

struct walk walk_of(struct local_drive *local, unsigned list, unsigned width) {
  return (struct walk){local->runner, local};
}

_waits_ bool walk_next(struct walk *w, struct peer_work *ret_entry) {
  fiber_sleep(PAGE_MS);
  if (w->source != w->local->peer) {
    w->cursor_len = --other_pages > 0;
    return false;
  }
  if (w->req.pool) {
    w->cursor_len = 0;
    return false;
  }
  cr_assert_eq(w->cursor_len, 1 + pages);
  w->err = pages == PAGES / 2 && timeouts && timeouts-- ? ERR_TIMEOUT : 0;
  pages += w->err == 0;
  w->cursor_len = w->err < 0 || pages == PAGES ? 0 : 1 + pages;
  w->result.changed += pages > empty_pages;
  if (pages == 1 && gets_worse) queue_add(w->source->drive, 3);
  return false;
}

_waits_ void row_heal_spawn(struct walk *w, const struct peer_work *e, enum heal_role role,
                            unsigned scrub_flags) {}

/* Returns how many pages of its own queue the drive has read. */
static _waits_ unsigned pass(void) {
  struct object_layer *o = runner.o = &cluster->objects;
  const uint16_t *drives = placement_slots(o->placement, 0, 0);
  static struct heal_task kept = {{&task_heal, &runner, &activity.local}, .worst = 1};
  runner.poll = xcalloc(1, sizeof *runner.poll + o->map->drive_count * sizeof *runner.poll->drives);
  runner.poll->map = o->map;
  activity.local = (struct local_drive){&runner, o->peers[drives[0]]};
  list_init(&activity.local.tasks);
  list_push_back(&activity.local.tasks, &kept.task.link);
  queue_add(drives[0], 1);
  if (other_pages) runner.poll->drives[drives[1]] = runner.poll->drives[drives[0]];
  task_heal.run(&kept.task, nullptr);
  return pages;
}

FIBER_TEST(heal, a_pass_yields_to_entries_with_less_redundancy) {
  gets_worse = true;
  cr_assert_eq(pass(), 3);
}

FIBER_TEST(heal, it_first_works_four_times_as_long_as_it_has_searched) {
  gets_worse = true;
  other_pages = 10;
  empty_pages = 5;
  cr_assert_eq(pass(), 5 + 4 * 15 + 3);
}

FIBER_TEST(heal, a_timeout_repeats_only_its_page) {
  timeouts = 3;
  cr_assert_eq(pass(), PAGES);
}

FIBER_TEST(heal, a_drive_that_stays_silent_ends_the_pass) {
  timeouts = 1000;
  cr_assert_eq(pass(), PAGES / 2);
}

FIBER_TEST(heal, a_scan_counts_as_work) {
  empty_pages = PAGES;
  cr_assert(pass() == PAGES && activity.worked);
}
