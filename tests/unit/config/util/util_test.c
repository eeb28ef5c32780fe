/* util_test.c: the back-off at its limits, and sizes and times as text. */
#include <criterion/criterion.h>

#include "config/util/backoff.h"
#include "config/util/format.h"

Test(backoff, doubles_up_to_its_limit_without_overflow) {
  uint64_t expected_ms = 50;
  for (unsigned retries = 0; retries < 200; retries++) {
    cr_assert_eq(backoff_ms(50, 1000, retries), expected_ms);
    expected_ms = expected_ms > 500 ? 1000 : 2 * expected_ms;
  }
  cr_assert_eq(backoff_ms(250, 100, 0), 100);
  cr_assert(backoff_jitter(100, 50) == 100 && backoff_jitter(100, 51) == 50);
  cr_assert_eq(backoff_jitter(0, 7), 0);
}

static void check(struct words words, const char *expected) {
  cr_assert_str_eq(words.text, expected);
}

Test(format, sizes_and_times) {
  check(bytes_words(1023), "1023 B");
  check(bytes_words(3LL << 29), "1.5 GiB");
  check(time_iso(1700000000999), "2023-11-14T22:13:20Z");
  check(time_iso_ms(1700000000007), "2023-11-14T22:13:20.007Z");
}
