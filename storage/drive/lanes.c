/* lanes.c: queues a drive's jobs and runs them on its threads (see lanes.h).
 *
 *   submit -> shared queue ----------------------> any reader -> done
 *          -> queue of one reader (by data_id) -> that reader -> done, or (ACCEPT, sealed) ->
 *          -> writer queue, lazy queue ---------> writer: begin, apply all, commit -> done
 *   read_here: a READ on the caller's thread, while the index is in memory
 *
 * One mutex guards all queues: it is held for a few list operations only. Stages of a chunk, its
 * DROP and its seal go to the same reader, so that they keep their order. A COMMIT waits for
 * other writes, and runs after the ACCEPTs of its batch because it may refer to one of them. */
#include "storage/drive/lanes.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>

#include "config/base/err.h"
#include "config/base/log.h"
#include "config/util/clock.h"
#include "storage/protocol/wire/wire.h"

#define LANES_READERS_MAX (STALL_LANES_MAX - 1) /* The writer is the last lane. */
#define LANES_READERS_COLD 16 /* A disk that seeks sorts so many reads into a shorter way. */
/* Chunks that are sealed side by side share the flushes of the file system's journal. */
#define LANES_READERS_ROTATING 8u
#define LANES_SEEK_US 2000
#define LANES_CROWD 32 /* So many reads ahead take a hard disk more than a second. */
#define LANES_GC_ITEMS 256
#define LANES_GC_BUSY_MS 1000 /* longest wait for an idle moment under load */
/* Each run of drive_gc is a transaction with its own syncs. A pause between runs lets more work
 * share one. */
#define LANES_GC_PAUSE_MS 100
#define LANES_INSPECT_MS 1000
#define LANES_LINGER_US_MAX 3000
#define LANES_LINGER_WRITES_MAX 16u /* Waiting for more saves CPU time but lowers the rate. */
#define LANES_LINGER_BYTES_MAX (1u << 20)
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
  struct stall_watch stall;
  atomic_uint_fast64_t cold_until_ms; /* no READ outside the lanes before this */

  pthread_mutex_t mutex;
  struct list shared;
  struct list writes;
  unsigned write_count;
  unsigned writes_awaited; /* so many wake the writer */
  struct list lazy;
  uint64_t lazy_due_ms; /* of the oldest; LANES_NEVER: none waits */
  pthread_cond_t writer_wake;
  bool stopping;     /* no more submits: readers exit when their queues are empty */
  bool readers_gone; /* the writer ends when its queues are empty */

  pthread_t writer;
  uint64_t gc_ms;      /* when garbage collection is due; writer only */
  uint64_t inspect_ms; /* the same, of the next look at the drive's files and space */
  pthread_t sweeper;
  bool sweeps;
  atomic_bool sweep_stop;
  unsigned reader_count; /* those that have a queue of their own */
  unsigned reader_threads, reader_threads_max;
  struct lane_reader readers[];
};

static uint64_t lanes_later(uint64_t now_ms, uint64_t delay_ms) {
  return delay_ms > LANES_NEVER - now_ms ? LANES_NEVER : now_ms + delay_ms;
}

static struct drive_job *job_of(struct list *link) {
  return container_of(link, struct drive_job, link);
}

static void lanes_check_failed(struct drive_lanes *l) {
  if (!drive_failed(l->drive) || atomic_exchange(&l->failed_told, true)) return;
  log_error("drive", "%s: out of service: %s", drive_identity_of(l->drive)->drive_name,
            drive_failure(l->drive));
  if (l->failed) l->failed(l->failed_arg, l->drive);
}

static void lanes_end_job(struct drive_job *job, int err) {
  if (err < 0) {
    free(job->reply->body);
    *job->reply = (struct peer_reply){.err = err};
  }
  job->done(job);
}

/* The caller holds the mutex. */
static void submit_write(struct drive_lanes *l, struct drive_job *job) {
  list_push_back(&l->writes, &job->link);
  if (++l->write_count == MAX(l->writes_awaited, 1u)) pthread_cond_signal(&l->writer_wake);
}

/* ---- readers ---- */

