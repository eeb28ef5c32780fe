/* watch.c: serves WATCH, which tells a migration the rows that its bucket has gained since the copy
 * began. They come from the bucket's journal (index/journal.c). */
#include "config/base/sim_mutant.h"
#include "storage/drive/maintain/maintain.h"

#define WATCH_BYTES_MAX (4u << 20)

/* ---- the journal in the index ---- */

/* A drive that was restored from a copy numbers its entries anew, so a cursor ends with a boot. */
static uint64_t journal_ticket(const struct drive *d, const struct journal *j) {
  return j->id + d->identity.boot_nonce;
}

static int journal_begin(struct drive *d, const struct peer_request *req, struct journal *j) {
  j->id = d->store->ops->random(d->store);
  j->first = j->next = j->scan_len = 0;
  j->target = req->watch.filled_instance;
  j->tranche = epoch_tranche(req->epoch);
  const int err = journal_drop(d, &req->bucket);
  return err < 0 ? err : journal_put(d, j);
}

/* Records that everything before the request's cursor is copied. */
static int journal_advance(struct drive *d, const struct peer_request *req, struct journal *j) {
  struct byte_reader r = byte_reader_of(req->watch.page.cursor);
  const uint64_t ticket = get_u64(&r), read = get_u64(&r);
  const struct slice scan = get_bytes(&r, byte_reader_left(&r));
  if (r.failed || scan.len > sizeof j->scan) return ERR_INVALID;
  if (ticket != journal_ticket(d, j) || read < j->first || read > j->next) return ERR_TICKET;
  if (read == j->first && slice_eq(scan, slice_of(j->scan, j->scan_len))) return 0;
  int err = 0;
  while (err == 0 && j->first < read)
    err = batch_del(d, STORE_SYS, journal_entry_key(j, j->first++));
  journal_set_scan(j, scan);
  j->tranche = epoch_tranche(req->epoch);
  return err < 0 ? err : journal_put(d, j);
}

/* Appends a page of the journal, and its cursor. Returns 1 if there is more. */
static int journal_page(struct drive *d, const struct peer_request *req, struct journal *j,
                        struct byte_writer *body) {
  uint8_t cursor[WATCH_CURSOR_BYTES_MAX];
  const uint64_t end = MIN(j->next, j->first + MAX(req->watch.page.limit, 1u));
  uint64_t at = j->first;
  for (; at < end && body->len < DRIVE_PAGE_BODY_BYTES; at++) {
    struct slice entry;
    int err = store_get(d->batch.txn, STORE_SYS, journal_entry_key(j, at), &entry);
    if (err < 0) return err;
    struct byte_reader r = byte_reader_of(entry);
    err = work_put_journal(d, req, &r, body);
    if (err < 0) return err;
  }
  store_be64(cursor, journal_ticket(d, j));
  store_be64(cursor + 8, at);
  memcpy(cursor + WATCH_CURSOR_BYTES, j->scan, j->scan_len);
  peer_keys_put_end(body, slice_of(cursor, WATCH_CURSOR_BYTES + j->scan_len));
  return at < j->next;
}

/* Takes note of the request's cursor, and appends the next page. Returns 1 if there is more. */
static int journal_watch(struct drive *d, const struct peer_request *req,
                         struct byte_writer *body) {
  struct journal j;
  int err = journal_get(d, &req->bucket, &j);
  if (err == 0 && !id128_eq(&j.target, &req->watch.filled_instance)) err = ERR_NOT_FOUND;
  if (err == 0 && epoch_tranche(req->epoch) < j.tranche) return ERR_TICKET;
  if (err == 0 && !req->watch.page.cursor.len && MUTANT(JOURNAL_GAP)) j.first = j.next;
  if (err == ERR_NOT_FOUND)
    err = req->watch.page.cursor.len ? ERR_TICKET : journal_begin(d, req, &j);
  else if (err == 0 && req->watch.page.cursor.len)
    err = journal_advance(d, req, &j);
  if (err == 0) err = journal_page(d, req, &j, body);
  if (err != ERR_CORRUPT && err != ERR_NOT_FOUND) return err;
  err = journal_drop(d, &req->bucket); /* An entry is damaged, so the scan must find its row. */
  return err < 0 ? err : ERR_TICKET;
}

/* ---- the journal in memory ---- */

/* Begins a watch, or drops the entries before the request's cursor. */
static int watch_advance(struct drive *d, const struct peer_request *req) {
  struct byte_writer *journal = &d->watch.journal;
  struct byte_reader r = byte_reader_of(req->watch.page.cursor);
  uint64_t number = get_u64(&r) - d->identity.boot_nonce, read = get_u64(&r) - d->watch.dropped;
  bool lost = r.failed || number != d->watch.number || read > journal->len;
  if (lost && req->watch.page.cursor.len && !MUTANT(JOURNAL_GAP)) return ERR_TICKET;
  if (lost) {
    watch_end(d);
    d->watch.bucket = req->bucket;
    *journal = (struct byte_writer){.max = WATCH_BYTES_MAX};
  } else if (read) {
    journal->len -= read;
    memmove(journal->data, journal->data + read, journal->len);
    d->watch.dropped += read;
  }
  return 0;
}

/* Works as journal_watch does, with the journal in memory. */
static int watch_page(struct drive *d, const struct peer_request *req, struct byte_writer *body) {
  const struct byte_writer *journal = &d->watch.journal;
  uint8_t cursor[WATCH_CURSOR_BYTES];
  int err = watch_advance(d, req);
  if (err < 0) return err;
  struct byte_reader r = byte_reader_of(slice_of(journal->data, journal->len));
  err = work_put_journal(d, req, &r, body);
  store_be64(cursor, d->identity.boot_nonce + d->watch.number);
  store_be64(cursor + 8, d->watch.dropped + journal->len - byte_reader_left(&r));
  peer_keys_put_end(body, slice_of(cursor, sizeof cursor));
  return err < 0 ? err : byte_reader_left(&r) > 0;
}

/* ---- both ---- */

/* Returns 1 if the bucket has had an undecided row for `undecided_ms` or longer. */
static int watch_undecided(struct drive *d, const struct peer_request *req) {
  _cleanup_(table_scan_close) struct table_scan s = {d->batch.txn, STORE_UNDECIDED};
  struct key_ref ref;
  uint64_t now = drive_steady_ms(d);
  while (table_scan_next(&s)) {
    if (key_ref_decode(s.v, &ref) < 0) continue;
    const struct id128 instance = bucket_instance(&ref.bucket);
    if (id128_eq(&instance, &req->bucket) && work_wants(&req->watch.page, ref.partition) &&
        undecided_age_ms(now, ref.number) >= req->watch.undecided_ms)
      return 1;
  }
  return s.err;
}

int drive_watch(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  struct byte_writer body = {.max = PEER_BODY_BYTES_MAX};
  struct version since;
  int state = bucket_state_get(d->batch.txn, &req->bucket, &since);
  if (state != BUCKET_LEAVING && state != BUCKET_FROZEN) return ERR_BUCKET_MOVING;
  int err = watch_undecided(d, req);
  if (err < 0) return err;
  reply->watch.undecided = err > 0;
  reply->watch.frozen = state == BUCKET_FROZEN && version_cmp(&since, &req->watch.frozen) >= 0;

  const bool keeps = !id128_is_zero(&req->watch.filled_instance);
  err = keeps ? journal_watch(d, req, &body) : watch_page(d, req, &body);
  reply->watch.more = err > 0;
  return reply_take(reply, &body, MIN(err, 0));
}
