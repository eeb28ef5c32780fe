/* feed.c: keeps the entries of the feed, and serves FEED_LIST and FEED_ACK
 * (docs/internals/feed.md).
 *
 *   consumer 00 'c'          how many entries it has
 *   consumer 00 'e' id       struct feed_entry
 *   consumer 00 'g' bucket   struct feed_gap
 *
 * An entry shares the transaction of its vote, and does not depend on its row afterwards. It
 * outlasts an overwrite, the deletion or move of its bucket, and the drive's loss of the slot. Only
 * the consumer takes it away: even a row that is discarded may once have been chosen. */
#include "config/base/sim_mutant.h"
#include "storage/drive/rules/rules.h"

#define GAP_BYTES_MAX 256
/* A row that has been undecided for longer no longer holds up the gap of its bucket. */
#define GAP_WAIT_MS_MAX 600000u

enum record_type { TYPE_COUNT = 'c', TYPE_ENTRY = 'e', TYPE_GAP = 'g' };

/* Without an id, this is the prefix of the records of that type. */
static struct index_key record_key(struct slice consumer, enum record_type type,
                                   const struct id128 *id) {
  struct index_key k;
  assert(consumer.len > 0 && consumer.len <= FEED_NAME_BYTES_MAX);
  memcpy(k.bytes, consumer.data, consumer.len);
  k.len = (uint16_t)consumer.len;
  k.bytes[k.len++] = 0;
  k.bytes[k.len++] = (uint8_t)type;
  if (id) memcpy(k.bytes + k.len, id->bytes, sizeof id->bytes);
  if (id) k.len += sizeof id->bytes;
  return k;
}

static bool consumer_is_valid(struct slice name) {
  return name.len > 0 && name.len <= FEED_NAME_BYTES_MAX && !memchr(name.data, 0, name.len);
}

static uint64_t count_get(struct store_txn *txn, struct slice consumer) {
  const struct index_key k = record_key(consumer, TYPE_COUNT, nullptr);
  struct slice v;
  if (store_get(txn, STORE_FEED, index_key_slice(&k), &v) < 0 || v.len != 8) return 0;
  return load_be64(v.data);
}

static int count_put(struct drive *d, struct slice consumer, uint64_t count) {
  const struct index_key k = record_key(consumer, TYPE_COUNT, nullptr);
  uint8_t value[8];
  if (count == 0) return batch_del(d, STORE_FEED, index_key_slice(&k));
  store_be64(value, count);
  return batch_put(d, STORE_FEED, index_key_slice(&k), slice_of(value, sizeof value));
}

/* ---- gaps ---- */

static int gap_get(struct store_txn *txn, const struct index_key *k, struct feed_gap *ret_gap) {
  struct slice v;
  int err = store_get(txn, STORE_FEED, index_key_slice(k), &v);
  if (err < 0) return err;
  struct byte_reader r = byte_reader_of(v);
  *ret_gap = feed_gap_get(&r);
  return 0;
}

static int gap_note(struct drive *d, struct slice consumer, const struct id128 *bucket,
                    struct slice bucket_name, uint64_t first_ms) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = GAP_BYTES_MAX};
  const struct index_key k = record_key(consumer, TYPE_GAP, bucket);
  struct feed_gap was, gap = {.bucket = *bucket,
                              .token = d->store->ops->random(d->store) | 1,
                              .first_ms = first_ms,
                              .last_ms = drive_steady_ms(d),
                              .bucket_name = bucket_name};
  if (MUTANT(FEED_GAP_UNNOTED)) return 0;
  if (gap_get(d->batch.txn, &k, &was) == 0) gap.first_ms = MIN(first_ms, was.first_ms);
  feed_gap_put(&w, &gap);
  if (w.failed) return batch_break(d, -ENOMEM);
  return batch_put(d, STORE_FEED, index_key_slice(&k), slice_of(w.data, w.len));
}

