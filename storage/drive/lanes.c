/* lanes.c: queues a drive's jobs and runs them on its threads (see lanes.h).
 *
 *   submit -> shared queue ----------------------> any reader -> done, or (ACCEPT, appended) ->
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
#include "storage/drive/chunk/pending_entry.h"
#include "storage/drive/internal.h"
#include "storage/drive/lanes_state.h"
#include "storage/protocol/wire/wire.h"

#define LANES_READERS_COLD 16 /* A disk that seeks sorts so many reads into a shorter way. */
/* Chunks that are sealed side by side share the flushes of the file system's journal. */
#define LANES_READERS_ROTATING 8u
#define LANES_SEEK_US 2000
#define LANES_CROWD 32 /* So many reads ahead take a hard disk more than a second. */

/* The caller holds the mutex. */
static void submit_write(struct drive_lanes *l, struct drive_job *job) {
  list_push_back(&l->writes, &job->link);
  if (request_is_of_client(job->req)) lanes_count_writer(l, true);
  if (++l->write_count == MAX(l->writes_awaited, 1u)) pthread_cond_signal(&l->writer_wake);
}

void lanes_count_clients(struct drive_lanes *l, int change) {
  if (!l->clients && !change) return;
  const uint64_t now_us = monotonic_us();
  l->drive->stats.client_us += l->clients * (now_us - l->clients_counted_us);
  l->clients_counted_us = now_us;
  l->clients += (unsigned)change;
}

void lanes_count_writer(struct drive_lanes *l, bool has_client) {
  if (has_client != l->writer_has_client) lanes_count_clients(l, has_client ? 1 : -1);
  l->writer_has_client = has_client;
}

/* ---- readers ---- */

/* The caller holds the mutex. */
static bool reads_are_crowded(const struct drive_lanes *l) {
  unsigned count = 0;
  for (const struct list *it = l->shared.next; it != &l->shared; it = it->next)
    if (++count == LANES_CROWD) return true;
  return false;
}

/* Reading ahead for each of a crowd would make the last ones miss their deadline. Repair limits
 * its own bytes. The request is copied because its sender may look at it meanwhile. */
static void reader_fetch_briefly(struct drive_lanes *l, struct drive_job *job) {
  struct peer_request brief = *job->req;
  brief.chunk.units_after = 0;
  *job->reply = (struct peer_reply){0};
  if (!drive_is_hint(job->req)) drive_read(l->drive, &brief, job->reply);
  memcpy(job->req->units, brief.units, sizeof brief.units);
}

/* Seals or appends the job's chunk. Unless that fails, the job then belongs to the writer. */
static int reader_prepare(struct drive_lanes *l, struct drive_job *job) {
  if (job->req->unit_count > 0) job->entry = drive_append(l->drive, job->req);
  int err = drive_seal(l->drive, job->req);
  pthread_mutex_lock(&l->mutex);
  l->chunks_coming--;
  if (err == 0) {
    job->lane = LANE_WRITES;
    job->queued = true;
    submit_write(l, job);
  }
  pthread_mutex_unlock(&l->mutex);
  return err;
}