/* The caller holds the mutex. */
static bool reads_are_crowded(const struct drive_lanes *l) {
  unsigned count = 0;
  for (const struct list *it = l->shared.next; it != &l->shared; it = it->next)
    if (++count == LANES_CROWD) return true;
  return false;
}

/* Reading ahead for each of a crowd would make the last ones miss their deadline. The request is
 * copied because its sender may look at it meanwhile. */
static void reader_fetch_briefly(struct drive_lanes *l, struct drive_job *job) {
  struct peer_request brief = *job->req;
  brief.chunk.units_after = 0;
  drive_read(l->drive, &brief, job->reply);
  memcpy(job->req->units, brief.units, sizeof brief.units);
}

static void reader_run(struct drive_lanes *l, struct drive_job *job, bool briefly) {
  switch (job->req->verb) {
    case PEER_STAGE:
    case PEER_DROP:
      drive_stage(l->drive, job->req, job->reply);
      break;
    case PEER_REPAIR:
    case PEER_ACCEPT: {
      int err = drive_seal(l->drive, job->req);
      if (err < 0) {
        *job->reply = (struct peer_reply){.err = err};
        break;
      }
      pthread_mutex_lock(&l->mutex);
      job->lane = LANE_WRITES;
      job->queued = true;
      submit_write(l, job);
      pthread_mutex_unlock(&l->mutex);
      return;
    }
    default:
      if (briefly)
        reader_fetch_briefly(l, job);
      else
        drive_read(l->drive, job->req, job->reply);
      if (job->reply->err < 0 && drive_check_access(l->drive) < 0)
        job->reply->err = ERR_DRIVE_FAILED;
  }
  lanes_check_failed(l);
  lanes_end_job(job, 0);
}

/* Alternates between the reader's own queue and the shared one, so that neither starves. */
static struct list *reader_take(struct drive_lanes *l, struct lane_reader *r) {
  r->turn = !r->turn;
  struct list *item = list_pop_front(r->turn ? &l->shared : &r->queue);
  return item ? item : list_pop_front(r->turn ? &r->queue : &l->shared);
}

/* Returns whether this thread has read from a disk since the last call. */
static bool reader_has_read(long *blocks_seen) {
  struct rusage usage;
  if (getrusage(RUSAGE_THREAD, &usage) != 0 || usage.ru_inblock == *blocks_seen) return false;
  *blocks_seen = usage.ru_inblock;
  return true;
}

static void *reader_main(void *arg);

/* The caller holds the mutex. */
static int reader_add(struct drive_lanes *l) {
  struct lane_reader *r = &l->readers[l->reader_threads];
  int rc = pthread_create(&r->thread, NULL, reader_main, r);
  if (rc == 0) l->reader_threads++;
  return -rc;
}

static void *reader_main(void *arg) {
  struct lane_reader *r = arg;
  struct drive_lanes *l = r->lanes;
  long blocks_seen = 0;
  pthread_mutex_lock(&l->mutex);
  for (;;) {
    struct list *item = reader_take(l, r);
    if (!item && l->stopping) break;
    if (!item) {
      r->idle = true;
      pthread_cond_wait(&r->wake, &l->mutex);
      r->idle = false;
      continue;
    }
    struct drive_job *job = job_of(item);
    const unsigned lane = (unsigned)(r - l->readers);
    const bool writes = job->req->verb == PEER_STAGE;
    const bool looks_up = job->req->verb == PEER_READ;
    const bool briefly = l->rotates && job->req->verb == PEER_FETCH && reads_are_crowded(l);
    job->queued = false;
    pthread_mutex_unlock(&l->mutex);
    const uint64_t began_us = monotonic_us();
    stall_begin(&l->stall, lane, began_us / 1000);
    reader_run(l, job, briefly);
    const uint64_t now_us = monotonic_us();
    stall_end(&l->stall, lane, writes, now_us / 1000);
    const bool sought = now_us - began_us >= LANES_SEEK_US && reader_has_read(&blocks_seen);
    if (sought && looks_up) l->cold_until_ms = now_us / 1000 + LANES_COLD_MS;
    pthread_mutex_lock(&l->mutex);
    if (sought && !list_empty(&l->shared) && !l->stopping &&
        l->reader_threads < l->reader_threads_max)
      (void)reader_add(l);
  }
  pthread_mutex_unlock(&l->mutex);
  return NULL;
}