/* A comparison could miss a dropped change whose row is chosen only afterwards. */
static bool gap_waits(struct drive *d, struct store_txn *txn, const struct feed_gap *gap) {
  _cleanup_(table_scan_close) struct table_scan s = {txn, STORE_UNDECIDED};
  struct key_ref ref;
  const uint64_t now = drive_steady_ms(d), start = d->steady_start_ms;
  const uint64_t since = gap->last_ms > now ? start : MAX(gap->last_ms, start);
  if (now > since + GAP_WAIT_MS_MAX) return false;
  while (table_scan_next(&s))
    if (key_ref_decode(s.v, &ref) == 0 && now - undecided_age_ms(now, ref.number) <= gap->last_ms &&
        bucket_is_same(&ref.bucket, &gap->bucket))
      return true;
  return false;
}

/* ---- entries ---- */

static int entry_put(struct drive *d, const struct index_key *k, const struct feed_entry *e) {
  uint8_t *at;
  int err = store_reserve(d->batch.txn, STORE_FEED, index_key_slice(k), feed_entry_len(e), &at);
  if (err < 0) return batch_break(d, err);
  d->batch.dirty = true;
  feed_entry_encode(e, at);
  return 0;
}

/* Adds what the drive has recorded before to a further vote or copy. */
static void entry_merge(struct feed_entry *e, struct slice stored) {
  struct feed_entry was;
  if (feed_entry_decode(stored, &was) < 0) {
    e->copied = true;
    return;
  }
  e->again = was.again || version_cmp(&was.ver, &e->ver) != 0;
  e->confirmed = (e->confirmed && !MUTANT(FEED_CONFIRM_UNNOTED)) || was.confirmed;
  e->copied = e->copied || was.copied;
  e->holders |= was.holders;
  version_raise(&e->ver, &was.ver);
}

static int entry_add(struct drive *d, const struct feed_want *want, const struct feed_note *note,
                     const struct id128 *id, struct feed_entry e) {
  const struct index_key k = record_key(want->consumer, TYPE_ENTRY, id);
  struct slice stored;
  int err = store_get(d->batch.txn, STORE_FEED, index_key_slice(&k), &stored);
  if (err == 0) {
    entry_merge(&e, stored);
    return entry_put(d, &k, &e);
  }
  if (err != ERR_NOT_FOUND) return batch_break(d, err);
  const uint64_t count = count_get(d->batch.txn, want->consumer);
  if (want->compares && (count >= want->limit || drive_index_full(d) || drive_below_reserve(d)))
    return gap_note(d, want->consumer, &note->bucket, note->bucket_name, note->time_ms);
  err = entry_put(d, &k, &e);
  return err < 0 ? err : count_put(d, want->consumer, count + 1);
}

static struct feed_entry entry_of(const struct peer_request *req, const struct row *row) {
  return (struct feed_entry){.ver = row->ver,
                             .holders = row->holders,
                             .confirmed = row->rule != RULE_HOLDERS,
                             .pool = req->pool,
                             .partition = req->partition,
                             .bucket = req->bucket,
                             .key = req->key,
                             .row = req->row};
}

int feed_vote(struct drive *d, const struct peer_request *req, const struct row *row) {
  struct feed_note note;
  struct feed_want want;
  if (row->note.len == 0 || feed_note_get(row->note, &note) < 0) return 0;
  const struct id128 id = feed_note_id(&note, row);
  int err = 0;
  while (err == 0 && feed_note_next(&note.wants, &want))
    err = entry_add(d, &want, &note, &id, entry_of(req, row));
  return err;
}

/* ---- FEED_LIST ---- */

static enum feed_row_state entry_state(struct store_txn *txn, struct slice stored) {
  struct index_key prefix, row_key;
  struct feed_entry e;
  struct key_row at;
  struct row_peek have, voted;
  if (feed_entry_decode(stored, &e) < 0 || !keys_valid(e.key)) return FEED_ROW_GONE;
  if (keys_find(txn, &e.bucket, e.key, &prefix) < 0) return FEED_ROW_GONE;
  keys_row(&prefix, &e.ver, &row_key);
  if (key_row_get(txn, &row_key, &at) < 0) return FEED_ROW_GONE;
  /* A row and its version's mark share an index key. */
  if (row_peek(at.value, &have) < 0 || row_peek(e.row, &voted) < 0 || have.kind != voted.kind)
    return FEED_ROW_GONE;
  return at.chosen ? FEED_ROW_FLAGGED : FEED_ROW_UNDECIDED;
}

