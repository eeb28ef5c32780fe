/* watch.c: serves WATCH, which tells a mover the rows that a leaving bucket has gained since the
 * mover began to read it, and keeps how far the mover has come (docs/homes.md).
 *
 *   "watch" uuid          struct progress
 *   "watch" uuid number   an entry of the journal, for each number from `first` to below `next`
 *
 * Each flagged row is copied, or ahead of the scan, or in the journal. A flag and its entry share a
 * transaction, so that holds after a crash too. To drop the progress is always safe.
 *
 * If the mover does not ask for that, the journal is in memory, for one bucket, and belongs to the
 * writer lane. A restart or an overflow ends such a watch. */
#include <errno.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/drive/maintain/maintain.h"

#define SYS_WATCH "watch"
#define NAME_BYTES (sizeof SYS_WATCH - 1)
#define HEAD_KEY_BYTES (NAME_BYTES + sizeof(struct id128))
#define HEAD_FIXED_BYTES 44
#define JOURNAL_ENTRIES_MAX (1u << 18) /* One transaction must be able to drop them. */
#define WATCH_BYTES_MAX (4u << 20)

struct progress {
  uint8_t key[HEAD_KEY_BYTES + 8];
  uint64_t id, first, next;
  struct id128 target; /* the home that is filled */
  uint32_t wave;       /* the newest of a mover, which leaves out the slots that this wave takes */
  size_t scan_len;
  uint8_t scan[WORK_CURSOR_BYTES_MAX];
};

static void watch_entry_put(struct byte_writer *w, const struct key_record *rec,
                            const struct version *ver) {
  uint8_t buf[KEY_RECORD_BYTES_MAX];
  put_version(w, ver);
  put_str16(w, key_record_encode(rec, buf));
}

/* ---- the journal in the index ---- */

static struct slice head_key(const struct progress *p) {
  return slice_of(p->key, HEAD_KEY_BYTES);
}

static struct slice entry_key(struct progress *p, uint64_t number) {
  store_be64(p->key + HEAD_KEY_BYTES, number);
  return slice_of(p->key, sizeof p->key);
}

static void scan_set(struct progress *p, struct slice scan) {
  p->scan_len = scan.len;
  if (scan.len) memcpy(p->scan, scan.data, scan.len);
}

/* Returns ERR_NOT_FOUND for a damaged record too. It fills p->key in any case. */
static int progress_get(struct drive *d, const struct id128 *space, struct progress *p) {
  const struct id128 home = bucket_home(space);
  struct slice v;
  memcpy(p->key, SYS_WATCH, NAME_BYTES);
  memcpy(p->key + NAME_BYTES, home.bytes, sizeof home.bytes);
  int err = store_get(d->batch.txn, STORE_SYS, head_key(p), &v);
  if (err < 0) return err;
  struct byte_reader r = byte_reader_of(v);
  p->id = get_u64(&r);
  p->first = get_u64(&r);
  p->next = get_u64(&r);
  p->target = get_id(&r);
  p->wave = get_u32(&r);
  if (r.failed || byte_reader_left(&r) > sizeof p->scan || p->next - p->first > JOURNAL_ENTRIES_MAX)
    return ERR_NOT_FOUND;
  scan_set(p, get_bytes(&r, byte_reader_left(&r)));
  return 0;
}

static int progress_put(struct drive *d, const struct progress *p) {
  uint8_t value[HEAD_FIXED_BYTES + sizeof p->scan];
  store_be64(value, p->id);
  store_be64(value + 8, p->first);
  store_be64(value + 16, p->next);
  memcpy(value + 24, p->target.bytes, sizeof p->target.bytes);
  store_be32(value + 40, p->wave);
  memcpy(value + HEAD_FIXED_BYTES, p->scan, p->scan_len);
  return batch_put(d, STORE_SYS, head_key(p), slice_of(value, HEAD_FIXED_BYTES + p->scan_len));
}

