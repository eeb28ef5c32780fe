/* work.c: serves WORK, a page of what a drive has to heal, purge or compare, and STATE.
 *
 * A cursor begins with the table that it points into. WORK_ALL reads the bucket states, the rows
 * and the purge queue, in this order. A tombstone can move between the last two, but it has its
 * entry in the queue before it does, so a reader of all pages cannot miss it. */
#include <errno.h>

#include "storage/drive/maintain/maintain.h"

/* Gateways cache a bucket for a second, and drives refuse to be asked about a deleted one. */
#define BUCKET_GONE_AFTER_MS 5000u

static_assert(WORK_CURSOR_ROWS == STORE_ROWS, "other hosts make such cursors");

struct work_page {
  struct drive *d;
  struct store_txn *txn;
  const struct peer_request *req;
  const struct work_request *work; /* of a WORK or a WATCH */
  struct byte_writer body, cursor;
  unsigned count, seen;
};

static bool page_is_full(struct work_page *p) {
  return p->count >= MAX(p->work->limit, 1u) || p->body.len >= DRIVE_PAGE_BODY_BYTES ||
         p->seen++ >= DRIVE_PAGE_SCAN_MAX;
}

static void page_add(struct work_page *p, const struct peer_work *e) {
  peer_work_put(&p->body, e);
  p->count++;
}

static unsigned page_slot(const struct work_page *p, unsigned partition) {
  return p->work->slots.len ? p->work->slots.data[partition % partition_count] : 0;
}

bool work_wants(const struct work_request *work, unsigned partition) {
  return partition >= work->slots.len || work->slots.data[partition] != WORK_NO_SLOT;
}

static bool page_covers(const struct work_page *p, const struct id128 *space) {
  struct id128 instance = bucket_instance(space);
  return p->work->list != WORK_INSTANCE || id128_eq(&instance, &p->req->bucket);
}

void work_describe_row(struct store_txn *txn, const struct index_key *row_key,
                       struct peer_work *e) {
  struct row_peek peek;
  struct key_row at = {0};
  uint64_t queued = heal_entry(txn, row_key);
  e->ver = keys_get_version(row_key->bytes + row_key->len - KEYS_VERSION_BYTES);
  e->missing = (uint32_t)queued;
  e->aside = queued >> HEAL_REASON_SHIFT;
  if (key_row_get(txn, row_key, &at) == 0 &&
      row_peek_sound(at.value, &e->bucket, e->key, &peek) == 0) {
    e->chosen = at.chosen;
    e->doubted = !at.chosen && row_is_doubted(txn, &e->bucket, e->key, &e->ver);
    e->op_id = peek.op_id;
    e->type = (peek.keep ? RECORD_KEEP : 0) | (peek.kind == ROW_KILLED ? RECORD_MARK : 0);
    e->row = at.value;
  } else {
    e->doubted = at.value.len == ROW_FIXED_BYTES;
  }
}

static void page_add_row(struct work_page *p, struct peer_work *e,
                         const struct index_key *row_key) {
  work_describe_row(p->txn, row_key, e);
  if (p->work->list != WORK_ALL && p->work->list != WORK_INSTANCE) e->row = (struct slice){0};
  page_add(p, e);
}

/* ---- queues and bucket states ---- */

static void page_heal(struct work_page *p, const struct index_key *k, struct slice v) {
  struct key_ref ref;
  if (key_ref_decode(v, &ref) < 0 || ref.pool != p->req->pool) return;
  unsigned slot = page_slot(p, ref.partition);
  if (slot >= MAP_SLOTS_MAX || !(ref.number >> slot & 1)) return;
  if (slots_count((uint32_t)ref.number) < p->work->missing_min) return;
  page_add_row(p, &(struct peer_work){.bucket = ref.bucket, .key = ref.key, .pool = ref.pool}, k);
}

