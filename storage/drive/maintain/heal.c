/* heal.c: applies REPAIR, by which a drive's own host gives it a row or chunk that it lacks, and
 * HEALED, which takes slots off the heal queue (docs/internals/repair.md).
 *
 * REPAIR stores only what is chosen, so it ignores promises and the floor. That is why it needs a
 * ticket (look.c): without one, a late REPAIR could store a row whose tombstone has been purged. */
#include "config/base/sim_mutant.h"
#include "storage/drive/maintain/maintain.h"

/* Returns true if the request copies a slot onto a drive that is rejoining or taking it over. */
static bool heal_copies(const struct peer_request *req) {
  const enum repair_op op = req->repair.op;
  return op == REPAIR_COPY || op == REPAIR_DOUBT || op == REPAIR_VOTE || op == REPAIR_BUCKET ||
         op == REPAIR_UPLOAD || op == REPAIR_BLANK || op == REPAIR_FEED;
}

/* Removes an unreadable row. Its chunk stays, because the row's successor will name it. */
static int unreadable_drop(struct drive *d, const struct row_view *view) {
  int err = purge_exhume(d, &view->prefix);
  if (err == 0 && view->at.chosen) err = usage_forget(d);
  return err < 0 ? err : drive_erase_row(d, &view->row_key, nullptr);
}

/* Keeps a chunk from before the drive's rejoin, now that a row names it. The scrub after the rejoin
 * verifies it. An undecided row is verified here, because its chunk counts when it is decided. */
static int chunk_claim(struct drive *d, const struct peer_request *req, const struct row *row) {
  struct blob_key k = blob_key_of(&row->data_id, req->slot);
  struct peer_request verify = {.verb = PEER_VERIFY,
                                .slot = req->slot,
                                .bucket = req->bucket,
                                .key = req->key,
                                .row = req->row};
  struct peer_reply unused = {0};
  struct slice v;
  if (store_get(d->batch.txn, STORE_ASIDE, blob_key_slice(&k), &v) < 0) return 0;
  int err = req->repair.op == REPAIR_COPY ? 0 : drive_verify(d, d->batch.txn, &verify, &unused);
  if (err == ERR_CORRUPT || err == ERR_NOT_FOUND) return chunk_forget(d, &row->data_id, req->slot);
  return batch_del(d, STORE_ASIDE, blob_key_slice(&k));
}

/* Stores the chunk if the request brings one, and returns the slots to queue. */
static int heal_chunk(struct drive *d, const struct peer_request *req, const struct row *row,
                      uint32_t *ret_missing) {
  uint32_t own = 1u << req->slot;
  uint8_t state = CHUNK_WHOLE;
  *ret_missing = req->repair.missing & ~own;
  if (!row_has_data(row)) return 0;
  if (!profile_has_slot(&row->profile, req->slot)) return ERR_INVALID;
  if (req->repair.op == REPAIR_CHUNK) {
    struct stripe_geometry g = row_geometry(row);
    int err = accept_fresh_chunk(d, req, row);
    if (err == 0) atomic_fetch_add(&d->stats.healed_bytes, stripe_chunk_len(&g, req->slot));
    return err;
  }
  int err = chunk_claim(d, req, row);
  if (err == 0) err = row_chunk_state(d->batch.txn, row, req->slot, &state);
  /* A slot that comes back may find its old chunk in the trash, where no scrub has verified it.
   * Queue it, so that the heal verifies it while the former drive still has a copy. */
  bool unread = heal_copies(req) && d->batch.incarnation.vote_state == VOTE_STATE_VOTING &&
                !MUTANT(TRASH_TRUSTED);
  if (state != CHUNK_WHOLE || unread ||
      (req->repair.op == REPAIR_ROW && (req->repair.missing & own)))
    *ret_missing |= own;
  return err;
}

/* Returns an error if the row must not be added. */
static int heal_refusal(struct drive *d, const struct peer_request *req, const struct row *row,
                        const struct row_view *view) {
  if (!heal_copies(req) && req->repair.ticket != ticket_of(d, req->partition) && !MUTANT(NO_TICKET))
    return ERR_TICKET;
  /* What is unreadable may be this version's mark, which is shorter than its row. */
  if (view->unreadable && row->kind != ROW_KILLED && view->at.value.len != req->row.len &&
      view->at.value.len == ROW_FIXED_BYTES)
    return ERR_CONFLICT;
  return 0;
}

/* Only a mutant looks for a chunk by its key, and not by its data_id. */
static bool older_chunk_is_here(struct store_txn *txn, const struct peer_request *req,
                                const struct row_view *view) {
  _cleanup_(key_rows_close) struct key_rows it = {0};
  struct key_row at;
  struct row older;
  return view->known && key_rows_from(txn, &view->prefix, &req->ver, &it) == 0 &&
         key_rows_next(&it, &at) > 0 && row_decode(at.value, &req->bucket, req->key, &older) == 0 &&
         chunk_present(txn, &older.data_id, req->slot) == 0;
}

