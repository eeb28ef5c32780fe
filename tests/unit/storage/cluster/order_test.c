/* order_test.c: an order to replace a drive lasts for a day, whatever its date says. */
#include <criterion/criterion.h>

#include "storage/cluster/impl.h"
#include "storage/loop/wall_clock.h"

Test(order, one_that_is_dated_ahead_ends_after_a_day) {
  const uint64_t date_ms = wall_clock_ms() + 400 * CLOCKS_DAY_MS, start_ms = 3 * CLOCKS_DAY_MS;
  struct incarnation t = {.ordered_ms = date_ms, .order = ORDER_FORCE};
  struct order_watch watch = {0};
  cr_assert(!incarnation_expire_order(&t, &watch, start_ms));
  cr_assert(!incarnation_expire_order(&t, &watch, start_ms + CLOCKS_DAY_MS - 1));
  cr_assert(incarnation_is_ordered(&t));
  cr_assert(incarnation_expire_order(&t, &watch, start_ms + CLOCKS_DAY_MS));
  cr_assert(!incarnation_is_ordered(&t) && t.ordered_ms > date_ms);

  t = (struct incarnation){.ordered_ms = t.ordered_ms + 1, .order = ORDER_REPLACE};
  cr_assert(!incarnation_expire_order(&t, &watch, start_ms + 2 * CLOCKS_DAY_MS), "a new order");
}
