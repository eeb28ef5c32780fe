/* rows.c: reads a key's index entries for READ, PROMISE and the mutation rules, and builds the
 * pages of the heal queue and of undecided keys. */
#include <errno.h>

#include "config/base/err.h"
#include "config/base/invariant.h"
#include "config/base/sim_mutant.h"
#include "storage/drive/maintain/maintain.h"
#include "storage/protocol/upload_key.h"

#define INLINE_ENTRY_BYTES 8 /* length and CRC of a unit */
#define WALK_ROWS_LONG 32    /* A READ of one version that passes so many rows asks for aliases. */

struct slice key_record_encode(const struct key_record *rec, uint8_t buf[KEY_RECORD_BYTES_MAX]) {
  INVARIANT(rec->key.len <= KEY_BYTES_MAX);
  store_be64(buf, rec->number);
  buf[8] = rec->pool;
  store_be16(buf + 9, rec->partition);
  memcpy(buf + 11, rec->bucket.bytes, 16);
  if (rec->key.len) memcpy(buf + 27, rec->key.data, rec->key.len);
  return slice_of(buf, 27 + rec->key.len);
}

int key_record_decode(struct slice value, struct key_record *ret_rec) {
  struct byte_reader r = byte_reader_of(value);
  struct key_record rec = {.number = get_u64(&r)};
  rec.pool = get_u8(&r);
  rec.partition = get_u16(&r);
  rec.bucket = get_id(&r);
  rec.key = slice_of(r.at, byte_reader_left(&r));
  if (r.failed || !keys_valid(rec.key)) return ERR_CORRUPT;
  *ret_rec = rec;
  return 0;
}

int key_rows_name(struct store_txn *txn, const struct index_key *prefix,
                  const struct key_record *rec, const struct version *except,
                  bool (*names)(const struct row *row, const struct id128 *id),
                  const struct id128 *id, bool *ret_named) {
  struct named_rows it;
  struct key_row at;
  bool named = false;
  int err = named_rows_open(txn, prefix, *id, &it);
  while (err == 0 && !named && (err = named_rows_next(&it, &at)) > 0) {
    struct row row;
    err = 0;
    if (except && version_cmp(&at.ver, except) == 0) continue;
    named = row_decode(at.value, &rec->bucket, rec->key, &row) < 0 || names(&row, id);
  }
  named_rows_close(&it);
  *ret_named = named;
  return MIN(err, 0);
}

struct blob_key blob_key_of(const struct id128 *data_id, unsigned index) {
  struct blob_key k;
  memcpy(k.bytes, data_id->bytes, 16);
  k.bytes[16] = (uint8_t)index;
  return k;
}

int inline_get(struct store_txn *txn, const struct id128 *data_id, unsigned index,
               struct inline_chunk *ret_chunk) {
  struct blob_key k = blob_key_of(data_id, index);
  struct slice v;
  int err = store_get(txn, STORE_INLINE, blob_key_slice(&k), &v);
  if (err < 0) return err;
  if (v.len == 0 || v.data[0] > PEER_UNITS_MAX) return ERR_CORRUPT;
  struct inline_chunk chunk = {.unit_count = v.data[0], .table = v.data + 1};
  size_t head = 1 + (size_t)chunk.unit_count * INLINE_ENTRY_BYTES;
  if (v.len < head) return ERR_CORRUPT;
  chunk.bytes = slice_of(v.data + head, v.len - head);
  uint64_t len = 0;
  for (unsigned i = 0; i < chunk.unit_count; i++) len += inline_unit_len(&chunk, i);
  if (len != chunk.bytes.len) return ERR_CORRUPT;
  *ret_chunk = chunk;
  return 0;
}

int chunk_present(struct store_txn *txn, const struct id128 *data_id, unsigned index) {
  struct blob_key k = blob_key_of(data_id, index);
  struct slice v;
  int err = store_get(txn, STORE_INLINE, blob_key_slice(&k), &v);
  if (err == ERR_NOT_FOUND) err = store_get(txn, STORE_BLOB, blob_key_slice(&k), &v);
  return err;
}

static int version_get(struct slice v, struct version *ret_ver) {
  if (v.len != 16) return ERR_CORRUPT;
  *ret_ver = (struct version){load_be64(v.data), load_be64(v.data + 8)};
  return 0;
}

