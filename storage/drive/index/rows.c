/* rows.c: looks up a key's rows and promises, and encodes the references that queues hold. */
#include <errno.h>

#include "config/base/invariant.h"
#include "storage/drive/index/index.h"

struct slice key_ref_encode(const struct key_ref *ref, uint8_t buf[KEY_REF_BYTES_MAX]) {
  INVARIANT(ref->key.len <= KEY_BYTES_MAX);
  store_be64(buf, ref->number);
  buf[8] = ref->pool;
  store_be16(buf + 9, ref->partition);
  memcpy(buf + 11, ref->bucket.bytes, 16);
  if (ref->key.len) memcpy(buf + 27, ref->key.data, ref->key.len);
  return slice_of(buf, 27 + ref->key.len);
}

int key_ref_decode(struct slice value, struct key_ref *ret_ref) {
  struct byte_reader r = byte_reader_of(value);
  struct key_ref ref = {.number = get_u64(&r)};
  ref.pool = get_u8(&r);
  ref.partition = get_u16(&r);
  ref.bucket = get_id(&r);
  ref.key = slice_of(r.at, byte_reader_left(&r));
  if (r.failed || !keys_valid(ref.key)) return ERR_CORRUPT;
  *ret_ref = ref;
  return 0;
}

struct key_ref parts_ref(const struct key_ref *ref, const struct id128 *upload,
                         uint8_t key[PARTS_PREFIX_LEN]) {
  struct key_ref parts = {.pool = ref->pool, .partition = ref->partition};
  parts.bucket = space_uuid(&ref->bucket, SPACE_PARTS);
  parts.key = slice_of(key, PARTS_PREFIX_LEN);
  parts_prefix(ref->partition, upload, key);
  return parts;
}

int key_row_newest(struct store_txn *txn, const struct index_key *prefix, struct key_row *ret_row) {
  _cleanup_(key_rows_close) struct key_rows it;
  const int err = key_rows_open(txn, prefix, &it);
  return err < 0 ? err : key_rows_next(&it, ret_row);
}

bool row_is_doubted(struct store_txn *txn, const struct id128 *bucket, struct slice key,
                    const struct version *ver) {
  struct index_key prefix, row_key;
  struct slice v;
  if (keys_find(txn, bucket, key, &prefix) < 0) return false;
  keys_row(&prefix, ver, &row_key);
  return store_get(txn, STORE_UNDECIDED, index_key_slice(&row_key), &v) == 0 && v.len >= 8 &&
         load_be64(v.data) == UNDECIDED_DOUBTED;
}

/* A record that is missing counts as the zero version. */
static int version_get(struct store_txn *txn, enum store_table table, struct slice key,
                       struct version *ret_ver) {
  struct slice v;
  int err = store_get(txn, table, key, &v);
  if (err < 0 && err != ERR_NOT_FOUND) return err;
  if (err == 0 && v.len != 16) return ERR_CORRUPT;
  *ret_ver = (struct version){0};
  if (err == 0) *ret_ver = (struct version){load_be64(v.data), load_be64(v.data + 8)};
  return 0;
}

int promised_get(struct store_txn *txn, const struct index_key *prefix, struct version *ret_ver) {
  return version_get(txn, STORE_PROMISED, index_key_slice(prefix), ret_ver);
}

int floor_get(struct store_txn *txn, struct version *ret_ver) {
  return version_get(txn, STORE_PARTITION, SLICE_LIT(FLOOR_KEY), ret_ver);
}

int reply_take(struct peer_reply *reply, struct byte_writer *w, int err) {
  if (err == 0 && w->failed) err = -ENOMEM;
  if (err < 0) {
    byte_writer_free(w);
    return err;
  }
  reply->body = w->data;
  reply->body_len = w->len;
  return 0;
}
