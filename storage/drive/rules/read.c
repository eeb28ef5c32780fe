/* read.c: builds the reply to READ and PROMISE: the rows of a key that a gateway needs. */
#include <errno.h>
#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "config/base/sim_mutant.h"
#include "storage/drive/rules/rules.h"

#define WALK_ROWS_LONG 32 /* A READ of one version that passes so many rows asks for aliases. */
#define ROWS_BYTES_MAX (PEER_BODY_BYTES_MAX / 4 * 3) /* The rest is for marks and a chunk. */

/* What a READ collects, and what it asks for. */
struct rows_run {
  struct drive *d;
  struct store_txn *txn;
  const struct peer_request *req;
  struct peer_rows *rows;
  struct peer_row *long_room; /* allocated once the rows outgrow rows_room */
  size_t rows_bytes;
  struct byte_writer killed;
  struct id128 first_killed;
  bool null_killed; /* older rows without KEEP do not end the reply */
  bool done;        /* nothing below this row matters */
};

static bool rows_wanted(const struct peer_request *req, const struct row_peek *peek) {
  if (!req->read.by_op) return true;
  if (id128_is_zero(&req->read.op_id)) return !peek->keep;
  return id128_eq(&peek->op_id, &req->read.op_id);
}

/* Returns 1 if a READ by name wants the row. A foreign id hides the op_id. */
static int rows_named(const struct peer_request *req, const struct key_row *at,
                      bool *ret_withdrawn) {
  struct row row;
  struct foreign foreign = {0};
  int err = row_decode(at->value, &req->bucket, req->key, &row);
  if (err < 0) return err;
  const bool named = row_foreign(&row, &foreign) && id128_eq(&foreign.name, &req->read.op_id);
  *ret_withdrawn = foreign.withdrawn;
  return named || (!foreign.id.len && id128_eq(&row.op_id, &req->read.op_id));
}

static int rows_asked(const struct peer_request *req, const struct key_row *at,
                      const struct row_peek *peek, bool *ret_withdrawn) {
  return req->read.by_name ? rows_named(req, at, ret_withdrawn) : rows_wanted(req, peek);
}

static void rows_add_killed(struct rows_run *run, const struct row_peek *peek, bool chosen,
                            bool withdrawn) {
  struct peer_killed killed = {peek->op_id, peek->keep, chosen, withdrawn};
  if (run->rows->thinned && ((chosen && peek->keep) || id128_eq(&peek->op_id, &run->first_killed)))
    return;
  if (run->rows->killed_count == 0) run->first_killed = peek->op_id;
  /* Tests lower marks_max. Their thinned replies are cut only some marks later. */
  const unsigned most = run->rows->thinned ? run->d->marks_max + 2 : PEER_KILLED_MAX;
  if (run->rows->killed_count == MIN(most, (unsigned)PEER_KILLED_MAX)) {
    run->rows->more = run->done = true;
    return;
  }
  uint8_t *record = put_space(&run->killed, PEER_KILLED_BYTES);
  if (!record) return;
  peer_killed_put(record, &killed);
  run->rows->killed_count++;
}

/* Makes room for one more row. Returns false if the reply must be cut here. */
static bool rows_make_room(struct rows_run *run) {
  struct peer_rows *rows = run->rows;
  if (rows->count < PEER_ROWS_MAX) return true;
  if (!run->req->read.takes_long || MUTANT(SHORT_REPLIES)) return false;
  if (!run->long_room) {
    run->long_room = malloc(PEER_ROWS_LONG_MAX * sizeof *run->long_room);
    if (!run->long_room) return false;
    rows->rows = memcpy(run->long_room, rows->rows_room, sizeof rows->rows_room);
  }
  return rows->count < PEER_ROWS_LONG_MAX && run->rows_bytes < ROWS_BYTES_MAX;
}