/* ---- the writer ---- */

static void writer_run(struct drive_lanes *l, struct list *jobs) {
  int err = drive_batch_begin(l->drive);
  if (err == 0) {
    list_foreach(it, jobs) drive_batch_apply(l->drive, job_of(it)->req, job_of(it)->reply);
    err = drive_batch_commit(l->drive);
    if (err == 0) err = drive_check_batch(l->drive);
    drive_stats_sample(l->drive);
  } else {
    list_foreach(it, jobs) * job_of(it)->reply = (struct peer_reply){0};
  }
  lanes_check_failed(l);
  struct drive_serial serial = drive_serial_of(l->drive);
  for (struct list *it; (it = list_pop_front(jobs));) {
    struct drive_job *job = job_of(it);
    if (job->reply->err == 0 && (peer_verb_traits(job->req->verb) & VERB_SERIAL))
      job->reply->serial = serial;
    lanes_end_job(job, err);
  }
}

static void writer_gc(struct drive_lanes *l) {
  uint64_t delay = drive_gc(l->drive, LANES_GC_ITEMS);
  if (delay > 0) delay = MAX(delay, (uint64_t)LANES_GC_PAUSE_MS); /* 0: there is more */
  l->gc_ms = lanes_later(monotonic_ms(), delay);
  lanes_check_failed(l);
}

static void writer_inspect(struct drive_lanes *l) {
  bool serves = drive_check_all(l->drive) == 0;
  drive_stats_sample(l->drive);
  if (drive_gc_is_wanted(l->drive)) l->gc_ms = 0;
  l->inspect_ms = serves ? monotonic_ms() + LANES_INSPECT_MS : LANES_NEVER;
  lanes_check_failed(l);
}

/* Takes at most one batch of waiting jobs, with the COMMITs last. */
static void writer_take(struct drive_lanes *l, struct list *jobs) {
  struct list *item;
  unsigned count = 0;
  while (count < DRIVE_BATCH_OPS_MAX && (item = list_pop_front(&l->writes))) {
    job_of(item)->queued = false;
    list_push_back(jobs, item);
    count++;
  }
  l->write_count -= count;
  if (!list_empty(&l->writes)) return; /* a COMMIT may refer to a write that still waits */
  while (count < DRIVE_BATCH_OPS_MAX && (item = list_pop_front(&l->lazy))) {
    list_push_back(jobs, item);
    count++;
  }
  if (list_empty(&l->lazy)) l->lazy_due_ms = LANES_NEVER;
}

static void writer_wait(struct drive_lanes *l, uint64_t until_ms) {
  if (until_ms == LANES_NEVER) {
    pthread_cond_wait(&l->writer_wake, &l->mutex);
    return;
  }
  struct timespec until = {.tv_sec = (time_t)(until_ms / 1000),
                           .tv_nsec = (long)(until_ms % 1000) * 1000000};
  pthread_cond_timedwait(&l->writer_wake, &l->mutex, &until);
}

/* Returns the number of waiting writes, or 0 if their bytes cost more than a transaction does. */
static unsigned writer_small_writes(struct drive_lanes *l) {
  size_t bytes = 0;
  if (l->write_count > DRIVE_BATCH_OPS_MAX) return 0;
  list_foreach(it, &l->writes) {
    const struct peer_request *req = job_of(it)->req;
    for (unsigned i = 0; i < MIN(req->unit_count, PEER_UNITS_MAX); i++) bytes += req->units[i].len;
  }
  return bytes <= LANES_LINGER_BYTES_MAX ? l->write_count : 0;
}

/* Clients that were just answered often write again at once, and would just miss the next batch.
 * The writer waits for as many new writes as it has answered, but no longer than that batch took.
 * A lone client therefore never waits. */
