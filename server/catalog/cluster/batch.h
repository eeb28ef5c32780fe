/* batch.h: runs numbered steps, a bounded number of them at a time. */
#ifndef KOFN_SERVER_CATALOG_CLUSTER_BATCH_H
#define KOFN_SERVER_CATALOG_CLUSTER_BATCH_H

#include "config/base/base.h"

struct batch {
  size_t count;
  size_t first; /* The steps begin with this one and wrap around. */
  unsigned width;
  const bool *stop; /* Once it is true, no step begins, and the batch ends with ERR_SHUTDOWN. */
  /* Begins a step, which calls batch_step_ended exactly once, now or later. */
  void (*step)(struct batch *b, size_t index);
  /* Runs once, perhaps inside batch_run, and may free or reuse `b`. */
  void (*done)(struct batch *b, int err);

  /* The rest is private to batch.c, and zero at first. */
  size_t begun;
  unsigned running;
  bool filling;
  int err;
};

void batch_run(struct batch *b);
/* After ERR_CONFLICT the other steps still run. After any other error no further one begins. */
void batch_step_ended(struct batch *b, int err);

#endif
