/* commit.c: applies COMMIT, DISCARD and BUCKET (docs/internals/protocol.md 4 and 12). */
#include "codec/sum/crc32c.h"
#include "config/base/sim_mutant.h"
#include "storage/drive/rules/rules.h"

/* ---- COMMIT ---- */

/* Estimates whether this row leaves work once its flag is durable; drive_drop_superseded decides.
 * Older rows without KEEP may be dropped, and a re-proposed version needs a row at its original
 * stamp. */
static int has_older(struct store_txn *txn, const struct index_key *prefix,
                     const struct version *ver, bool *ret_older, uint8_t *ret_kind) {
  _cleanup_(key_rows_close) struct key_rows it;
  struct key_row at = {0};
  struct row_peek peek = {0};
  bool older = false;
  int err = key_rows_from(txn, prefix, ver, &it);
  if (err == 0) err = key_rows_next(&it, &at);
  if (err > 0) {
    err = row_peek(at.value, &peek);
    *ret_kind = err == 0 ? peek.kind : 0;
    older = err == 0 && peek.keep && !version_is_first(ver, &peek.op_id);
    if (err < 0 || !peek.keep) older = (err = key_rows_next(&it, &at)) > 0;
    /* A mark is stored whatever stands above it, so it may be superseded itself. */
    older = older || (*ret_kind == ROW_KILLED && !peek.keep);
  }
  *ret_older = older;
  return MIN(err, 0);
}

int drive_choose(struct drive *d, const struct index_key *prefix, const struct key_ref *ref,
                 const struct version *ver, uint32_t missing) {
  struct index_key row_key, flag;
  struct key_row at;
  uint8_t buf[KEY_REF_BYTES_MAX];
  bool older = false;
  uint8_t kind = 0;
  keys_row(prefix, ver, &row_key);
  keys_flag(&row_key, &flag);
  int err = key_row_get(d->batch.txn, &row_key, &at);
  if (err < 0) return batch_break(d, err);
  if (at.chosen) return heal_add(d, &row_key, ref, missing);

  struct row row;
  bool readable = row_decode(at.value, &ref->bucket, ref->key, &row) == 0;
  journal_note(d, ref, ver);
  err = has_older(d->batch.txn, prefix, ver, &older, &kind);
  if (err == 0) err = drive_register_chosen(d, ref, &row_key);
  if (err == 0 && kind == ROW_KILLED) err = drive_parts_killed(d, prefix, ref, &row_key);
  if (err == 0) err = batch_put(d, STORE_ROWS, index_key_slice(&flag), (struct slice){0});
  if (err == 0 && readable) err = usage_note(d, ref, &row, true);
  if (err == 0 && readable) err = aliases_flag(d, &row_key, &row);
  if (err == 0) err = batch_del(d, STORE_UNDECIDED, index_key_slice(&row_key));
  if (err == 0 && older)
    err = batch_put(d, STORE_DROP, index_key_slice(prefix), key_ref_encode(ref, buf));
  if (err == 0) err = heal_add(d, &row_key, ref, missing);
  return err < 0 || kind == ROW_PUT ? err : purge_note_row(d, prefix, ref, ver);
}

static struct early_commit *early_at(struct drive *d, const struct version *ver) {
  return &d->early[ver->nonce % DRIVE_EARLY_COMMITS]; /* the nonce is random */
}

static bool early_is(const struct early_commit *e, const struct peer_request *req,
                     const struct version *ver) {
  return version_cmp(&e->ver, ver) == 0 && id128_eq(&e->bucket, &req->bucket) &&
         e->key_crc == crc32c(0, req->key.data, req->key.len);
}

/* The COMMIT may have overtaken its ACCEPT, which is still being sealed on a reader lane. */
static void early_note(struct drive *d, const struct peer_request *req) {
  struct early_commit *e = early_at(d, &req->ver);
  uint32_t before = early_is(e, req, &req->ver) ? e->missing : 0;
  *e = (struct early_commit){
      .ver = req->ver,
      .bucket = req->bucket,
      .key_crc = crc32c(0, req->key.data, req->key.len),
      .missing = req->commit.missing | before,
  };
}

bool drive_early_take(struct drive *d, const struct peer_request *req, const struct version *ver,
                      uint32_t *ret_missing) {
  const struct early_commit *e = early_at(d, ver);
  if (!early_is(e, req, ver)) return false;
  *ret_missing = e->missing;
  return true;
}

