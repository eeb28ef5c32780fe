/* lanes_state.h: what lanes.c and lanes_writer.c share. */
#ifndef KOFN_STORAGE_DRIVE_LANES_STATE_H
#define KOFN_STORAGE_DRIVE_LANES_STATE_H

#include <pthread.h>

#include "storage/drive/lanes.h"
#include "storage/drive/latches.h"

#define LANES_READERS_MAX (STALL_LANES_MAX - 1) /* The writer is the last lane. */
#define LANES_INSPECT_MS 1000
#define LANES_NEVER UINT64_MAX

/* drive_job.lane: the index of a reader, or one of these. */
enum { LANE_SHARED = LANES_READERS_MAX, LANE_WRITES, LANE_LAZY };

struct lane_reader {
  struct drive_lanes *lanes;
  pthread_t thread;
  pthread_cond_t wake;
  struct list queue;
  bool idle, turn; /* turn: the shared queue is asked first next time */
};

struct drive_lanes {
  struct drive *drive;
  void (*failed)(void *arg, struct drive *d);
  void *failed_arg;
  atomic_bool failed_told;
  bool rotates;
  struct latches latches;
  struct stall_watch stall;
  atomic_uint_fast64_t cold_until_ms; /* no READ outside the lanes before this */

  pthread_mutex_t mutex;
  struct list shared;
  struct list writes;
  unsigned write_count;
  unsigned writes_awaited; /* so many wake the writer */
  unsigned chunks_coming;  /* jobs with has_chunk that have not reached the writer */
  uint64_t unanswered_ms;  /* since when writes have waited for a batch; hard disks only */
  unsigned clients;        /* their jobs at the readers, and 1 for `writer_has_client` */
  bool writer_has_client;  /* in its batch or in its queue */
  uint64_t clients_counted_us;
  struct list lazy;
  bool gc_is_wanted;    /* by another thread than the writer */
  uint64_t lazy_due_ms; /* of the oldest; LANES_NEVER: none waits */
  pthread_cond_t writer_wake;
  bool stopping;     /* no more submits: readers exit when their queues are empty */
  bool readers_gone; /* the writer ends when its queues are empty */

  pthread_t writer;
  uint64_t gc_ms;           /* when garbage collection is due; writer only */
  uint64_t inspect_ms;      /* the same, of the next look at the drive's files and space */
  unsigned chunks_expected; /* those of the last batch and those that missed it; writer only */
  uint64_t chunks_answered_ms;
  uint64_t chunk_batch_us; /* the duration of the last batch with chunks, or 0; writer only */
  pthread_t sweeper;
  bool sweeps;
  atomic_bool sweep_stop;
  unsigned reader_count; /* those that have a queue of their own */
  unsigned reader_threads, reader_threads_max;
  struct lane_reader readers[];
};

static inline struct drive_job *job_of(struct list *link) {
  return container_of(link, struct drive_job, link);
}

static inline size_t request_bytes(const struct peer_request *req) {
  size_t bytes = 0;
  for (unsigned i = 0; i < MIN(req->unit_count, PEER_UNITS_MAX); i++) bytes += req->units[i].len;
  return bytes;
}

/* Adds the time of `clients` to the drive's count, and changes it. The caller holds the mutex. */
void lanes_count_clients(struct drive_lanes *l, int change);
void lanes_count_writer(struct drive_lanes *l, bool has_client);
void lanes_check_failed(struct drive_lanes *l);
void lanes_end_job(struct drive_job *job, int err);
void *lanes_writer_main(void *arg);

#endif