static void writer_linger(struct drive_lanes *l, unsigned answered, uint64_t began_us) {
  uint64_t now_us = monotonic_us();
  uint64_t until_us = now_us + MIN(now_us - began_us, (uint64_t)LANES_LINGER_US_MAX);
  struct timespec until = {.tv_sec = (time_t)(until_us / 1000000),
                           .tv_nsec = (long)(until_us % 1000000) * 1000};
  l->writes_awaited = MIN(l->write_count + answered, LANES_LINGER_WRITES_MAX);
  while (l->write_count < l->writes_awaited)
    if (pthread_cond_timedwait(&l->writer_wake, &l->mutex, &until) != 0) break;
  l->writes_awaited = 0;
}

static void *writer_main(void *arg) {
  struct drive_lanes *l = arg;
  struct list jobs;
  list_init(&jobs);
  pthread_mutex_lock(&l->mutex);
  for (;;) {
    uint64_t began_us = monotonic_us(), now = began_us / 1000;
    unsigned small = writer_small_writes(l);
    bool busy = !list_empty(&l->writes);
    if (busy || now >= l->lazy_due_ms || (l->readers_gone && !list_empty(&l->lazy)))
      writer_take(l, &jobs);
    else if (l->readers_gone)
      break;
    bool collects = now >= l->gc_ms && (!busy || now - l->gc_ms >= LANES_GC_BUSY_MS);
    if (list_empty(&jobs) && !collects && now < l->inspect_ms) {
      writer_wait(l, MIN(MIN(l->lazy_due_ms, l->gc_ms), l->inspect_ms));
      continue;
    }
    pthread_mutex_unlock(&l->mutex);
    const bool writes = !list_empty(&jobs);
    stall_begin(&l->stall, l->reader_threads_max, now);
    if (writes) {
      writer_run(l, &jobs);
      /* The batch may have left rows to drop or trash to unlink, so run drive_gc soon. */
      l->gc_ms = MIN(l->gc_ms, lanes_later(now, LANES_COMMIT_DELAY_MS));
    }
    if (collects) writer_gc(l);
    if (now >= l->inspect_ms) writer_inspect(l);
    stall_end(&l->stall, l->reader_threads_max, writes, monotonic_ms());
    pthread_mutex_lock(&l->mutex);
    if (small > 1) writer_linger(l, small, began_us);
  }
  pthread_mutex_unlock(&l->mutex);
  return NULL;
}

/* ---- submitting ---- */

static uint8_t job_lane(const struct drive_lanes *l, const struct drive_job *job) {
  struct id128 data_id = job->req->chunk.data_id;
  uint8_t verb = job->req->verb;
  if (peer_is_lazy(job->req)) return LANE_LAZY;
  if (verb != PEER_STAGE && verb != PEER_DROP && !drive_needs_seal(job->req, &data_id))
    return peer_verb_traits(verb) & VERB_WRITES ? LANE_WRITES : LANE_SHARED;
  return (uint8_t)(load_be32(data_id.bytes + 8) % l->reader_count);
}

static void reader_wake(struct lane_reader *reader) {
  reader->idle = false; /* the next job wakes another one */
  pthread_cond_signal(&reader->wake);
}

static void submit_shared(struct drive_lanes *l, struct drive_job *job) {
  list_push_back(&l->shared, &job->link);
  for (unsigned i = 0; i < l->reader_threads; i++) {
    if (!l->readers[i].idle) continue;
    reader_wake(&l->readers[i]);
    return;
  }
}

/* The caller holds the mutex. */
static void submit(struct drive_lanes *l, struct drive_job *job) {
  job->queued = true;
  switch (job->lane) {
    case LANE_WRITES:
      submit_write(l, job);
      return;
    case LANE_LAZY:
      if (list_empty(&l->lazy)) {
        l->lazy_due_ms = monotonic_ms() + LANES_COMMIT_DELAY_MS;
        if (!l->writes_awaited) pthread_cond_signal(&l->writer_wake);
      }
      list_push_back(&l->lazy, &job->link);
      return;
    case LANE_SHARED:
      submit_shared(l, job);
      return;
    default:
      list_push_back(&l->readers[job->lane].queue, &job->link);
      if (l->readers[job->lane].idle) reader_wake(&l->readers[job->lane]);
  }
}

