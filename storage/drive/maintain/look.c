/* look.c: serves LOOK, which describes one version of a key, and VERIFY, which reads its chunk.
 *
 * A healer takes a ticket with the LOOK at its own drive, before it asks the others. A survey or a
 * purge in that partition ends the ticket, and so does a restart. */
#include <errno.h>
#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "storage/drive/maintain/maintain.h"

#define VERIFY_BYTES (1u << 20) /* of one request */

uint64_t ticket_of(struct drive *d, unsigned partition) {
  return d->identity.boot_nonce + atomic_load(&d->tickets[partition % ARRAY_LEN(d->tickets)]);
}

void tickets_end(struct drive *d, unsigned partition) {
  atomic_fetch_add(&d->tickets[partition % ARRAY_LEN(d->tickets)], 1);
}

/* ---- one version of a key ---- */

struct row_peek row_wanted(const struct version *ver, const struct row_target *target) {
  return (struct row_peek){.kind = target->type & RECORD_MARK ? ROW_KILLED : ROW_PUT,
                           .keep = target->type & RECORD_KEEP,
                           .ver = *ver,
                           .op_id = target->op_id};
}

/* Returns whether `other`, once it is flagged, makes the drive drop the wanted row. */
static bool row_ends(const struct row_peek *other, const struct row_peek *want) {
  bool same = id128_eq(&other->op_id, &want->op_id);
  if (same && other->kind == ROW_KILLED) return want->kind != ROW_KILLED;
  if (same && want->kind == ROW_KILLED) return false;
  if (version_cmp(&other->ver, &want->ver) <= 0) return false;
  return same || (!other->keep && !want->keep);
}

static int view_others(struct store_txn *txn, const struct peer_request *req,
                       const struct row_peek *want, struct row_view *view) {
  struct version named = version_of_id(&want->op_id);
  _cleanup_(named_rows_close) struct named_rows it;
  struct key_row at;
  struct row_peek peek;
  int err = named_rows_open(txn, &view->prefix, want->op_id, &it);
  if (!want->keep) named_rows_add(&it, ALIAS_NULL);
  /* Only its mark ends a kept version at its original stamp, so skip the newer versions. */
  if (err == 0 && want->keep && version_cmp(&named, &want->ver) == 0)
    err = named_rows_skip_to(&it, &named);
  while (err >= 0 && !view->ended && (err = named_rows_next(&it, &at)) > 0) {
    if (version_cmp(&at.ver, &named) < 0 && version_cmp(&at.ver, &want->ver) < 0) break;
    if (row_peek_sound(at.value, &req->bucket, req->key, &peek) < 0) continue;
    if (!row_ends(&peek, want)) continue;
    view->ended = at.chosen;
    view->ending = view->ending || peek.kind != ROW_PUT;
  }
  return MIN(err, 0);
}

int row_view(struct store_txn *txn, const struct peer_request *req, const struct row_peek *want,
             struct row_view *view) {
  view->known = view->unreadable = view->ending = false;
  view->at = (struct key_row){0};
  if (!keys_valid(req->key)) return ERR_INVALID;
  int err = bucket_check_exists(txn, &req->bucket);
  if (err == 0) err = parts_check(txn, &req->bucket, req->key);
  view->ended = err == ERR_BUCKET_DELETING || err == ERR_BUCKET_MOVING || err == ERR_UPLOAD_OVER;
  if (err < 0 && !view->ended) return err;

  err = keys_find(txn, &req->bucket, req->key, &view->prefix);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  view->known = true;
  keys_row(&view->prefix, &want->ver, &view->row_key);
  err = key_row_get(txn, &view->row_key, &view->at);
  if (err < 0 && err != ERR_NOT_FOUND) return err;
  view->unreadable = err == 0 && row_decode(view->at.value, &req->bucket, req->key, &view->row) < 0;
  if (!id128_is_zero(&want->op_id)) return view_others(txn, req, want, view);
  if (!view->unreadable || view->ended) return 0;
  err = view_others(txn, req, want, view);
  view->ending = view->ended; /* The row may have had KEEP. */
  view->ended = false;
  return err;
}