/* Returns whether the cursor's key is a record under this prefix. */
static bool record_is_under(struct slice k, const struct index_key *prefix) {
  return k.len == prefix->len + sizeof(struct id128) &&
         slice_starts_with(k, index_key_slice(prefix));
}

static int list_gaps(struct drive *d, struct store_txn *txn, const struct peer_request *req,
                     struct feed_page *page, struct byte_writer *w) {
  const struct index_key prefix = record_key(req->key, TYPE_GAP, nullptr);
  _cleanup_(table_scan_close) struct table_scan s = {txn, STORE_FEED, index_key_slice(&prefix)};
  while (table_scan_next(&s) && record_is_under(s.k, &prefix)) {
    page->has_gaps = true;
    if (req->keys.cursor.len || page->gap_count == FEED_PAGE_GAPS_MAX) break;
    struct byte_reader r = byte_reader_of(s.v);
    struct feed_gap gap = feed_gap_get(&r);
    memcpy(gap.bucket.bytes, s.k.data + prefix.len, sizeof gap.bucket.bytes);
    if (gap_waits(d, txn, &gap)) gap.token = 0;
    feed_gap_put(w, &gap);
    page->gap_count++;
  }
  return s.err;
}

static int list_entries(struct store_txn *txn, const struct peer_request *req,
                        struct feed_page *page, struct byte_writer *w) {
  const struct index_key prefix = record_key(req->key, TYPE_ENTRY, nullptr);
  struct index_key from = prefix;
  unsigned count = 0;
  if (req->keys.cursor.len) {
    memcpy(from.bytes + from.len, req->keys.cursor.data, sizeof(struct id128));
    from.len += sizeof(struct id128);
    from.bytes[from.len++] = 0;
  }
  _cleanup_(table_scan_close) struct table_scan s = {txn, STORE_FEED, index_key_slice(&from)};
  while (table_scan_next(&s) && record_is_under(s.k, &prefix)) {
    page->more = count > 0 && (count >= req->keys.limit || w->len >= DRIVE_PAGE_BODY_BYTES);
    if (page->more) break;
    struct feed_listed listed = {.state = entry_state(txn, s.v), .entry = s.v};
    memcpy(listed.id.bytes, s.k.data + prefix.len, sizeof listed.id.bytes);
    feed_listed_put(w, &listed);
    count++;
  }
  return s.err;
}

int drive_feed_list(struct drive *d, struct store_txn *txn, const struct peer_request *req,
                    struct peer_reply *reply) {
  const size_t cursor_len = req->keys.cursor.len;
  if (!consumer_is_valid(req->key) || (cursor_len && cursor_len != sizeof(struct id128)))
    return ERR_INVALID;
  struct byte_writer w = {.max = PEER_BODY_BYTES_MAX};
  struct feed_page page = {.count = count_get(txn, req->key)};
  int err = put_space(&w, FEED_PAGE_HEAD_BYTES) ? floor_get(txn, &page.floor) : -ENOMEM;
  if (err == 0) err = list_gaps(d, txn, req, &page, &w);
  if (err == 0) err = list_entries(txn, req, &page, &w);
  if (err == 0 && !w.failed) feed_page_encode(&page, w.data);
  if (err == 0) reply->serial = snapshot_serial(d, txn);
  return reply_take(reply, &w, err);
}

/* ---- FEED_ACK ---- */

