/* lanes_writer.c: the writer lane (see lanes.h): when a batch begins, and what it takes. */
#include <stdlib.h>
#include <time.h>

#include "config/base/log.h"
#include "config/util/clock.h"
#include "storage/drive/chunk/pending_entry.h"
#include "storage/drive/internal.h"
#include "storage/drive/lanes_state.h"
#include "storage/drive/region.h"
#include "storage/protocol/wire/wire.h"

#define LANES_GC_ITEMS 256
#define LANES_GC_BUSY_MS 1000 /* longest wait for an idle moment under load */
/* Each run of drive_gc is a transaction with its own syncs. A pause between runs lets more work
 * share one. */
#define LANES_GC_PAUSE_MS 100
#define LANES_GC_SLACK_MS_MAX 8000u
#define LANES_LINGER_US_MAX 3000
#define LANES_LINGER_WRITES_MAX 16u /* Waiting for more saves CPU time but lowers the rate. */
#define LANES_LINGER_BYTES_MAX (1u << 20)
#define GROUP_CHUNKS_MAX 8u
#define GROUP_GAP_MS 100 /* A sender that is silent for so long is not waited for. */
#define GROUP_STRAGGLER_MS 15
#define GROUP_WAIT_MS_MAX 250u
#define GROUP_WAIT_BATCHES_MAX 16
#define REPAIRS_GAP_MS_MAX 10u
#define REPAIRS_SEGMENT_GAP_MS_MAX 40u /* The seeks of another batch would take longer. */
#define REPAIRS_BYTES_PER_MS 100000    /* on a disk's inner tracks */
#define REPAIRS_BATCH_MS_MIN 100u
#define REPAIRS_ANSWER_MS_MAX 700 /* A drive is suspect after a second. */

static uint64_t lanes_later(uint64_t now_ms, uint64_t delay_ms) {
  return delay_ms > LANES_NEVER - now_ms ? LANES_NEVER : now_ms + delay_ms;
}

void lanes_check_failed(struct drive_lanes *l) {
  if (!drive_failed(l->drive) || atomic_exchange(&l->failed_told, true)) return;
  log_error("drive", "%s: out of service: %s", drive_identity_of(l->drive)->drive_name,
            drive_failure(l->drive));
  if (l->failed) l->failed(l->failed_arg, l->drive);
}

void lanes_end_job(struct drive_job *job, int err) {
  if (err < 0) {
    free(job->reply->body);
    *job->reply = (struct peer_reply){.err = err};
  }
  pending_entry_release(TAKE(job->entry));
  job->done(job);
}