void lanes_submit_all(struct drive_lanes *l, struct list *jobs) {
  list_foreach(it, jobs) job_of(it)->lane = job_lane(l, job_of(it));
  pthread_mutex_lock(&l->mutex);
  for (struct list *it; !l->stopping && (it = list_pop_front(jobs));) submit(l, job_of(it));
  pthread_mutex_unlock(&l->mutex);
  for (struct list *it; (it = list_pop_front(jobs));) {
    *job_of(it)->reply = (struct peer_reply){0};
    lanes_end_job(job_of(it), ERR_DRIVE_FAILED);
  }
}

void lanes_submit(struct drive_lanes *l, struct drive_job *job) {
  struct list one;
  list_init(&one);
  list_push_back(&one, &job->link);
  lanes_submit_all(l, &one);
}

bool lanes_withdraw(struct drive_lanes *l, struct drive_job *job) {
  pthread_mutex_lock(&l->mutex);
  bool taken = job->queued && job->lane != LANE_LAZY && job->req->verb != PEER_DROP &&
               job->req->verb != PEER_REPAIR;
  if (taken) {
    job->queued = false;
    list_remove(&job->link);
    if (job->lane == LANE_WRITES) l->write_count--;
  }
  pthread_mutex_unlock(&l->mutex);
  return taken;
}

struct stall lanes_stall(struct drive_lanes *l) {
  return stall_of(&l->stall, monotonic_ms());
}

struct stall_watch *lanes_stall_watch(struct drive_lanes *l) {
  return &l->stall;
}

/* ---- without a lane ---- */

#define FAULT_US_MIN 10 /* A quicker read has hardly waited for a disk. */

/* Returns the number of major page faults of this thread. */
static long faults_of_thread(void) {
  struct rusage usage;
  return getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_majflt : 0;
}

bool lanes_read_here(struct drive_lanes *l, struct peer_request *req, struct peer_reply *reply) {
  assert(req->verb == PEER_READ || req->verb == PEER_LOOK);
  static _Thread_local long faults_seen = -1; /* earlier faults did not come from the index */
  static _Thread_local unsigned reads;
  const uint64_t began_us = monotonic_us(), now = began_us / 1000;
  if (now < atomic_load_explicit(&l->cold_until_ms, memory_order_relaxed)) return false;
  drive_read(l->drive, req, reply);
  lanes_check_failed(l);
  if (reads++ % LANES_QUICK_READS_MAX && monotonic_us() - began_us < FAULT_US_MIN) return true;
  long faults = faults_of_thread();
  if (faults_seen >= 0 && faults != faults_seen)
    atomic_store_explicit(&l->cold_until_ms, now + LANES_COLD_MS, memory_order_relaxed);
  faults_seen = faults;
  return true;
}

/* ---- starting and stopping ---- */

static void *sweeper_main(void *arg) {
  struct drive_lanes *l = arg;
  struct drive_stats stats;
  int err = drive_sweep(l->drive, &l->sweep_stop);
  if (err < 0)
    log_warn("drive", "%s: files that no row names may stay until the next start: %s",
             l->stall.name, err_words(err));
  lanes_check_failed(l);
  drive_stats_get(l->drive, &stats);
  if (stats.orphans_swept > 0)
    log_info("drive", "%s: removed %llu chunk files that no row names", l->stall.name,
             (unsigned long long)stats.orphans_swept);
  return NULL;
}

static void lanes_join_readers(struct drive_lanes *l) {
  l->sweep_stop = true;
  if (l->sweeps) pthread_join(l->sweeper, NULL);
  pthread_mutex_lock(&l->mutex);
  l->stopping = true;
  const unsigned count = l->reader_threads;
  for (unsigned i = 0; i < count; i++) pthread_cond_signal(&l->readers[i].wake);
  pthread_mutex_unlock(&l->mutex);
  for (unsigned i = 0; i < count; i++) pthread_join(l->readers[i].thread, NULL);
}

