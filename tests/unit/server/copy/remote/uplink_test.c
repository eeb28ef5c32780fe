/* uplink_test.c: how many bodies are sent at once on lines of several speeds. */
#include "server/copy/remote/uplink.h"

#include <criterion/criterion.h>

#define CONNECTIONS 128

static unsigned admit_all(struct uplink *u, struct uplink_body body, uint64_t now_ms) {
  unsigned count = 0;
  for (; count < CONNECTIONS && uplink_admits(u, &body, now_ms); count++) {
    struct uplink_body one = body;
    uplink_count(u, &one, true);
  }
  return count;
}

Test(uplink, the_count_follows_the_line) {
  static const struct {
    uint64_t mbit, bytes, idle_ms;
    unsigned count;
  } rows[] = {{2, 1 << 20, 0, 8},
              {5, 1 << 20, 0, 19},
              {100, 1 << 20, 0, CONNECTIONS},
              {100, 1 << 20, 20000, 8},
              {0, 4096, 0, CONNECTIONS}};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    struct uplink u = {0};
    for (uint64_t ms = 0; ms <= 8000; ms += 250) uplink_delivered(&u, rows[i].mbit * 31250, ms);
    const unsigned count =
        admit_all(&u, (struct uplink_body){rows[i].bytes}, 8000 + rows[i].idle_ms);
    cr_expect_eq(count, rows[i].count, "row %zu: %u", i, count);
  }
}

Test(uplink, streams_hold_up_only_streams) {
  struct uplink u = {0};
  struct uplink_body stream = {1 << 30, true}, first = stream;
  uplink_count(&u, &first, true);
  uplink_count(&u, &first, true);
  cr_expect_eq(admit_all(&u, stream, 0), 7);
  cr_expect_eq(admit_all(&u, (struct uplink_body){1 << 17}, 0), 8);
  cr_expect_eq(admit_all(&u, (struct uplink_body){0}, 0), CONNECTIONS);
  uplink_count(&u, &first, false);
  cr_expect_eq(admit_all(&u, stream, 0), 1);
}
