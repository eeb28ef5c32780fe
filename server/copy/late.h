/* late.h: sends a kofn the versions of a key that it lacks beneath newer ones.
 *
 * It lists the source anew and goes from the newest version down, so that each one can name the
 * next newer one that the target has. */
#ifndef KOFN_SERVER_COPY_LATE_H
#define KOFN_SERVER_COPY_LATE_H

#include "server/copy/format/align.h"
#include "server/copy/history.h"
#include "server/copy/job.h"

/* The owner embeds and zeroes it. After a failure, lister.failed is set. */
struct late {
  struct lister lister;
  struct job *job;
  const struct history *target;
  const struct align *align;
  struct slice only_id;
  struct version *at; /* the version at hand */
  /* The target's id of the last version that it has. It is empty until one is met. */
  char above[JOB_ID_BYTES];
};

enum late_state {
  LATE_LISTS,   /* The job's timer will fire. */
  LATE_IN_STEP, /* A step will end in job_end_step. */
  LATE_DONE,
  LATE_STALE, /* The source has lost the version that `align` has reached. */
};

/* Returns whether this copy can put a version beneath a newer one. */
bool late_is_possible(const struct copy *copy);
/* It will send the version `only_id`, or all if that is empty. The arguments stay the caller's. */
void late_begin(struct late *l, struct job *job, const struct history *target,
                const struct align *align, struct slice only_id);
enum late_state late_advance(struct late *l);
void late_free(struct late *l);

#endif