static void page_purge(struct work_page *p, const struct index_key *k, struct slice v) {
  struct purge_entry entry;
  if (purge_entry_decode(v, &entry) < 0 || !page_covers(p, &entry.ref.bucket)) return;
  struct peer_work e = {.bucket = entry.ref.bucket, .pool = entry.ref.pool, .type = entry.kind};
  uint64_t age = purge_entry_age_ms(p->d, &entry), after = purge_ripe_ms(p->d);
  if (entry.kind == RECORD_BUCKET)
    after = MIN(after, (uint64_t)BUCKET_GONE_AFTER_MS);
  else
    e.key = entry.ref.key;
  e.overdue = age >= 2 * after;
  if (p->work->list == WORK_PURGE ? age < after : entry.kind == RECORD_BUCKET) return;
  if (p->work->list == WORK_PURGE && e.key.len && bucket_migrates(p->txn, &e.bucket)) return;
  struct upload_view u;
  if (p->work->list == WORK_ALL && entry.kind == RECORD_UPLOAD)
    e.chosen = upload_view(p->txn, &entry.ref, &u) == 0 && u.over;
  if (entry.kind)
    page_add(p, &e);
  else if (work_wants(p->work, entry.ref.partition))
    page_add_row(p, &e, k);
}

static void page_bucket(struct work_page *p, const struct index_key *k, struct slice v) {
  struct byte_reader r = byte_reader_of(v);
  struct peer_work e = {.type = RECORD_BUCKET, .bucket_state = get_u8(&r)};
  e.ver = get_version(&r);
  if (byte_reader_left(&r)) e.pool = get_u8(&r);
  memcpy(e.bucket.bytes, k->bytes, sizeof e.bucket.bytes);
  if (!r.failed) page_add(p, &e);
}

static void page_feed(struct work_page *p, const struct index_key *k, struct slice v) {
  struct peer_work e;
  if (!feed_describe(index_key_slice(k), v, &e)) return;
  if (e.missing == FEED_COPY_OF_GAP || work_wants(p->work, placement_partition(&e.bucket, e.key)))
    page_add(p, &e);
}

/* Adds the entries of a table from `from` on, and sets the cursor if the page fills up. */
static int page_table(struct work_page *p, enum store_table table, struct slice from,
                      void (*add)(struct work_page *, const struct index_key *, struct slice)) {
  _cleanup_(table_scan_close) struct table_scan s = {p->txn, table, from};
  struct index_key at;
  if (from.len > STORE_KEY_BYTES_MAX) return ERR_INVALID;
  while (table_scan_next(&s)) {
    if (page_is_full(p)) {
      put_u8(&p->cursor, (uint8_t)table);
      put_bytes(&p->cursor, s.k);
      break;
    }
    if (s.k.len >= KEYS_VERSION_BYTES && index_key_set(&at, s.k)) add(p, &at, s.v);
  }
  return s.err;
}

/* ---- rows ---- */

/* Adds a bucket's rows behind the position in `from`: a version, then a key. */
static int page_bucket_rows(struct work_page *p, const struct id128 *bucket, struct slice from) {
  _cleanup_(key_walk_close) struct key_walk walk;
  struct key_row at;
  struct index_key prefix, row_key;
  struct byte_reader r = byte_reader_of(from);
  const struct version ver = get_version(&r);
  const struct slice key = get_bytes(&r, byte_reader_left(&r));
  int err = key_walk_from(p->txn, bucket, key, key.len ? &ver : nullptr, &walk);
  while (err == 0 && !p->cursor.len && (err = key_walk_next(&walk, &at)) > 0) {
    struct peer_work e = {.bucket = *bucket, .key = walk.key, .pool = WORK_POOL_UNKNOWN};
    err = 0;
    if (!p->work->slots.len || work_wants(p->work, placement_partition(bucket, walk.key))) {
      err = keys_find(p->txn, bucket, walk.key, &prefix);
      if (err < 0) break;
      keys_row(&prefix, &at.ver, &row_key);
      page_add_row(p, &e, &row_key);
    }
    if (!page_is_full(p)) continue;
    put_u8(&p->cursor, STORE_ROWS);
    put_id(&p->cursor, bucket);
    put_version(&p->cursor, &at.ver);
    put_bytes(&p->cursor, walk.key);
  }
  return err == ERR_NOT_FOUND ? ERR_CORRUPT : err;
}

