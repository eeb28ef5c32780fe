/* kernel.h: the block functions for each width and instruction set, and the choice among them. */
#ifndef KOFN_CODEC_LANES_KERNEL_H
#define KOFN_CODEC_LANES_KERNEL_H

#include "codec/lanes/hash.h"

#define LANE_KERNELS_MAX 9

/* Word w of the state of stream s is state[w][s]. The data may have any alignment. */
struct lane_streams {
  uint32_t state[LANE_STATE_WORDS][LANE_WIDTH_MAX];
  const uint8_t *data[LANE_WIDTH_MAX];
};

struct lane_kernel {
  unsigned width;
  /* Adds `blocks` blocks to each of the first `width` streams. */
  void (*run)(struct lane_streams *streams, size_t blocks);
  bool (*supported)(void); /* NULL: always */
};

/* Returns the i-th kernel that this CPU can run, or NULL. The first has the width 1. */
const struct lane_kernel *lane_kernel_get(enum lane_kind kind, unsigned i);

struct lane_timing {
  const struct lane_kernel *kernel;
  uint64_t ns; /* for the same number of blocks in each stream */
};

struct lane_plan {
  /* For each number of streams, the kernel that takes the first of them. */
  const struct lane_kernel *first[LANE_WIDTH_MAX + 1];
  struct lane_widths widths;
};

/* Finds the fastest way to hash each number of streams. The first kernel must have the width 1. */
struct lane_plan lane_plan_of(const struct lane_timing *timings, unsigned count);
/* Returns the calibrated choice for so many streams. It may be narrower than `count`. */
const struct lane_kernel *lane_kernel_for(enum lane_kind kind, unsigned count);

#endif
