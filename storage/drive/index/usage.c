/* usage.c: counts what the flagged rows of a drive hold, by bucket and partition
 * (docs/internals/quota.md).
 *
 *   a row is flagged or dropped -> SYS_RECENT -> a block of STORE_USAGE_LOG -> STORE_USAGE
 *
 * The keys of a batch fall into as many partitions, and their counters would dirty as many pages.
 * A change therefore goes to a page that every transaction writes anyway, and moves on with many
 * others. A reader adds up all three places.
 *
 * A drive without counters walks its rows once, some in each transaction. Meanwhile a change counts
 * only if the walk has passed its row. */
#include "storage/protocol/usage.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/sim_mutant.h"
#include "storage/drive/index/alias.h"

#define COUNTER_KEY_BYTES (16 + 2)
#define CHANGE_BYTES (COUNTER_KEY_BYTES + USAGE_BYTES)
#define BLOCK_BYTES ((size_t)16 * CHANGE_BYTES)
#define LOG_BLOCKS_MAX 64
#define SYS_RECENT SLICE_LIT("life.use") /* in STORE_SYS, next to SYS_INCARNATION */
/* This record of STORE_USAGE names the last row that the walk has counted. It is missing before the
 * walk and empty after it. */
#define WALK_KEY SLICE_LIT("walk")
/* With this bit in its partition, a counter's `bytes` are those that compression saves. */
#define PARTITION_SAVED 0x8000u
static_assert(PARTITIONS_MAX <= PARTITION_SAVED);
#define WALK_ROWS_BUSY 128 /* in a transaction that requests wait for */
#define WALK_ROWS_IDLE 4096
#define REPORT_PARTS_MAX (2 * PART_NUMBER_MAX) /* Further parts count until they are dropped. */

/* ---- one row ---- */

/* An object in parts has its bytes in the rows of its parts. */
static struct usage usage_of(const struct id128 *space, const struct row *row) {
  enum key_space kind = space_of(space);
  if (row->kind != ROW_PUT) return (struct usage){0};
  return (struct usage){.objects = kind == SPACE_OBJECTS,
                        .bytes = kind == SPACE_UPLOADS || row->manifest_len ? 0 : row->size,
                        .uploads = kind == SPACE_UPLOADS,
                        .blobs = row_has_data(row),
                        .saved = row->size - MIN(row_stored_len(row), row->size)};
}

static struct usage usage_negated(struct usage u) {
  return (struct usage){-u.objects, -u.bytes, -u.uploads, -u.blobs, -u.saved};
}

/* A kept version that was proposed again has two rows, and counts at its original stamp. */
static bool row_counts(const struct row *row) {
  return row->kind == ROW_PUT &&
         (!row->keep || MUTANT(USAGE_COUNTS_TWICE) || version_is_first(&row->ver, &row->op_id));
}

/* ---- the counters and their log ---- */

static int counter_add(struct drive *d, struct slice entry) {
  uint8_t key[COUNTER_KEY_BYTES] = {0}, value[USAGE_BYTES];
  struct slice k = slice_of(key, sizeof key), v;
  struct byte_reader r = byte_reader_of(slice_of(entry.data + sizeof key, USAGE_BYTES));
  memcpy(key, entry.data, sizeof key);
  struct usage sum = usage_get(&r);
  int err = store_get(d->batch.txn, STORE_USAGE, k, &v);
  if (err < 0 && err != ERR_NOT_FOUND) return err;
  if (err == 0) {
    r = byte_reader_of(v);
    struct usage before = usage_get(&r);
    usage_add(&sum, &before);
  }
  if (usage_is_zero(&sum)) return batch_del(d, STORE_USAGE, k);
  usage_store(value, &sum);
  return batch_put(d, STORE_USAGE, k, slice_of(value, sizeof value));
}

