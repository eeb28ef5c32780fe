/* drive.c: dispatches a drive's requests, runs its write batch, and takes it out of service.
 *
 * An error that indicates a broken disk fails the drive, and every later operation returns
 * ERR_DRIVE_FAILED. The drive retries nothing, because the state of the disk is unknown after a
 * failed sync. */
#include <errno.h>
#include <stdio.h>

#include "config/base/err.h"
#include "config/base/invariant.h"
#include "storage/drive/maintain/maintain.h"
#include "storage/protocol/wire/wire.h"

#define BATCH_BUSY_OPS 4
#define INDEX_RESERVE_PART 10 /* a tenth of the index is kept for deletes, flags and heal */
#define RESERVE_PART 100      /* the default reserve: 1 % of the file system, */
#define RESERVE_BYTES_MIN (1ull << 30) /* at least 1 GiB, */
#define RESERVE_QUOTA_PART 4           /* and at most a quarter of a quota */

/* ---- out of service ---- */

void drive_dismiss(struct drive *d, const char *why) {
  pthread_mutex_lock(&d->failure_mutex);
  if (!atomic_load(&d->failed)) {
    snprintf(d->failure, sizeof d->failure, "%s", why);
    atomic_store(&d->failed, true);
  }
  pthread_mutex_unlock(&d->failure_mutex);
}

int drive_fail(struct drive *d, const char *what, int err) {
  char why[sizeof d->failure];
  snprintf(why, sizeof why, "%s: %s (%s)", what, err_words(err), err_name(err));
  drive_dismiss(d, why);
  return ERR_DRIVE_FAILED;
}

bool drive_failed(const struct drive *d) {
  return atomic_load(&d->failed);
}

const char *drive_failure(const struct drive *d) {
  return atomic_load(&d->failed) ? d->failure : "";
}

int drive_guarded(struct drive *d, void (*fn)(void *arg), void *arg) {
  int err = d->store->ops->guarded(d->store, fn, arg);
  if (err == 0) return 0;
  atomic_store(&d->faulted, true);
  return drive_fail(d, "reading the index's map", err);
}

int drive_store_err(struct drive *d, const char *what, int err) {
  switch (err) {
    case STORE_OVERWRITTEN:
      drive_dismiss(d, "another program has overwritten `index/data.mdb`");
      return ERR_DRIVE_FAILED;
    case ERR_NOT_FOUND:
    case ERR_NO_SPACE:
    case ERR_CORRUPT:
    case -EMFILE:
    case -ENFILE:
    case -ENOMEM:
      return err;
    case -ENOSPC:
    case -EDQUOT:
      return ERR_NO_SPACE;
    default:
      return err >= 0 ? err : drive_fail(d, what, err);
  }
}

/* ---- space ---- */

uint64_t drive_reserve(const struct drive *d, const struct store_space *space) {
  if (d->reserve_bytes != UINT64_MAX) return d->reserve_bytes;
  uint64_t bytes = MAX(space->total_bytes / RESERVE_PART, RESERVE_BYTES_MIN);
  return space->has_quota ? MIN(bytes, space->total_bytes / RESERVE_QUOTA_PART) : bytes;
}

bool drive_below_reserve(struct drive *d) {
  struct store_space space;
  if (d->store->ops->space(d->store, &space) < 0) return true;
  return space.lacks_inodes || space.free_bytes < drive_reserve(d, &space);
}

static bool index_has_less(struct drive *d, unsigned part) {
  struct store_space space;
  if (d->store->ops->space(d->store, &space) < 0) return true;
  return space.index_free_bytes < space.index_total_bytes / part;
}

bool drive_index_full(struct drive *d) {
  return index_has_less(d, INDEX_RESERVE_PART);
}

bool drive_index_full_for_heal(struct drive *d) {
  return index_has_less(d, 2 * INDEX_RESERVE_PART);
}

void drive_note_load(struct drive *d, const struct peer_request *req) {
  if ((peer_verb_traits(req->verb) & VERB_CLIENT) && req->origin == ORIGIN_CLIENT)
    atomic_fetch_add_explicit(&d->stats.client_ops, 1, memory_order_relaxed);
}

