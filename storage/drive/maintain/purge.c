/* purge.c: the queue of records that are to go, the floor, SURVEY and PURGE (docs/repair.md).
 *
 * A tombstone, a mark or the end of an upload exists to refuse something. It may go when no holder
 * has what it refuses and the floors refuse whatever is still on its way. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/hex.h"
#include "config/base/invariant.h"
#include "config/base/sim_mutant.h"
#include "storage/drive/maintain/maintain.h"

#define ENTRY_BYTES_MAX (2 + KEYS_BURIED_BYTES_MAX + 1 + KEY_RECORD_BYTES_MAX)

/* ---- the queue ---- */

int purge_entry_decode(struct slice value, struct purge_entry *e) {
  struct byte_reader r = byte_reader_of(value);
  e->buried = get_str16(&r);
  e->place = get_u8(&r);
  if (r.failed || e->buried.len > KEYS_BURIED_BYTES_MAX) return ERR_CORRUPT;
  return key_record_decode(get_bytes(&r, byte_reader_left(&r)), &e->rec);
}

/* The time of an entry from before the drive's start means nothing, but the start bounds it. */
uint64_t purge_entry_age_ms(const struct drive *d, const struct purge_entry *e) {
  uint64_t now = d->now_ms();
  return now - (e->rec.number > now ? d->started_ms : MAX(e->rec.number, d->started_ms));
}

uint64_t purge_ripe_ms(const struct drive *d) {
  uint64_t round_ms = d->round_ms ? *d->round_ms : 0;
  return MAX(d->purge_after_ms, round_ms);
}

static int entry_get(struct drive *d, const struct index_key *k, struct purge_entry *ret_entry) {
  struct slice v;
  int err = store_get(d->batch.txn, STORE_PURGE, index_key_slice(k), &v);
  return err < 0 ? err : purge_entry_decode(v, ret_entry);
}

static int entry_put(struct drive *d, const struct index_key *k, const struct purge_entry *e) {
  uint8_t buf[ENTRY_BYTES_MAX];
  size_t len = 2 + e->buried.len;
  store_be16(buf, (uint16_t)e->buried.len);
  if (e->buried.len) memcpy(buf + 2, e->buried.data, e->buried.len);
  buf[len++] = e->place;
  len += key_record_encode(&e->rec, buf + len).len;
  return batch_put(d, STORE_PURGE, index_key_slice(k), slice_of(buf, len));
}

static int entry_add(struct drive *d, const struct index_key *k, const struct key_record *rec,
                     uint8_t place) {
  struct purge_entry e = {.place = place, .rec = *rec};
  struct slice v;
  int err = store_get(d->batch.txn, STORE_PURGE, index_key_slice(k), &v);
  e.rec.number = d->now_ms();
  return err == ERR_NOT_FOUND ? entry_put(d, k, &e) : err;
}

static bool entry_is_ripe(struct drive *d, const struct index_key *k) {
  struct purge_entry e = {0};
  return entry_get(d, k, &e) == 0 && purge_entry_age_ms(d, &e) >= purge_ripe_ms(d);
}

/* Reminders of deleted buckets stand in context 0, which no bucket has. */
static struct index_key reminder_key(const struct id128 *bucket) {
  struct index_key k = {.len = KEYS_CTX_BYTES + sizeof *bucket};
  memcpy(k.bytes + KEYS_CTX_BYTES, bucket->bytes, sizeof *bucket);
  return k;
}

int purge_note_row(struct drive *d, const struct index_key *prefix, const struct key_record *rec,
                   const struct version *ver) {
  struct key_record gone = *rec;
  struct index_key row_key;
  struct key_row at;
  struct row row;
  if (d->batch.life.level < LEVEL_REPAIR) return 0;
  keys_row(prefix, ver, &row_key);
  int err = key_row_get(d->batch.txn, &row_key, &at);
  if (err < 0) return batch_break(d, err);
  if (row_decode(at.value, &rec->bucket, rec->key, &row) < 0) return 0;
  if (!row_is_purged(&row) && !(MUTANT(PURGE_MARKERS) && row.marker)) return 0;
  /* The reminder outlives the tombstone, which a new bucket of that name supersedes. */
  if (rec->pool == MAP_POOL_SYSTEM && hex_decode(row_attr_find(&row, BUCKET_GONE_ATTR),
                                                 gone.bucket.bytes, sizeof gone.bucket) == 0) {
    struct index_key k = reminder_key(&gone.bucket);
    err = entry_add(d, &k, &gone, RECORD_BUCKET);
  }
  if (err == 0) err = entry_add(d, &row_key, rec, 0);
  return err < 0 ? err : purge_bury(d, prefix);
}

