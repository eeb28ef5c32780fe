/* sweep.c: frees the chunk files, and the parts of segments, that no record names.
 *
 * What has no record was never acknowledged, or is trash whose record is already deleted. A crash
 * leaves such chunks. Finding them takes a look at every file, so the sweep runs while the drive
 * serves. It passes over what is being written: staged files, and the segments of this boot.
 *
 * A drive that has lost transactions or its index has chunks without a record that it still needs.
 * Its sweep makes records, in the transaction of its start. A drive that returns from a failure
 * sweeps then too, which tries every segment. */
#include <errno.h>
#include <stdlib.h>
#include <time.h>

#include "config/base/sim_mutant.h"
#include "storage/drive/index/index.h"
#include "storage/drive/index/warmer.h"

#define SWEEP_REST_TIMES 9
#define SWEEP_REST_MS_MAX 200u /* A stop waits for the rest. */
#define SWEEP_CLIENT_MS 1000   /* Clients count as present for so long after a request. */
#define BLOBS_PER_PAGE 64

struct sweep {
  struct drive *d;
  struct store_txn *txn;
  const struct chunk_name *name; /* the file that it looks at */
  const atomic_bool *stop;
  bool lost;   /* it adopts what has no record */
  bool unsure; /* it could not read some segment */
  int err;
  uint64_t worked_ms; /* when the present turn of work began */
};

/* Gives a chunk the record, unless the copy that has it can be opened. Returns 1 if it did. */
static int sweep_adopt(struct drive *d, const struct chunk_name *name) {
  struct chunk_name rival = {0};
  struct store_file *file;
  struct chunk_info info;
  bool rivalled = blob_get(d->batch.txn, &name->data_id, name->index, &rival) == 0;
  if (rivalled && chunk_file_open(d->store, &rival, &file, &info) == 0) {
    store_file_close(file);
    free(info.crcs);
    return 0;
  }
  if (rivalled && !rival.in_segment) (void)d->store->ops->file_unlink(d->store, &rival);
  int err = rival.in_segment ? extent_forget(d, &rival) : 0;
  if (err == 0 && name->in_segment) err = extent_put(d, name);
  if (err == 0) err = blob_put(d, name, 0);
  return err < 0 ? err : 1;
}

static int sweep_unlink(struct drive *d, const struct chunk_name *name) {
  int err = d->store->ops->file_unlink(d->store, name);
  if (err == 0) atomic_fetch_add_explicit(&d->stats.orphans_swept, 1, memory_order_relaxed);
  return err == -ENOENT ? 0 : err;
}

static int sweep_chunk_file(struct sweep *s, const struct chunk_name *name) {
  struct chunk_name known = {0};
  int err = blob_get(s->txn, &name->data_id, name->index, &known);
  if (err == 0 && known.gen == name->gen) return 0;
  if (err < 0 && err != ERR_NOT_FOUND) return err;
  int adopted = s->lost ? sweep_adopt(s->d, name) : 0;
  return adopted ? MIN(adopted, 0) : sweep_unlink(s->d, name);
}

/* Adopts the entries of a gap between two extents, or makes a hole of it. */
static int sweep_gap(struct sweep *s, struct segment_scan *gap) {
  const struct store_ops *ops = s->d->store->ops;
  struct chunk_name entry;
  int err = 0;
  while (s->lost && err >= 0 && (err = segment_scan_next(gap, &entry)) > 0)
    err = sweep_adopt(s->d, &entry);
  if (!s->lost && ops->file_seek_data(gap->file, gap->at) < gap->end && !MUTANT(GAPS_STAY))
    (void)ops->file_punch(gap->file, gap->at, gap->end - gap->at);
  return err;
}