/* ---- LOOK ---- */

static int look_row(struct store_txn *txn, const struct peer_request *req,
                    const struct row_view *view, struct inline_chunk *chunk,
                    struct peer_look *look) {
  struct slice v;
  uint8_t state;
  int err = row_chunk_state(txn, &view->row, req->slot, &state);
  look->bytes = view->at.value;
  look->chosen = view->at.chosen;
  look->has_chunk = state == CHUNK_WHOLE;
  look->unlisted = row_is_purged(&view->row) &&
                   store_get(txn, STORE_PURGE, index_key_slice(&view->row_key), &v) < 0;
  if (!req->look.wants_inline || inline_get(txn, &view->row.data_id, req->slot, chunk) < 0)
    return err;
  look->inline_chunk = chunk->bytes;
  look->inline_unit_count = chunk->unit_count;
  for (unsigned i = 0; i < chunk->unit_count; i++) look->inline_crcs[i] = inline_unit_crc(chunk, i);
  return err;
}

int drive_look(struct drive *d, struct store_txn *txn, const struct peer_request *req,
               struct peer_reply *reply) {
  struct byte_writer w = {.max = PEER_BODY_BYTES_MAX};
  struct peer_look look = {.ticket = ticket_of(d, req->partition),
                           .client_ms = atomic_load(&d->stats.client_us) / 1000};
  struct row_peek want = row_wanted(&req->ver, &req->look.target);
  struct row_view view;
  struct inline_chunk chunk;
  int err = row_view(txn, req, &want, &view);
  if (err != 0) return err;
  look.unreadable = view.unreadable;
  look.floored = view.unreadable && floor_has_passed(d, txn, &req->ver);
  look.ended = view.ended;
  look.ending = view.ending;
  look.queued = view.known && heal_entry(txn, &view.row_key) >> req->slot & 1;
  if (view.at.value.data && !view.unreadable) err = look_row(txn, req, &view, &chunk, &look);
  peer_look_put(&w, &look);
  return reply_take(reply, &w, err);
}

/* ---- VERIFY ---- */

static int verify_inline(const struct inline_chunk *chunk, const struct row *row, unsigned slot) {
  struct peer_request as_sent = {.slot = (uint8_t)slot, .unit_count = chunk->unit_count};
  uint8_t *at = (uint8_t *)(uintptr_t)chunk->bytes.data;
  for (unsigned i = 0; i < chunk->unit_count; at += inline_unit_len(chunk, i++))
    as_sent.units[i] = (struct peer_unit){at, inline_unit_len(chunk, i), inline_unit_crc(chunk, i)};
  return inline_check(&as_sent, row);
}

/* Checks the header, and that the table of CRCs is the one that the row's digest covers. */
static int verify_frame(struct store_file *file, struct chunk_name name,
                        const struct chunk_info *info, const struct row *row) {
  uint8_t header[CHUNK_HEADER_BYTES];
  struct iovec iov = {header, sizeof header};
  struct chunk_info said = {0};
  struct id128 digest;
  int err = name.in_segment ? segment_entry_read(file, &name, &said)
                            : file->store->ops->file_read(file, &iov, 1, 0);
  if (err == 0 && !name.in_segment) err = chunk_header_decode(header, &said);
  free(said.crcs);
  if (err == 0) err = chunk_info_digest(info, &digest);
  if (err != 0) return err;
  return row_takes_digest(row, info->index, &digest) ? 0 : ERR_CORRUPT;
}

