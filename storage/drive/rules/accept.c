/* accept.c: applies ACCEPT and PROMISE (docs/internals/protocol.md 4), and checks that a chunk
 * matches the row that names it. */
#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "config/base/sim_mutant.h"
#include "storage/drive/rules/rules.h"

/* The state of a key that ACCEPT and PROMISE depend on. */
struct key_state {
  struct index_key prefix;
  bool known; /* the prefix exists */
  struct version promised, floor;
  struct version newest; /* of all rows; zero: none */
  bool superseded;       /* a chosen row above `ver` */
  bool stored;           /* a row exists at `ver` */
  bool doubted;          /* that row is no vote of this drive, or the incoming one will be none */
  bool final;            /* that row is confirmed or flagged */
  struct slice stored_bytes; /* that row; valid until the next put */
  bool killed;               /* the version of the incoming row has been killed */
  bool deleting;             /* its bucket takes no new objects */
};

/* Returns true if the chosen row `above` supersedes this one: either it is a later proposal of the
 * same version, or neither row has the KEEP flag. */
static bool row_supersedes(const struct peer_request *req, const struct key_row *above,
                           const struct row *row) {
  struct row_peek peek;
  if (row_peek_sound(above->value, &req->bucket, req->key, &peek) < 0) return false;
  return id128_eq(&peek.op_id, &row->op_id) || (!peek.keep && !row->keep);
}

static int key_state_rows(struct store_txn *txn, const struct peer_request *req,
                          const struct version *ver, const struct row *row, struct key_state *ks) {
  _cleanup_(named_rows_close) struct named_rows it;
  struct key_row at;
  int err = named_rows_open(txn, &ks->prefix, version_as_id(ver), &it);
  if (row) named_rows_add(&it, row->op_id);
  if (row && !row->keep) named_rows_add(&it, ALIAS_NULL);
  while (err >= 0 && (err = named_rows_next(&it, &at)) > 0) {
    int c = version_cmp(&at.ver, ver);
    if (c > 0 && row && !ks->superseded && (at.chosen || MUTANT(SUPERSEDED_BY_ACCEPTED)))
      ks->superseded = row_supersedes(req, &at, row);
    if (c == 0) {
      struct row_peek peek;
      ks->stored = true;
      ks->final = at.chosen || (row_peek(at.value, &peek) == 0 && peek.rule == RULE_CONFIRMED);
      ks->doubted = !at.chosen && row_is_doubted(txn, &req->bucket, req->key, ver);
      ks->stored_bytes = at.value;
    }
    if (c <= 0) break;
  }
  return MIN(err, 0);
}

/* Looks for the kill mark, which is stored at the stamp that the version's op_id encodes. */
static int key_state_killed(struct store_txn *txn, const struct peer_request *req,
                            const struct row *row, struct key_state *ks) {
  struct version named = version_of_id(&row->op_id);
  struct index_key at;
  struct row_peek peek;
  struct slice v;
  keys_row(&ks->prefix, &named, &at);
  int err = store_get(txn, STORE_ROWS, index_key_slice(&at), &v);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  err = row_peek_sound(v, &req->bucket, req->key, &peek);
  if (err < 0) return err;
  ks->killed = peek.kind == ROW_KILLED && id128_eq(&peek.op_id, &row->op_id);
  return 0;
}

/* Loads the key's state for accepting `row` at `ver`. `row` is NULL if there is none to accept. */
static int key_state_get(struct store_txn *txn, const struct peer_request *req,
                         const struct version *ver, const struct row *row, struct key_state *ks) {
  *ks = (struct key_state){0};
  int err = floor_get(txn, &ks->floor);
  if (err < 0) return err;
  err = keys_find(txn, &req->bucket, req->key, &ks->prefix);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  ks->known = true;
  err = promised_get(txn, &ks->prefix, &ks->promised);
  if (err == 0 && row) err = key_state_killed(txn, req, row, ks);
  struct key_row newest = {0};
  if (err == 0) err = key_row_newest(txn, &ks->prefix, &newest);
  if (err < 0) return err;
  if (err > 0) ks->newest = newest.ver;
  if (version_cmp(ver, &ks->newest) > 0) return 0;
  return key_state_rows(txn, req, ver, row, ks);
}