/* A kill mark never ends a reply, because other drives may still hold the rows that it killed. */
static int rows_add(struct rows_run *run, const struct key_row *at) {
  struct peer_rows *rows = run->rows;
  struct row_peek peek;
  int err = row_peek(at->value, &peek);
  /* An unreadable row may be the requested one, so it is not skipped. Rows that pass are decoded
   * below. */
  if (err == 0 && (peek.kind == ROW_KILLED || !rows_wanted(run->req, &peek)))
    err = row_peek_sound(at->value, &run->req->bucket, run->req->key, &peek);
  if (err < 0) return MUTANT(CORRUPT_IS_ABSENT) ? 0 : err;
  bool withdrawn = false;
  const int wanted = run->req->read.beneath ? 1 : rows_asked(run->req, at, &peek, &withdrawn);
  if (wanted <= 0) return wanted;
  if (peek.kind == ROW_KILLED) {
    rows_add_killed(run, &peek, at->chosen, withdrawn);
    run->null_killed = run->null_killed || !peek.keep;
    return 0;
  }
  if (!rows_make_room(run)) {
    rows->more = run->done = true;
    return 0;
  }
  struct peer_row *out = &rows->rows[rows->count++];
  run->rows_bytes += at->value.len;
  out->bytes = at->value;
  out->chosen = at->chosen;
  out->doubted =
      !at->chosen && row_is_doubted(run->txn, &run->req->bucket, run->req->key, &at->ver);
  err = row_decode(at->value, &run->req->bucket, run->req->key, &out->row);
  if (MUTANT(CORRUPT_IS_ABSENT) && err == ERR_CORRUPT) {
    rows->count--;
    return 0;
  }
  if (err == 0) err = row_chunk_state(run->txn, &out->row, run->req->slot, &out->chunk_state);
  run->done = at->chosen && (peek.keep || !run->null_killed);
  return err;
}

/* Looks for the kill mark at the stamp that the op_id encodes, and returns 1 if it is there. A
 * killed version has no other rows. */
static int rows_mark(struct rows_run *run, const struct index_key *prefix) {
  struct version named = version_of_id(&run->req->read.op_id);
  _cleanup_(key_rows_close) struct key_rows it;
  struct key_row at = {0};
  struct row_peek peek;
  int err = key_rows_from(run->txn, prefix, &named, &it);
  if (err == 0) err = key_rows_next(&it, &at);
  bool there = err > 0 && version_cmp(&at.ver, &named) == 0;
  if (there) err = row_peek_sound(at.value, &run->req->bucket, run->req->key, &peek);
  there = there && err == 0 && peek.kind == ROW_KILLED && rows_wanted(run->req, &peek);
  if (there) rows_add_killed(run, &peek, at.chosen, false);
  return err < 0 ? err : there;
}

/* Collects every row of one version, or the "null" rows down to the one that counts. A foreign
 * name says nothing of where its rows stand. */
static int rows_of_version(struct rows_run *run, const struct index_key *prefix) {
  const struct peer_request *req = run->req;
  const bool null = id128_is_zero(&req->read.op_id);
  const struct version named =
      req->read.by_name ? (struct version){0} : version_of_id(&req->read.op_id);
  int err = null || req->read.by_name ? 0 : rows_mark(run, prefix);
  if (err != 0) return MIN(err, 0);

  _cleanup_(named_rows_close) struct named_rows it;
  struct key_row at;
  unsigned passed = 0;
  err = named_rows_open(run->txn, prefix, null ? ALIAS_NULL : req->read.op_id, &it);
  while (err == 0 && !run->done && (err = named_rows_next(&it, &at)) > 0) {
    if (version_cmp(&at.ver, &named) < 0) break;
    err = rows_add(run, &at);
    if (!null && !run->rows->more) run->done = false;
    if (++passed == WALK_ROWS_LONG) aliases_wish(run->d, &req->bucket, req->key);
  }
  return MIN(err, 0);
}

/* Adds the highest row from `ver` up that is in the way of a new version beneath `ver`. That is a
 * row of the same version, or one of a version that lists show further down. */
static int rows_in_the_way(struct rows_run *run, const struct index_key *prefix) {
  const struct peer_request *req = run->req;
  _cleanup_(named_rows_close) struct named_rows it;
  struct key_row at = {0};
  struct row_peek peek;
  bool withdrawn;
  int err = named_rows_open(run->txn, prefix, req->read.op_id, &it); /* Zero is ALIAS_NULL. */
  named_rows_add(&it, ALIAS_MOVED);
  while (err == 0 && (err = named_rows_next(&it, &at)) > 0) {
    err = 0;
    if (version_cmp(&at.ver, &req->ver) < 0) break;
    err = row_peek_sound(at.value, &req->bucket, req->key, &peek);
    if (err < 0) break;
    const struct version named = version_of_id(&peek.op_id);
    err = version_cmp(&named, &req->ver) < 0 ? 1 : rows_asked(req, &at, &peek, &withdrawn);
  }
  if (err > 0) err = rows_add(run, &at);
  return err;
}