/* Returns true for an answer that the rules give. Any other error comes from the store. */
static bool is_refusal(int err) {
  switch (err) {
    case ERR_INVALID:
    case ERR_CORRUPT:
    case ERR_PROMISED:
    case ERR_FLOOR:
    case ERR_CLOCK:
    case ERR_STALE_EPOCH:
    case ERR_BUCKET_DELETING:
    case ERR_BUCKET_MOVING:
    case ERR_UPLOAD_OVER:
    case ERR_VER_REUSED:
    case ERR_NO_CHUNK:
    case ERR_NO_SPACE:
    case ERR_TOO_LARGE:
    case ERR_CONFLICT:
    case ERR_NO_VOTE:
    case ERR_TICKET:
    case ERR_NO_REGISTER:
      return true;
    default:
      return false;
  }
}

/* ---- dispatch ---- */

/* A reader works on a snapshot, and a writer in the batch. VERB_WRITES says which a verb has. The
 * units of STAGE, DROP and FETCH take other ways. */
static const struct {
  int (*read)(struct drive *d, struct store_txn *txn, const struct peer_request *req,
              struct peer_reply *reply);
  int (*write)(struct drive *d, const struct peer_request *req, struct peer_reply *reply);
} handlers[PEER_VERB_END] = {
    [PEER_READ] = {.read = drive_rows},           [PEER_ACCEPT] = {.write = drive_accept},
    [PEER_PROMISE] = {.write = drive_promise},    [PEER_COMMIT] = {.write = drive_commit_row},
    [PEER_DISCARD] = {.write = drive_discard},    [PEER_LIST] = {.read = drive_list},
    [PEER_BUCKET] = {.write = drive_bucket},      [PEER_HEAL_LIST] = {.read = drive_keys_page},
    [PEER_UNDECIDED] = {.read = drive_keys_page}, [PEER_LOOK] = {.read = drive_look},
    [PEER_VERIFY] = {.read = drive_verify},       [PEER_WORK] = {.read = drive_work},
    [PEER_STATE] = {.read = drive_state},         [PEER_REPAIR] = {.write = drive_repair},
    [PEER_HEALED] = {.write = drive_healed},      [PEER_SURVEY] = {.write = drive_survey},
    [PEER_PURGE] = {.write = drive_purge},        [PEER_INSTALL] = {.write = drive_install},
    [PEER_MAINTAIN] = {.write = drive_tend},      [PEER_WATCH] = {.write = drive_watch},
};

/* ---- reads ---- */

struct read_call {
  struct drive *d;
  struct peer_request *req;
  struct peer_reply *reply;
};

static void read_run(void *arg) {
  struct read_call *c = arg;
  struct store_txn *txn = NULL;
  const unsigned verb = c->req->verb;
  if (verb == PEER_FETCH) {
    drive_fetch(c->d, c->req, c->reply);
    return;
  }
  /* The drive must admit the request both before and after the moment of its snapshot. */
  struct drive_life life = life_published(c->d);
  int err = life_admits(&life, c->d, c->req, c->reply);
  if (err == 0) err = store_begin(c->d->store, false, &txn);
  life = life_published(c->d);
  if (err == 0) err = life_admits(&life, c->d, c->req, c->reply);
  if (err == 0 && (verb >= PEER_VERB_END || !handlers[verb].read)) err = ERR_INVALID;
  if (err == 0) err = handlers[verb].read(c->d, txn, c->req, c->reply);
  store_abort(txn);
  c->reply->err = is_refusal(err) ? err : drive_store_err(c->d, "reading the index", err);
}

void drive_read(struct drive *d, struct peer_request *req, struct peer_reply *reply) {
  struct read_call call = {d, req, reply};
  *reply = (struct peer_reply){0};
  drive_note_load(d, req);
  atomic_fetch_add(&d->visitors, 1);
  int err = drive_failed(d) ? ERR_DRIVE_FAILED : drive_guarded(d, read_run, &call);
  atomic_fetch_sub(&d->visitors, 1);
  if (err < 0) reply->err = err;
}

/* ---- the batch ---- */

int batch_break(struct drive *d, int err) {
  if (d->batch.err == 0) d->batch.err = err;
  return err;
}

int batch_put(struct drive *d, enum store_table table, struct slice key, struct slice value) {
  d->batch.dirty = true;
  int err = store_put(d->batch.txn, table, key, value);
  return err < 0 ? batch_break(d, err) : 0;
}