int promised_get(struct store_txn *txn, const struct index_key *prefix, struct version *ret_ver) {
  struct slice v;
  int err = store_get(txn, STORE_PROMISED, index_key_slice(prefix), &v);
  if (err == ERR_NOT_FOUND) {
    *ret_ver = (struct version){0};
    return 0;
  }
  return err < 0 ? err : version_get(v, ret_ver);
}

int floor_get(struct store_txn *txn, struct version *ret_ver) {
  struct slice v;
  int err = store_get(txn, STORE_PARTITION, SLICE_LIT(FLOOR_KEY), &v);
  if (err == ERR_NOT_FOUND) {
    *ret_ver = (struct version){0};
    return 0;
  }
  return err < 0 ? err : version_get(v, ret_ver);
}

struct id128 bucket_home(const struct id128 *bucket) {
  return space_of(bucket) == SPACE_OBJECTS ? *bucket : space_uuid(bucket, SPACE_OBJECTS);
}

int bucket_state_get(struct store_txn *txn, const struct id128 *space, struct version *ret_ver) {
  struct id128 home = space_uuid(space, SPACE_OBJECTS);
  struct slice v;
  int err = store_get(txn, STORE_BUCKET, slice_of(home.bytes, 16), &v);
  if (err < 0) return err == ERR_NOT_FOUND ? BUCKET_ACTIVE : err;
  if (v.len < 17) return ERR_CORRUPT;
  if (ret_ver) *ret_ver = (struct version){load_be64(v.data + 1), load_be64(v.data + 9)};
  /* The registers of a bucket's versions share only its end. */
  return space_is_of_bucket(space) || v.data[0] == BUCKET_DELETED ? v.data[0] : BUCKET_ACTIVE;
}

bool bucket_moves(struct store_txn *txn, const struct id128 *space) {
  return bucket_state_get(txn, space, NULL) >= BUCKET_LEAVING && !MUTANT(PURGE_IN_MOVE);
}

int bucket_check(struct store_txn *txn, const struct id128 *bucket) {
  int state = bucket_state_get(txn, bucket, NULL);
  if (state < 0) return state;
  if (state == BUCKET_ACTIVE || state == BUCKET_LEAVING || MUTANT(BUCKET_UNCHECKED)) return 0;
  if (state == BUCKET_FROZEN && MUTANT(NO_FREEZE)) return 0;
  return state > BUCKET_DELETED ? ERR_BUCKET_MOVING : ERR_BUCKET_DELETING;
}

int bucket_check_exists(struct store_txn *txn, const struct id128 *bucket) {
  int state = bucket_state_get(txn, bucket, NULL);
  if (state == BUCKET_DELETED || (MUTANT(DELETING_IS_DELETED) && state == BUCKET_DELETING))
    return ERR_BUCKET_DELETING;
  return state == BUCKET_MOVED ? ERR_BUCKET_MOVING : MIN(state, 0);
}

/* ---- READ ---- */

bool row_is_doubted(struct store_txn *txn, const struct id128 *bucket, struct slice key,
                    const struct version *ver) {
  struct index_key prefix, row_key;
  struct slice v;
  if (keys_find(txn, bucket, key, &prefix) < 0) return false;
  keys_row(&prefix, ver, &row_key);
  return store_get(txn, STORE_UNDECIDED, index_key_slice(&row_key), &v) == 0 && v.len >= 8 &&
         load_be64(v.data) == UNDECIDED_DOUBTED;
}

int row_chunk_state(struct store_txn *txn, const struct row *row, unsigned slot,
                    uint8_t *ret_state) {
  *ret_state = CHUNK_WHOLE;
  if (!row_has_data(row)) return 0;
  if (!profile_has_slot(&row->profile, slot)) {
    *ret_state = CHUNK_NONE;
    return 0;
  }
  struct stripe_geometry g = row_geometry(row);
  if (stripe_chunk_len(&g, slot) == 0) return 0;
  int err = chunk_present(txn, &row->data_id, slot);
  if (err == ERR_NOT_FOUND) {
    *ret_state = CHUNK_MISSING;
    return 0;
  }
  return err;
}

