/* pump.h: streams a range of the version at hand into a PUT, or into checksums.
 *
 *   GET -> a ring of 1 MiB -> the PUT's body, or a CPU thread
 *
 * A GET that is cut short goes on where it was. A PUT that fails begins again with the range. Only
 * PUMPS_MAX pumps of a copy run at once, and the others wait. */
#ifndef KOFN_SERVER_COPY_PUMP_H
#define KOFN_SERVER_COPY_PUMP_H

#include "server/copy/job.h"

#define PUMPS_MAX 16
#define PUMP_SUMS_MAX 3

/* The owner embeds and zeroes it, and fills in the first paragraph before each start. */
struct pump {
  struct job *job;
  enum side side;
  uint64_t offset, length;
  struct checksum *sums[PUMP_SUMS_MAX]; /* If there is none, the owner has prepared `put`. */
  struct ask put;
  void (*done)(struct pump *p); /* runs exactly once, later */

  const struct ask *failed; /* the result: NULL, or the request that has failed */
  bool changed;             /* The GET has not brought the range of the version. */

  struct ask get;
  struct waiter waiter;
  struct env_work work;
  struct env_timer timer;
  uint8_t *ring;
  size_t ring_bytes;
  uint64_t asked, taken, given, taken_before, summing;
  unsigned tries, get_tries;
  bool head_is_good, put_started, over, again;
};

void pump_start(struct pump *p);
/* Is job_outcome for one that has failed. */
enum outcome pump_judge(struct pump *p);
/* Frees the answers of one that is not running. */
void pump_free(struct pump *p);

#endif