static int verify_units(struct store_file *file, const struct chunk_info *info, uint64_t first,
                        struct verify_reply *reply) {
  uint32_t unit_bytes = info->profile.unit_bytes;
  if (first >= info->unit_count || !unit_bytes || unit_bytes > VERIFY_BYTES) return ERR_CORRUPT;
  uint64_t end = MIN(first + VERIFY_BYTES / unit_bytes, info->unit_count);
  size_t len = (size_t)(MIN(end * unit_bytes, info->len) - first * unit_bytes);
  uint8_t *bytes = malloc(len + 1);
  if (!bytes) return -ENOMEM;
  struct iovec iov = {bytes, len};
  int err = file->store->ops->file_read(file, &iov, 1, chunk_unit_at(info, first));
  for (uint64_t u = first; err == 0 && u < end; u++) {
    const uint8_t *unit = bytes + (u - first) * unit_bytes;
    if (unit_crc(&info->data_id, info->index, u, unit, chunk_unit_len(info, u)) != info->crcs[u])
      err = ERR_CORRUPT;
  }
  free(bytes);
  *reply =
      (struct verify_reply){.more = end < info->unit_count, .unit_next = end, .bytes_read = len};
  return err;
}

/* Drops the cached copy before the open, so that the disk reads the chunk in one pass. An entry is
 * requested exactly, or the kernel would also read its neighbours. */
static bool verify_ahead_of_open(struct drive *d, const struct chunk_name *name,
                                 const struct row *row) {
  struct store_file *file = nullptr;
  uint64_t size;
  if (!d->store->rotates && !name->in_segment) return false;
  if (d->store->ops->file_open(d->store, name, &file, &size) < 0) return false;
  d->store->ops->file_evict(file, name->offset, name->span);
  if (name->in_segment)
    d->store->ops->file_read_ahead(file, name->offset, name->span);
  else
    chunk_read_ahead(file, name, row->profile.unit_bytes, 0, CHUNK_UNITS_MAX);
  store_file_close(file);
  return true;
}

/* Opens the file by its name and reads past the page cache, because either may hide a loss. */
static int verify_file(struct drive *d, const struct chunk_name *name, const struct row *row,
                       uint64_t first, struct verify_reply *reply) {
  struct store_file *file;
  struct chunk_info info;
  const bool fresh = first > 0 || verify_ahead_of_open(d, name, row);
  int err = chunk_file_open(d->store, name, &file, &info);
  if (err < 0) return err;
  if (!fresh) d->store->ops->file_evict(file, name->offset, name->span);
  chunk_read_ahead(file, name, info.profile.unit_bytes, first, info.unit_count);
  if (first == 0) err = verify_frame(file, *name, &info, row);
  if (err == 0) err = verify_units(file, &info, first, reply);
  if (err == 0 && !reply->more) {
    d->store->ops->file_evict(file, name->offset, name->span);
    /* A reader may have cached the file that this one has replaced. */
    chunk_cache_forget(&d->cache, &name->data_id, name->index);
  }
  store_file_close(file);
  free(info.crcs);
  return err;
}

int drive_verify(struct drive *d, struct store_txn *txn, const struct peer_request *req,
                 struct peer_reply *reply) {
  struct inline_chunk chunk;
  struct chunk_name name;
  struct row row;
  if (row_decode(req->row, &req->bucket, req->key, &row) < 0) return ERR_INVALID;
  if (!row_has_data(&row)) return 0;
  if (!profile_has_slot(&row.profile, req->slot)) return ERR_INVALID;
  struct stripe_geometry g = row_geometry(&row);
  int err = blob_get(txn, &row.data_id, req->slot, &name);
  if (err == 0) {
    err = verify_file(d, &name, &row, req->verify.unit_first, &reply->verify);
    if (err < 0 && blob_has_left(d, &name)) err = -ENOENT;
  } else if (err == ERR_NOT_FOUND) {
    err = inline_get(txn, &row.data_id, req->slot, &chunk);
    if (err == 0) err = verify_inline(&chunk, &row, req->slot);
    reply->verify.bytes_read = stripe_chunk_len(&g, req->slot);
  }
  if (err == ERR_NOT_FOUND && stripe_chunk_len(&g, req->slot) == 0) return 0;
  if (err == ERR_NOT_FOUND || err == -ENOENT) return ERR_NOT_FOUND;
  if (err == 0 || err == -EMFILE || err == -ENFILE || err == -ENOMEM) return err;
  return ERR_CORRUPT; /* A bad sector is a lost chunk, not a lost drive. */
}
