/* drive.c: dispatches a drive's requests and runs its write batch.
 *
 *   this folder      the directory, the threads, and the verbs that carry a chunk's bytes
 *   maintain/        the verbs of heal, scrub, purge, rejoin, rebalance and migration
 *   rules/           the verbs of reads and writes
 *   index/           struct drive, and the records that all of these keep */
#include <errno.h>
#include <stdlib.h>

#include "config/base/invariant.h"
#include "config/base/sim_mutant.h"
#include "storage/drive/internal.h"
#include "storage/protocol/wire/wire.h"

#define BATCH_BUSY_OPS 4
#define OUTBID_STAGE_MS_MIN 60000
#define DROPS_PER_BATCH 64 /* keys whose superseded rows one batch drops */
#define GC_RETRY_MS 1000   /* after a transient error: no memory, a full index */

/* Returns true for an answer that the rules give. Any other error comes from the store. */
static bool is_refusal(int err) {
  static const int refusals[] = {
      ERR_INVALID,     ERR_CORRUPT,         ERR_PROMISED,      ERR_FLOOR,       ERR_CLOCK,
      ERR_STALE_EPOCH, ERR_BUCKET_DELETING, ERR_BUCKET_MOVING, ERR_UPLOAD_OVER, ERR_VER_REUSED,
      ERR_NO_CHUNK,    ERR_NO_SPACE,        ERR_TOO_LARGE,     ERR_CONFLICT,    ERR_NO_VOTE,
      ERR_TICKET,      ERR_NO_REGISTER};
  for (size_t i = 0; err < 0 && i < ARRAY_LEN(refusals); i++)
    if (err == refusals[i]) return true;
  return false;
}

/* ---- dispatch ---- */

/* VERB_WRITES says which handler a verb has. STAGE, DROP and FETCH are in stage.c and fetch.c. */
static const struct {
  drive_reader *read;
  drive_writer *write;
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
    [PEER_MAINTAIN] = {.write = drive_maintain},  [PEER_WATCH] = {.write = drive_watch},
    [PEER_FEED_LIST] = {.read = drive_feed_list}, [PEER_FEED_ACK] = {.write = drive_feed_ack},
};

/* ---- reads ---- */

struct read_call {
  struct drive *d;
  struct peer_request *req;
  struct peer_reply *reply;
};

static void read_run(void *arg) {
  struct read_call *c = arg;
  struct store_txn *txn = nullptr;
  const unsigned verb = c->req->verb;
  if (verb == PEER_FETCH) {
    drive_fetch(c->d, c->req, c->reply);
    return;
  }
  /* The drive must admit the request both before and after the moment of its snapshot. */
  struct drive_incarnation inc = incarnation_published(c->d);
  int err = incarnation_admits(&inc, c->d, c->req, c->reply);
  if (err == 0) err = store_begin(c->d->store, false, &txn);
  inc = incarnation_published(c->d);
  if (err == 0) err = incarnation_admits(&inc, c->d, c->req, c->reply);
  if (err == 0 && (verb >= PEER_VERB_END || !handlers[verb].read)) err = ERR_INVALID;
  if (err == 0) err = handlers[verb].read(c->d, txn, c->req, c->reply);
  store_abort(txn);
  const bool busy = verb == PEER_WORK && err == ERR_TIMEOUT; /* Its sorted list is in use. */
  c->reply->err = busy || is_refusal(err) ? err : drive_store_err(c->d, "reading the index", err);
}

void drive_read(struct drive *d, struct peer_request *req, struct peer_reply *reply) {
  struct read_call call = {d, req, reply};
  *reply = (struct peer_reply){0};
  drive_note_load(d, req);
  drive_visit_begin(d);
  int err = drive_failed(d) ? ERR_DRIVE_FAILED : drive_guarded(d, read_run, &call);
  drive_visit_end(d);
  if (err < 0) reply->err = err;
}

/* ---- the batch ---- */

static void batch_begin_run(void *arg) {
  struct drive *d = arg;
  struct drive_batch *b = &d->batch;
  b->err = store_begin(d->store, true, &b->txn);
  if (b->err < 0) {
    b->txn = nullptr;
    return;
  }
  b->counters = d->counters;
  b->counters_changed = false;
  b->dirs = d->appender.dirs = 0;
  b->ops = 0;
  b->incarnation = d->incarnation;
  b->dirty = b->tallied = false;
  b->heal_added = 0;
  incarnation_note_loss(d);
  if (d->heal.miscounted) (void)batch_break(d, heal_recount(d, b->txn));
  heal_read_sizes(d, b->txn);
  if (aliases_grant(d) < 0 || !d->drops_waiting) return;
  int done = drive_drop_superseded(d, DROPS_PER_BATCH);
  if (done < 0)
    batch_break(d, done);
  else if (done < DROPS_PER_BATCH)
    d->drops_waiting = false;
}

