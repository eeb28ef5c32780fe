/* between_test.c: there is room for many versions between two, in whatever order they come. */
#include "storage/object/put/between.h"

#include <criterion/criterion.h>

#define COUNT 3000
#define DATE_MS UINT64_C(1700000000000)

/* Fills a gap of one millisecond. The versions come in steps of `stride`, `apart_ms` dates them. */
static void fill(unsigned count, unsigned first, unsigned stride, unsigned apart_ms) {
  static struct dated_version all[COUNT + 2];
  memset(all, 0, sizeof all);
  all[0].ver = (struct version){DATE_MS << VERSION_HLC_SHIFT, 77}; /* a mark, which has no date */
  all[count + 1] = (struct dated_version){{(DATE_MS + 1) << VERSION_HLC_SHIFT, 5},
                                          DATE_MS + (uint64_t)(count + 1) * apart_ms};
  for (unsigned n = 0; n < count; n++) {
    const unsigned at = 1 + (first + n * stride) % count;
    unsigned lower = at, upper = at;
    while (version_is_zero(&all[lower].ver)) lower--;
    while (version_is_zero(&all[upper].ver)) upper++;
    all[at].mtime_ms = DATE_MS + (uint64_t)at * apart_ms;
    cr_assert(version_between(&all[lower], &all[upper], all[at].mtime_ms,
                              n * UINT64_C(0x9e3779b97f4a7c15), &all[at].ver),
              "no room for number %u", n);
    cr_assert_lt(version_cmp(&all[lower].ver, &all[at].ver), 0);
    cr_assert_lt(version_cmp(&all[at].ver, &all[upper].ver), 0);
  }
}

Test(between, oldest_first_newest_first_and_mixed) {
  for (unsigned apart_ms = 1; apart_ms <= 1000000; apart_ms *= 1000) {
    fill(COUNT, 0, 1, apart_ms);
    fill(COUNT, COUNT - 1, COUNT - 1, apart_ms);
    fill(COUNT, 0, 1237, apart_ms);
  }
}

Test(between, many_of_one_date_in_the_order_of_the_copier) {
  fill(COUNT, COUNT - 1, COUNT - 1, 0);
}

Test(between, any_dates_will_do_but_not_any_gap) {
  const struct dated_version none = {.mtime_ms = 0}, upper = {{9, 1u << 20}, 5};
  struct version ver;
  cr_assert(version_between(&none, &upper, UINT64_MAX, UINT64_MAX, &ver));
  cr_assert(version_between(&none, &(struct dated_version){upper.ver, UINT64_MAX}, 0, 1, &ver));
  cr_assert_geq(ver.hlc, 1);
  cr_assert_not(
      version_between(&(struct dated_version){{9, (1u << 20) - 9}, 0}, &upper, 1, 0, &ver));
  cr_assert_not(version_between(&(struct dated_version){{10, 0}, 0}, &upper, 1, 0, &ver));
}