static struct version key_state_highest(const struct key_state *ks) {
  struct version v = ks->promised;
  version_raise(&v, &ks->newest);
  version_raise(&v, &ks->floor);
  return v;
}

/* ---- the chunk ---- */

int inline_check(const struct peer_request *req, const struct row *row) {
  struct stripe_geometry g = row_geometry(row);
  struct chunk_digest digest;
  struct id128 got;
  unsigned slot = req->slot;
  if (req->unit_count > PEER_UNITS_MAX || req->unit_count != g.stripe_count) return ERR_INVALID;
  if (stripe_chunk_len(&g, slot) > peer_carried_bytes_max(req)) return ERR_TOO_LARGE;
  for (unsigned i = 0; i < req->unit_count; i++) {
    const struct peer_unit *u = &req->units[i];
    if (u->len != stripe_unit_len(&g, i, slot)) return ERR_INVALID;
    if (unit_crc(&row->data_id, slot, i, u->data, u->len) != u->crc) return ERR_CORRUPT;
  }
  int err = chunk_digest_begin(&digest, &row->data_id, slot);
  if (err < 0) return err;
  for (unsigned i = 0; i < req->unit_count; i++)
    chunk_digest_unit(&digest, req->units[i].crc, req->units[i].len);
  chunk_digest_end(&digest, &got);
  return row_takes_digest(row, slot, &got) ? 0 : ERR_CORRUPT;
}

/* Marks this chunk's stage as unneeded. Its file is unlinked after the commit. */
static void stage_spend(struct drive *d, const struct id128 *data_id, unsigned slot) {
  struct stage *stage = stage_hold(&d->stages, data_id, slot);
  if (stage) list_push_back(&d->batch.spent, &stage->batch_link);
}

static int stage_take(struct drive *d, const struct peer_request *req, const struct row *row,
                      bool replaces) {
  struct stage *stage = stage_hold(&d->stages, &row->data_id, req->slot);
  if (!stage) return ERR_NO_CHUNK;
  if (stage->entry && !appender_entry_is_intact(stage->entry)) {
    stage_end(&d->stages, d->store, stage, true);
    return ERR_NO_CHUNK;
  }
  if (stage->state != STAGE_SEALED || !row_takes_digest(row, req->slot, &stage->info.digest)) {
    stage_release(&d->stages, d->store, stage);
    return ERR_NO_CHUNK;
  }
  list_push_back(&d->batch.taken, &stage->batch_link);
  int err = replaces ? chunk_forget(d, &row->data_id, req->slot) : 0;
  if (err == 0 && stage->entry) err = appender_take(d, stage->entry);
  if (err < 0) return err;
  if (stage->entry) return blob_put(d, &stage->entry->name, stage->info.len);
  d->batch.dirs |= 1u << chunk_name_dir(&stage->name);
  return blob_put(d, &stage->name, stage->info.len);
}

/* The append comes first, because a full disk refuses it without breaking the batch. */
static int segment_take(struct drive *d, const struct peer_request *req, const struct row *row,
                        bool replaces) {
  struct stripe_geometry g = row_geometry(row);
  uint64_t len = stripe_chunk_len(&g, req->slot);
  struct pending_entry *entry = TAKE(d->batch.offered);
  struct chunk_name name = entry ? entry->name : (struct chunk_name){0};
  int err = entry ? appender_take(d, entry) : segment_append(d, req, row, &name);
  if (err == 0 && replaces) err = chunk_forget(d, &row->data_id, req->slot);
  if (err < 0) return err;
  atomic_fetch_add_explicit(&d->stats.bytes_written, len, memory_order_relaxed);
  return blob_put(d, &name, len);
}

/* Returns the pool whose rules for a full drive apply. A manifest that is proposed again may use
 * the reserve. It replaces the one in the upload's register, and an abort may depend on it. */
static unsigned room_pool(const struct peer_request *req, const struct row *row) {
  return row->manifest_len && !version_is_first(&row->ver, &row->op_id) ? MAP_POOL_SYSTEM
                                                                        : req->pool;
}