int purge_note_upload(struct drive *d, const struct key_record *rec, const struct id128 *upload) {
  uint8_t parts_key[PARTS_PREFIX_LEN], register_key[KEY_BYTES_MAX];
  struct key_record parts = parts_record(rec, upload, parts_key), reg = *rec;
  struct index_key prefix;
  if (d->batch.life.level < LEVEL_REPAIR || rec->key.len > OBJECT_KEY_BYTES_MAX) return 0;
  reg.bucket = space_uuid(&rec->bucket, SPACE_UPLOADS);
  reg.key = slice_of(register_key, upload_key(rec->key, upload, register_key));
  watch_note(d, &reg, &(struct version){0});
  int err = keys_make(d->batch.txn, &parts.bucket, parts.key, &prefix);
  return err < 0 ? batch_break(d, err) : entry_add(d, &prefix, &reg, RECORD_UPLOAD);
}

/* ---- buried tombstones ---- */

int purge_bury(struct drive *d, const struct index_key *prefix) {
  struct key_rows it;
  struct key_row at = {0}, next;
  struct index_key row_key, flag;
  struct purge_entry e = {0};
  struct row_peek peek;
  bool alone = key_rows_open(d->batch.txn, prefix, &it) == 0 && key_rows_next(&it, &at) > 0 &&
               key_rows_next(&it, &next) == 0;
  key_rows_close(&it);
  if (!alone || !at.chosen || row_peek(at.value, &peek) < 0 || peek.kind != ROW_TOMB) return 0;
  keys_row(prefix, &at.ver, &row_key);
  if (at.value.len > KEYS_BURIED_BYTES_MAX || entry_get(d, &row_key, &e) < 0) return 0;
  /* A survey finds the registers of a key's uploads by walking the rows. */
  if (e.buried.len || space_of(&e.rec.bucket) != SPACE_OBJECTS) return 0;
  e.buried = at.value;
  keys_flag(&row_key, &flag);
  int err = entry_put(d, &row_key, &e);
  if (err == 0) err = batch_del(d, STORE_ROWS, index_key_slice(&row_key));
  return err < 0 ? err : batch_del(d, STORE_ROWS, index_key_slice(&flag));
}

int purge_exhume(struct drive *d, const struct index_key *prefix) {
  uint8_t bytes[KEYS_BURIED_BYTES_MAX];
  struct index_key row_key, flag;
  struct purge_entry e = {0};
  struct key_row at;
  int err = key_buried_get(d->batch.txn, prefix, &at);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : batch_break(d, err);
  memcpy(bytes, at.value.data, at.value.len);
  keys_row(prefix, &at.ver, &row_key);
  keys_flag(&row_key, &flag);
  err = entry_get(d, &row_key, &e);
  e.buried.len = 0;
  err = err < 0 ? batch_del(d, STORE_PURGE, index_key_slice(&row_key)) : entry_put(d, &row_key, &e);
  if (err == 0)
    err = batch_put(d, STORE_ROWS, index_key_slice(&row_key), slice_of(bytes, at.value.len));
  return err < 0 ? err : batch_put(d, STORE_ROWS, index_key_slice(&flag), (struct slice){0});
}

/* ---- the floor ---- */

int floor_raise(struct drive *d, const struct version *to) {
  struct version floor;
  struct id128 value = version_as_id(to);
  int err = floor_get(d->batch.txn, &floor);
  if (err < 0 || version_cmp(to, &floor) <= 0) return err;
  drive_note_version(d, to);
  return batch_put(d, STORE_PARTITION, SLICE_LIT(FLOOR_KEY), slice_of(value.bytes, sizeof value));
}

/* The floor moves in steps, so that most surveys write nothing. */
int floor_advance(struct drive *d, struct version *ret_floor) {
  uint64_t now = d->wall_ms(), old_ms = now - MIN(now, d->purge_after_ms);
  struct version to = {(old_ms - old_ms % (d->purge_after_ms / 8 + 1)) << VERSION_HLC_SHIFT, 0};
  if (version_cmp(&d->batch.counters.highest, &to) < 0 && !MUTANT(FLOOR_BY_CLOCK))
    to = d->batch.counters.highest;
  int err = floor_raise(d, &to);
  return err < 0 ? err : floor_get(d->batch.txn, ret_floor);
}