int progress_drop(struct drive *d, const struct id128 *home) {
  struct index_key prefix = {.len = home ? HEAD_KEY_BYTES : NAME_BYTES};
  struct slice v;
  memcpy(prefix.bytes, SYS_WATCH, NAME_BYTES);
  if (home) memcpy(prefix.bytes + NAME_BYTES, home->bytes, sizeof home->bytes);
  struct index_key at = prefix;
  int err;
  while ((err = keys_seek(d->batch.txn, STORE_SYS, &at, &v)) == 0 && at.len >= prefix.len &&
         memcmp(at.bytes, prefix.bytes, prefix.len) == 0) {
    err = batch_del(d, STORE_SYS, index_key_slice(&at));
    if (err < 0) return err;
  }
  return err < 0 && err != ERR_NOT_FOUND ? batch_break(d, err) : 0;
}

static void progress_note(struct drive *d, const struct key_record *rec,
                          const struct version *ver) {
  struct progress p;
  int err = progress_get(d, &rec->bucket, &p);
  if (err == ERR_NOT_FOUND) return;
  if (err == 0 && p.next - p.first == JOURNAL_ENTRIES_MAX) {
    const struct id128 home = bucket_home(&rec->bucket);
    err = progress_drop(d, &home);
  } else if (err == 0) {
    struct byte_writer entry = {.max = 2 * KEY_RECORD_BYTES_MAX};
    watch_entry_put(&entry, rec, ver);
    err = entry.failed
              ? -ENOMEM
              : batch_put(d, STORE_SYS, entry_key(&p, p.next++), slice_of(entry.data, entry.len));
    byte_writer_free(&entry);
    if (err == 0) err = progress_put(d, &p);
  }
  if (err < 0) (void)batch_break(d, err);
}

/* A drive that was restored from a copy numbers its entries anew, so a cursor ends with a boot. */
static uint64_t progress_ticket(const struct drive *d, const struct progress *p) {
  return p->id + d->identity.boot_nonce;
}

static int progress_begin(struct drive *d, const struct peer_request *req, struct progress *p) {
  p->id = d->store->ops->random(d->store);
  p->first = p->next = p->scan_len = 0;
  p->target = req->watch.filled_home;
  p->wave = epoch_wave(req->epoch);
  int err = drive_format_raise(d, LEVEL_HOLDERS); /* Older releases keep no journal. */
  if (err == 0) err = progress_drop(d, &req->bucket);
  return err < 0 ? err : progress_put(d, p);
}

/* Records that everything before the request's cursor is copied. */
static int progress_advance(struct drive *d, const struct peer_request *req, struct progress *p) {
  struct byte_reader r = byte_reader_of(req->watch.page.cursor);
  const uint64_t ticket = get_u64(&r), read = get_u64(&r);
  const struct slice scan = get_bytes(&r, byte_reader_left(&r));
  if (r.failed || scan.len > sizeof p->scan) return ERR_INVALID;
  if (ticket != progress_ticket(d, p) || read < p->first || read > p->next) return ERR_TICKET;
  if (read == p->first && slice_eq(scan, slice_of(p->scan, p->scan_len))) return 0;
  int err = 0;
  while (err == 0 && p->first < read) err = batch_del(d, STORE_SYS, entry_key(p, p->first++));
  scan_set(p, scan);
  p->wave = epoch_wave(req->epoch);
  return err < 0 ? err : progress_put(d, p);
}