/* One transaction swaps the records, so a damaged chunk stays until its successor is durable. */
static int chunk_take(struct drive *d, const struct peer_request *req, const struct row *row,
                      bool replaces) {
  if (req->unit_count == 0) return stage_take(d, req, row, replaces);
  if (d->batch.offered)
    return segment_take(d, req, row, replaces); /* drive_append has checked it */
  int err = MUTANT(DIGEST_UNCOMPARED) ? 0 : inline_check(req, row);
  if (err == 0 && !replaces && drive_refuses_data(d, room_pool(req, row), !req->to_segment))
    err = ERR_NO_SPACE;
  if (err == 0 && req->to_segment) return segment_take(d, req, row, replaces);
  if (err == 0 && replaces) err = chunk_forget(d, &row->data_id, req->slot);
  return err < 0 ? err : inline_put(d, &row->data_id, req);
}

int accept_fresh_chunk(struct drive *d, const struct peer_request *req, const struct row *row) {
  bool present = chunk_present(d->batch.txn, &row->data_id, req->slot) == 0;
  return present && MUTANT(OLD_CHUNK_STAYS) ? 0 : chunk_take(d, req, row, present);
}

/* Ensures that this drive's chunk of the row is durable, or will be when the batch commits. */
static int accept_chunk(struct drive *d, const struct peer_request *req, const struct row *row) {
  struct blob_key k = blob_key_of(&row->data_id, req->slot);
  struct slice v;
  if (!row_has_data(row)) return 0;
  if (!profile_has_slot(&row->profile, req->slot)) return ERR_INVALID;
  int err = chunk_present(d->batch.txn, &row->data_id, req->slot);
  if (err < 0 && err != ERR_NOT_FOUND) return err;
  bool present = err == 0;
  if (!present && drive_index_refuses(d, room_pool(req, row))) return ERR_NO_SPACE;
  err = chunk_take(d, req, row, present);
  if (err != ERR_NO_CHUNK) return err;
  /* A chunk from before the drive's rejoin does not count until it has been read. */
  if (present && store_get(d->batch.txn, STORE_ASIDE, blob_key_slice(&k), &v) == ERR_NOT_FOUND) {
    stage_spend(d, &row->data_id, req->slot);
    return 0;
  }
  struct stripe_geometry g = row_geometry(row);
  return stripe_chunk_len(&g, req->slot) == 0 ? 0 : err;
}

/* Empty objects must not use up the room that deletes need. A row that is proposed again adds
 * nothing, and deleting a bucket or a locked version writes registers in the system pool. */
static bool accept_lacks_room(struct drive *d, const struct peer_request *req,
                              const struct row *row) {
  if (row->kind != ROW_PUT || row_has_data(row) || req->pool == MAP_POOL_SYSTEM) return false;
  return version_is_first(&row->ver, &row->op_id) &&
         (drive_index_full(d) || drive_refuses_data(d, req->pool, true));
}

/* ---- ACCEPT ---- */

/* A repeated version must name the same operation and data. Anything else is a gateway's error. */
static int accept_same(const struct peer_request *req, const struct row *row,
                       const struct key_state *ks) {
  struct row stored;
  int err = row_decode(ks->stored_bytes, &req->bucket, req->key, &stored);
  if (err < 0) return err;
  bool same = id128_eq(&stored.op_id, &row->op_id) && id128_eq(&stored.data_id, &row->data_id);
  return same || MUTANT(SAME_VERSION) ? 0 : ERR_VER_REUSED;
}

static int accept_refusal(struct drive *d, const struct peer_request *req, const struct row *row,
                          const struct key_state *ks) {
  bool blind = MUTANT(ACCEPT_BELOW_PROMISE) || (MUTANT(ROLL_FORWARD_BLIND) && req->accept.blind);
  if (req->accept.below) blind = true; /* accept_below has checked the promise */
  if (version_cmp(&row->ver, &ks->promised) < 0 && !blind) return ERR_PROMISED;
  bool floored = !req->accept.below || MUTANT(BELOW_BY_ROW);
  if (floored && version_cmp(&row->ver, &ks->floor) <= 0) return ERR_FLOOR;
  if (ks->deleting && (row->kind == ROW_PUT || row->marker)) return ERR_BUCKET_DELETING;
  int err = parts_check(d->batch.txn, &req->bucket, req->key);
  if (err == 0) err = upload_fence(d->batch.txn, req, &ks->floor);
  return err < 0 ? err : drive_clock_check(d, &row->ver);
}

/* Handles a row that the drive will never need to store: releases its staged chunk and the parts
 * that it names. */
