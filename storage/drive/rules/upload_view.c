/* upload_view.c: looks at an upload in all three spaces, for its purge (docs/internals/repair.md).
 *
 * The register's tombstone goes first. From then on the fence refuses parts and objects of the
 * upload, so its end and its traces can go too. */
#include "config/base/sim_mutant.h"
#include "storage/drive/rules/rules.h"

/* Sets *ret_any if `counts` is true of a row whose key has this prefix and length. An unreadable
 * row counts, and so does every row if `counts` is NULL. */
static int rows_any(struct store_txn *txn, const struct id128 *space, struct slice prefix,
                    size_t len, bool (*counts)(const struct row *row), bool *ret_any) {
  _cleanup_(key_walk_close) struct key_walk walk;
  struct key_row at;
  struct row row;
  *ret_any = false;
  int err = key_walk_from(txn, space, prefix, nullptr, &walk);
  while (err >= 0 && !*ret_any && (err = key_walk_next(&walk, &at)) > 0) {
    if (!slice_starts_with(walk.key, prefix)) break;
    if (walk.key.len != len) continue;
    *ret_any = !counts || row_decode(at.value, space, walk.key, &row) < 0 || counts(&row);
  }
  return err == ERR_NOT_FOUND ? 0 : MIN(err, 0);
}

int parts_any(struct store_txn *txn, const struct key_ref *parts, bool *ret_any) {
  return rows_any(txn, &parts->bucket, parts->key, PART_KEY_LEN, nullptr, ret_any);
}

static bool register_lives(const struct row *row) {
  return row->kind == ROW_PUT;
}

static bool register_is_claimed(const struct row *row) {
  return !slice_eq(row->etag, SLICE_LIT(UPLOAD_OPEN));
}

int uploads_completing(struct store_txn *txn, const struct key_ref *ref, bool *ret_any) {
  struct id128 uploads = space_uuid(&ref->bucket, SPACE_UPLOADS), any = {{0}};
  uint8_t key[KEY_BYTES_MAX];
  *ret_any = false;
  if (space_of(&ref->bucket) != SPACE_OBJECTS || ref->key.len > OBJECT_KEY_BYTES_MAX) return 0;
  size_t len = upload_key(ref->key, &any, key);
  return rows_any(txn, &uploads, slice_of(key, ref->key.len + 1), len, register_is_claimed,
                  ret_any);
}

int upload_fence(struct store_txn *txn, const struct peer_request *req,
                 const struct version *floor) {
  struct id128 uploads = space_uuid(&req->bucket, SPACE_UPLOADS), upload;
  struct slice key;
  bool lives = false;
  if (upload_key_parse(req->accept.upload, &key, &upload) < 0 || MUTANT(NO_FENCE)) return 0;
  struct version start = upload_start(&upload);
  if (version_cmp(&start, floor) > 0) return 0;
  int err =
      rows_any(txn, &uploads, req->accept.upload, req->accept.upload.len, register_lives, &lives);
  return err < 0 || lives ? err : ERR_NO_REGISTER;
}

int upload_trace_check(struct store_txn *txn, const struct peer_request *req) {
  struct id128 upload;
  unsigned partition, number;
  struct slice v;
  if (space_of(&req->bucket) != SPACE_PARTS || req->key.len != PARTS_PREFIX_LEN) return 0;
  if (part_key_parse(req->key, &partition, &upload, &number) < 0 || MUTANT(NO_TRACE)) return 0;
  int err = store_get(txn, STORE_SYS, SLICE_LIT(SYS_JOINED), &v);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  struct byte_reader r = byte_reader_of(v);
  struct version joined = get_version(&r), start = upload_start(&upload);
  return version_cmp(&start, &joined) <= 0 ? ERR_NO_VOTE : 0;
}

/* Sets *ret_any if STORE_UNDECIDED has a row of the key. */
static int undecided_any(struct store_txn *txn, const struct index_key *prefix, bool *ret_any) {
  struct index_key at = *prefix;
  struct key_row row;
  struct slice v;
  while (!*ret_any) {
    int err = keys_seek(txn, STORE_UNDECIDED, &at, &v);
    if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
    if (!slice_starts_with(index_key_slice(&at), index_key_slice(prefix))) break;
    err = key_row_get(txn, &at, &row);
    if (err < 0 && err != ERR_NOT_FOUND) return err;
    *ret_any = err == 0 && !row.chosen;
    at.bytes[at.len++] = 0;
  }
  return 0;
}

static int view_object(struct store_txn *txn, struct upload_view *u) {
  struct index_key prefix;
  struct key_row at;
  int err = keys_find(txn, &u->object.bucket, u->object.key, &prefix);
  if (err == 0) err = promised_get(txn, &prefix, &u->promised);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  err = parts_named(txn, &prefix, &u->object, &u->upload, &u->named);
  if (err < 0) return err;
  _cleanup_(named_rows_close) struct named_rows it;
  err = named_rows_open(txn, &prefix, u->upload, &it);
  while (err >= 0 && !u->undecided && (err = named_rows_next(&it, &at)) > 0)
    u->undecided = !at.chosen;
  return err < 0 ? err : undecided_any(txn, &prefix, &u->undecided);
}

int upload_view(struct store_txn *txn, const struct key_ref *reg, struct upload_view *u) {
  uint8_t key[PARTS_PREFIX_LEN];
  struct version record = {0};
  *u = (struct upload_view){.object = *reg};
  u->object.bucket = space_uuid(&reg->bucket, SPACE_OBJECTS);
  int err = upload_key_parse(reg->key, &u->object.key, &u->upload);
  if (err == 0) err = view_object(txn, u);
  if (err == 0)
    err = rows_any(txn, &reg->bucket, reg->key, reg->key.len, nullptr, &u->has_register);
  if (err < 0) return err;

  struct key_ref parts = parts_ref(reg, &u->upload, key);
  err = keys_find(txn, &parts.bucket, parts.key, &u->prefix);
  if (err == 0) err = promised_get(txn, &u->prefix, &record);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  u->has_prefix = true;
  u->has_record = !version_is_zero(&record);
  u->over = parts_check(txn, &parts.bucket, parts.key) == ERR_UPLOAD_OVER;
  return parts_any(txn, &parts, &u->has_parts);
}

int drive_register_purged(struct drive *d, const struct key_ref *ref) {
  struct upload_view u;
  if (space_of(&ref->bucket) != SPACE_UPLOADS) return 0;
  int err = upload_view(d->batch.txn, ref, &u);
  if (err < 0 || (u.named && !u.undecided && !u.has_record)) return err;
  return purge_note_upload(d, &u.object, &u.upload);
}