/* What a READ collects, and what it asks for. */
struct rows_run {
  struct drive *d;
  struct store_txn *txn;
  const struct peer_request *req;
  struct peer_rows *rows;
  struct byte_writer killed;
  struct id128 first_killed;
  bool null_killed; /* older rows without KEEP do not end the reply */
  bool done;        /* nothing below this row matters */
};

static bool rows_wanted(const struct peer_request *req, const struct row_peek *peek) {
  if (!req->read.by_op) return true;
  if (id128_is_zero(&req->read.op_id)) return !peek->keep;
  return id128_eq(&peek->op_id, &req->read.op_id);
}

static void rows_add_killed(struct rows_run *run, const struct row_peek *peek, bool chosen) {
  struct peer_killed killed = {.op_id = peek->op_id, .keep = peek->keep, .chosen = chosen};
  if (run->rows->thinned && ((chosen && peek->keep) || id128_eq(&peek->op_id, &run->first_killed)))
    return;
  if (run->rows->killed_count == 0) run->first_killed = peek->op_id;
  if (run->rows->killed_count == PEER_KILLED_MAX) {
    run->rows->more = run->done = true;
    return;
  }
  uint8_t *record = put_space(&run->killed, PEER_KILLED_BYTES);
  if (!record) return;
  peer_killed_put(record, &killed);
  run->rows->killed_count++;
}

/* A kill mark never ends a reply, because other drives may still hold the rows that it killed. */
static int rows_add(struct rows_run *run, const struct key_row *at) {
  struct peer_rows *rows = run->rows;
  struct row_peek peek;
  int err = row_peek(at->value, &peek);
  /* An unreadable row may be the requested one, so it is not skipped. Rows that pass are decoded
   * below. */
  if (err == 0 && (peek.kind == ROW_KILLED || !rows_wanted(run->req, &peek)))
    err = row_peek_sound(at->value, &run->req->bucket, run->req->key, &peek);
  if (err < 0) return MUTANT(CORRUPT_IS_ABSENT) ? 0 : err;
  if (!rows_wanted(run->req, &peek)) return 0;
  if (peek.kind == ROW_KILLED) {
    rows_add_killed(run, &peek, at->chosen);
    run->null_killed = run->null_killed || !peek.keep;
    return 0;
  }
  if (rows->count == PEER_ROWS_MAX) {
    rows->more = run->done = true;
    return 0;
  }
  struct peer_row *out = &rows->rows[rows->count++];
  out->bytes = at->value;
  out->chosen = at->chosen;
  out->doubted =
      !at->chosen && row_is_doubted(run->txn, &run->req->bucket, run->req->key, &at->ver);
  err = row_decode(at->value, &run->req->bucket, run->req->key, &out->row);
  if (MUTANT(CORRUPT_IS_ABSENT) && err == ERR_CORRUPT) {
    rows->count--;
    return 0;
  }
  if (err == 0) err = row_chunk_state(run->txn, &out->row, run->req->slot, &out->chunk_state);
  run->done = at->chosen && (peek.keep || !run->null_killed);
  return err;
}

/* Looks for the kill mark at the stamp that the op_id encodes, and returns 1 if it is there. A
 * killed version has no other rows. */
static int rows_mark(struct rows_run *run, const struct index_key *prefix) {
  struct version named = version_of_id(&run->req->read.op_id);
  struct key_rows it;
  struct key_row at = {0};
  struct row_peek peek;
  int err = key_rows_from(run->txn, prefix, &named, &it);
  if (err == 0) err = key_rows_next(&it, &at);
  bool there = err > 0 && version_cmp(&at.ver, &named) == 0;
  if (there) err = row_peek_sound(at.value, &run->req->bucket, run->req->key, &peek);
  there = there && err == 0 && peek.kind == ROW_KILLED && rows_wanted(run->req, &peek);
  if (there) rows_add_killed(run, &peek, at.chosen);
  key_rows_close(&it);
  return err < 0 ? err : there;
}

