/* evict.c: drops what a drive has of a key whose slot has gone to another drive
 * (docs/internals/moves.md).
 *
 * Nothing may stay, because the slot can come back after the key's tombstone has been purged.
 * Chunks go through the trash, so that readers can finish. */
#include "config/base/invariant.h"
#include "storage/drive/maintain/maintain.h"

#define EVICT_ROWS_MAX 64 /* The host asks once for each row, so the rest follows. */

/* Returns 1 if it has dropped the key's newest row, and 0 if there is none. */
static int evict_row(struct drive *d, const struct index_key *prefix, const struct key_ref *ref) {
  struct key_row at = {0};
  struct index_key row_key;
  int err = key_row_newest(d->batch.txn, prefix, &at);
  if (err <= 0) return err;
  keys_row(prefix, &at.ver, &row_key);
  err = drive_remove_row(d, prefix, ref, &at.ver);
  if (err == 0) err = batch_del(d, STORE_PROMISED, index_key_slice(&row_key));
  return err < 0 ? err : 1;
}

static int evict_records(struct drive *d, const struct index_key *prefix) {
  int err = batch_del(d, STORE_PROMISED, index_key_slice(prefix));
  if (err == 0) err = batch_del(d, STORE_DROP, index_key_slice(prefix));
  return err < 0 ? err : batch_del(d, STORE_PURGE, index_key_slice(prefix));
}

/* Drops the end or trace of the upload that a register or a part belongs to. */
static int evict_upload(struct drive *d, const struct key_ref *ref) {
  uint8_t key[PARTS_PREFIX_LEN];
  struct index_key prefix;
  struct id128 upload;
  struct slice object;
  unsigned partition, number;
  enum key_space space = space_of(&ref->bucket);
  if (space == SPACE_OBJECTS) return 0;
  int err = space == SPACE_UPLOADS ? upload_key_parse(ref->key, &object, &upload)
                                   : part_key_parse(ref->key, &partition, &upload, &number);
  if (err < 0) return 0;
  struct key_ref parts = parts_ref(ref, &upload, key);
  err = keys_find(d->batch.txn, &parts.bucket, parts.key, &prefix);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  return evict_records(d, &prefix);
}

int evict_key(struct drive *d, const struct peer_request *req) {
  INVARIANT(req->verb == PEER_REPAIR && req->repair.op == REPAIR_EVICT);
  struct key_ref ref = key_ref_of(req);
  struct index_key prefix;
  int err = evict_upload(d, &ref);
  if (err == 0) err = keys_find(d->batch.txn, &ref.bucket, ref.key, &prefix);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  err = purge_exhume(d, &prefix);
  for (unsigned i = 0; err >= 0 && i < EVICT_ROWS_MAX; i++) {
    err = evict_row(d, &prefix, &ref);
    if (err == 0) break;
  }
  if (err >= 0) err = evict_records(d, &prefix);
  return err < 0 ? err : keys_release(d->batch.txn, &ref.bucket, ref.key);
}