int batch_del(struct drive *d, enum store_table table, struct slice key) {
  int err = store_del(d->batch.txn, table, key);
  if (err == ERR_NOT_FOUND) return 0;
  d->batch.dirty = true;
  return err < 0 ? batch_break(d, err) : 0;
}

static void batch_begin_run(void *arg) {
  struct drive *d = arg;
  struct drive_batch *b = &d->batch;
  b->err = store_begin(d->store, true, &b->txn);
  if (b->err < 0) {
    b->txn = NULL;
    return;
  }
  b->counters = d->counters;
  b->counters_changed = false;
  b->dirs = 0;
  b->ops = 0;
  b->life = d->life;
  b->dirty = b->tallied = false;
  b->heal_added = 0;
  life_note_loss(d);
  if (d->heal.miscounted) (void)batch_break(d, heal_recount(d, b->txn));
  if (aliases_grant(d) < 0 || !d->drops_waiting) return;
  int done = drive_drop_superseded(d, DRIVE_DROPS_PER_BATCH);
  if (done < 0)
    batch_break(d, done);
  else if (done < DRIVE_DROPS_PER_BATCH)
    d->drops_waiting = false;
}

int drive_batch_begin(struct drive *d) {
  INVARIANT(!d->batch.txn);
  if (drive_failed(d)) return ERR_DRIVE_FAILED;
  int err = drive_guarded(d, batch_begin_run, d);
  if (err < 0) return err;
  if (d->batch.txn) return 0; /* the commit reports any earlier error */
  return drive_store_err(d, "beginning a transaction", d->batch.err);
}

struct apply_call {
  struct drive *d;
  const struct peer_request *req;
  struct peer_reply *reply;
};

static void apply_run(void *arg) {
  struct apply_call *c = arg;
  const unsigned verb = c->req->verb;
  const bool writes = peer_verb_traits(verb) & VERB_WRITES;
  c->reply->err = writes ? handlers[verb].write(c->d, c->req, c->reply) : ERR_INVALID;
}

/* An error that is not a protocol refusal comes from the index. It breaks the batch, which must not
 * be committed half done. */
static int apply_err(struct drive *d, int err) {
  return err == 0 || is_refusal(err) ? err : batch_break(d, err);
}

void drive_batch_apply(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  *reply = (struct peer_reply){0};
  if (drive_failed(d)) {
    reply->err = ERR_DRIVE_FAILED;
    return;
  }
  INVARIANT(d->batch.txn);
  drive_note_load(d, req);
  reply->err = life_admits(&d->batch.life, d, req, reply);
  if (reply->err < 0) return;
  if (d->batch.err < 0) {
    reply->err = d->batch.err;
    return;
  }
  struct apply_call call = {d, req, reply};
  int err = drive_guarded(d, apply_run, &call);
  reply->err = err < 0 ? err : apply_err(d, reply->err);
  d->batch.ops++;
}

static int batch_put_counters(struct drive *d) {
  struct drive_batch *b = &d->batch;
  uint8_t value[24];
  if (!b->counters_changed) return 0;
  store_be64(value, b->counters.highest.hlc);
  store_be64(value + 8, b->counters.highest.nonce);
  store_be64(value + 16, b->counters.rows);
  return batch_put(d, STORE_SYS, slice_str(SYS_COUNTERS), slice_of(value, sizeof value));
}

/* A busy drive drops what the batch's flags supersede while their pages are dirty anyway. Flag and
 * drop then become durable together. A quiet drive answers first and drops when it is idle. */
static void batch_drop_early(struct drive *d) {
  if (d->batch.ops < BATCH_BUSY_OPS || d->drops_waiting) return;
  int done = drive_drop_superseded(d, d->batch.ops);
  if (done < 0) batch_break(d, done);
}

void batch_note_counts(struct drive *d) {
  struct store_txn *txn = d->batch.txn;
  atomic_store_explicit(&d->stats.rows, d->batch.counters.rows, memory_order_relaxed);
  atomic_store_explicit(&d->stats.undecided, store_count(txn, STORE_UNDECIDED),
                        memory_order_relaxed);
  atomic_store_explicit(&d->stats.heal_entries, store_count(txn, STORE_HEAL), memory_order_relaxed);
  atomic_store_explicit(&d->stats.trash_waiting, store_count(txn, STORE_TRASH),
                        memory_order_relaxed);
  atomic_store_explicit(&d->stats.purge_entries, store_count(txn, STORE_PURGE),
                        memory_order_relaxed);
  if (store_count(txn, STORE_DROP) > 0) d->drops_waiting = true;
}