/* Collects every row of one version, or the "null" rows down to the one that counts. */
static int rows_of_version(struct rows_run *run, const struct index_key *prefix) {
  const struct peer_request *req = run->req;
  const bool null = id128_is_zero(&req->read.op_id);
  struct version named = version_of_id(&req->read.op_id);
  int err = null ? 0 : rows_mark(run, prefix);
  if (err != 0) return MIN(err, 0);

  struct named_rows it;
  struct key_row at;
  unsigned passed = 0;
  err = named_rows_open(run->txn, prefix, null ? ALIAS_NULL : req->read.op_id, &it);
  while (err == 0 && !run->done && (err = named_rows_next(&it, &at)) > 0) {
    if (version_cmp(&at.ver, &named) < 0) break;
    err = rows_add(run, &at);
    if (!null && !run->rows->more) run->done = false;
    if (++passed == WALK_ROWS_LONG) aliases_wish(run->d, &req->bucket, req->key);
  }
  named_rows_close(&it);
  return MIN(err, 0);
}

/* Starts a reply again that has too many marks, and keeps only its first. */
static int rows_thinned(struct rows_run *run, const struct index_key *prefix) {
  struct named_rows it;
  struct key_row at;
  run->rows->thinned = true;
  run->rows->count = 0;
  run->rows->killed_count = 1;
  run->killed.len = PEER_KILLED_BYTES;
  run->null_killed = false;
  int err = named_rows_open(run->txn, prefix, ALIAS_LIVE, &it);
  while (err == 0 && !run->done && (err = named_rows_next(&it, &at)) > 0) err = rows_add(run, &at);
  named_rows_close(&it);
  return MIN(err, 0);
}

static int rows_collect(struct rows_run *run) {
  const struct peer_request *req = run->req;
  struct peer_rows *rows = run->rows;
  struct index_key prefix;
  int err = floor_get(run->txn, &rows->floor);
  if (err == 0) err = bucket_check_exists(run->txn, &req->bucket);
  if (err == 0) err = upload_trace_check(run->txn, req);
  if (err < 0) return err;
  err = keys_find(run->txn, &req->bucket, req->key, &prefix);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  err = promised_get(run->txn, &prefix, &rows->promised);
  if (err < 0) return err;
  if (req->read.by_op) return rows_of_version(run, &prefix);

  struct key_rows it;
  struct key_row at;
  err = key_rows_open(run->txn, &prefix, &it);
  while (err == 0 && !run->done && (err = key_rows_next(&it, &at)) > 0) {
    if (rows->killed_count == PEER_KILLED_MAX) break;
    err = rows_add(run, &at);
  }
  key_rows_close(&it);
  return err > 0 ? rows_thinned(run, &prefix) : err;
}

static int rows_inline(struct store_txn *txn, const struct peer_request *req,
                       struct peer_rows *rows) {
  if (rows->count == 0 || !row_has_data(&rows->rows[0].row)) return 0;
  struct inline_chunk chunk;
  int err = inline_get(txn, &rows->rows[0].row.data_id, req->slot, &chunk);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  rows->inline_chunk = chunk.bytes;
  rows->inline_unit_count = chunk.unit_count;
  for (unsigned i = 0; i < chunk.unit_count; i++) rows->inline_crcs[i] = inline_unit_crc(&chunk, i);
  return 0;
}

int rows_reply(struct drive *d, struct store_txn *txn, const struct peer_request *req,
               struct peer_reply *reply) {
  struct peer_rows rows;
  struct rows_run run = {.d = d, .txn = txn, .req = req, .rows = &rows};
  run.killed.max = (size_t)PEER_KILLED_MAX * PEER_KILLED_BYTES;
  rows.count = rows.inline_unit_count = rows.killed_count = 0;
  rows.more = rows.thinned = false;
  rows.promised = rows.floor = (struct version){0};
  rows.inline_chunk = (struct slice){0};
  int err = rows_collect(&run);
  if (err == 0 && run.killed.failed) err = -ENOMEM;
  rows.killed = slice_of(run.killed.data, run.killed.len);
  if (err == 0 && req->read.wants_inline) err = rows_inline(txn, req, &rows);
  if (err == 0) err = peer_rows_encode(&rows, &reply->body, &reply->body_len);
  byte_writer_free(&run.killed);
  return err;
}

int drive_rows(struct drive *d, struct store_txn *txn, const struct peer_request *req,
               struct peer_reply *reply) {
  return keys_valid(req->key) ? rows_reply(d, txn, req, reply) : ERR_INVALID;
}

/* ---- HEAL_LIST and UNDECIDED ---- */

/* Returns true if a row accepted at `since` is older than `age`. A time in the future also counts
 * as old, because the clock was set back. */
