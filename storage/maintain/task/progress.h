/* progress.h: watches whether the tasks of a host advance, and how fast its heal is.
 *
 * A task stands still while it has work and its position stays the same. That time does not count
 * while repair is paused, except for an overdue scrub. Nor does it while the task runs and the host
 * reads or waits for its pace, unless several runs have already ended at this position. */
#ifndef KOFN_STORAGE_MAINTAIN_TASK_PROGRESS_H
#define KOFN_STORAGE_MAINTAIN_TASK_PROGRESS_H

#include "storage/protocol/wire/work_report.h"

struct runner;

struct standstill {
  uint64_t position, runs_ended; /* of the task, when it last advanced */
  uint64_t ms;
};

struct progress {
  uint64_t unfinished_bytes;                    /* A heal subtracts its own when it ends. */
  uint64_t observed_ms, spent_bytes, bandwidth; /* at the last poll */
  /* The rate is measured from `older` on, which covers at least the later half of the heal. */
  bool measuring;
  uint64_t began_ms;
  struct heal_amount healed;
  struct progress_sample {
    uint64_t ms, spent_bytes;
    struct heal_amount healed;
  } older, newer;
};

/* The runner calls this after each poll. */
void progress_observe(struct runner *r);
void progress_note(struct runner *r, struct heal_amount healed);
/* Notes bytes of an object that is still queued, and adds them to that heal's own count. */
void progress_note_bytes(struct runner *r, uint64_t *unfinished_bytes, uint64_t bytes);
/* Discards the rate, if its measurement has begun at this time or later. */
void progress_forget_since(struct runner *r, uint64_t ms);
struct work_report progress_report(const struct runner *r);

#endif
