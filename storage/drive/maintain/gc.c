/* gc.c: collects the garbage that a drive may drop without asking the others: promises that the
 * floor covers, everything of deleted buckets, and chunks from before a rejoin that no row has
 * claimed. Each step takes from a budget, and an empty budget tells the host to ask again. */
#include "config/base/sim_mutant.h"
#include "storage/drive/maintain/maintain.h"

#define GC_BUDGET 512

static int gc_unclaimed_chunks(struct drive *d, unsigned *budget) {
  for (; *budget > 0; --*budget) {
    struct index_key k = {0};
    struct id128 data_id;
    struct slice v;
    int err = keys_seek(d->batch.txn, STORE_ASIDE, &k, &v);
    if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
    memcpy(data_id.bytes, k.bytes, sizeof data_id);
    err = k.len == BLOB_KEY_BYTES ? chunk_forget(d, &data_id, k.bytes[sizeof data_id])
                                  : batch_del(d, STORE_ASIDE, index_key_slice(&k));
    if (err < 0) return err;
  }
  return 0;
}

/* The same table holds the ends and traces of uploads, which are above every floor, and uploads
 * that wait for a mark, whose keys go on behind the prefix. */
static int gc_promises(struct drive *d, unsigned *budget) {
  struct index_key *k = &d->gc_at;
  struct version floor, promised;
  struct slice v;
  int err = floor_advance(d, &floor);
  if (MUTANT(PROMISES_WITHOUT_FLOOR)) floor = d->batch.counters.highest;
  if (err == 0 && k->len == 0) {
    /* An idle drive does not read the same promises again, so that its disk can sleep. */
    const uint64_t serial = drive_serial_of(d).number;
    if (serial == d->gc_serial && !d->batch.dirty) return 0;
    d->gc_serial = serial;
  }
  for (; err == 0 && *budget > 0; --*budget) {
    err = keys_seek(d->batch.txn, STORE_PROMISED, k, &v);
    if (err < 0) break;
    const uint8_t *tail = k->bytes + KEYS_CTX_BYTES;
    bool is_prefix = k->len > KEYS_CTX_BYTES &&
                     memchr(tail, KEYS_END, k->len - KEYS_CTX_BYTES) == k->bytes + k->len - 1;
    if (is_prefix && promised_get(d->batch.txn, k, &promised) == 0 &&
        version_cmp(&promised, &floor) <= 0)
      err = batch_del(d, STORE_PROMISED, index_key_slice(k));
    k->bytes[k->len++] = 0;
  }
  if (err < 0) k->len = 0;
  if (d->batch.dirty || (err < 0 && err != ERR_NOT_FOUND)) d->gc_serial = 0; /* It may abort. */
  return err == ERR_NOT_FOUND ? 0 : err;
}

/* ---- deleted buckets ---- */

/* Drops the first row of a space. Returns ERR_NOT_FOUND if it has none. */
static int space_drop_row(struct drive *d, const struct id128 *space) {
  struct key_walk walk;
  struct key_row at = {0};
  struct index_key prefix;
  int err = key_walk_from(d->batch.txn, space, (struct slice){0}, nullptr, &walk);
  if (err == 0) err = key_walk_next(&walk, &at);
  key_walk_close(&walk);
  if (err <= 0) return err < 0 ? err : ERR_NOT_FOUND;
  if (!keys_valid(walk.key)) return ERR_CORRUPT;
  struct key_ref ref = {.bucket = *space, .key = walk.key};
  err = keys_find(d->batch.txn, space, ref.key, &prefix);
  if (err < 0) return err;
  err = drive_remove_row(d, &prefix, &ref, &at.ver);
  return err < 0 ? err : keys_release(d->batch.txn, space, ref.key);
}

/* Empties a context that has no rows left, apart from buried ones. Where it meets the context of
 * longer keys, it empties that first. */
static int context_drop(struct drive *d, uint64_t root, unsigned *budget) {
  static const enum store_table tables[] = {STORE_PURGE, STORE_PROMISED, STORE_DROP, STORE_ROWS};
  struct index_key link = {0};
  uint64_t ctx = root;
  for (unsigned t = 0; *budget > 0; --*budget) {
    struct index_key k = {.len = KEYS_CTX_BYTES};
    struct slice v = {0};
    store_be64(k.bytes, ctx);
    int err = keys_seek(d->batch.txn, tables[t], &k, &v);
    if (err == ERR_NOT_FOUND || (err == 0 && load_be64(k.bytes) != ctx)) {
      if (++t < ARRAY_LEN(tables)) continue;
      if (ctx == root) return 0;
      err = batch_del(d, STORE_ROWS, index_key_slice(&link));
      ctx = root;
      t = 0;
    } else if (err == 0 && tables[t] == STORE_ROWS && v.len == KEYS_CTX_BYTES) {
      link = k;
      ctx = load_be64(v.data);
      t = 0;
    } else if (err == 0) {
      bool buried = tables[t] == STORE_PURGE && v.len >= 2 && load_be16(v.data);
      err = buried ? drive_erase_row(d, &k, nullptr) : batch_del(d, tables[t], index_key_slice(&k));
    }
    if (err < 0) return err;
  }
  return 0;
}

static int space_drop(struct drive *d, const struct id128 *space, uint64_t ctx, unsigned *budget) {
  int err = 0;
  while (*budget > 0 && (err = space_drop_row(d, space)) == 0) --*budget;
  if (err != ERR_NOT_FOUND) return err;
  err = context_drop(d, ctx, budget);
  if (err < 0 || *budget == 0) return err;
  if (MUTANT(DELETED_FORGOTTEN)) err = batch_del(d, STORE_BUCKET, slice_of(space, sizeof *space));
  return err < 0 ? err : batch_del(d, STORE_CTX, slice_of(space->bytes, sizeof *space));
}

static int gc_buckets(struct drive *d, unsigned *budget) {
  struct store_txn *txn = d->batch.txn;
  struct index_key k = {0};
  struct id128 space;
  struct slice v;
  bool found = false;
  int err = 0;
  if (!atomic_load(&d->buckets_deleted)) return 0;
  while (err == 0 && *budget > 0 && (err = keys_seek(txn, STORE_CTX, &k, &v)) == 0) {
    memcpy(space.bytes, k.bytes, sizeof space);
    int gone = bucket_check_exists(txn, &space);
    if (k.len == sizeof space && v.len == KEYS_CTX_BYTES &&
        (gone == ERR_BUCKET_DELETING || gone == ERR_BUCKET_MOVING)) {
      found = true;
      err = space_drop(d, &space, load_be64(v.data), budget);
    }
    k.bytes[k.len++] = 0;
  }
  if (err != ERR_NOT_FOUND) return err;
  atomic_store(&d->buckets_deleted, found); /* This batch may still be aborted. */
  return 0;
}

int gc_step(struct drive *d, bool keeps_chunks, struct maintain_reply *reply) {
  unsigned budget = GC_BUDGET;
  int err = gc_buckets(d, &budget);
  if (err == 0 && !keeps_chunks) err = gc_unclaimed_chunks(d, &budget);
  if (err == 0) err = gc_promises(d, &budget);
  reply->more = budget == 0;
  return err;
}