static bool is_older(uint64_t now, uint64_t since, uint64_t age) {
  if (since > now) return since - now > VERSION_FUTURE_MS_MAX;
  return now - since >= age;
}

/* Appends one entry, or returns false if it skips it. Unreadable entries are skipped so that they
 * do not block the queue. */
static bool page_entry(struct store_txn *txn, struct byte_writer *w, const struct peer_request *req,
                       uint64_t now, struct slice k, struct slice v) {
  struct row_peek peek = {0};
  struct slice row;
  struct key_record rec;
  if (key_record_decode(v, &rec) < 0 || k.len <= KEYS_VERSION_BYTES) return false;
  bool heal = req->verb == PEER_HEAL_LIST;
  if (!heal && !is_older(now, rec.number, req->keys.age_ms)) return false;
  struct peer_key_entry e = {.bucket = rec.bucket,
                             .key = rec.key,
                             .ver = keys_get_version(k.data + k.len - KEYS_VERSION_BYTES),
                             .missing = heal ? (uint32_t)rec.number : 0,
                             .pool = rec.pool,
                             .partition = rec.partition};
  if (!heal && store_get(txn, STORE_ROWS, k, &row) == 0 && row_peek(row, &peek) == 0)
    e.op_id = peek.op_id;
  if (heal) e.reason = (uint8_t)(rec.number >> HEAL_REASON_SHIFT);
  peer_keys_put(w, &e);
  return true;
}

static struct id128 kept_version_of(struct store_txn *txn, struct slice row_key) {
  struct row_peek peek;
  struct slice row;
  bool kept =
      store_get(txn, STORE_ROWS, row_key, &row) == 0 && row_peek(row, &peek) == 0 && peek.keep;
  return kept ? peek.op_id : (struct id128){{0}};
}

/* Returns whether the sweep decides this row together with the last one that it was given. */
static bool row_is_covered(struct store_txn *txn, struct slice row_key, struct slice last) {
  if (row_key.len != last.len ||
      memcmp(row_key.data, last.data, last.len - KEYS_VERSION_BYTES) != 0)
    return false;
  struct id128 version = kept_version_of(txn, row_key), before = kept_version_of(txn, last);
  return id128_eq(&version, &before);
}

/* The page's cursor is the index key of the next entry. For an undecided key, the page lists the
 * newest row and each kept version, so that one which cannot be decided yet hides no other. */
static int page_fill(struct drive *d, struct store_txn *txn, struct store_cursor *c,
                     const struct peer_request *req, struct byte_writer *w) {
  unsigned limit =
      req->keys.limit ? MIN(req->keys.limit, PEER_LIST_ENTRIES_MAX) : PEER_LIST_ENTRIES_MAX;
  unsigned count = 0, seen = 0;
  uint64_t now = d->wall_ms();
  struct slice k, v, last = {0};
  int err = store_cursor_seek(c, req->keys.cursor, &k, &v);
  for (; err == 0; err = store_cursor_next(c, &k, &v)) {
    if (req->verb == PEER_UNDECIDED && last.data && row_is_covered(txn, k, last)) continue;
    if (count == limit || w->len >= DRIVE_PAGE_BODY_BYTES || seen++ == DRIVE_PAGE_SCAN_MAX) {
      peer_keys_put_end(w, k);
      return 0;
    }
    if (!page_entry(txn, w, req, now, k, v)) continue;
    last = k;
    count++;
  }
  if (err != ERR_NOT_FOUND) return err;
  peer_keys_put_end(w, (struct slice){0});
  return 0;
}

int drive_keys_page(struct drive *d, struct store_txn *txn, const struct peer_request *req,
                    struct peer_reply *reply) {
  struct byte_writer w = {.max = PEER_BODY_BYTES_MAX};
  struct store_cursor *c = NULL;
  enum store_table table = req->verb == PEER_HEAL_LIST ? STORE_HEAL : STORE_UNDECIDED;
  int err =
      req->keys.cursor.len > STORE_KEY_BYTES_MAX ? ERR_INVALID : store_cursor_open(txn, table, &c);
  if (err == 0) err = page_fill(d, txn, c, req, &w);
  store_cursor_close(c);
  return reply_take(reply, &w, err);
}