/* A segment that cannot be opened, or that has a damaged extent, stays as it is. */
static int sweep_segment(struct sweep *s, const struct chunk_name *name) {
  struct store *store = s->d->store;
  struct segment_scan gap = {.id = name->gen};
  struct chunk_name next = {0};
  uint64_t size = 0;
  if (!s->lost && extent_next(s->txn, name->gen, 0, &next) == ERR_NOT_FOUND)
    return sweep_unlink(s->d, name);
  gap.unreadable = store->ops->file_edit(store, name, &gap.file, &size) < 0;
  size = DIV_UP(size, SEGMENT_BLOCK_BYTES) * SEGMENT_BLOCK_BYTES;
  int err = 0;
  while (err == 0 && gap.at < size) {
    err = extent_next(s->txn, name->gen, (uint32_t)gap.at, &next);
    bool last = err == ERR_NOT_FOUND;
    gap.end = last ? size : next.offset;
    if (last || (err == 0 && gap.at < gap.end)) err = sweep_gap(s, &gap);
    gap.at = last ? size : (uint64_t)next.offset + next.span;
  }
  store_file_close(gap.file);
  s->unsure = s->unsure || gap.unreadable;
  return err == ERR_CORRUPT ? 0 : err;
}

static bool sweep_file(void *arg, const struct chunk_name *name) {
  struct sweep *s = arg;
  s->err = name->in_segment ? sweep_segment(s, name) : sweep_chunk_file(s, name);
  return s->err == 0;
}

/* A lost drive frees nothing in a segment before it has read them all. */
int sweep_at_start(struct drive *d, bool checked) {
  const bool lost = d->batch.incarnation.vote_state == VOTE_STATE_LOST;
  struct sweep s = {.d = d, .txn = d->batch.txn, .lost = lost && !MUTANT(SWEEP_EMPTY_INDEX)};
  d->sweep_owed = !lost && !checked;
  if (d->sweep_owed) return 0;
  warmer_expect(d->warmer, store_count(s.txn, STORE_BLOB) / BLOBS_PER_PAGE);
  int err = d->store->ops->file_list(d->store, sweep_file, &s);
  if (err == 0 && s.err == 0 && s.lost && !s.unsure) {
    s.lost = false;
    err = d->store->ops->file_list(d->store, sweep_file, &s);
  }
  return err < 0 ? err : s.err;
}

/* ---- while the drive serves ---- */

static bool sweep_is_written(struct drive *d, const struct chunk_name *name) {
  if (MUTANT(SWEEP_TAKES_NEW)) return false;
  if (name->in_segment) return segment_is_new(d, name->gen);
  pthread_mutex_lock(&d->stages.mutex);
  const struct stage *stage = stage_find(&d->stages, &name->data_id, name->index);
  const bool staged = stage && stage->name.gen == name->gen;
  pthread_mutex_unlock(&d->stages.mutex);
  return staged;
}

static void sweep_snapshot_run(void *arg) {
  struct sweep *s = arg;
  s->err = store_begin(s->d->store, false, &s->txn);
  if (s->err < 0) return;
  (void)sweep_file(s, s->name);
  store_abort(s->txn);
}

/* While a hard disk has clients, the sweep takes about a tenth of its time. */
static void sweep_give_way(struct sweep *s) {
  struct drive *d = s->d;
  const uint64_t client_ms = d->stats.client_seen_ms, now = d->now_ms();
  const uint64_t rest_ms = MIN((now - s->worked_ms) * SWEEP_REST_TIMES, SWEEP_REST_MS_MAX);
  const bool rests = client_ms && now - client_ms < SWEEP_CLIENT_MS && rest_ms;
  if (rests) (void)nanosleep(&(struct timespec){.tv_nsec = (long)rest_ms * 1000000}, nullptr);
  s->worked_ms = rests ? d->now_ms() : now;
}

/* A stage ends only after the commit of its record, or the failure of the drive. The order of
 * these looks therefore matters. */
static bool sweep_file_beside(void *arg, const struct chunk_name *name) {
  struct sweep *s = arg;
  struct drive *d = s->d;
  if (d->store->rotates) sweep_give_way(s);
  const bool written = sweep_is_written(d, name);
  if (*s->stop || drive_failed(d) || d->lost_serial || d->published.vote_state == VOTE_STATE_LOST)
    return false;
  if (written) return true;
  s->name = name;
  if (drive_guarded(d, sweep_snapshot_run, s) < 0) return false;
  return s->err == 0 || s->err == ERR_CORRUPT; /* A damaged record keeps its chunk. */
}

int drive_sweep(struct drive *d, const atomic_bool *stop) {
  struct sweep s = {.d = d, .stop = stop, .worked_ms = d->now_ms()};
  if (!d->sweep_owed) return 0;
  int err = d->store->ops->file_list(d->store, sweep_file_beside, &s);
  return err < 0 ? err : s.err;
}