static int log_fold(struct drive *d) {
  struct index_key k = {0};
  struct slice v;
  int err;
  while ((err = keys_seek(d->batch.txn, STORE_USAGE_LOG, &k, &v)) == 0) {
    uint8_t block[BLOCK_BYTES] = {0};
    memcpy(block, v.data, MIN(v.len, sizeof block));
    for (size_t at = 0; err == 0 && at < sizeof block; at += CHANGE_BYTES)
      err = counter_add(d, slice_of(block + at, CHANGE_BYTES));
    if (err < 0) return err;
    k.bytes[k.len++] = 0;
  }
  return err == ERR_NOT_FOUND ? d->store->ops->clear(d->batch.txn, STORE_USAGE_LOG) : err;
}

static int log_add_block(struct drive *d, struct slice block) {
  uint8_t number = (uint8_t)store_count(d->batch.txn, STORE_USAGE_LOG);
  int err = batch_put(d, STORE_USAGE_LOG, slice_of(&number, 1), block);
  if (err == 0) err = batch_del(d, STORE_SYS, SYS_RECENT);
  return err == 0 && number + 1 >= LOG_BLOCKS_MAX ? batch_break(d, log_fold(d)) : err;
}

static int log_append_counter(struct drive *d, const struct id128 *space, unsigned partition,
                              const struct usage *change) {
  struct id128 bucket = space_uuid(space, SPACE_OBJECTS);
  uint8_t block[BLOCK_BYTES];
  struct slice v;
  int err = store_get(d->batch.txn, STORE_SYS, SYS_RECENT, &v);
  if (err < 0 && err != ERR_NOT_FOUND) return batch_break(d, err);
  size_t len = err == 0 ? MIN(v.len, sizeof block - CHANGE_BYTES) : 0;
  if (len) memcpy(block, v.data, len);
  memcpy(block + len, bucket.bytes, sizeof bucket);
  store_be16(block + len + sizeof bucket, (uint16_t)partition);
  usage_store(block + len + COUNTER_KEY_BYTES, change);
  v = slice_of(block, len + CHANGE_BYTES);
  return v.len < sizeof block ? batch_put(d, STORE_SYS, SYS_RECENT, v) : log_add_block(d, v);
}

static int log_append(struct drive *d, const struct id128 *space, unsigned partition,
                      const struct usage *change) {
  const struct usage saved = {.bytes = change->saved};
  const int err = log_append_counter(d, space, partition, change);
  return err < 0 || !saved.bytes
             ? err
             : log_append_counter(d, space, partition | PARTITION_SAVED, &saved);
}

/* ---- the walk ---- */

struct walk_cursor {
  struct id128 space;
  struct version ver;
  struct slice key;
};

static struct walk_cursor walk_cursor_of(struct slice record) {
  struct byte_reader r = byte_reader_of(record);
  struct walk_cursor p = {.space = get_id(&r)};
  p.ver = get_version(&r);
  p.key = get_bytes(&r, byte_reader_left(&r));
  return p;
}

static bool walk_has_passed(struct slice record, const struct key_ref *ref,
                            const struct version *ver) {
  if (record.len == 0) return true;
  struct walk_cursor p = walk_cursor_of(record);
  int c = memcmp(&ref->bucket, &p.space, sizeof p.space);
  if (c == 0) c = slice_cmp(ref->key, p.key);
  return c == 0 ? version_cmp(ver, &p.ver) >= 0 : c < 0;
}

/* Counts the row of `space` that follows the cursor in `record`, and moves the cursor to it.
 * Returns 1 for a row, and 0 at the end of the space. */
static int walk_row(struct drive *d, const struct id128 *space, struct byte_writer *record) {
  struct walk_cursor p = {0};
  struct key_walk walk;
  struct key_row at = {0};
  struct row row;
  if (record->len) p = walk_cursor_of(slice_of(record->data, record->len));
  if (!id128_eq(space, &p.space)) p.key.len = 0;
  int err = key_walk_from(d->batch.txn, space, p.key, p.key.len ? &p.ver : nullptr, &walk);
  if (err == 0) err = key_walk_next(&walk, &at);
  key_walk_close(&walk);
  if (err <= 0) return err;
  record->len = 0;
  put_id(record, space);
  put_version(record, &at.ver);
  put_bytes(record, walk.key);
  if (record->failed) return batch_break(d, -ENOMEM);
  if (!at.chosen || row_decode(at.value, space, walk.key, &row) < 0 || !row_counts(&row)) return 1;
  struct usage u = usage_of(space, &row);
  err = log_append(d, space, placement_partition(space, walk.key), &u);
  return err < 0 ? err : 1;
}

