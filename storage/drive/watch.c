/* watch.c: serves WATCH, which tells a mover the rows that a leaving bucket has gained since the
 * mover began to read it (docs/homes.md).
 *
 * The journal is in memory, for one bucket, and belongs to the writer lane. A restart or an
 * overflow ends the watch, and the mover then reads the whole bucket again. */
#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/drive/upkeep.h"

#define WATCH_BYTES_MAX (4u << 20)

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

void watch_note(struct drive *d, const struct key_record *rec, const struct version *ver) {
  uint8_t buf[KEY_RECORD_BYTES_MAX];
  if (!watch_covers(d, &rec->bucket) || MUTANT(NO_JOURNAL)) return;
  put_version(&d->watch.journal, ver);
  put_str16(&d->watch.journal, key_record_encode(rec, buf));
  if (d->watch.journal.failed) watch_end(d);
}

/* Begins a watch, or drops the entries before the request's cursor. */
static int watch_advance(struct drive *d, const struct peer_request *req) {
  struct byte_writer *journal = &d->watch.journal;
  struct byte_reader r = byte_reader_of(req->from);
  uint64_t number = get_u64(&r) - d->identity.boot_nonce, read = get_u64(&r) - d->watch.dropped;
  bool lost = r.failed || number != d->watch.number || read > journal->len;
  if (lost && req->from.len && !MUTANT(JOURNAL_GAP)) return ERR_TICKET;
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

/* Returns 1 if the bucket has had an undecided row for req->age_ms or longer. */
static int watch_undecided(struct drive *d, const struct peer_request *req) {
  struct store_cursor *c = NULL;
  struct key_record rec;
  struct slice k, v;
  uint64_t now = d->wall_ms();
  int err = store_cursor_open(d->batch.txn, STORE_UNDECIDED, &c);
  if (err == 0) err = store_cursor_seek(c, (struct slice){0}, &k, &v);
  for (; err == 0; err = store_cursor_next(c, &k, &v))
    if (key_record_decode(v, &rec) == 0 && watch_covers(d, &rec.bucket) &&
        work_wants(req, rec.partition) && now - rec.number >= req->age_ms)
      break;
  store_cursor_close(c);
  return err == 0 ? 1 : err == ERR_NOT_FOUND ? 0 : err;
}

int drive_watch(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  struct byte_writer body = {.max = PEER_BODY_BYTES_MAX};
  struct version since;
  uint8_t cursor[WATCH_CURSOR_BYTES];
  int state = bucket_state_get(d->batch.txn, &req->bucket, &since);
  if (state != BUCKET_LEAVING && state != BUCKET_FROZEN) return ERR_BUCKET_MOVING;
  int err = watch_advance(d, req);
  if (err == 0) err = watch_undecided(d, req);
  if (err < 0) return err;
  if (err > 0) reply->flags |= WATCH_UNDECIDED;
  if (state == BUCKET_FROZEN && version_cmp(&since, &req->ver) >= 0) reply->flags |= WATCH_FROZEN;

  const struct byte_writer *journal = &d->watch.journal;
  struct byte_reader r = byte_reader_of(slice_of(journal->data, journal->len));
  err = work_put_journal(d, req, &r, &body);
  if (byte_reader_left(&r)) reply->flags |= PEER_MORE;
  store_be64(cursor, d->identity.boot_nonce + d->watch.number);
  store_be64(cursor + 8, d->watch.dropped + journal->len - byte_reader_left(&r));
  peer_keys_put_end(&body, slice_of(cursor, sizeof cursor));
  return reply_take(reply, &body, err);
}