static void writer_run(struct drive_lanes *l, struct list *jobs) {
  int err = drive_batch_begin(l->drive);
  if (err == 0) {
    list_foreach(it, jobs) {
      struct drive_job *job = job_of(it);
      drive_batch_apply_appended(l->drive, job->req, job->entry, job->reply);
    }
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
  /* An idle drive wakes a little late, and collects the trash of several seconds at once. */
  if (delay > 0 && !l->drive->drops_waiting)
    delay = lanes_later(delay, MIN(l->drive->trash_delay_ms / 8, (uint64_t)LANES_GC_SLACK_MS_MAX));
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
  list_foreach(it, &l->writes) bytes += request_bytes(job_of(it)->req);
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

static unsigned chunks_among(struct list *jobs) {
  unsigned count = 0;
  list_foreach(it, jobs) count += job_of(it)->has_chunk;
  return count;
}

static bool has_client(struct list *jobs) {
  list_foreach(it, jobs) {
    if (request_is_of_client(job_of(it)->req)) return true;
  }
  return false;
}

/* Returns until when the senders of the last batch may begin their next chunks. Once a client has
 * sent a whole chunk, those that have not even begun have probably sent their last part. */
static uint64_t group_expected_until_ms(const struct drive_lanes *l) {
  const uint64_t until_ms = l->chunks_answered_ms + GROUP_GAP_MS;
  const uint64_t units_ms = l->drive->stages.awaited_ms;
  const bool one_is_back = l->write_count > 0 && units_ms > l->chunks_answered_ms &&
                           request_is_of_client(job_of(l->writes.prev)->req);
  return one_is_back ? MIN(until_ms, units_ms + GROUP_STRAGGLER_MS) : until_ms;
}

/* Returns until when a further chunk is likely to come, or a time in the past. */
static uint64_t group_open_until_ms(const struct drive_lanes *l, uint64_t now_ms) {
  if (l->chunks_coming > 0) return now_ms + GROUP_GAP_MS;
  if (!l->rotates) return 0;
  const uint64_t expected_ms = l->write_count < l->chunks_expected ? group_expected_until_ms(l) : 0;
  return MAX(drive_awaited_ms(l->drive) + GROUP_GAP_MS, expected_ms);
}

/* Returns how long a chunk may wait for others. An SSD that was busy at startup can be mistaken for
 * a hard disk, so the limit follows the time that a batch really takes. */
static uint64_t group_wait_ms(const struct drive_lanes *l) {
  if (l->chunk_batch_us == 0) return GROUP_WAIT_MS_MAX;
  return MIN(GROUP_WAIT_BATCHES_MAX * l->chunk_batch_us / 1000, GROUP_WAIT_MS_MAX);
}

/* A batch with a segment takes a hard disk three seeks, which is the time of some 7 MiB. The writer
 * therefore waits for the chunks that are arriving, and for the next ones of the clients that it
 * has just answered. Elsewhere it waits only briefly, for those that the readers have already. Any
 * other write ends the wait, and a lone client never waits. */
static void writer_await_chunks(struct drive_lanes *l) {
  if (!l->rotates && l->reader_count < LANES_APPEND_READERS) return;
  const uint64_t chunk_wait_ms = l->rotates ? group_wait_ms(l) : LANES_LINGER_US_MAX / 1000;
  const uint64_t commit_wait_ms = l->rotates ? 2 * chunk_wait_ms : chunk_wait_ms;
  uint64_t end_ms = monotonic_ms() + commit_wait_ms;
  while (!l->stopping && l->write_count < GROUP_CHUNKS_MAX &&
         chunks_among(&l->writes) == l->write_count) {
    const uint64_t now_ms = monotonic_ms(), open_ms = group_open_until_ms(l, now_ms);
    if (l->write_count > 0) end_ms = MIN(end_ms, now_ms + chunk_wait_ms);
    if (now_ms >= MIN(open_ms, end_ms)) break;
    l->writes_awaited = l->write_count + 1;
    lanes_count_writer(l, false); /* The disk is free meanwhile. */
    writer_wait(l, MIN(open_ms, end_ms));
  }
  l->writes_awaited = 0;
}

static bool only_repairs_wait(struct drive_lanes *l) {
  if (l->clients || l->write_count == 0 || l->write_count >= DRIVE_BATCH_OPS_MAX) return false;
  list_foreach(it, &l->writes) {
    const uint8_t verb = job_of(it)->req->verb;
    if (verb != PEER_REPAIR && verb != PEER_HEALED) return false;
  }
  return !has_client(&l->writes);
}

static size_t segment_bytes_among(struct list *jobs) {
  size_t bytes = 0;
  list_foreach(it, jobs) bytes += job_of(it)->req->to_segment ? request_bytes(job_of(it)->req) : 0;
  return bytes;
}

/* A healer sends its writes in bursts, and a hard disk without clients gives each burst one batch.
 * A burst ends when all its chunks are sealed, and nothing has come for the time of a batch. The
 * wait leaves enough time for the batch, judged by its bytes and by the longest recent one. */
static void writer_await_repairs(struct drive_lanes *l, uint64_t batch_ms, uint64_t longest_ms) {
  while (!l->stopping && only_repairs_wait(l)) {
    const uint64_t bytes = segment_bytes_among(&l->writes);
    const uint64_t write_ms = MAX(bytes / REPAIRS_BYTES_PER_MS, REPAIRS_BATCH_MS_MIN);
    const uint64_t answer_ms = monotonic_ms() + MAX(longest_ms, write_ms);
    if (answer_ms >= l->unanswered_ms + REPAIRS_ANSWER_MS_MAX) break;
    uint64_t gap_ms = l->chunks_coming ? REPAIRS_GAP_MS_MAX : MIN(batch_ms, REPAIRS_GAP_MS_MAX);
    if (bytes) gap_ms = MAX(gap_ms, MIN(longest_ms / 2, REPAIRS_SEGMENT_GAP_MS_MAX));
    l->writes_awaited = l->write_count + 1;
    writer_wait(l, monotonic_ms() + gap_ms);
    if (l->write_count < l->writes_awaited && !l->chunks_coming) break;
  }
  l->writes_awaited = 0;
}

/* A flush overtakes queued reads. Amid a rebuild's region, the head would go back and forth for
 * each batch, and a PUT takes several. Clients lose less by waiting once for the whole region. The
 * writer waits for at most half of its time; `next_ms` says when it may again. */
static void writer_await_regions(struct drive_lanes *l, uint64_t *next_ms) {
  if (!l->drive->regions_reading || !has_client(&l->writes)) return;
  const uint64_t began_ms = monotonic_ms();
  if (began_ms < *next_ms) return;
  while (l->drive->regions_reading && monotonic_ms() < began_ms + REGION_WAIT_MS_MAX)
    writer_wait(l, monotonic_ms() + 1);
  *next_ms = 2 * monotonic_ms() - began_ms;
}

void *lanes_writer_main(void *arg) {
  struct drive_lanes *l = arg;
  uint64_t batch_us = 0, longest_us = 0, region_wait_ms = 0;
  struct list jobs;
  list_init(&jobs);
  pthread_mutex_lock(&l->mutex);
  for (;;) {
    if (l->gc_is_wanted && drive_gc_is_wanted(l->drive)) l->gc_ms = 0;
    l->gc_is_wanted = false;
    if (!(l->rotates && only_repairs_wait(l)) &&
        (l->write_count || monotonic_ms() >= MIN(l->lazy_due_ms, l->gc_ms)))
      writer_await_chunks(l);
    if (l->rotates) writer_await_repairs(l, batch_us / 1000, longest_us / 1000);
    lanes_count_writer(l, has_client(&l->writes));
    writer_await_regions(l, &region_wait_ms);
    uint64_t began_us = monotonic_us(), now = began_us / 1000;
    unsigned small = writer_small_writes(l);
    bool busy = !list_empty(&l->writes);
    if (busy || now >= l->lazy_due_ms || (l->readers_gone && !list_empty(&l->lazy)))
      writer_take(l, &jobs);
    else if (l->readers_gone)
      break;
    bool collects = now >= l->gc_ms && (!busy || now - l->gc_ms >= LANES_GC_BUSY_MS);
    if (list_empty(&jobs) && !collects && now < l->inspect_ms) {
      lanes_count_writer(l, false); /* The write may have been withdrawn. */
      writer_wait(l, MIN(MIN(l->lazy_due_ms, l->gc_ms), l->inspect_ms));
      continue;
    }
    if (l->drive->warmer && has_client(&jobs)) l->drive->client_wrote_ms = l->drive->now_ms();
    pthread_mutex_unlock(&l->mutex);
    const bool writes = !list_empty(&jobs);
    const unsigned chunks = chunks_among(&jobs);
    stall_begin(&l->stall, l->reader_threads_max, now);
    if (writes) {
      writer_run(l, &jobs);
      batch_us = monotonic_us() - began_us;
      longest_us = MAX(batch_us, longest_us - longest_us / 8);
      if (chunks > 0) l->chunk_batch_us = batch_us;
      /* The batch may have left rows to drop or trash to unlink, so run drive_gc soon. */
      l->gc_ms = MIN(l->gc_ms, lanes_later(now, LANES_COMMIT_DELAY_MS));
    }
    if (collects) writer_gc(l);
    drive_collect_appended(l->drive);
    if (now >= l->inspect_ms) writer_inspect(l);
    stall_end(&l->stall, l->reader_threads_max, writes, monotonic_ms());
    pthread_mutex_lock(&l->mutex);
    lanes_count_clients(l, 0); /* The count must advance even if the queue never empties. */
    lanes_count_writer(l, has_client(&l->writes));
    if (writes) l->unanswered_ms = (began_us + batch_us) / 1000;
    if (chunks > 0) {
      l->chunks_expected = chunks + chunks_among(&l->writes);
      l->chunks_answered_ms = monotonic_ms();
    }
    if (small > 1) writer_linger(l, small, began_us);
  }
  pthread_mutex_unlock(&l->mutex);
  return nullptr;
}
