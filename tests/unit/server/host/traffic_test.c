/* traffic_test.c: the traffic rings of several hosts, in virtual time. */
#include "server/host/traffic.h"

#include <criterion/criterion.h>

#include "config/base/err.h"

#define MINUTE UINT64_C(60000)
#define HOUR (60 * MINUTE)
#define LAST 287

static uint64_t now_ms;
static struct node {
  struct traffic *traffic;
  struct traffic_counts totals;
  bool frozen;
} nodes[128];
static unsigned node_count;
static struct traffic_point points[LAST + 1];

/* Each machine was booted at another time. */
static uint64_t clock_of(unsigned n) {
  return now_ms + n * UINT64_C(7777777);
}

static void start(unsigned n, int64_t clock_error_ms) {
  const uint64_t wall_ms = 500000 * HOUR + now_ms + (uint64_t)clock_error_ms;
  traffic_free(nodes[n].traffic);
  nodes[n] = (struct node){traffic_new(clock_of(n), wall_ms)};
  node_count = MAX(node_count, n + 1);
}

/* Each host serves `rate` requests of 1 GiB per second. */
static void run(uint64_t span_ms, uint64_t rate) {
  for (const uint64_t end_ms = now_ms + span_ms; now_ms < end_ms; now_ms += 1000) {
    for (unsigned n = 0; n < node_count; n++) {
      if (nodes[n].frozen) continue;
      nodes[n].totals.requests[3] += rate;
      nodes[n].totals.bytes_out += rate << 30;
      traffic_record(nodes[n].traffic, clock_of(n), &nodes[n].totals);
    }
  }
}

static void ask(enum traffic_range range) {
  _cleanup_(byte_writer_free) struct byte_writer request = {.max = 64};
  memset(points, 0, sizeof points);
  traffic_request(nodes[0].traffic, clock_of(0), range, &request);
  for (unsigned n = 0; n < node_count; n++) {
    _cleanup_(byte_writer_free) struct byte_writer reply = {.max = 32 << 10};
    struct byte_reader r = byte_reader_of(slice_of(request.data, request.len));
    cr_assert_eq(traffic_answer(nodes[n].traffic, clock_of(n), &r, &reply), 0);
    cr_assert_eq(traffic_merge(slice_of(reply.data, reply.len - 1), range, points), ERR_INVALID);
    cr_assert_eq(traffic_merge(slice_of(reply.data, reply.len), range, points), 0);
  }
}

static void expect(unsigned first, unsigned last, unsigned hosts, uint64_t requests) {
  for (unsigned i = first; i <= last; i++) {
    cr_assert_eq(points[i].known, hosts || requests, "point %u", i);
    cr_assert_eq(points[i].hosts, hosts, "point %u", i);
    cr_assert_eq(traffic_request_count(&points[i].sum), requests, "point %u", i);
    cr_assert_eq(points[i].sum.bytes_out, requests << 30, "point %u", i);
  }
}

Test(traffic, keeps_the_last_day_of_ten) {
  start(0, 0);
  run(239 * HOUR, 100000); /* The totals pass 32 bits. */
  run(HOUR + MINUTE, 2);
  ask(TRAFFIC_DAY);
  expect(0, LAST - 13, 1, 30000000);
  expect(LAST - 12, LAST - 1, 1, 600);
  expect(LAST, LAST, 1, 120);
  ask(TRAFFIC_LIVE);
  expect(0, 58, 1, 10);
  expect(59, 59, 1, 0);
}

Test(traffic, a_restarted_host_is_missing_and_an_idle_one_is_not) {
  start(0, 0);
  start(1, 0);
  run(12 * MINUTE, 1);
  start(1, 0);
  run(3 * MINUTE, 1);
  run(MINUTE, 0);
  ask(TRAFFIC_DAY);
  expect(0, LAST - 4, 0, 0);
  expect(LAST - 2, LAST - 2, 1, 300);
  expect(LAST - 1, LAST - 1, 1, 300 + 180);
  expect(LAST, LAST, 2, 0);
}

Test(traffic, a_pause_does_not_show_the_day_before) {
  start(0, 0);
  run(30 * HOUR + MINUTE, 1);
  nodes[0].frozen = true;
  run(HOUR, 1);
  for (uint64_t requests = 0; requests <= 60; requests += 60) {
    ask(TRAFFIC_DAY);
    expect(0, LAST - 13, 1, 300);
    expect(LAST - 12, LAST - 12, 0, 60);
    expect(LAST - 11, LAST - 1, 0, 0);
    expect(LAST, LAST, 0, requests);
    nodes[0].frozen = false;
    run(MINUTE, 1);
  }
}

Test(traffic, hosts_with_wrong_clocks_agree_on_the_time_of_a_burst) {
  for (unsigned n = 0; n < 128; n++) start(n, (n % 2 ? -1 : 1) * (int64_t)(n * (HOUR + 1000)));
  run(HOUR + 150000, 0);
  run(1000, 1);
  run(24 * HOUR - 451000, 0);
  for (unsigned minute = 0; minute < 5; minute++, run(MINUTE, 0)) {
    ask(TRAFFIC_DAY);
    expect(0, 0, 128, 128);
    expect(1, LAST, 128, 0);
  }
}

Test(traffic, refuses_malformed_requests) {
  const struct slice bad[] = {SLICE_LIT("\0"), SLICE_LIT("\2\0\0\0\0"), SLICE_LIT("\1\0\1\0\0")};
  start(0, 0);
  for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
    struct byte_reader r = byte_reader_of(bad[i]);
    cr_assert_eq(traffic_answer(nodes[0].traffic, 0, &r, &(struct byte_writer){0}), ERR_INVALID);
  }
}

Test(traffic, quantiles) {
  const struct traffic_counts c = {.requests = {[3] = 80, [9] = 10, [HISTOGRAM_BUCKETS - 1] = 10}};
  cr_assert_float_eq(traffic_quantile_ms(&c, 0.4), 0.75, 1e-9);
  cr_assert_float_eq(traffic_quantile_ms(&c, 0.85), 75, 1e-9);
  cr_assert_float_eq(traffic_quantile_ms(&c, 0.99), 60000, 1e-9);
}