/* Returns 1 if an entry has gone. */
static int ack_apply(struct drive *d, struct slice consumer, const struct feed_ack *ack) {
  const struct index_key k = record_key(consumer, ack->of_gap ? TYPE_GAP : TYPE_ENTRY, &ack->id);
  struct feed_entry e;
  struct feed_gap gap;
  struct slice v;
  int err = ack->of_gap ? gap_get(d->batch.txn, &k, &gap)
                        : store_get(d->batch.txn, STORE_FEED, index_key_slice(&k), &v);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : batch_break(d, err);
  if (ack->of_gap ? gap.token != ack->token
                  : feed_entry_decode(v, &e) == 0 && version_cmp(&e.ver, &ack->upto) > 0)
    return 0;
  err = batch_del(d, STORE_FEED, index_key_slice(&k));
  return err < 0 ? err : !ack->of_gap;
}

int drive_feed_ack(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  struct byte_reader r = byte_reader_of(req->feed_ack.acks);
  struct version floor;
  uint64_t gone = 0;
  if (!consumer_is_valid(req->key) || byte_reader_left(&r) % FEED_ACK_BYTES) return ERR_INVALID;
  while (byte_reader_left(&r)) {
    const struct feed_ack ack = feed_ack_get(&r);
    int err = ack_apply(d, req->key, &ack);
    if (err < 0) return err;
    gone += (unsigned)err;
  }
  const uint64_t count = count_get(d->batch.txn, req->key);
  int err = gone ? count_put(d, req->key, count - MIN(count, gone)) : 0;
  if (err < 0 || version_is_zero(&req->ver)) return err;
  /* The floor of an idle drive would stay below a version that it has never seen. */
  if (drive_clock_check(d, &req->ver) == 0) drive_note_version(d, &req->ver);
  return floor_advance(d, &floor);
}

/* ---- the copy of a slot ---- */

bool feed_describe(struct slice key, struct slice value, struct peer_work *ret_work) {
  const size_t tail_len = 2 + sizeof(struct id128);
  if (key.len <= tail_len || key.data[key.len - tail_len] != 0) return false;
  const struct slice consumer = slice_of(key.data, key.len - tail_len);
  if (key.data[consumer.len + 1] == TYPE_GAP) {
    struct byte_reader r = byte_reader_of(value);
    const struct feed_gap gap = feed_gap_get(&r);
    *ret_work = (struct peer_work){.type = RECORD_FEED,
                                   .bucket = gap.bucket,
                                   .key = gap.bucket_name,
                                   .ver = {gap.first_ms << VERSION_HLC_SHIFT, 0},
                                   .missing = FEED_COPY_OF_GAP,
                                   .row = consumer};
    return !r.failed && gap.bucket_name.len > 0 && gap.bucket_name.len <= KEY_BYTES_MAX;
  }
  struct feed_entry e;
  struct feed_note note;
  struct feed_want want;
  struct row row;
  if (feed_entry_decode(value, &e) < 0 || row_decode(e.row, &e.bucket, e.key, &row) < 0 ||
      feed_note_get(row.note, &note) < 0)
    return false;
  *ret_work = (struct peer_work){.type = RECORD_FEED,
                                 .bucket = e.bucket,
                                 .key = e.key,
                                 .ver = e.ver,
                                 .pool = e.pool,
                                 .row = e.row};
  for (; feed_note_next(&note.wants, &want); ret_work->missing++)
    if (slice_eq(want.consumer, consumer)) return true;
  return false;
}

int feed_copy(struct drive *d, const struct peer_request *req) {
  struct feed_note note;
  struct feed_want want;
  struct row row;
  if (req->repair.missing == FEED_COPY_OF_GAP) {
    if (!consumer_is_valid(req->row)) return ERR_INVALID;
    return gap_note(d, req->row, &req->bucket, req->key, req->ver.hlc >> VERSION_HLC_SHIFT);
  }
  int err = row_decode(req->row, &req->bucket, req->key, &row);
  if (err == 0) err = feed_note_get(row.note, &note);
  if (err != 0) return err;
  for (uint32_t i = 0; i <= req->repair.missing; i++)
    if (!feed_note_next(&note.wants, &want)) return ERR_INVALID;
  const struct id128 id = feed_note_id(&note, &row);
  struct feed_entry e = entry_of(req, &row);
  e.ver = req->ver;
  e.copied = true;
  return entry_add(d, &want, &note, &id, e);
}
