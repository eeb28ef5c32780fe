/* shed.c: drops what a drive has of a key whose slot it has given away (docs/moves.md).
 *
 * Nothing may stay, because the slot can come back after the key's tombstone has been purged.
 * Chunks go through the trash, so that readers can finish. */
#include "config/base/err.h"
#include "config/base/invariant.h"
#include "storage/drive/maintain/maintain.h"

#define SHED_ROWS_MAX 64 /* The host asks once for each row, so the rest follows. */

/* Returns 1 if it has dropped the key's newest row, and 0 if there is none. */
static int shed_row(struct drive *d, const struct index_key *prefix, const struct key_record *rec) {
  struct key_rows it;
  struct key_row at = {0};
  struct index_key row_key;
  int err = key_rows_open(d->batch.txn, prefix, &it);
  if (err == 0) err = key_rows_next(&it, &at);
  key_rows_close(&it);
  if (err <= 0) return err;
  keys_row(prefix, &at.ver, &row_key);
  err = drive_drop_row(d, prefix, rec, &at.ver, DROP_BUCKET);
  if (err == ERR_CORRUPT && (err = usage_forget(d)) == 0) err = drive_erase_row(d, &row_key, NULL);
  if (err == 0) err = batch_del(d, STORE_PROMISED, index_key_slice(&row_key));
  return err < 0 ? err : 1;
}

static int shed_records(struct drive *d, const struct index_key *prefix) {
  int err = batch_del(d, STORE_PROMISED, index_key_slice(prefix));
  if (err == 0) err = batch_del(d, STORE_DROP, index_key_slice(prefix));
  return err < 0 ? err : batch_del(d, STORE_PURGE, index_key_slice(prefix));
}

/* Drops the end or trace of the upload that a register or a part belongs to. */
static int shed_upload(struct drive *d, const struct key_record *rec) {
  uint8_t key[PARTS_PREFIX_LEN];
  struct index_key prefix;
  struct id128 upload;
  struct slice object;
  unsigned partition, number;
  enum key_space space = space_of(&rec->bucket);
  if (space == SPACE_OBJECTS) return 0;
  int err = space == SPACE_UPLOADS ? upload_key_parse(rec->key, &object, &upload)
                                   : part_key_parse(rec->key, &partition, &upload, &number);
  if (err < 0) return 0;
  struct key_record parts = parts_record(rec, &upload, key);
  err = keys_find(d->batch.txn, &parts.bucket, parts.key, &prefix);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  return shed_records(d, &prefix);
}

int drive_shed(struct drive *d, const struct peer_request *req) {
  INVARIANT(req->verb == PEER_REPAIR && req->repair.op == REPAIR_EVICT);
  struct key_record rec = key_record_of(req);
  struct index_key prefix;
  int err = shed_upload(d, &rec);
  if (err == 0) err = keys_find(d->batch.txn, &rec.bucket, rec.key, &prefix);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  err = purge_exhume(d, &prefix);
  for (unsigned i = 0; err >= 0 && i < SHED_ROWS_MAX; i++) {
    err = shed_row(d, &prefix, &rec);
    if (err == 0) break;
  }
  if (err >= 0) err = shed_records(d, &prefix);
  return err < 0 ? err : keys_release(d->batch.txn, &rec.bucket, rec.key);
}
