/* calibrate.c: times the kernels, and chooses among them (see kernel.h). */
#include <stdlib.h>

#include "codec/lanes/kernel.h"

#define CALIBRATE_BLOCKS 32
/* The median round counts. The best one depends on when the core's other thread paused. */
#define CALIBRATE_ROUNDS 13
/* A batch delays its streams and takes them off other cores, so it must save this much. */
#define BATCH_SAVES_PERCENT 15

static struct lane_plan plans[LANE_KINDS];

struct lane_plan lane_plan_of(const struct lane_timing *timings, unsigned count) {
  struct lane_plan plan = {.widths = {1, 1}};
  uint64_t ns[LANE_WIDTH_MAX + 1] = {0};
  for (unsigned n = 1; n <= LANE_WIDTH_MAX; n++) {
    ns[n] = UINT64_MAX;
    for (const struct lane_timing *t = timings; t < timings + count; t++) {
      const uint64_t total = t->ns + ns[n - MIN(n, t->kernel->width)];
      if (total >= ns[n]) continue;
      ns[n] = total;
      plan.first[n] = t->kernel;
    }
    if (100 * ns[n] >= (100 - BATCH_SAVES_PERCENT) * ns[1] * n) continue;
    if (plan.widths.least == 1) plan.widths.least = n;
    if (ns[n] * plan.widths.most < ns[plan.widths.most] * n) plan.widths.most = n;
  }
  return plan;
}

static int ns_compare(const void *a, const void *b) {
  const uint64_t *x = a, *y = b;
  return (*x > *y) - (*x < *y);
}

static struct lane_plan plan_measure(enum lane_kind kind, uint64_t (*now_ns)(void)) {
  static const uint8_t bytes[CALIBRATE_BLOCKS * LANE_BLOCK_BYTES];
  struct lane_timing timings[LANE_KERNELS_MAX];
  uint64_t ns[LANE_KERNELS_MAX][CALIBRATE_ROUNDS];
  struct lane_streams streams = {0};
  unsigned count = 0;
  for (unsigned s = 0; s < LANE_WIDTH_MAX; s++) streams.data[s] = bytes;
  for (; lane_kernel_get(kind, count); count++)
    timings[count].kernel = lane_kernel_get(kind, count);
  for (unsigned round = 0; round < CALIBRATE_ROUNDS; round++) {
    for (unsigned i = 0; i < count; i++) {
      const uint64_t begin_ns = now_ns();
      timings[i].kernel->run(&streams, CALIBRATE_BLOCKS);
      ns[i][round] = now_ns() - begin_ns;
    }
  }
  for (unsigned i = 0; i < count; i++) {
    qsort(ns[i], CALIBRATE_ROUNDS, sizeof ns[i][0], ns_compare);
    timings[i].ns = ns[i][CALIBRATE_ROUNDS / 2];
  }
  return lane_plan_of(timings, count);
}

void lane_calibrate(uint64_t (*now_ns)(void)) {
  for (enum lane_kind kind = 0; kind < LANE_KINDS; kind++) plans[kind] = plan_measure(kind, now_ns);
}

const struct lane_kernel *lane_kernel_for(enum lane_kind kind, unsigned count) {
  return plans[kind].first[count] ? plans[kind].first[count] : lane_kernel_get(kind, 0);
}

struct lane_widths lane_widths_of(enum lane_kind kind) {
  return plans[kind].first[1] ? plans[kind].widths : (struct lane_widths){1, 1};
}