static int accept_needless(struct drive *d, const struct peer_request *req, const struct row *row,
                           const struct key_state *ks) {
  struct key_ref ref = key_ref_of(req);
  if (!row_has_data(row)) return 0;
  stage_spend(d, &row->data_id, req->slot);
  if (!row->manifest_len) return 0;
  return drive_parts_unnamed(d, &ks->prefix, &ref, row, ks->killed ? PARTS_KILLED : PARTS_UNSURE);
}

/* Handles a row that the drive has: restores a chunk that has been lost, and takes a confirmation.
 * That is a new vote, which the list of a DELETING bucket has not counted. */
static int accept_again(struct drive *d, const struct peer_request *req, const struct row *row,
                        const struct key_state *ks) {
  struct index_key row_key;
  bool confirms = row->rule == RULE_CONFIRMED && !ks->final;
  if (confirms && ks->deleting && !MUTANT(CONFIRM_DELETING)) return ERR_BUCKET_DELETING;
  int err = accept_chunk(d, req, row);
  if (err < 0 || !confirms || MUTANT(CONFIRM_FORGOTTEN)) return err;
  keys_row(&ks->prefix, &row->ver, &row_key);
  err = batch_put(d, STORE_ROWS, index_key_slice(&row_key), req->row);
  return err < 0 ? err : feed_vote(d, req, row);
}

static int accept_store(struct drive *d, const struct peer_request *req, const struct row *row,
                        struct key_state *ks) {
  struct store_txn *txn = d->batch.txn;
  struct index_key row_key;
  uint8_t buf[KEY_REF_BYTES_MAX];
  struct key_ref ref = {drive_steady_ms(d), req->pool, req->partition, req->bucket, req->key};
  if (ks->doubted) ref.number = UNDECIDED_DOUBTED;
  int err = ks->known ? 0 : keys_make(txn, &req->bucket, req->key, &ks->prefix);
  if (err == 0 && !version_is_zero(&ks->newest)) err = purge_exhume(d, &ks->prefix);
  if (err == 0 && row->compressed_len) err = sys_raise_format(d, DRIVE_FORMAT);
  if (err < 0) return batch_break(d, err);
  keys_row(&ks->prefix, &row->ver, &row_key);
  err = batch_put(d, STORE_ROWS, index_key_slice(&row_key), req->row);
  if (err == 0 && !version_is_zero(&ks->newest)) err = aliases_add(d, &row_key, &ref, row);
  if (err == 0) err = damage_inherit(d, req, &ks->prefix, row);
  if (err < 0) return err;
  if (!ks->stored) d->batch.counters.rows++;
  d->batch.counters_changed = true;
  drive_note_version(d, &row->ver);
  uint32_t missing = 0;
  if (MUTANT(FLAG_WITHOUT_COUNT)) return drive_choose(d, &ks->prefix, &ref, &row->ver, 0);
  if (MUTANT(DROP_ACCEPTED)) {
    err = batch_put(d, STORE_DROP, index_key_slice(&ks->prefix), key_ref_encode(&ref, buf));
    if (err < 0) return err;
  }
  if (row->kind != ROW_KILLED && drive_early_take(d, req, &row->ver, &missing))
    return drive_choose(d, &ks->prefix, &ref, &row->ver, missing);
  return batch_put(d, STORE_UNDECIDED, index_key_slice(&row_key), key_ref_encode(&ref, buf));
}

/* ---- killing a version: the drive drops its rows and keeps a mark ---- */

#define KILL_ROWS_MAX 64 /* a version has one row, plus one for each re-proposal */

static int kill_rows(struct drive *d, const struct key_ref *ref, const struct row *mark,
                     const struct index_key *prefix) {
  struct version vers[KILL_ROWS_MAX];
  struct named_rows it;
  struct key_row at;
  struct row_peek peek;
  unsigned count = 0;
  int err = named_rows_open(d->batch.txn, prefix, mark->op_id, &it);
  while (err >= 0 && count < KILL_ROWS_MAX && (err = named_rows_next(&it, &at)) > 0) {
    if (version_cmp(&at.ver, &mark->ver) < 0) break;
    if (row_peek(at.value, &peek) == 0 && id128_eq(&peek.op_id, &mark->op_id))
      vers[count++] = at.ver;
  }
  named_rows_close(&it);
  if (err < 0) return err;
  for (unsigned i = 0; i < count; i++) {
    err = drive_drop_row(d, prefix, ref, &vers[i], DROP_KILLED);
    /* An unreadable re-proposal is left for the scrub, which a rejoining drive cannot wait for. */
    const bool stays = err == ERR_CORRUPT && !d->batch.err && version_cmp(&vers[i], &mark->ver) > 0;
    if (err < 0 && !stays) return err;
  }
  return 0;
}