int drive_commit_row(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  struct store_txn *txn = d->batch.txn;
  struct index_key prefix, row_key;
  struct key_row at = {0};
  if (!keys_valid(req->key)) return ERR_INVALID;
  int err = keys_find(txn, &req->bucket, req->key, &prefix);
  if (err == 0) {
    keys_row(&prefix, &req->ver, &row_key);
    err = key_row_get(txn, &row_key, &at);
  }
  bool mark = req->commit.of_mark;
  if (err == ERR_NOT_FOUND) {
    if (!mark) early_note(d, req);
    return 0;
  }
  if (err < 0) return batch_break(d, err);
  /* A row and its version's kill mark share an index key. A COMMIT for one must not flag the
   * other. */
  struct row_peek peek;
  if (row_peek(at.value, &peek) < 0 || (peek.kind == ROW_KILLED) != mark) return 0;
  if (at.chosen && req->commit.if_first) return 0;
  struct key_ref ref = key_ref_of(req);
  return drive_choose(d, &prefix, &ref, &req->ver, req->commit.missing);
}

/* ---- DISCARD ---- */

/* Discards a row only if it is accepted, not chosen, and below a promise. The gateway has proved
 * the row dead, but its message may be stale. */
int drive_discard(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  struct store_txn *txn = d->batch.txn;
  struct index_key prefix, row_key, flag;
  struct version promised;
  struct slice v;
  if (!keys_valid(req->key)) return ERR_INVALID;
  if (req->discard.ends_upload) return drive_parts_told(d, req);
  int err = keys_find(txn, &req->bucket, req->key, &prefix);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : batch_break(d, err);
  err = promised_get(txn, &prefix, &promised);
  if (err < 0) return batch_break(d, err);
  if (version_cmp(&promised, &req->ver) <= 0) return 0;
  /* A gateway with a later promise may have counted this row in the meantime. */
  const struct version *told = &req->discard.promised;
  if (!version_is_zero(told) && version_cmp(told, &promised) != 0) return 0;
  keys_row(&prefix, &req->ver, &row_key);
  keys_flag(&row_key, &flag);
  err = store_get(txn, STORE_ROWS, index_key_slice(&flag), &v);
  if (err == 0) return 0;
  if (err == ERR_NOT_FOUND) err = store_get(txn, STORE_ROWS, index_key_slice(&row_key), &v);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : batch_break(d, err);
  struct row_peek peek;
  if (row_peek(v, &peek) == 0 && peek.kind == ROW_KILLED) return 0;
  struct key_ref ref = key_ref_of(req);
  return drive_drop_row(d, &prefix, &ref, &req->ver, DROP_DEAD);
}

/* ---- BUCKET ---- */

/* Only a register that has lost writes would revive an instance, or fill one that has served. */
static bool bucket_goes_back(enum bucket_state from, enum bucket_state to) {
  if (to == from || to == BUCKET_DELETED || MUTANT(OLD_INSTANCE_ANSWERS)) return false;
  return (from == BUCKET_MOVED && !MUTANT(INSTANCE_REVIVED)) || to == BUCKET_FILLING;
}

int drive_bucket(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  const enum bucket_state state = req->set_bucket.state;
  struct id128 bucket = bucket_instance(&req->bucket);
  struct slice key = slice_of(bucket.bytes, 16), v;
  if (state < BUCKET_ACTIVE || state > BUCKET_MOVED) return ERR_INVALID;
  int err = store_get(d->batch.txn, STORE_BUCKET, key, &v);
  if (err < 0 && err != ERR_NOT_FOUND) return batch_break(d, err);
  if (err == 0) {
    if (v.len < 17) return ERR_CORRUPT;
    struct version stored = {load_be64(v.data + 1), load_be64(v.data + 9)};
    int c = version_cmp(&req->ver, &stored);
    if (c == 0) return v.data[0] == state ? 0 : ERR_VER_REUSED;
    if (c < 0) { /* the request is stale, and an ack would count for its state */
      reply->highest = stored;
      return ERR_PROMISED;
    }
    if (bucket_goes_back(v.data[0], state)) return ERR_BUCKET_MOVING;
  }
  bool leaves = state == BUCKET_LEAVING || state == BUCKET_FROZEN;
  if (!leaves && watch_covers(d, &bucket)) watch_end(d);
  err = leaves ? 0 : journal_drop(d, &bucket);
  if (err < 0) return err;
  if (state >= BUCKET_FILLING) atomic_fetch_add(&d->instance_changes, 1);
  if (state != BUCKET_ACTIVE) atomic_store(&d->buckets_deleted, true);
  uint8_t value[18] = {(uint8_t)state, [17] = req->pool};
  store_be64(value + 1, req->ver.hlc);
  store_be64(value + 9, req->ver.nonce);
  /* Earlier releases read the state of a first instance, so only a later one names its pool. */
  err = batch_put(d, STORE_BUCKET, key, slice_of(value, instance_of(&bucket) ? 18 : 17));
  if (err < 0 || state != BUCKET_DELETED || instance_of(&bucket) == 0) return err;
  /* The registers of its versions go with the first instance. */
  struct id128 first = bucket_identity(&bucket);
  return batch_put(d, STORE_BUCKET, slice_of(first.bytes, 16), slice_of(value, 17));
}