/* Appends a page of the journal, and its cursor. Returns 1 if there is more. */
static int progress_page(struct drive *d, const struct peer_request *req, struct progress *p,
                         struct byte_writer *body) {
  uint8_t cursor[WATCH_CURSOR_BYTES_MAX];
  const uint64_t end = MIN(p->next, p->first + MAX(req->watch.page.limit, 1u));
  uint64_t at = p->first;
  for (; at < end && body->len < DRIVE_PAGE_BODY_BYTES; at++) {
    struct slice entry;
    int err = store_get(d->batch.txn, STORE_SYS, entry_key(p, at), &entry);
    if (err < 0) return err;
    struct byte_reader r = byte_reader_of(entry);
    err = work_put_journal(d, req, &r, body);
    if (err < 0) return err;
  }
  store_be64(cursor, progress_ticket(d, p));
  store_be64(cursor + 8, at);
  memcpy(cursor + WATCH_CURSOR_BYTES, p->scan, p->scan_len);
  peer_keys_put_end(body, slice_of(cursor, WATCH_CURSOR_BYTES + p->scan_len));
  return at < p->next;
}

/* Takes note of the request's cursor, and appends the next page. Returns 1 if there is more. */
static int progress_watch(struct drive *d, const struct peer_request *req,
                          struct byte_writer *body) {
  struct progress p;
  int err = progress_get(d, &req->bucket, &p);
  if (err == 0 && !id128_eq(&p.target, &req->watch.filled_home)) err = ERR_NOT_FOUND;
  if (err == 0 && epoch_wave(req->epoch) < p.wave) return ERR_TICKET;
  if (err == 0 && !req->watch.page.cursor.len && MUTANT(JOURNAL_GAP)) p.first = p.next;
  if (err == ERR_NOT_FOUND)
    err = req->watch.page.cursor.len ? ERR_TICKET : progress_begin(d, req, &p);
  else if (err == 0 && req->watch.page.cursor.len)
    err = progress_advance(d, req, &p);
  if (err == 0) err = progress_page(d, req, &p, body);
  if (err != ERR_CORRUPT && err != ERR_NOT_FOUND) return err;
  err = progress_drop(d, &req->bucket); /* An entry is damaged, so the scan must find its row. */
  return err < 0 ? err : ERR_TICKET;
}

/* ---- the journal in memory ---- */

void watch_end(struct drive *d) {
  byte_writer_free(&d->watch.journal);
  d->watch.bucket = (struct id128){{0}};
  d->watch.number++;
}

bool watch_covers(const struct drive *d, const struct id128 *space) {
  if (id128_is_zero(&d->watch.bucket)) return false;
  struct id128 home = bucket_home(space);
  return id128_eq(&home, &d->watch.bucket);
}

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

/* Works as progress_watch does, with the journal in memory. */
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

void watch_note(struct drive *d, const struct key_record *rec, const struct version *ver) {
  if (MUTANT(NO_JOURNAL)) return;
  progress_note(d, rec, ver);
  if (!watch_covers(d, &rec->bucket)) return;
  watch_entry_put(&d->watch.journal, rec, ver);
  if (d->watch.journal.failed) watch_end(d);
}

/* Returns 1 if the bucket has had an undecided row for `undecided_ms` or longer. */
static int watch_undecided(struct drive *d, const struct peer_request *req) {
  struct store_cursor *c = NULL;
  struct key_record rec;
  struct slice k, v;
  uint64_t now = d->wall_ms();
  int err = store_cursor_open(d->batch.txn, STORE_UNDECIDED, &c);
  if (err == 0) err = store_cursor_seek(c, (struct slice){0}, &k, &v);
  for (; err == 0; err = store_cursor_next(c, &k, &v)) {
    if (key_record_decode(v, &rec) < 0) continue;
    const struct id128 home = bucket_home(&rec.bucket);
    if (id128_eq(&home, &req->bucket) && work_wants(&req->watch.page, rec.partition) &&
        now - rec.number >= req->watch.undecided_ms)
      break;
  }
  store_cursor_close(c);
  return err == 0 ? 1 : err == ERR_NOT_FOUND ? 0 : err;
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

  const bool keeps = !id128_is_zero(&req->watch.filled_home);
  err = keeps ? progress_watch(d, req, &body) : watch_page(d, req, &body);
  reply->watch.more = err > 0;
  return reply_take(reply, &body, MIN(err, 0));
}