static int mark_replace_rows(struct drive *d, const struct peer_request *req, const struct row *row,
                             struct key_state *ks) {
  struct key_ref ref = key_ref_of(req);
  int err = ks->known ? purge_exhume(d, &ks->prefix) : 0;
  if (err == 0 && ks->known && !MUTANT(KILL_LEAVES_ROWS))
    err = kill_rows(d, &ref, row, &ks->prefix);
  ks->stored = ks->doubted = false;
  return err < 0 ? err : accept_store(d, req, row, ks);
}

/* A gateway that passes a mark on knows only its op_id. This encodes the mark with ATTR_FOREIGN of
 * the row that it kills, and leaves *ret_bytes alone if there is nothing to add. */
static int mark_named(struct drive *d, const struct peer_request *req, const struct row *mark,
                      const struct key_state *ks, uint8_t **ret_bytes, size_t *ret_len) {
  struct key_row at;
  struct row row;
  struct slice foreign = {0};
  if (!ks->known || row_attr_find(mark, ATTR_FOREIGN).data) return 0;
  _cleanup_(named_rows_close) struct named_rows it;
  int err = named_rows_open(d->batch.txn, &ks->prefix, mark->op_id, &it);
  while (err == 0 && !foreign.data && named_rows_next(&it, &at) > 0 &&
         version_cmp(&at.ver, &mark->ver) >= 0)
    if (row_decode(at.value, &req->bucket, req->key, &row) == 0 &&
        id128_eq(&row.op_id, &mark->op_id))
      foreign = row_attr_find(&row, ATTR_FOREIGN);
  const struct attr attr = {SLICE_LIT(ATTR_FOREIGN), foreign};
  if (foreign.data) err = row_encode(mark, &attr, 1, &req->bucket, req->key, ret_bytes, ret_len);
  return err;
}

static int mark_store(struct drive *d, const struct peer_request *req, const struct row *row,
                      struct key_state *ks) {
  struct peer_request named = *req;
  struct row mark = *row;
  uint8_t *bytes = nullptr;
  int err = mark_named(d, req, row, ks, &bytes, &named.row.len);
  if (bytes) {
    named.row.data = bytes;
    err = row_decode(named.row, &req->bucket, req->key, &mark);
  }
  if (err == 0) err = mark_replace_rows(d, &named, &mark, ks);
  free(bytes);
  return err;
}

/* Accepts a kill mark regardless of promises. A mark only removes data, and every gateway that sees
 * it passes it on (docs/internals/protocol.md 6). */
static int accept_mark(struct drive *d, const struct peer_request *req, const struct row *row,
                       struct key_state *ks) {
  if (ks->killed) return 0;
  int err = parts_check(d->batch.txn, &req->bucket, req->key);
  if (err == ERR_UPLOAD_OVER) return 0; /* the upload's parts cannot return */
  if (err == 0) err = drive_clock_check(d, &row->ver);
  return err < 0 ? err : mark_store(d, req, row, ks);
}

/* A mark is stored without its note, because gateways pass marks on by their names alone. */
static int accept_noted_mark(struct drive *d, const struct peer_request *req, const struct row *row,
                             struct key_state *ks, struct peer_reply *reply) {
  struct peer_request bare = *req;
  struct feed_note note;
  struct row mark = *row;
  uint8_t *bytes = nullptr;
  mark.note = (struct slice){0};
  int err = feed_note_get(row->note, &note);
  if (err < 0) return err;
  reply->accept.superseded = note.of_nothing;
  /* The mark of an absent version has a client's id, which must not count as a version. */
  if (note.of_nothing && MUTANT(CLIENT_ID_ADOPTED)) drive_note_version(d, &row->ver);
  if (note.of_nothing) return feed_vote(d, req, row);
  err = row_encode(&mark, nullptr, 0, &req->bucket, req->key, &bytes, &bare.row.len);
  bare.row.data = bytes;
  if (err == 0) err = accept_mark(d, &bare, &mark, ks);
  free(bytes);
  return err < 0 ? err : feed_vote(d, req, row);
}

