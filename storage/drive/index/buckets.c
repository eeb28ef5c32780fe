/* buckets.c: the state of each bucket on this drive, and what that state refuses. */
#include "config/base/sim_mutant.h"
#include "storage/drive/index/index.h"

struct id128 bucket_instance(const struct id128 *bucket) {
  return space_of(bucket) == SPACE_OBJECTS ? *bucket : space_uuid(bucket, SPACE_OBJECTS);
}

int bucket_state_get(struct store_txn *txn, const struct id128 *space, struct version *ret_ver) {
  struct id128 instance = space_uuid(space, SPACE_OBJECTS);
  struct slice v;
  int err = store_get(txn, STORE_BUCKET, slice_of(instance.bytes, 16), &v);
  if (err < 0) return err == ERR_NOT_FOUND ? BUCKET_ACTIVE : err;
  if (v.len < 17) return ERR_CORRUPT;
  if (ret_ver) *ret_ver = (struct version){load_be64(v.data + 1), load_be64(v.data + 9)};
  /* The registers of a bucket's versions share only its end. */
  return space_is_of_bucket(space) || v.data[0] == BUCKET_DELETED ? v.data[0] : BUCKET_ACTIVE;
}

bool bucket_migrates(struct store_txn *txn, const struct id128 *space) {
  return bucket_state_get(txn, space, nullptr) >= BUCKET_LEAVING && !MUTANT(PURGE_IN_MOVE);
}

int bucket_check(struct store_txn *txn, const struct id128 *bucket) {
  int state = bucket_state_get(txn, bucket, nullptr);
  if (state < 0) return state;
  if (state == BUCKET_ACTIVE || state == BUCKET_LEAVING || MUTANT(BUCKET_UNCHECKED)) return 0;
  if (state == BUCKET_FROZEN && MUTANT(NO_FREEZE)) return 0;
  return state > BUCKET_DELETED ? ERR_BUCKET_MOVING : ERR_BUCKET_DELETING;
}

int bucket_check_exists(struct store_txn *txn, const struct id128 *bucket) {
  int state = bucket_state_get(txn, bucket, nullptr);
  if (state == BUCKET_DELETED || (MUTANT(DELETING_IS_DELETED) && state == BUCKET_DELETING))
    return ERR_BUCKET_DELETING;
  return state == BUCKET_MOVED ? ERR_BUCKET_MOVING : MIN(state, 0);
}