static int heal_row(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  struct key_ref ref = key_ref_of(req);
  struct row_view view;
  struct row_peek want;
  struct row row;
  uint32_t missing = 0;
  int err = row_decode(req->row, &req->bucket, req->key, &row);
  if (err == 0) err = row_peek(req->row, &want);
  if (err == 0) err = row_view(d->batch.txn, req, &want, &view);
  if (err != 0) return err;
  if (view.ended && !MUTANT(REPAIR_ENDED)) {
    reply->repair.needless = true;
    return 0;
  }

  bool stored = view.at.value.data && !view.unreadable && view.row.kind == row.kind;
  bool grows = row.kind == ROW_PUT && (!stored || req->repair.op == REPAIR_CHUNK);
  if (grows && drive_index_full_for_heal(d)) return ERR_NO_SPACE;
  if (req->repair.op == REPAIR_CHUNK && req->repair.chunk_only)
    return stored ? heal_chunk(d, req, &row, &missing) : ERR_CONFLICT;
  if (!stored) err = heal_refusal(d, req, &row, &view);
  if (err == 0 && !stored && !view.unreadable) err = accept_check_killed(d, req, &row);
  if (err == 0 &&
      !(MUTANT(OLDER_CHUNK) && !stored && older_chunk_is_here(d->batch.txn, req, &view)))
    err = heal_chunk(d, req, &row, &missing);
  if (err == 0 && view.unreadable) {
    missing |= (uint32_t)heal_entry(d->batch.txn, &view.row_key);
    err = unreadable_drop(d, &view);
  }
  bool doubted =
      req->repair.op == REPAIR_DOUBT && row.kind != ROW_KILLED && !MUTANT(SYNC_TAKES_VOTES);
  if (err == 0 && !stored) err = accept_healed(d, req, &row, doubted, &view.prefix);
  if (err < 0) return err;
  keys_row(&view.prefix, &row.ver, &view.row_key);
  if (req->repair.op == REPAIR_DOUBT || req->repair.op == REPAIR_VOTE)
    return heal_add(d, &view.row_key, &ref, missing);
  err = drive_choose(d, &view.prefix, &ref, &row.ver, missing);
  return err < 0 || !row_is_purged(&row) ? err : purge_note_row(d, &view.prefix, &ref, &row.ver);
}

/* Sets aside the queue entry of a row that cannot be healed now, or forgets an unreadable row. */
static int heal_give_up(struct drive *d, const struct peer_request *req) {
  struct row_peek want = {.ver = req->ver};
  struct row_view view;
  int err = row_view(d->batch.txn, req, &want, &view);
  if (err != 0 || !view.known) return err;
  if (req->repair.op == REPAIR_ASIDE) return heal_set_aside(d, &view.row_key, req->repair.reason);
  return view.unreadable ? unreadable_drop(d, &view) : 0;
}

/* Stores an unreadable stand-in for a row that its source could not read. A good copy from another
 * source replaces it, like any unreadable row. */
static int heal_blank(struct drive *d, const struct peer_request *req) {
  static const uint8_t blank[ROW_FIXED_BYTES + 1];
  struct index_key prefix, row_key;
  struct key_row at;
  int err = keys_make(d->batch.txn, &req->bucket, req->key, &prefix);
  if (err < 0) return batch_break(d, err);
  keys_row(&prefix, &req->ver, &row_key);
  err = key_row_get(d->batch.txn, &row_key, &at);
  if (err == 0 && req->repair.may_be_mark && at.value.len != ROW_FIXED_BYTES) return ERR_INVALID;
  if (err != ERR_NOT_FOUND) return err;
  err = purge_exhume(d, &prefix);
  if (err < 0) return err;
  d->batch.counters.rows++;
  d->batch.counters_changed = true;
  err = batch_put(d, STORE_ROWS, index_key_slice(&row_key),
                  slice_of(blank, ROW_FIXED_BYTES + !req->repair.may_be_mark));
  const struct key_ref ref = key_ref_of(req);
  return err < 0 ? err : aliases_add(d, &row_key, &ref, nullptr);
}

static int heal_bucket(struct drive *d, const struct peer_request *req) {
  struct peer_request state = {.verb = PEER_BUCKET,
                               .pool = req->pool,
                               .bucket = req->bucket,
                               .ver = req->ver,
                               .set_bucket.state = req->repair.bucket_state};
  struct peer_reply unused = {0};
  int err = drive_bucket(d, &state, &unused);
  return err == ERR_PROMISED || err == ERR_BUCKET_MOVING ? 0 : err;
}