/* Adds the ends and traces of a space of parts, from the prefix `from` on. */
static int page_bucket_ends(struct work_page *p, const struct id128 *bucket, struct slice from) {
  struct index_key k;
  struct slice v;
  if (space_of(bucket) != SPACE_PARTS) return 0;
  if (from.len > PARTS_PREFIX_LEN) return ERR_INVALID;
  int err = keys_find(p->txn, bucket, from.len ? from : SLICE_LIT("0"), &k);
  const uint64_t ctx = err == 0 ? load_be64(k.bytes) : 0;
  while (err == 0 && !p->cursor.len && (err = keys_seek(p->txn, STORE_PROMISED, &k, &v)) == 0 &&
         load_be64(k.bytes) == ctx) {
    struct slice key = slice_of(k.bytes + KEYS_CTX_BYTES, PARTS_PREFIX_LEN);
    bool is_end = k.len == KEYS_CTX_BYTES + PARTS_PREFIX_LEN + 1;
    if (is_end && page_is_full(p)) {
      put_u8(&p->cursor, STORE_PROMISED);
      put_id(&p->cursor, bucket);
      put_bytes(&p->cursor, key);
    } else if (is_end) {
      page_add(p, &(struct peer_work){.bucket = *bucket, .key = key, .pool = WORK_POOL_UNKNOWN});
    }
    k.bytes[k.len++] = 0;
  }
  return err == ERR_NOT_FOUND ? 0 : err;
}

static int page_spaces(struct work_page *p, struct slice from,
                       int (*add)(struct work_page *, const struct id128 *, struct slice)) {
  struct id128 bucket;
  const struct slice first = slice_of(from.data, MIN(from.len, sizeof bucket));
  _cleanup_(table_scan_close) struct table_scan s = {p->txn, STORE_CTX, first};
  while (table_scan_next(&s) && !p->cursor.len) {
    if (s.k.len != sizeof bucket) continue;
    struct slice inside = {0};
    if (slice_eq(s.k, first)) inside = slice_of(from.data + first.len, from.len - first.len);
    memcpy(bucket.bytes, s.k.data, sizeof bucket);
    const int err = page_covers(p, &bucket) ? add(p, &bucket, inside) : 0;
    if (err < 0) return err;
  }
  return s.err;
}

static int page_all(struct work_page *p, unsigned table, struct slice from) {
  const struct slice front = {0};
  int err = table == STORE_BUCKET ? page_table(p, STORE_BUCKET, from, page_bucket) : 0;
  if (err == 0 && !p->cursor.len && table != STORE_PURGE)
    err = page_spaces(p, table == STORE_ROWS ? from : front, page_bucket_rows);
  if (err == 0 && !p->cursor.len)
    err = page_table(p, STORE_PURGE, table == STORE_PURGE ? from : front, page_purge);
  return err;
}

int work_in_key_order(struct drive *d, struct store_txn *txn, const struct peer_request *req,
                      struct peer_reply *reply) {
  const struct work_request *work = &req->work;
  if (work->list == WORK_USAGE) return drive_usage(d, txn, req, reply);
  struct work_page p = {.d = d, .txn = txn, .req = req, .work = work};
  struct slice from =
      work->cursor.len ? slice_of(work->cursor.data + 1, work->cursor.len - 1) : work->cursor;
  int err = ERR_INVALID;
  if (work->slots.len && work->slots.len != partition_count) return err;
  p.body.max = PEER_BODY_BYTES_MAX;
  p.cursor.max = WORK_CURSOR_BYTES_MAX;
  if (work->list == WORK_HEAL) err = page_table(&p, STORE_HEAL, from, page_heal);
  if (work->list == WORK_PURGE) err = page_table(&p, STORE_PURGE, from, page_purge);
  if (work->list == WORK_FEED) err = page_table(&p, STORE_FEED, from, page_feed);
  if (work->list == WORK_ENDS) err = page_spaces(&p, from, page_bucket_ends);
  if (work->list == WORK_ALL)
    err = page_all(&p, work->cursor.len ? work->cursor.data[0] : STORE_BUCKET, from);
  if (work->list == WORK_INSTANCE)
    err = page_all(&p, work->cursor.len ? work->cursor.data[0] : STORE_ROWS, from);
  if (work->list == WORK_STATES)
    err = page_table(&p, STORE_BUCKET, slice_of(&work->first_bucket, sizeof work->first_bucket),
                     page_bucket);
  if (err == 0 && p.cursor.failed) err = -ENOMEM;
  peer_keys_put_end(&p.body, slice_of(p.cursor.data, p.cursor.len));
  byte_writer_free(&p.cursor);
  return reply_take(reply, &p.body, err);
}

