/* stall_test.c: what the times of a drive's lanes say of it. */
#include "storage/drive/store/stall.h"

#include <criterion/criterion.h>

Test(stall, a_lane_that_does_not_end_is_slow_and_then_hangs) {
  struct stall_watch w = {.name = "n1/d1", .lane_count = 3};
  cr_assert_eq(stall_of(&w, 500).busy_ms, 0);
  stall_begin(&w, 2, 1000);
  cr_assert_not(stall_of(&w, 999 + STALL_SLOW_MS).slow);
  cr_assert(stall_of(&w, 1000 + STALL_SLOW_MS).slow);
  cr_assert_not(stall_of(&w, 999 + STALL_HANGS_MS).hangs);
  const uint64_t end_ms = 1000 + STALL_HANGS_MS;
  cr_assert(stall_of(&w, end_ms).hangs);
  stall_end(&w, 2, true, end_ms);
  const struct stall after = stall_of(&w, end_ms);
  cr_assert(!after.hangs && after.slow && after.slow_jobs == 1 && after.stalled_ms == 0);
  cr_assert_not(stall_of(&w, end_ms + STALL_SLOW_SHOWN_MS).slow);
}

Test(stall, only_a_write_of_another_lane_shows_that_the_disk_moves) {
  struct stall_watch w = {.name = "n1/d1", .lane_count = 2};
  stall_begin(&w, 0, 1000);
  for (unsigned wrote = 0; wrote <= 1; wrote++) {
    stall_begin(&w, 1, 2000);
    stall_end(&w, 1, wrote, 2400);
    cr_assert_eq(stall_of(&w, 2500).stalled_ms, wrote ? 100 : 1500);
    cr_assert_eq(stall_of(&w, 2500).busy_ms, 1500);
  }
}

Test(stall, a_read_that_has_lost_its_loop_counts_like_a_job) {
  struct stall_watch w = {.name = "d", .lane_count = 1};
  struct stall_takeover reads[3];
  const uint64_t now_ms = 1000 + STALL_HANGS_MS;
  for (unsigned i = 0; i < 3; i++) stall_takeover_begin(&w, &reads[i], 1000 + i);
  stall_takeover_end(&w, &reads[1], 1100);
  cr_assert_not(stall_of(&w, 1100).slow);
  cr_assert(stall_of(&w, now_ms).hangs);
  stall_takeover_end(&w, &reads[0], now_ms);
  cr_assert_eq(stall_of(&w, now_ms).busy_ms, STALL_HANGS_MS - 2);
  stall_takeover_end(&w, &reads[2], now_ms);
  const struct stall after = stall_of(&w, now_ms);
  cr_assert(after.busy_ms == 0 && after.slow && after.slow_jobs == 2 && after.takeovers == 3);
}