static void lanes_free(struct drive_lanes *l) {
  for (unsigned i = 0; i < l->reader_threads_max; i++) pthread_cond_destroy(&l->readers[i].wake);
  pthread_cond_destroy(&l->writer_wake);
  pthread_mutex_destroy(&l->mutex);
  free(l);
}

/* Only the main thread handles stop signals, so lanes block them. Synchronous signals stay
 * unblocked, above all a SIGBUS from the index map. */
static void lanes_block_signals(sigset_t *ret_old) {
  static const int own[] = {SIGBUS, SIGSEGV, SIGFPE, SIGILL, SIGABRT};
  sigset_t set;
  sigfillset(&set);
  for (size_t i = 0; i < ARRAY_LEN(own); i++) sigdelset(&set, own[i]);
  pthread_sigmask(SIG_BLOCK, &set, ret_old);
}

static int lanes_create_threads(struct drive_lanes *l) {
  int err = 0;
  pthread_mutex_lock(&l->mutex);
  while (err == 0 && l->reader_threads < l->reader_count) err = reader_add(l);
  pthread_mutex_unlock(&l->mutex);
  if (err == 0) err = -pthread_create(&l->writer, NULL, writer_main, l);
  if (err < 0) lanes_join_readers(l);
  /* Without this thread, the next start sweeps. */
  l->sweeps = err == 0 && pthread_create(&l->sweeper, NULL, sweeper_main, l) == 0;
  return err;
}

static int lanes_start_threads(struct drive_lanes *l) {
  sigset_t old;
  lanes_block_signals(&old);
  int err = lanes_create_threads(l);
  pthread_sigmask(SIG_SETMASK, &old, NULL);
  return err;
}

int lanes_start(struct drive *d, unsigned readers, void (*failed)(void *arg, struct drive *d),
                void *arg, struct drive_lanes **ret_lanes) {
  struct drive_stats stats;
  drive_stats_get(d, &stats);
  readers = MAX(MIN(readers, LANES_READERS_MAX), stats.rotates ? LANES_READERS_ROTATING : 1u);
  const unsigned most = MAX(readers, (unsigned)LANES_READERS_COLD);
  struct drive_lanes *l = calloc(1, sizeof *l + most * sizeof l->readers[0]);
  if (!l) return -ENOMEM;
  pthread_condattr_t monotonic;
  pthread_condattr_init(&monotonic);
  pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
  pthread_cond_init(&l->writer_wake, &monotonic);
  pthread_condattr_destroy(&monotonic);
  pthread_mutex_init(&l->mutex, NULL);
  list_init(&l->shared);
  list_init(&l->writes);
  list_init(&l->lazy);
  l->lazy_due_ms = LANES_NEVER;
  l->inspect_ms = monotonic_ms() + LANES_INSPECT_MS;
  l->drive = d;
  l->rotates = stats.rotates;
  l->failed = failed;
  l->failed_arg = arg;
  l->reader_count = readers;
  l->stall.name = drive_identity_of(d)->drive_name;
  l->reader_threads_max = most;
  l->stall.lane_count = most + 1;
  for (unsigned i = 0; i < most; i++) {
    l->readers[i].lanes = l;
    list_init(&l->readers[i].queue);
    pthread_cond_init(&l->readers[i].wake, NULL);
  }
  int err = lanes_start_threads(l);
  if (err < 0) {
    lanes_free(l);
    return err;
  }
  *ret_lanes = l;
  return 0;
}

void lanes_retire(struct drive_lanes *l, const char *why) {
  if (l->readers_gone) return;
  lanes_join_readers(l);
  pthread_mutex_lock(&l->mutex);
  l->readers_gone = true;
  pthread_cond_signal(&l->writer_wake);
  pthread_mutex_unlock(&l->mutex);
  pthread_join(l->writer, NULL);
  drive_finish(l->drive);
  lanes_check_failed(l);
  atomic_store(&l->failed_told, true);
  drive_retire(l->drive, why);
}

void lanes_stop(struct drive_lanes *l) {
  if (!l) return;
  lanes_retire(l, "");
  drive_close(l->drive);
  lanes_free(l);
}

struct drive *lanes_drive(struct drive_lanes *l) {
  return l->drive;
}