/* ---- tombstones and marks ---- */

static int row_stands_below(struct store_txn *txn, const struct index_key *prefix,
                            const struct version *ver, bool *ret_below) {
  struct key_rows it;
  struct key_row at;
  int err = key_rows_from(txn, prefix, ver, &it);
  while (err >= 0 && !*ret_below && (err = key_rows_next(&it, &at)) > 0)
    *ret_below = version_cmp(&at.ver, ver) < 0;
  key_rows_close(&it);
  return MIN(err, 0);
}

/* Sets *ret_leans if the key has a row that only this tombstone or mark keeps from counting. */
static int rows_lean(struct store_txn *txn, const struct peer_request *req,
                     const struct row_peek *want, const struct index_key *prefix, bool *ret_leans) {
  struct named_rows it;
  struct key_row at;
  struct row_peek peek;
  bool mark = want->kind == ROW_KILLED, keep = want->keep, leans = false;
  int err = named_rows_open(txn, prefix, want->op_id, &it);
  if (!keep) named_rows_add(&it, ALIAS_NULL);
  while (err == 0 && !leans && (err = named_rows_next(&it, &at)) > 0) {
    bool below = version_cmp(&at.ver, &req->ver) < 0;
    err = 0;
    if (below && keep) break;
    if (row_peek_sound(at.value, &req->bucket, req->key, &peek) < 0)
      leans = true;
    else if (below)
      leans = !mark || (!peek.keep && !MUTANT(PURGE_OVER_NULL));
    else
      leans = mark && peek.kind != ROW_KILLED && id128_eq(&peek.op_id, &want->op_id);
  }
  named_rows_close(&it);
  if (err >= 0 && !mark && !keep) err = row_stands_below(txn, prefix, &req->ver, &leans);
  *ret_leans = leans;
  return MIN(err, 0);
}

static int survey_row(struct drive *d, const struct peer_request *req, const struct version *floor,
                      uint32_t *ret_found) {
  struct store_txn *txn = d->batch.txn;
  struct key_record rec = key_record_of(req);
  struct row_peek want = place_wanted(&req->ver, &req->survey.target);
  struct place_view view;
  struct version promised = {0};
  bool leans = false, completing = false;
  int err = place_view(txn, req, &want, &view);
  if (err != 0 || view.ended) return err;
  if (view.known) err = rows_lean(txn, req, &want, &view.prefix, &leans);
  if (err == 0 && view.known) err = promised_get(txn, &view.prefix, &promised);
  if (err == 0) err = uploads_completing(txn, &rec, &completing);
  if (err < 0) return err;

  bool quiet = !leans && version_cmp(&req->ver, floor) <= 0;
  bool has = view.at.chosen && !view.unreadable &&
             (view.row.kind == ROW_KILLED) == (want.kind == ROW_KILLED);
  if (!has && (!quiet || view.at.value.data)) {
    *ret_found = SURVEY_LACKS;
    return 0;
  }
  if (has) {
    err = purge_note_row(d, &view.prefix, &rec, &req->ver);
    quiet = quiet && entry_is_ripe(d, &view.row_key);
    if (quiet && !MUTANT(PURGE_WITHOUT_ONE))
      quiet = !heal_entry(txn, &view.row_key) || MUTANT(PURGE_OVER_NULL);
  }
  if (quiet && !completing && version_cmp(&promised, floor) <= 0) *ret_found = SURVEY_QUIET;
  return err;
}

static int purge_row(struct drive *d, const struct peer_request *req, const struct version *floor) {
  struct key_record rec = key_record_of(req);
  struct row_peek want = place_wanted(&req->ver, &req->purge.target);
  struct place_view view;
  struct version promised = {0};
  bool leans = false;
  int err = place_view(d->batch.txn, req, &want, &view);
  if (err != 0 || !view.at.chosen || view.unreadable) return err;
  if (!row_is_purged(&view.row) && !MUTANT(PURGE_MARKERS)) return 0;
  err = rows_lean(d->batch.txn, req, &want, &view.prefix, &leans);
  if (err == 0) err = promised_get(d->batch.txn, &view.prefix, &promised);
  if (err < 0 || leans) return err;
  err = drive_erase_row(d, &view.row_key, &view.row);
  if (err == 0 && version_cmp(&promised, floor) <= 0)
    err = batch_del(d, STORE_PROMISED, index_key_slice(&view.prefix));
  if (err == 0) err = drive_register_purged(d, &rec);
  if (err == 0) err = keys_release(d->batch.txn, &req->bucket, req->key);
  atomic_fetch_add_explicit(&d->stats.purged, 1, memory_order_relaxed);
  return err < 0 ? batch_break(d, err) : 0;
}