/* Acks a row without storing it. That is a vote all the same. */
static int accept_superseded(struct drive *d, const struct peer_request *req, const struct row *row,
                             const struct key_state *ks, struct peer_reply *reply) {
  reply->accept.superseded = true;
  int err = accept_needless(d, req, row, ks);
  return err < 0 || MUTANT(FEED_SUPERSEDED_UNNOTED) ? err : feed_vote(d, req, row);
}

int accept_check_killed(struct drive *d, const struct peer_request *req, const struct row *row) {
  struct key_state ks;
  assert(row);
  int err = key_state_get(d->batch.txn, req, &row->ver, row, &ks);
  return err == 0 && ks.killed ? ERR_CONFLICT : err;
}

int accept_healed(struct drive *d, const struct peer_request *req, const struct row *row,
                  bool doubted, struct index_key *ret_prefix) {
  struct key_state ks;
  int err = key_state_get(d->batch.txn, req, &row->ver, nullptr, &ks);
  if (err < 0) return err;
  ks.doubted = doubted;
  err = row->kind == ROW_KILLED ? mark_store(d, req, row, &ks) : accept_store(d, req, row, &ks);
  *ret_prefix = ks.prefix;
  return err;
}

/* A row below a chosen row cannot change the key's value, so the drive may accept it below the
 * sender's promise. It refuses if it has given a later promise, whose holder may have counted and
 * discarded the row. Otherwise it records the sender's promise. */
static int accept_below(struct drive *d, const struct peer_request *req, struct key_state *ks) {
  const struct version promised = req->accept.promised;
  int c = version_cmp(&ks->promised, &promised);
  if (c > 0) return ERR_PROMISED;
  if (version_cmp(&promised, &ks->floor) <= 0) return ERR_FLOOR;
  if (c == 0) return 0;
  int err = drive_clock_check(d, &promised);
  if (err < 0) return err;
  if (!ks->known) err = keys_make(d->batch.txn, &req->bucket, req->key, &ks->prefix);
  if (err < 0) return batch_break(d, err);
  ks->known = true;
  drive_note_version(d, &promised);
  return promised_put(d, &ks->prefix, &promised);
}

/* An import is chosen already, so it ignores promises and the floor. It cannot come too late,
 * because nothing is purged while any holder still takes imports. */
static int accept_import(struct drive *d, const struct peer_request *req, const struct row *row,
                         struct peer_reply *reply) {
  struct store_txn *txn = d->batch.txn;
  struct key_ref ref = key_ref_of(req);
  struct key_state ks;
  bool mark = row->kind == ROW_KILLED;
  if (bucket_state_get(txn, &req->bucket, nullptr) != BUCKET_FILLING) return ERR_BUCKET_MOVING;
  int err = key_state_get(txn, req, &row->ver, row, &ks);
  if (err == 0) err = parts_check(txn, &req->bucket, req->key);
  if (err == ERR_UPLOAD_OVER ||
      (err == 0 && !mark && (ks.killed || (ks.superseded && !ks.stored)))) {
    reply->accept.superseded = true;
    return accept_needless(d, req, row, &ks);
  }
  if (err == 0 && accept_lacks_room(d, req, row)) err = ERR_NO_SPACE;
  if (err == 0) err = accept_chunk(d, req, row);
  if (err == 0 && mark && !ks.killed) err = mark_store(d, req, row, &ks);
  if (err == 0 && !mark && !ks.stored) err = accept_store(d, req, row, &ks);
  if (err == 0 && space_of(&req->bucket) == SPACE_UPLOADS && row_has_data(row))
    err = drive_register_imported(d, &ref);
  return err < 0 ? err : drive_choose(d, &ks.prefix, &ref, &row->ver, 0);
}