static void reader_run(struct drive_lanes *l, struct drive_job *job, bool briefly) {
  switch (job->req->verb) {
    case PEER_STAGE:
    case PEER_DROP:
      drive_stage(l->drive, job->req, job->reply);
      break;
    case PEER_REPAIR:
    case PEER_ACCEPT: {
      int err = reader_prepare(l, job);
      if (err == 0) return;
      *job->reply = (struct peer_reply){.err = err};
      break;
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
  int rc = pthread_create(&r->thread, nullptr, reader_main, r);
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
    const bool of_client = request_is_of_client(job->req);
    const bool looks_up = job->req->verb == PEER_READ;
    const bool briefly =
        l->rotates && of_client && job->req->verb == PEER_FETCH && reads_are_crowded(l);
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
    lanes_count_clients(l, -of_client);
    if (sought && !list_empty(&l->shared) && !l->stopping &&
        l->reader_threads < l->reader_threads_max)
      (void)reader_add(l);
  }
  pthread_mutex_unlock(&l->mutex);
  return nullptr;
}

/* ---- submitting ---- */

/* Small entries are cheaper on the writer, which gathers them. It keeps up with a hard disk. */
static bool job_appends(const struct drive_lanes *l, const struct peer_request *req) {
  return req->verb == PEER_ACCEPT && req->to_segment && !l->rotates &&
         l->reader_count >= LANES_APPEND_READERS && request_bytes(req) >= STORE_DIRECT_BYTES_MIN;
}

static uint8_t job_lane(const struct drive_lanes *l, const struct drive_job *job) {
  struct id128 data_id = job->req->chunk.data_id;
  uint8_t verb = job->req->verb;
  if (peer_is_lazy(job->req)) return LANE_LAZY;
  if (job_appends(l, job->req)) return LANE_SHARED;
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
  job->has_chunk =
      job->lane <= LANE_SHARED && (job->req->verb == PEER_ACCEPT || job->req->verb == PEER_REPAIR);
  if (l->rotates && !l->write_count && !l->chunks_coming) l->unanswered_ms = monotonic_ms();
  l->chunks_coming += job->has_chunk;
  if (job->lane <= LANE_SHARED && request_is_of_client(job->req)) lanes_count_clients(l, 1);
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
  list_foreach(it, jobs) {
    job_of(it)->lane = job_lane(l, job_of(it));
    job_of(it)->entry = nullptr;
  }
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

bool lanes_doubt(struct drive_lanes *l, struct drive_serial heard) {
  if (!drive_doubt(l->drive, heard)) return false;
  pthread_mutex_lock(&l->mutex);
  l->gc_is_wanted = true;
  pthread_cond_signal(&l->writer_wake);
  pthread_mutex_unlock(&l->mutex);
  return true;
}

bool lanes_withdraw(struct drive_lanes *l, struct drive_job *job) {
  pthread_mutex_lock(&l->mutex);
  bool taken = job->queued && job->lane != LANE_LAZY && job->req->verb != PEER_DROP &&
               job->req->verb != PEER_REPAIR;
  if (taken) {
    job->queued = false;
    list_remove(&job->link);
    if (job->lane <= LANE_SHARED && request_is_of_client(job->req)) lanes_count_clients(l, -1);
    if (job->lane == LANE_WRITES)
      l->write_count--;
    else
      l->chunks_coming -= job->has_chunk;
    pending_entry_release(TAKE(job->entry));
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

struct latch_reply lanes_latch(struct drive_lanes *l, const struct peer_request *req) {
  return latches_serve(&l->latches, req, monotonic_ms());
}

#define FAULT_US_MIN 10 /* A quicker read has hardly waited for a disk. */

/* Returns the number of major page faults of this thread. */
static long faults_of_thread(void) {
  struct rusage usage;
  return getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_majflt : 0;
}

bool lanes_read_here(struct drive_lanes *l, struct peer_request *req, struct peer_reply *reply) {
  assert(req->verb == PEER_READ || req->verb == PEER_LOOK);
  static thread_local long faults_seen = -1; /* earlier faults did not come from the index */
  static thread_local unsigned reads;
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
    log_warn("drive", "%s: files that no metadata refers to may stay until the next start: %s",
             l->stall.name, err_words(err));
  lanes_check_failed(l);
  drive_stats_get(l->drive, &stats);
  if (stats.orphans_swept > 0)
    log_info("drive", "%s: removed %llu chunk files that no metadata refers to", l->stall.name,
             (unsigned long long)stats.orphans_swept);
  return nullptr;
}

static void lanes_join_readers(struct drive_lanes *l) {
  l->sweep_stop = true;
  if (l->sweeps) pthread_join(l->sweeper, nullptr);
  pthread_mutex_lock(&l->mutex);
  l->stopping = true;
  const unsigned count = l->reader_threads;
  for (unsigned i = 0; i < count; i++) pthread_cond_signal(&l->readers[i].wake);
  pthread_mutex_unlock(&l->mutex);
  for (unsigned i = 0; i < count; i++) pthread_join(l->readers[i].thread, nullptr);
}

static void lanes_free(struct drive_lanes *l) {
  for (unsigned i = 0; i < l->reader_threads_max; i++) pthread_cond_destroy(&l->readers[i].wake);
  pthread_cond_destroy(&l->writer_wake);
  pthread_mutex_destroy(&l->mutex);
  latches_clear(&l->latches);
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
  if (err == 0) err = -pthread_create(&l->writer, nullptr, lanes_writer_main, l);
  if (err < 0) lanes_join_readers(l);
  /* Without this thread, the next start sweeps. */
  l->sweeps = err == 0 && pthread_create(&l->sweeper, nullptr, sweeper_main, l) == 0;
  return err;
}

static int lanes_start_threads(struct drive_lanes *l) {
  sigset_t old;
  lanes_block_signals(&old);
  int err = lanes_create_threads(l);
  pthread_sigmask(SIG_SETMASK, &old, nullptr);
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
  pthread_mutex_init(&l->mutex, nullptr);
  list_init(&l->shared);
  list_init(&l->writes);
  list_init(&l->lazy);
  l->lazy_due_ms = LANES_NEVER;
  l->inspect_ms = monotonic_ms() + LANES_INSPECT_MS;
  l->drive = d;
  l->latches = LATCHES_EMPTY;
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
    pthread_cond_init(&l->readers[i].wake, nullptr);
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
  pthread_join(l->writer, nullptr);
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