/* ---- what is left of an upload ---- */

static int survey_upload(struct drive *d, const struct peer_request *req,
                         const struct version *floor, uint32_t *ret_found) {
  struct key_record reg = key_record_of(req);
  struct upload_view u;
  struct slice v;
  int err = upload_view(d->batch.txn, &reg, &u);
  if (err < 0) return err;
  /* A drive that was told of the end did not learn the object's key with it. */
  if (u.has_record) err = purge_note_upload(d, &u.object, &u.upload);
  if (err < 0) return err;
  bool young = u.has_prefix && !entry_is_ripe(d, &u.prefix) &&
               store_get(d->batch.txn, STORE_PURGE, index_key_slice(&u.prefix), &v) == 0;
  bool quiet = !young && !u.has_register && !u.undecided && version_cmp(&u.promised, floor) <= 0;
  *ret_found = (quiet ? SURVEY_QUIET : 0) | (u.named ? SURVEY_NAMED : 0) |
               (u.has_parts ? SURVEY_HAS_PARTS : 0) | (u.over ? SURVEY_OVER : 0);
  return 0;
}

static int purge_upload(struct drive *d, const struct peer_request *req) {
  struct key_record reg = key_record_of(req);
  struct upload_view u;
  int err = upload_view(d->batch.txn, &reg, &u);
  if (err < 0 || !u.has_prefix) return err;
  if (req->purge.ends_upload) return u.named ? 0 : drive_upload_end(d, &u.object, &u.upload);
  /* With `limit` the survey has found the object alive. An end that has come since must stay. */
  if (req->purge.upload_is_named ? u.over : u.has_parts) return 0;
  err = batch_del(d, STORE_PROMISED, index_key_slice(&u.prefix));
  return err < 0 ? err : batch_del(d, STORE_PURGE, index_key_slice(&u.prefix));
}

/* A home that moves is never quiet. The new one takes the survey of an upload as its reminder. */
static int survey_moving(struct drive *d, const struct peer_request *req) {
  struct key_record reg = key_record_of(req);
  struct upload_view u;
  if (!(req->survey.target.type & RECORD_UPLOAD) ||
      bucket_state_get(d->batch.txn, &req->bucket, NULL) != BUCKET_FILLING)
    return 0;
  int err = upload_view(d->batch.txn, &reg, &u);
  return err < 0 ? err : purge_note_upload(d, &u.object, &u.upload);
}

/* ---- the verbs ---- */

int drive_survey(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  struct survey_reply *survey = &reply->survey;
  if (d->batch.life.level < LEVEL_REPAIR) return 0;
  if (bucket_moves(d->batch.txn, &req->bucket)) return survey_moving(d, req);
  int err = floor_advance(d, &survey->floor);
  if (err < 0) return err;
  err = req->survey.target.type & RECORD_UPLOAD
            ? survey_upload(d, req, &survey->floor, &survey->found)
            : survey_row(d, req, &survey->floor, &survey->found);
  if ((survey->found & SURVEY_QUIET) && !MUTANT(SURVEY_KEEPS_TICKETS))
    tickets_end(d, req->partition);
  return err;
}

int drive_purge(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  INVARIANT(req->verb == PEER_PURGE);
  if (req->purge.target.type & RECORD_BUCKET) {
    struct index_key k = reminder_key(&req->bucket);
    return batch_del(d, STORE_PURGE, index_key_slice(&k));
  }
  if (d->batch.life.level < LEVEL_REPAIR) return ERR_INVALID;
  const struct version floor = req->purge.floor;
  int err = floor_raise(d, MUTANT(PURGE_LOW_FLOOR) ? &req->ver : &floor);
  if (err < 0) return err;
  tickets_end(d, req->partition);
  return req->purge.target.type & RECORD_UPLOAD ? purge_upload(d, req) : purge_row(d, req, &floor);
}
