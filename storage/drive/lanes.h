/* lanes.h: the threads of one drive: one writer, which commits in groups, and several readers. Each
 * drive has its own lanes, so a stuck disk does not block the others.
 *
 * More readers start, up to 16, when reads queue behind one that has waited for the disk. Cached
 * reads then pass cold ones. One more thread runs drive_sweep, and ends.
 *
 * A job's verb selects its lane. Reads and stages go to the readers, and the stages of one chunk
 * keep their order. A reader seals or appends an ACCEPT's chunk, and the writer then commits it.
 * PROMISE, DISCARD and BUCKET go to the writer. COMMIT joins the writer's next batch, at most 100
 * ms later unless a hard disk is waiting for chunks (lanes_writer.c). `done` runs on a lane thread,
 * exactly once per job, and must be quick.
 *
 * Waking a thread costs several times as much as a READ of cached pages, so lanes_read_here runs
 * such a READ on the caller's thread, which a cold page can block. */
#ifndef KOFN_STORAGE_DRIVE_LANES_H
#define KOFN_STORAGE_DRIVE_LANES_H

#include "config/base/list.h"
#include "storage/drive/drive.h"
#include "storage/drive/store/stall.h"

#define LANES_COMMIT_DELAY_MS 100
/* With so many readers, they append an SSD's large entries. That costs a PUT up to a tenth more CPU
 * time, so it pays only on a host that has the CPUs to keep a writer busy. */
#define LANES_APPEND_READERS 4u
#define LANES_APPEND_CPUS 8u

struct drive_job {
  struct peer_request *req; /* owned by the submitter; must live until done */
  struct peer_reply *reply;
  void (*done)(struct drive_job *job);
  struct list link;
  struct pending_entry *entry; /* This and the rest are private to the lanes. */
  uint8_t lane;
  bool queued;
  bool has_chunk; /* a reader seals or appends its chunk before the writer gets it */
};

struct drive_lanes;

/* Starts the threads and takes ownership of the drive, which lanes_stop closes. `failed` runs once,
 * on a lane thread, if the drive leaves service. */
_must_check_ int lanes_start(struct drive *d, unsigned readers,
                             void (*failed)(void *arg, struct drive *d), void *arg,
                             struct drive_lanes **ret_lanes);
/* Any thread may submit a job. A failed drive answers ERR_DRIVE_FAILED. */
void lanes_submit(struct drive_lanes *lanes, struct drive_job *job);
/* Submits all jobs of a list (linked by `link`) and empties it. Wakes each thread at most once. */
void lanes_submit_all(struct drive_lanes *lanes, struct list *jobs);
/* Takes back a job that no lane has begun, so that its `done` never runs. Returns false if it is
 * too late, and for a COMMIT, DROP or REPAIR, which must run. */
_must_check_ bool lanes_withdraw(struct drive_lanes *lanes, struct drive_job *job);
/* Calls drive_doubt, and has the writer record a loss at once. */
bool lanes_doubt(struct drive_lanes *lanes, struct drive_serial heard);
/* Applies req->latch at once, on any thread (latches.h). */
struct latch_reply lanes_latch(struct drive_lanes *lanes, const struct peer_request *req);
/* Any thread may ask. This never waits for the disk. */
struct stall lanes_stall(struct drive_lanes *lanes);
struct stall_watch *lanes_stall_watch(struct drive_lanes *lanes); /* its clock is CLOCK_MONOTONIC */
/* lanes_read_here runs a READ on the calling thread and fills the reply as a lane would. After a
 * READ has waited for the disk (a major page fault), the call does nothing and returns false for
 * LANES_COLD_MS. Call it only while the lanes respond, so that a hung drive blocks the caller at
 * most once. */
#define LANES_COLD_MS 1000
#define LANES_QUICK_READS_MAX 16 /* It counts the faults after a slow READ, or after so many. */
_must_check_ bool lanes_read_here(struct drive_lanes *lanes, struct peer_request *req,
                                  struct peer_reply *reply);
/* Finishes what was submitted (lazy commits too), joins the threads, closes the drive. */
void lanes_stop(struct drive_lanes *lanes);
/* Does the same, but keeps the structs until lanes_stop. Later jobs get ERR_DRIVE_FAILED. */
void lanes_retire(struct drive_lanes *lanes, const char *why);
struct drive *lanes_drive(struct drive_lanes *lanes);

#endif
