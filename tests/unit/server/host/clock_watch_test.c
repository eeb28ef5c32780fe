/* clock_watch_test.c: when a host writes its file `clock`. */
#include "server/host/clock_watch.h"

#include <criterion/criterion.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "storage/cluster/serials.h"

#define HOUR_S 3600

static char dir[] = "/tmp/kofn-clock-XXXXXX";
static struct clock_watch watch = {.state_dir = dir};
static struct clocks clocks = {.host_count = 1};
static uint64_t own_ms = 1700000000000, activity;

static bool was_saved(void) {
  char path[sizeof dir + sizeof "/clock"];
  snprintf(path, sizeof path, "%s/clock", dir);
  return unlink(path) == 0;
}

static unsigned saves_in(unsigned seconds, bool writes) {
  unsigned count = 0;
  for (unsigned i = 0; i < seconds; i++) {
    clocks_step(&clocks, 1000, own_ms += 1000);
    clock_watch_save(&watch, &clocks, activity += writes);
    count += was_saved();
  }
  return count;
}

static void begin(void) {
  cr_assert(mkdtemp(dir));
  cr_assert_eq(saves_in(HOUR_S, false), 1);
}

static void end(void) {
  rmdir(dir);
}

TestSuite(clock_watch, .init = begin, .fini = end);

Test(clock_watch, an_idle_host_saves_every_six_hours_and_when_it_stops) {
  cr_assert_eq(saves_in(12 * HOUR_S, false), 2);
  clock_watch_close(&watch);
  cr_assert(was_saved());
}

Test(clock_watch, the_first_commit_saves_before_its_ack) {
  activity_committed();
  cr_assert(was_saved());
  activity_committed();
  cr_assert(!was_saved());
}

Test(clock_watch, writes_of_any_host_end_the_rest) {
  cr_assert_eq(saves_in(1, true), 1);
  cr_assert_eq(saves_in(90, true), 2);
  cr_assert_eq(saves_in(HOUR_S, false), 0);
}

Test(clock_watch, a_leap_and_its_end_are_saved) {
  own_ms += CLOCKS_HOUR_MS;
  cr_assert_eq(saves_in(100, false), 3);
  own_ms -= CLOCKS_HOUR_MS;
  cr_assert_eq(saves_in(HOUR_S, false), 1);
}

static void hang(void *until) {
  sem_wait(until);
}

Test(clock_watch, a_save_that_hangs_stops_no_drive) {
  sem_t returned;
  sem_init(&returned, 0, 0);
  activity_on_commit(hang, &returned);
  activity_committed();
  sem_post(&returned);
  activity_on_commit(nullptr, nullptr);
}