/* A row that is gone has made way for another, which is in the journal too or still undecided. */
static int page_journal(struct work_page *p, const struct key_ref *ref, const struct version *ver) {
  struct peer_work e = {.bucket = ref->bucket, .key = ref->key, .pool = ref->pool};
  struct index_key prefix, row_key;
  struct key_row at;
  if (version_is_zero(ver)) {
    e.type = RECORD_UPLOAD;
    page_add(p, &e);
    return 0;
  }
  int err = keys_find(p->txn, &ref->bucket, ref->key, &prefix);
  if (err == 0) {
    keys_row(&prefix, ver, &row_key);
    err = key_row_get(p->txn, &row_key, &at);
  }
  if (err == 0) page_add_row(p, &e, &row_key);
  return err == ERR_NOT_FOUND ? 0 : err;
}

int work_put_journal(struct drive *d, const struct peer_request *req, struct byte_reader *journal,
                     struct byte_writer *body) {
  struct work_page p = {
      .d = d, .txn = d->batch.txn, .req = req, .work = &req->watch.page, .body = *body};
  int err = 0;
  while (err == 0 && byte_reader_left(journal) && !page_is_full(&p)) {
    struct version ver = get_version(journal);
    struct key_ref ref;
    err = key_ref_decode(get_str16(journal), &ref);
    if (err == 0 && work_wants(p.work, ref.partition)) err = page_journal(&p, &ref, &ver);
  }
  *body = p.body;
  return err;
}

/* ---- STATE ---- */

/* Rows of a bucket that is being deleted cannot be decided, and they protect nothing. */
static int oldest_undecided(struct store_txn *txn, uint64_t now, uint64_t *ret_ms) {
  _cleanup_(table_scan_close) struct table_scan s = {txn, STORE_UNDECIDED};
  struct key_ref ref;
  *ret_ms = store_count(txn, STORE_UNDECIDED) > DRIVE_PAGE_SCAN_MAX ? 0 : UINT64_MAX;
  while (table_scan_next(&s) && *ret_ms)
    if (key_ref_decode(s.v, &ref) == 0 && bucket_check(txn, &ref.bucket) != ERR_BUCKET_DELETING)
      *ret_ms = MIN(*ret_ms, now - undecided_age_ms(now, ref.number));
  return s.err;
}

int drive_state(struct drive *d, struct store_txn *txn, const struct peer_request *req,
                struct peer_reply *reply) {
  struct byte_writer w = {.max = PEER_BODY_BYTES_MAX};
  struct drive_incarnation inc = incarnation_published(d);
  struct peer_state s = {
      .vote_state = atomic_load(&d->lost_serial) ? VOTE_STATE_LOST : inc.vote_state,
      .full = drive_below_reserve(d),
      .index_full = drive_index_full(d),
      .has_garbage = atomic_load(&d->buckets_deleted) || store_count(txn, STORE_PROMISED) ||
                     store_count(txn, STORE_ASIDE) || floor_lags(d, txn),
      .wall_ms = drive_steady_ms(d),
      .rows = atomic_load(&d->stats.rows),
      .purge_entries = store_count(txn, STORE_PURGE),
      .heal_added = d->identity.boot_nonce + atomic_load(&d->stats.heal_added),
      .healed_per_hour = heal_rate_per_hour(d),
      .bandwidth = atomic_load(d->bandwidth),
      .client_ms = atomic_load(&d->stats.client_us) / 1000,
      .arrived = inc.tranches.arrived,
      .evicted = inc.tranches.evicted,
      .instance_changes = (uint32_t)d->identity.boot_nonce + atomic_load(&d->instance_changes),
      .scrub = scrub_get(txn)};
  if (s.vote_state != VOTE_STATE_VOTING && atomic_load(&d->written_off))
    s.vote_state = VOTE_STATE_WRITTEN_OFF;
  if (d->compare_pending && *d->compare_pending) s.scrub.flags |= SCRUB_OWED;
  struct store_space space;
  if (d->store->ops->space(d->store, &space) == 0) {
    s.free_bytes = space.free_bytes;
    s.total_bytes = space.total_bytes;
  }
  int err = oldest_undecided(txn, s.wall_ms, &s.undecided_ms);
  peer_state_put(&w, &s);
  /* The tally is newer than the transaction, so it has every row that has left `undecided`. */
  return reply_take(reply, &w, err < 0 ? err : heal_tallies_put(d, req->state.wants_sizes, &w));
}
