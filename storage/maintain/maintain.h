/* maintain.h: the background work that brings protection back (docs/repair.md).
 *
 * One loop of each host runs it, for the drives of that host alone. Every few seconds it takes a
 * census of all drives, and starts what is due for each of its own:
 *
 *   rejoin  a drive that lost something copies all rows before it votes again
 *   arrive  a drive copies the rows of the slots that a wave gives it
 *   shed    a drive drops the rows of the slots that it has given away
 *   heal    the drive gets the rows and chunks for which a queue names it
 *   scrub   the drive reads its chunks again, and compares its rows with the other holders
 *   purge   the holders drop the tombstones, marks and ends that nothing needs any more
 *
 * All progress is stored on the drives, so the work goes on after any crash. */
#ifndef KOFN_STORAGE_MAINTAIN_MAINTAIN_H
#define KOFN_STORAGE_MAINTAIN_MAINTAIN_H

#include "storage/maintain/state/poll.h"

struct repair_options {
  uint64_t bandwidth; /* bytes a second for heal and scrub, BANDWIDTH_AUTO, or 0 to pause both */
  uint64_t scrub_every_ms; /* 0: only when asked or owed */
  /* Gateways get this long to hear of a new epoch. One that has not fails a request and learns. */
  uint64_t epoch_grace_ms;
  uint64_t wave_grace_ms;   /* the same for a wave, which hosts tell each other at once */
  uint64_t bucket_grace_ms; /* the same for the pause of a bucket, which gateways cache */
  uint64_t wave_rows; /* A wave gives a drive about so many rows, or a sixteenth of the giver's. */
  uint64_t replace_after_ms; /* 0: the slots of an absent drive stay */
};

struct repair;

_must_check_ int repair_start(struct object_layer *o, const struct repair_options *options,
                              struct repair **ret_repair);
/* Takes the next census now, because something has changed. */
void repair_wake(struct repair *r);
/* Returns the bandwidth that holds now. */
uint64_t repair_bandwidth(const struct repair *r);
/* Ends the work, frees `r` and calls cb, later. */
void repair_stop(struct repair *r, void (*cb)(void *arg), void *arg);

#endif
