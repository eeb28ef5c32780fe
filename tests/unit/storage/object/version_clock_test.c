/* version_clock_test.c: the version clock advances, jumps ahead, and never runs away. */
#include "storage/object/version_clock.h"

#include <criterion/criterion.h>

Test(version_clock, advances_from_the_highest_that_it_has_heard) {
  struct version_clock c = {0};
  cr_assert_eq(version_clock_advance(&c, 100, 5001), 5000);
  cr_assert_eq(version_clock_advance(&c, 150, 0), 5050);
  cr_assert_eq(version_clock_advance(&c, 160, 3000), 5060);
  cr_assert_eq(version_clock_advance(&c, 170, 9001), 9000);
}

Test(version_clock, ignores_a_sentinel) {
  struct version_clock c = {0};
  cr_assert_eq(version_clock_advance(&c, 100, UINT64_MAX >> 16), 100);
  cr_assert_eq(version_clock_advance(&c, 100, UINT64_MAX), 100);
}

/* Their monotonic clocks tick half a millisecond apart, and messages take no time. */
Test(version_clock, two_hosts_do_not_push_each_other) {
  struct version_clock a = {0}, b = {0};
  uint64_t told_ms = 1000000;
  for (uint64_t half_ms = 0; half_ms <= 2000; half_ms++) {
    told_ms = version_clock_advance(&a, half_ms / 2, told_ms);
    told_ms = version_clock_advance(&b, (half_ms + 1) / 2, told_ms);
    told_ms = version_clock_advance(&a, half_ms / 2, told_ms);
  }
  cr_assert_eq(told_ms, 1000000 - 1 + 1000);
}
