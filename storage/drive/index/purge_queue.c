/* purge_queue.c: the queue of tombstones, marks and ends of uploads that wait for the purge
 * (maintain/purge.c), and the tombstones that are buried in it (keys.h). */
#include "config/base/hex.h"
#include "config/base/sim_mutant.h"
#include "storage/drive/index/index.h"

#define ENTRY_BYTES_MAX (2 + KEYS_BURIED_BYTES_MAX + 1 + KEY_REF_BYTES_MAX)

int purge_entry_decode(struct slice value, struct purge_entry *e) {
  struct byte_reader r = byte_reader_of(value);
  e->buried = get_str16(&r);
  e->kind = get_u8(&r);
  if (r.failed || e->buried.len > KEYS_BURIED_BYTES_MAX) return ERR_CORRUPT;
  return key_ref_decode(get_bytes(&r, byte_reader_left(&r)), &e->ref);
}

/* The time of an entry from before the drive's start means nothing, but the start bounds it. */
uint64_t purge_entry_age_ms(const struct drive *d, const struct purge_entry *e) {
  uint64_t now = d->now_ms();
  return now - (e->ref.number > now ? d->started_ms : MAX(e->ref.number, d->started_ms));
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
  buf[len++] = e->kind;
  len += key_ref_encode(&e->ref, buf + len).len;
  return batch_put(d, STORE_PURGE, index_key_slice(k), slice_of(buf, len));
}

static int entry_add(struct drive *d, const struct index_key *k, const struct key_ref *ref,
                     uint8_t kind) {
  struct purge_entry e = {.kind = kind, .ref = *ref};
  struct slice v;
  int err = store_get(d->batch.txn, STORE_PURGE, index_key_slice(k), &v);
  e.ref.number = d->now_ms();
  return err == ERR_NOT_FOUND ? entry_put(d, k, &e) : err;
}

bool purge_entry_is_ripe(struct drive *d, const struct index_key *k) {
  struct purge_entry e = {0};
  return entry_get(d, k, &e) == 0 && purge_entry_age_ms(d, &e) >= purge_ripe_ms(d);
}

/* Reminders of deleted buckets stand in context 0, which no bucket has. */
struct index_key purge_reminder_key(const struct id128 *bucket) {
  struct index_key k = {.len = KEYS_CTX_BYTES + sizeof *bucket};
  memcpy(k.bytes + KEYS_CTX_BYTES, bucket->bytes, sizeof *bucket);
  return k;
}

int purge_note_row(struct drive *d, const struct index_key *prefix, const struct key_ref *ref,
                   const struct version *ver) {
  struct key_ref gone = *ref;
  struct index_key row_key;
  struct key_row at;
  struct row row;
  keys_row(prefix, ver, &row_key);
  int err = key_row_get(d->batch.txn, &row_key, &at);
  if (err < 0) return batch_break(d, err);
  if (row_decode(at.value, &ref->bucket, ref->key, &row) < 0) return 0;
  if (!row_is_purged(&row) && !(MUTANT(PURGE_MARKERS) && row.marker)) return 0;
  /* The reminder outlives the tombstone, which a new bucket of that name supersedes. */
  if (ref->pool == MAP_POOL_SYSTEM && hex_decode(row_attr_find(&row, BUCKET_GONE_ATTR),
                                                 gone.bucket.bytes, sizeof gone.bucket) == 0) {
    struct index_key k = purge_reminder_key(&gone.bucket);
    err = entry_add(d, &k, &gone, RECORD_BUCKET);
  }
  if (err == 0) err = entry_add(d, &row_key, ref, 0);
  return err < 0 ? err : purge_bury(d, prefix);
}

int purge_note_upload(struct drive *d, const struct key_ref *ref, const struct id128 *upload) {
  uint8_t parts_key[PARTS_PREFIX_LEN], register_key[KEY_BYTES_MAX];
  struct key_ref parts = parts_ref(ref, upload, parts_key), reg = *ref;
  struct index_key prefix;
  if (ref->key.len > OBJECT_KEY_BYTES_MAX) return 0;
  reg.bucket = space_uuid(&ref->bucket, SPACE_UPLOADS);
  reg.key = slice_of(register_key, upload_key(ref->key, upload, register_key));
  journal_note(d, &reg, &(struct version){0});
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
  if (e.buried.len || space_of(&e.ref.bucket) != SPACE_OBJECTS) return 0;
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