int drive_batch_begin(struct drive *d) {
  if (drive_failed(d)) return ERR_DRIVE_FAILED; /* A fault may have left its transaction. */
  INVARIANT(!d->batch.txn);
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

/* A drive raises its floor when it arrives, and so refuses the writes that were on their way. */
static bool is_below_new_floor(const struct peer_request *req, int err) {
  return err == ERR_FLOOR && req->verb == PEER_ACCEPT && req->pool != MAP_POOL_SYSTEM &&
         (req->epoch & EPOCH_ARRIVING) && !MUTANT(REFUSED_CHUNK_DROPPED);
}

/* The key's next write may overtake an ACCEPT that the other drives have already made chosen. A
 * stage must also last for its gateway's next proposal, which a short delay would not ensure. */
static bool is_outbid(struct drive *d, const struct peer_request *req, int err) {
  if (req->verb != PEER_ACCEPT || (err != ERR_PROMISED && err != ERR_CONFLICT)) return false;
  if (req->pool == MAP_POOL_SYSTEM || MUTANT(OUTBID_CHUNK_DROPPED)) return false;
  if (MUTANT(RECOVER_THIN)) return false; /* That rule matters only without the chunk. */
  return req->unit_count || (d->trash_delay_ms >= OUTBID_STAGE_MS_MIN && !drive_below_reserve(d));
}

static void apply_run(void *arg) {
  struct apply_call *c = arg;
  const unsigned verb = c->req->verb;
  const bool writes = peer_verb_traits(verb) & VERB_WRITES;
  const bool admitted = c->reply->err == 0;
  if (admitted) c->reply->err = writes ? handlers[verb].write(c->d, c->req, c->reply) : ERR_INVALID;
  if (!admitted || is_below_new_floor(c->req, c->reply->err) ||
      is_outbid(c->d, c->req, c->reply->err))
    c->reply->err = trash_keep_refused(c->d, c->req, c->reply);
}

/* Returns whether a request that was not admitted is the write of an object whose slot moves. */
static bool is_write_in_move(struct drive *d, const struct peer_request *req) {
  const struct drive_tranches *tranches = &d->batch.incarnation.tranches;
  const uint32_t tranche = epoch_tranche(req->epoch);
  if (req->verb != PEER_ACCEPT || req->pool == MAP_POOL_SYSTEM || !drive_votes(d)) return false;
  return (uint32_t)req->epoch == 0 || tranche < tranches->low ||
         ((req->epoch & EPOCH_ARRIVING) && tranches->arrived < tranche);
}

void drive_batch_apply(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  *reply = (struct peer_reply){0};
  if (drive_failed(d)) {
    reply->err = ERR_DRIVE_FAILED;
    return;
  }
  INVARIANT(d->batch.txn);
  drive_note_load(d, req);
  reply->err = incarnation_admits(&d->batch.incarnation, d, req, reply);
  if (reply->err < 0 && (!is_write_in_move(d, req) || MUTANT(REFUSED_CHUNK_DROPPED))) return;
  if (d->batch.err < 0) {
    reply->err = d->batch.err;
    return;
  }
  struct apply_call call = {d, req, reply};
  int err = drive_guarded(d, apply_run, &call);
  /* An error that is no refusal comes from the index, and a half-done batch must not commit. */
  if (err == 0 && reply->err && !is_refusal(reply->err)) batch_break(d, reply->err);
  if (err < 0) reply->err = err;
  d->batch.ops++;
}

void drive_batch_apply_appended(struct drive *d, const struct peer_request *req,
                                struct pending_entry *entry, struct peer_reply *reply) {
  if (entry && appender_entry_is_intact(entry)) d->batch.offered = entry;
  drive_batch_apply(d, req, reply);
  d->batch.offered = nullptr;
}

/* A busy drive drops what the batch's flags supersede while their pages are dirty anyway. Flag and
 * drop then become durable together. A quiet drive answers first and drops when it is idle. */
static void batch_drop_early(struct drive *d) {
  if (d->batch.ops < BATCH_BUSY_OPS || d->drops_waiting) return;
  int done = drive_drop_superseded(d, d->batch.ops);
  if (done < 0) batch_break(d, done);
}

/* Syncs the segment and the directories first, then commits the transaction that relies on them. */
static void batch_commit_run(void *arg) {
  struct drive *d = arg;
  struct drive_batch *b = &d->batch;
  if (b->err == 0) batch_drop_early(d);
  if (b->err == 0) usage_walk(d);
  if (b->err == 0) (void)batch_put_counters(d);
  if (b->err == 0 && b->dirty) (void)batch_break(d, incarnation_store(d));
  if (b->err == 0) segment_sync(d);
  if (b->err == 0) appender_sync(d);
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
  int err = sys_commit(TAKE(b->txn));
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
  appender_batch_end(&d->appender, end == BATCH_ABORTED);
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
  if (b->dirty) incarnation_publish(d);
  atomic_fetch_add(&d->stats.heal_added, b->heal_added);
  atomic_fetch_add_explicit(&d->stats.batches, 1, memory_order_relaxed);
  atomic_fetch_add_explicit(&d->stats.batch_ops, b->ops, memory_order_relaxed);
  return 0;
}

/* ---- garbage collection between batches ---- */

bool drive_gc_is_wanted(struct drive *d) {
  return atomic_load(&d->alias_wish) || atomic_load(&d->lost_serial);
}

static uint64_t gc_delay(struct drive *d) {
  if (drive_gc_is_wanted(d) || d->heal.sizing) return 0;
  if (d->drops_waiting || !d->usage_rests) return 0;
  if (d->trash_due_ms == UINT64_MAX) return UINT64_MAX;
  uint64_t now = drive_steady_ms(d) + (drive_below_reserve(d) ? trash_early_ms(d) : 0);
  return d->trash_due_ms > now ? d->trash_due_ms - now : 0;
}

void drive_collect_appended(struct drive *d) {
  appender_collect(d);
  if (d->store->rotates) stage_memory_trim(&d->stages.memory, d->now_ms());
}

uint64_t drive_gc(struct drive *d, unsigned budget) {
  free(TAKE(d->segment.aligned));
  if (drive_failed(d)) return UINT64_MAX;
  uint64_t delay = gc_delay(d);
  if (delay > 0) return delay;
  uint64_t due_ms = 0;
  int err = drive_batch_begin(d); /* also drops superseded rows */
  if (err == 0) {
    due_ms = trash_collect(d, budget);
    err = drive_batch_commit(d);
  }
  if (err < 0) return drive_failed(d) ? UINT64_MAX : GC_RETRY_MS;
  d->trash_due_ms = due_ms;
  return gc_delay(d);
}