/* Returns 1 while rows are left, and 0 at the end of the drive. */
static int walk_rows(struct drive *d, struct byte_writer *record, unsigned budget) {
  struct id128 space;
  struct index_key k = {.len = record->len < sizeof space ? 0 : sizeof space};
  struct slice v;
  int err;
  if (k.len) memcpy(k.bytes, record->data, k.len);
  while ((err = keys_seek(d->batch.txn, STORE_CTX, &k, &v)) == 0) {
    memcpy(space.bytes, k.bytes, sizeof space);
    while (k.len == sizeof space && space_is_of_bucket(&space) &&
           (err = walk_row(d, &space, record)) > 0)
      if (--budget == 0) return 1;
    if (err < 0) return err;
    k.bytes[k.len++] = 0;
  }
  return err == ERR_NOT_FOUND ? 0 : err;
}

/* A walk that cannot go on must not break the batch, which may hold the deletes that make room. */
void usage_walk(struct drive *d) {
  _cleanup_(byte_writer_free) struct byte_writer record = {.max = 2 * WORK_CURSOR_BYTES_MAX};
  struct slice v;
  d->usage_rests = true;
  int err = store_get(d->batch.txn, STORE_USAGE, WALK_KEY, &v);
  if ((err == 0 ? v.len == 0 : err != ERR_NOT_FOUND) || drive_index_full_for_heal(d)) return;
  if (err == 0) put_bytes(&record, v);
  if (record.failed) return;
  int left = walk_rows(d, &record, d->batch.ops ? WALK_ROWS_BUSY : WALK_ROWS_IDLE);
  if (d->batch.err == 0 && (left == 0 || record.len))
    (void)!batch_put(d, STORE_USAGE, WALK_KEY, slice_of(record.data, left ? record.len : 0));
  d->usage_rests = left <= 0;
}

int usage_forget(struct drive *d) {
  d->batch.dirty = true;
  int err = d->store->ops->clear(d->batch.txn, STORE_USAGE);
  if (err == 0) err = batch_del(d, STORE_SYS, SYS_RECENT);
  return batch_break(d, err < 0 ? err : d->store->ops->clear(d->batch.txn, STORE_USAGE_LOG));
}

/* ---- changes ---- */

int usage_note(struct drive *d, const struct key_ref *ref, const struct row *row, bool gained) {
  struct slice v;
  if (!space_is_of_bucket(&ref->bucket) || !row_counts(row)) return 0;
  int err = store_get(d->batch.txn, STORE_USAGE, WALK_KEY, &v);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : batch_break(d, err);
  if (!walk_has_passed(v, ref, &row->ver)) return 0;
  struct usage u = usage_of(&ref->bucket, row);
  if (!gained) u = usage_negated(u);
  /* A caller that has found the row by a walk does not know its partition. */
  unsigned partition =
      ref->partition ? ref->partition : placement_partition(&ref->bucket, ref->key);
  return log_append(d, &ref->bucket, partition, &u);
}

/* ---- the reply ---- */

struct report {
  struct store_txn *txn;
  const struct peer_request *req;
  size_t count;
  unsigned parts_read;
  struct peer_usage buckets[USAGE_BUCKETS_MAX];
};

static int uuid_cmp(const void *a, const void *b) {
  return memcmp(a, b, sizeof(struct id128));
}

/* Returns NULL for a bucket that the request does not name. */
static struct peer_usage *report_find(struct report *r, const struct id128 *space) {
  struct id128 bucket = space_uuid(space, SPACE_OBJECTS);
  const uint8_t *at =
      bsearch(&bucket, r->req->work.buckets.data, r->count, sizeof bucket, uuid_cmp);
  if (!at || !space_is_of_bucket(space)) return nullptr;
  return &r->buckets[(size_t)(at - r->req->work.buckets.data) / sizeof bucket];
}