/* Syncs the segment and the directories first, then commits the transaction that relies on them. */
static void batch_commit_run(void *arg) {
  struct drive *d = arg;
  struct drive_batch *b = &d->batch;
  if (b->err == 0) batch_drop_early(d);
  if (b->err == 0) usage_walk(d);
  if (b->err == 0) (void)batch_put_counters(d);
  if (b->err == 0 && b->dirty) (void)batch_break(d, life_store(d));
  if (b->err < 0) {
    store_abort(TAKE(b->txn));
    return;
  }
  segment_sync(d);
  for (unsigned dir = 0; dir < STORE_CHUNK_DIRS && b->err == 0; dir++) {
    if (!(b->dirs & 1u << dir)) continue;
    int err = d->store->ops->dir_sync(d->store, dir);
    if (err < 0) b->err = drive_fail(d, "syncing a chunk directory", err);
  }
  if (b->err < 0) {
    store_abort(TAKE(b->txn));
    return;
  }
  batch_note_counts(d);
  int err = store_commit(TAKE(b->txn));
  if (err == ERR_NO_SPACE || err == -ENOMEM)
    b->err = err;
  else if (err < 0)
    b->err = drive_fail(d, "committing to the index", err);
}

/* After a commit, the drive keeps the files that rows name and unlinks the unneeded ones. After an
 * abort, the stages wait for another ACCEPT. After a failure the outcome is unknown, so all files
 * stay until the drive is checked. */
enum batch_end { BATCH_COMMITTED, BATCH_ABORTED, BATCH_FAILED };

static void batch_let_go(struct drive *d, enum batch_end end) {
  struct drive_batch *b = &d->batch;
  segment_batch_end(d, end == BATCH_ABORTED);
  if (end == BATCH_COMMITTED) chunks_free(d, &b->unlinks);
  byte_writer_free(&b->unlinks);
  b->unlinks = (struct byte_writer){.max = PEER_BODY_BYTES_MAX};
  for (struct list *it; (it = list_pop_front(&b->taken));) {
    struct stage *stage = container_of(it, struct stage, batch_link);
    if (end == BATCH_ABORTED)
      stage_release(&d->stages, d->store, stage);
    else
      stage_end(&d->stages, d->store, stage, false);
    if (end == BATCH_COMMITTED)
      atomic_fetch_add_explicit(&d->stats.chunk_files_written, 1, memory_order_relaxed);
  }
  for (struct list *it; (it = list_pop_front(&b->spent));) {
    struct stage *stage = container_of(it, struct stage, batch_link);
    if (end == BATCH_ABORTED)
      stage_release(&d->stages, d->store, stage);
    else
      stage_end(&d->stages, d->store, stage, end == BATCH_COMMITTED);
  }
}

int drive_batch_commit(struct drive *d) {
  struct drive_batch *b = &d->batch;
  if (!drive_failed(d)) {
    INVARIANT(b->txn);
    (void)drive_guarded(d, batch_commit_run, d);
  }
  if (drive_failed(d)) {
    struct store_txn *txn = TAKE(b->txn);
    if (!atomic_load(&d->faulted)) store_abort(txn); /* a fault leaves txn undefined */
    batch_let_go(d, BATCH_FAILED);
    return ERR_DRIVE_FAILED;
  }
  batch_let_go(d, b->err == 0 ? BATCH_COMMITTED : BATCH_ABORTED);
  if (b->err < 0) {
    d->drops_waiting = true; /* the abort has undone the batch's drops */
    d->usage_rests = false;
    if (b->tallied) d->heal.miscounted = true;
    return drive_store_err(d, "writing to the index", b->err);
  }
  if (b->counters_changed) d->counters = b->counters;
  if (b->dirty) life_publish(d);
  atomic_fetch_add(&d->stats.heal_added, b->heal_added);
  atomic_fetch_add_explicit(&d->stats.batches, 1, memory_order_relaxed);
  atomic_fetch_add_explicit(&d->stats.batch_ops, b->ops, memory_order_relaxed);
  return 0;
}