static int rows_beneath(struct rows_run *run, const struct index_key *prefix) {
  struct key_row at = {0};
  int err = rows_in_the_way(run, prefix);
  if (err < 0 || run->rows->count || run->rows->killed_count) return err;
  _cleanup_(key_rows_close) struct key_rows it;
  err = key_rows_from(run->txn, prefix, &run->req->ver, &it);
  if (err == 0) err = key_rows_next(&it, &at);
  if (err > 0 && version_cmp(&at.ver, &run->req->ver) == 0) err = key_rows_next(&it, &at);
  if (err > 0) err = rows_add(run, &at);
  return err;
}

/* Starts a reply again that has too many marks, and keeps only its first. */
static int rows_thinned(struct rows_run *run, const struct index_key *prefix) {
  _cleanup_(named_rows_close) struct named_rows it;
  struct key_row at;
  run->rows->thinned = true;
  run->rows->count = 0;
  run->rows_bytes = 0;
  run->rows->killed_count = 1;
  run->killed.len = PEER_KILLED_BYTES;
  run->null_killed = false;
  int err = named_rows_open(run->txn, prefix, ALIAS_LIVE, &it);
  while (err == 0 && !run->done && (err = named_rows_next(&it, &at)) > 0) err = rows_add(run, &at);
  return MIN(err, 0);
}

static int rows_collect(struct rows_run *run) {
  const struct peer_request *req = run->req;
  struct peer_rows *rows = run->rows;
  struct index_key prefix;
  int err = floor_get(run->txn, &rows->floor);
  if (err == 0) err = bucket_check_exists(run->txn, &req->bucket);
  if (err == 0) err = upload_trace_check(run->txn, req);
  if (err < 0) return err;
  err = keys_find(run->txn, &req->bucket, req->key, &prefix);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  err = promised_get(run->txn, &prefix, &rows->promised);
  if (err < 0) return err;
  if (req->read.beneath) return rows_beneath(run, &prefix);
  if (req->read.by_op) return rows_of_version(run, &prefix);

  struct key_rows it;
  struct key_row at;
  err = key_rows_open(run->txn, &prefix, &it);
  while (err == 0 && !run->done && (err = key_rows_next(&it, &at)) > 0) {
    if (rows->killed_count == run->d->marks_max) break;
    err = rows_add(run, &at);
  }
  key_rows_close(&it);
  return err > 0 ? rows_thinned(run, &prefix) : err;
}

static int rows_inline(struct store_txn *txn, const struct peer_request *req,
                       struct inline_chunk *chunk, struct peer_rows *rows) {
  if (rows->count == 0 || !row_has_data(&rows->rows[0].row)) return 0;
  int err = inline_get(txn, &rows->rows[0].row.data_id, req->slot, chunk);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  rows->inline_chunk = chunk->bytes;
  rows->inline_unit_count = chunk->unit_count;
  for (unsigned i = 0; i < chunk->unit_count; i++) rows->inline_crcs[i] = inline_unit_crc(chunk, i);
  return 0;
}

static bool rows_has_chunk(struct store_txn *txn, const struct peer_request *req) {
  struct id128 data_id;
  if (req->read.data_id.len != sizeof data_id) return false;
  memcpy(&data_id, req->read.data_id.data, sizeof data_id);
  return chunk_present(txn, &data_id, req->slot) == 0;
}

int drive_rows(struct drive *d, struct store_txn *txn, const struct peer_request *req,
               struct peer_reply *reply) {
  if (!keys_valid(req->key)) return ERR_INVALID;
  _uninitialized_ struct peer_rows rows;
  _uninitialized_ struct inline_chunk chunk;
  struct rows_run run = {.d = d, .txn = txn, .req = req, .rows = &rows};
  run.killed.max = (size_t)PEER_KILLED_MAX * PEER_KILLED_BYTES;
  rows.count = rows.inline_unit_count = rows.killed_count = 0;
  rows.rows = rows.rows_room;
  rows.has_chunk = rows_has_chunk(txn, req);
  rows.more = rows.thinned = false;
  rows.promised = rows.floor = (struct version){0};
  rows.inline_chunk = (struct slice){0};
  int err = rows_collect(&run);
  if (err == 0 && run.killed.failed) err = -ENOMEM;
  rows.killed = slice_of(run.killed.data, run.killed.len);
  if (err == 0 && req->read.wants_inline) err = rows_inline(txn, req, &chunk, &rows);
  if (err == 0) err = peer_rows_encode(&rows, &reply->body, &reply->body_len);
  byte_writer_free(&run.killed);
  free(run.long_room);
  return err;
}