static int heal_upload(struct drive *d, const struct peer_request *req) {
  struct key_ref reg = key_ref_of(req);
  struct upload_view u;
  int err = upload_view(d->batch.txn, &reg, &u);
  if (err == 0 && req->repair.upload_is_over && !u.named)
    return drive_upload_end(d, &u.object, &u.upload);
  return err < 0 ? err : purge_note_upload(d, &u.object, &u.upload);
}

/* The drive may have emptied a bucket or instance that is gone, and would not look at it again. */
static int heal_record(struct drive *d, const struct peer_request *req) {
  int err = MUTANT(END_IN_GONE_INSTANCE) ? 0 : bucket_check_exists(d->batch.txn, &req->bucket);
  if (err < 0) return err == ERR_BUCKET_DELETING || err == ERR_BUCKET_MOVING ? 0 : err;
  return req->repair.op == REPAIR_BLANK ? heal_blank(d, req) : heal_upload(d, req);
}

int drive_repair(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  const struct drive_incarnation *inc = &d->batch.incarnation;
  bool votes = inc->vote_state == VOTE_STATE_VOTING;
  bool syncs = inc->vote_state == VOTE_STATE_SYNCING ||
               (votes && inc->tranches.arrived < epoch_tranche(req->epoch));
  if (heal_copies(req) ? !syncs : !votes) return ERR_NO_VOTE;
  if (req->repair.op == REPAIR_FEED) return feed_copy(d, req);
  if (req->repair.op == REPAIR_DAMAGE) return damage_note(d, req, reply);
  if (req->repair.op == REPAIR_EVICT) return evict_key(d, req);
  if (req->repair.op == REPAIR_BLANK || req->repair.op == REPAIR_UPLOAD) return heal_record(d, req);
  if (req->repair.op == REPAIR_BUCKET) return heal_bucket(d, req);
  if (req->repair.op == REPAIR_FORGET || req->repair.op == REPAIR_ASIDE)
    return heal_give_up(d, req);
  return req->repair.op <= REPAIR_VOTE ? heal_row(d, req, reply) : ERR_INVALID;
}

/* ---- HEALED, and the rate of healing ---- */

#define RATE_WINDOW_MS 10000
#define RATE_BURST_MS 1000
#define HOUR_MS 3600000

/* Counts one healed entry. Halving both count and time lets old work fade. The first burst does
 * not count: the pause that pays for its bytes has not passed yet. */
static void rate_note(struct drive *d) {
  uint64_t now = d->now_ms();
  pthread_mutex_lock(&d->heal.mutex);
  uint64_t span = d->heal.rate_last_ms - d->heal.rate_since_ms;
  if (!d->heal.rate_last_ms || now - d->heal.rate_last_ms > 6 * RATE_WINDOW_MS) {
    d->heal.rate_since_ms = now;
    d->heal.rate_count = 0;
  } else if (span > 2 * RATE_WINDOW_MS && d->heal.rate_count % 2 == 0) {
    d->heal.rate_since_ms += span / 2;
    d->heal.rate_count /= 2;
  }
  d->heal.rate_last_ms = now;
  if (now - d->heal.rate_since_ms >= RATE_BURST_MS) d->heal.rate_count++;
  pthread_mutex_unlock(&d->heal.mutex);
  atomic_fetch_add_explicit(&d->stats.healed, 1, memory_order_relaxed);
}

uint64_t heal_rate_per_hour(struct drive *d) {
  pthread_mutex_lock(&d->heal.mutex);
  uint64_t now = d->now_ms();
  uint64_t rate = d->heal.rate_count * HOUR_MS / MAX(now - d->heal.rate_since_ms, 1000u);
  if (now - d->heal.rate_last_ms > 6 * RATE_WINDOW_MS) rate = 0;
  pthread_mutex_unlock(&d->heal.mutex);
  return rate;
}

int drive_healed(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  struct index_key prefix, row_key;
  struct key_row at;
  struct row_peek peek;
  if (req->healed.slots == 1u << req->slot && !req->healed.lazy) rate_note(d);
  int err = keys_find(d->batch.txn, &req->bucket, req->key, &prefix);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  keys_row(&prefix, &req->ver, &row_key);
  err = key_row_get(d->batch.txn, &row_key, &at);
  if (err < 0 && err != ERR_NOT_FOUND) return err;
  /* A drive that has the row may still lack the mark that has taken its place. */
  bool mark = err == 0 && row_peek_sound(at.value, &req->bucket, req->key, &peek) == 0 &&
              peek.kind == ROW_KILLED;
  return mark && !req->healed.of_mark ? 0 : heal_clear(d, &row_key, req->healed.slots);
}