static void report_counter(struct report *r, struct slice k, struct slice v) {
  struct byte_reader key = byte_reader_of(k), value = byte_reader_of(v);
  struct id128 bucket = get_id(&key);
  const unsigned partition = get_u16(&key);
  if (r->req->work.slots.data[(partition & ~PARTITION_SAVED) % partition_count] == WORK_NO_SLOT)
    return;
  struct peer_usage *to = report_find(r, &bucket);
  struct usage u = usage_get(&value);
  if (partition & PARTITION_SAVED) u = (struct usage){.saved = u.bytes};
  if (to) usage_add(&to->counted, &u);
}

static void report_logged(struct report *r, struct slice k, struct slice v) {
  for (size_t at = 0; at + CHANGE_BYTES <= v.len; at += CHANGE_BYTES)
    report_counter(r, slice_of(v.data + at, COUNTER_KEY_BYTES),
                   slice_of(v.data + at + COUNTER_KEY_BYTES, USAGE_BYTES));
}

static void report_undecided(struct report *r, struct slice k, struct slice v) {
  struct key_ref ref;
  struct row row;
  struct peer_usage *to = key_ref_decode(v, &ref) < 0 ? nullptr : report_find(r, &ref.bucket);
  if (!to) return;
  to->changing = true;
  if (store_get(r->txn, STORE_ROWS, k, &v) < 0 || row_decode(v, &ref.bucket, ref.key, &row) < 0)
    return;
  struct usage u = usage_of(&ref.bucket, &row);
  usage_add(&to->undecided, &u);
}

static void report_parts_gone(struct report *r, const struct key_ref *parts,
                              struct usage *counted) {
  _cleanup_(key_walk_close) struct key_walk walk;
  struct key_row at;
  struct row row;
  int err = key_walk_from(r->txn, &parts->bucket, parts->key, nullptr, &walk);
  while (err == 0 && r->parts_read < REPORT_PARTS_MAX && key_walk_next(&walk, &at) > 0 &&
         slice_starts_with(walk.key, parts->key)) {
    r->parts_read++;
    if (!at.chosen || row_decode(at.value, &parts->bucket, walk.key, &row) < 0 || !row_counts(&row))
      continue;
    const struct usage u = usage_negated(usage_of(&parts->bucket, &row));
    usage_add(counted, &u);
  }
}

/* The parts of a replaced row stay if another row names them, as after a change of tags. */
static void report_upload_replaced(struct report *r, const struct index_key *prefix,
                                   const struct key_ref *ref, const struct row *row,
                                   struct usage *counted) {
  const struct id128 upload = upload_of_data(&row->data_id);
  uint8_t key[PARTS_PREFIX_LEN];
  bool named = false;
  if (key_rows_name(r->txn, prefix, ref, &row->ver, row_names_upload, &upload, &named) < 0 || named)
    return;
  const struct key_ref parts = parts_ref(ref, &upload, key);
  struct index_key queued;
  struct slice unused;
  int err = keys_find(r->txn, &parts.bucket, parts.key, &queued);
  if (err == 0) err = store_get(r->txn, STORE_DROP, index_key_slice(&queued), &unused);
  if (err == ERR_NOT_FOUND) report_parts_gone(r, &parts, counted); /* else their own entry does */
}

/* Takes an entry of STORE_DROP, and subtracts the key's replaced rows, which the counters include
 * until they are dropped. A key that is overwritten all the time nearly always has some. */