int drive_accept(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  struct row row;
  struct key_state ks;
  if (!keys_valid(req->key)) return ERR_INVALID;
  int err = row_decode(req->row, &req->bucket, req->key, &row);
  if (err < 0) return err;
  if (req->origin == ORIGIN_IMPORT) return accept_import(d, req, &row, reply);
  err = bucket_check(d->batch.txn, &req->bucket);
  bool deleting = err == ERR_BUCKET_DELETING;
  if (deleting) err = bucket_check_exists(d->batch.txn, &req->bucket);
  if (err == 0) err = key_state_get(d->batch.txn, req, &row.ver, &row, &ks);
  if (err != 0) return err;
  ks.deleting = deleting;
  if (row.kind == ROW_KILLED && row.note.len) return accept_noted_mark(d, req, &row, &ks, reply);
  if (row.kind == ROW_KILLED) return accept_mark(d, req, &row, &ks);
  if (ks.killed && !MUTANT(KILLED_COMES_BACK)) {
    reply->accept.killed = true;
    return accept_superseded(d, req, &row, &ks, reply);
  }
  if (req->accept.below) {
    if (ks.stored) err = accept_same(req, &row, &ks); /* the next put invalidates stored_bytes */
    if (err == 0) err = accept_below(d, req, &ks);
    if (err == ERR_PROMISED || err == ERR_FLOOR) reply->highest = key_state_highest(&ks);
    if (err < 0) return err;
    if (ks.stored && !ks.doubted) return accept_again(d, req, &row, &ks);
  }
  if (ks.stored && !ks.doubted) {
    /* BELOW or a heal may have stored the row after a promise whose holder found it dead. The ack
     * would then be a new vote, as a confirmation always is. */
    bool overtaken =
        version_cmp(&row.ver, &ks.promised) < 0 || version_cmp(&row.ver, &ks.floor) <= 0;
    err = accept_same(req, &row, &ks);
    if (MUTANT(CONFIRM_BELOW_PROMISE) && !ks.final && row.rule == RULE_CONFIRMED) overtaken = false;
    if (MUTANT(ROLL_FORWARD_BLIND) && req->accept.blind) overtaken = false;
    if (err == 0 && overtaken && !MUTANT(STORED_IS_ACKED)) err = ERR_CONFLICT;
    return err < 0 ? err : accept_again(d, req, &row, &ks);
  }
  err = accept_refusal(d, req, &row, &ks);
  if (err == ERR_PROMISED || err == ERR_FLOOR || err == ERR_CLOCK)
    reply->highest = key_state_highest(&ks);
  if (err < 0) return err;
  if (ks.superseded) return accept_superseded(d, req, &row, &ks, reply);
  ks.doubted = false;
  err = parts_check_object(d->batch.txn, req, &row);
  if (err == 0 && accept_lacks_room(d, req, &row)) err = ERR_NO_SPACE;
  if (err < 0) return err;
  err = accept_chunk(d, req, &row);
  if (err == 0) err = accept_store(d, req, &row, &ks);
  return err < 0 ? err : feed_vote(d, req, &row);
}

/* ---- PROMISE ---- */

int drive_promise(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  struct store_txn *txn = d->batch.txn;
  struct key_state ks;
  if (!keys_valid(req->key)) return ERR_INVALID;
  int err = key_state_get(txn, req, &req->ver, nullptr, &ks);
  if (err == 0) err = bucket_check(txn, &req->bucket);
  if (err == 0) err = parts_check(txn, &req->bucket, req->key);
  if (err < 0) return err;
  struct version highest = key_state_highest(&ks);
  err = drive_clock_check(d, &req->ver);
  if (MUTANT(SAME_VERSION) && version_cmp(&req->ver, &highest) == 0) highest.hlc--;
  if (version_cmp(&req->ver, &highest) <= 0 && !MUTANT(PROMISE_BELOW_PROMISE))
    err = version_cmp(&req->ver, &ks.floor) <= 0 ? ERR_FLOOR : ERR_PROMISED;
  if (err < 0) {
    reply->highest = highest;
    return err;
  }
  /* Build the reply first: a drive that cannot read a key's rows must not promise. */
  err = drive_rows(d, txn, req, reply);
  if (err < 0) return err;
  if (!ks.known) err = keys_make(txn, &req->bucket, req->key, &ks.prefix);
  if (err < 0) return batch_break(d, err);
  drive_note_version(d, &req->ver);
  return MUTANT(PROMISE_FORGOTTEN) ? 0 : promised_put(d, &ks.prefix, &req->ver);
}