static void report_replaced(struct report *r, struct slice k, struct slice v) {
  const struct slice slots = r->req->work.slots;
  struct key_ref ref;
  struct index_key prefix;
  struct peer_usage *to = key_ref_decode(v, &ref) < 0 ? nullptr : report_find(r, &ref.bucket);
  if (!to) return;
  to->changing = true;
  if (!slots.len || slots.data[placement_partition(&ref.bucket, ref.key)] == WORK_NO_SLOT) return;
  if (space_of(&ref.bucket) == SPACE_PARTS) {
    if (ref.key.len == PARTS_PREFIX_LEN) report_parts_gone(r, &ref, &to->counted);
    return;
  }
  if (keys_find(r->txn, &ref.bucket, ref.key, &prefix) < 0) return;
  _cleanup_(named_rows_close) struct named_rows it;
  struct key_row at;
  struct row row;
  bool replaced = false;
  const int err = named_rows_open(r->txn, &prefix, ALIAS_NULL, &it);
  while (err == 0 && named_rows_next(&it, &at) > 0) {
    if (!at.chosen || row_decode(at.value, &ref.bucket, ref.key, &row) < 0 || row.keep) continue;
    const struct usage u = usage_negated(usage_of(&ref.bucket, &row));
    if (replaced) usage_add(&to->counted, &u);
    if (replaced && row.manifest_len) report_upload_replaced(r, &prefix, &ref, &row, &to->counted);
    replaced = true;
  }
}

static int report_table(struct report *r, enum store_table table, struct slice prefix,
                        void (*add)(struct report *, struct slice, struct slice)) {
  _cleanup_(table_scan_close) struct table_scan s = {r->txn, table, prefix};
  static_assert(PARTITIONS_MAX <= DRIVE_PAGE_SCAN_MAX, "a bucket has two counters for each");
  const unsigned most = (table == STORE_USAGE ? 2 : 1) * DRIVE_PAGE_SCAN_MAX;
  for (unsigned seen = 0; table_scan_next(&s) && seen < most && slice_starts_with(s.k, prefix);
       seen++)
    add(r, s.k, s.v);
  return s.err;
}

int drive_usage(struct drive *d, struct store_txn *txn, const struct peer_request *req,
                struct peer_reply *reply) {
  const size_t each = sizeof(struct id128);
  struct report r = {.txn = txn, .req = req, .count = req->work.buckets.len / each};
  struct byte_writer w = {.max = PEER_BODY_BYTES_MAX};
  struct slice all = SLICE_LIT(""), v;
  bool adds = req->work.slots.len;
  if (r.count == 0 || r.count > USAGE_BUCKETS_MAX) return ERR_INVALID;
  if (adds && req->work.slots.len != partition_count) return ERR_INVALID;
  if (store_count(txn, STORE_UNDECIDED) > DRIVE_PAGE_SCAN_MAX) return ERR_TOO_LARGE;

  int err = report_table(&r, STORE_UNDECIDED, all, report_undecided);
  if (err == 0) err = report_table(&r, STORE_DROP, all, report_replaced);
  if (err == 0 && adds) err = report_table(&r, STORE_SYS, SYS_RECENT, report_logged);
  if (err == 0 && adds) err = report_table(&r, STORE_USAGE_LOG, all, report_logged);
  for (size_t i = 0; err == 0 && adds && i < r.count; i++)
    err = report_table(&r, STORE_USAGE, slice_of(req->work.buckets.data + i * each, each),
                       report_counter);

  bool counted = store_get(txn, STORE_USAGE, WALK_KEY, &v) == 0 && v.len == 0;
  bool owes = scrub_get(txn).flags & SCRUB_OWED;
  bool saves = false;
  for (size_t i = 0; i < r.count; i++) saves |= r.buckets[i].counted.saved != 0;
  put_u8(&w, (uint8_t)((counted ? 0 : USAGE_COUNTING) | (owes ? USAGE_DOUBTFUL : 0) |
                       (saves ? USAGE_SAVES : 0)));
  for (size_t i = 0; i < r.count; i++) peer_usage_put(&w, &r.buckets[i]);
  for (size_t i = 0; saves && i < r.count; i++) put_u64(&w, r.buckets[i].counted.saved);
  return reply_take(reply, &w, err < 0 || adds ? err : heal_tallies_put(d, false, &w));
}
