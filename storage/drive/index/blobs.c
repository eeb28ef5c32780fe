/* blobs.c: the records that say where a chunk lies.
 *
 *   data_id, index -> generation, length                   a chunk file
 *                  -> segment, length, offset, span, CRC   an entry of a segment
 *
 * A small chunk lies in the index itself: unit count u8 | (length u32, CRC u32)... | units. After
 * many deletes LMDB would search ever longer for consecutive pages, and leave the single ones
 * unused. Such a value is then *cut*: STORE_INLINE has its first page, and STORE_PIECE the rest. */
#include "codec/sum/crc32c.h"
#include "storage/drive/index/index.h"

#define BLOB_FILE_BYTES 16
#define BLOB_ENTRY_BYTES 28
#define INLINE_ENTRY_BYTES 8 /* length and CRC of a unit */

struct blob_key blob_key_of(const struct id128 *data_id, unsigned index) {
  struct blob_key k;
  memcpy(k.bytes, data_id->bytes, 16);
  k.bytes[16] = (uint8_t)index;
  return k;
}

int blob_get(struct store_txn *txn, const struct id128 *data_id, unsigned index,
             struct chunk_name *ret_name) {
  struct blob_key k = blob_key_of(data_id, index);
  struct chunk_name name = {.data_id = *data_id, .index = (uint8_t)index};
  struct slice v;
  int err = store_get(txn, STORE_BLOB, blob_key_slice(&k), &v);
  if (err < 0) return err;
  name.in_segment = v.len == BLOB_ENTRY_BYTES && load_be32(v.data + 24) == crc32c(0, v.data, 24);
  if (!name.in_segment && v.len != BLOB_FILE_BYTES) return ERR_CORRUPT;
  name.gen = load_be64(v.data);
  if (name.in_segment) {
    name.offset = load_be32(v.data + 16);
    name.span = load_be32(v.data + 20);
  }
  *ret_name = name;
  return 0;
}

int blob_put(struct drive *d, const struct chunk_name *name, uint64_t len) {
  struct blob_key k = blob_key_of(&name->data_id, name->index);
  uint8_t value[BLOB_ENTRY_BYTES];
  store_be64(value, name->gen);
  store_be64(value + 8, len);
  store_be32(value + 16, name->offset);
  store_be32(value + 20, name->span);
  store_be32(value + 24, crc32c(0, value, 24));
  return batch_put(d, STORE_BLOB, blob_key_slice(&k),
                   slice_of(value, name->in_segment ? BLOB_ENTRY_BYTES : BLOB_FILE_BYTES));
}

int blob_drop(struct drive *d, const struct id128 *data_id, unsigned index) {
  struct blob_key k = blob_key_of(data_id, index);
  struct chunk_name name = {0};
  /* If memory runs out here, the next start sweeps the chunk. */
  if (blob_get(d->batch.txn, data_id, index, &name) == 0)
    put_bytes(&d->batch.unlinks, slice_of(&name, sizeof name));
  int err = name.in_segment ? extent_drop(d, &name) : 0;
  return err < 0 ? err : batch_del(d, STORE_BLOB, blob_key_slice(&k));
}

bool blob_has_left(struct drive *d, const struct chunk_name *name) {
  _cleanup_(store_abortp) struct store_txn *txn = nullptr;
  struct chunk_name now = {0};
  if (!name->in_segment || store_begin(d->store, false, &txn) < 0) return false;
  int err = blob_get(txn, &name->data_id, name->index, &now);
  return err < 0 || now.gen != name->gen || now.offset != name->offset;
}

/* ---- inline chunks ---- */

struct piece_key {
  uint8_t bytes[sizeof(struct blob_key) + 1];
};

/* Names the piece that begins at this offset of the value. */
static struct slice piece_key_of(struct slice blob_key, size_t offset, struct piece_key *k) {
  memcpy(k->bytes, blob_key.data, sizeof(struct blob_key));
  k->bytes[sizeof(struct blob_key)] = (uint8_t)(offset / STORE_PAGE_VALUE_BYTES);
  return slice_of(k->bytes, sizeof k->bytes);
}

static int pieces_join(struct store_txn *txn, struct slice blob_key, struct slice first, size_t len,
                       uint8_t *out) {
  struct piece_key k;
  struct slice v;
  memcpy(out, first.data, first.len);
  for (size_t at = first.len; at < len; at += v.len) {
    int err = store_get(txn, STORE_PIECE, piece_key_of(blob_key, at, &k), &v);
    if (err < 0) return err == ERR_NOT_FOUND ? ERR_CORRUPT : err;
    if (v.len != MIN(len - at, STORE_PAGE_VALUE_BYTES)) return ERR_CORRUPT;
    memcpy(out + at, v.data, v.len);
  }
  return 0;
}

int inline_get(struct store_txn *txn, const struct id128 *data_id, unsigned index,
               struct inline_chunk *ret_chunk) {
  struct blob_key k = blob_key_of(data_id, index);
  struct slice v;
  int err = store_get(txn, STORE_INLINE, blob_key_slice(&k), &v);
  if (err < 0) return err;
  if (v.len == 0 || v.data[0] > PEER_UNITS_MAX) return ERR_CORRUPT;
  const size_t head = 1 + (size_t)v.data[0] * INLINE_ENTRY_BYTES;
  if (v.len < head) return ERR_CORRUPT;
  uint64_t len = head;
  for (size_t at = 1; at < head; at += INLINE_ENTRY_BYTES) len += load_be32(v.data + at);
  if (len > v.len && v.len == STORE_PAGE_VALUE_BYTES && len <= sizeof ret_chunk->joined) {
    err = pieces_join(txn, blob_key_slice(&k), v, len, ret_chunk->joined);
    if (err < 0) return err;
    v = slice_of(ret_chunk->joined, len);
  }
  if (len != v.len) return ERR_CORRUPT;
  ret_chunk->unit_count = v.data[0];
  ret_chunk->table = v.data + 1;
  ret_chunk->bytes = slice_of(v.data + head, v.len - head);
  return 0;
}

static int pieces_drop(struct drive *d, struct slice blob_key) {
  struct piece_key k;
  int err = 0;
  if (blob_key.len != sizeof(struct blob_key) || store_count(d->batch.txn, STORE_PIECE) == 0)
    return 0;
  for (size_t at = STORE_PAGE_VALUE_BYTES; err == 0 && at < INLINE_CUT_BYTES_MAX;
       at += STORE_PAGE_VALUE_BYTES)
    err = batch_del(d, STORE_PIECE, piece_key_of(blob_key, at, &k));
  return err;
}

int inline_drop(struct drive *d, struct slice blob_key) {
  int err = batch_del(d, STORE_INLINE, blob_key);
  return err < 0 ? err : pieces_drop(d, blob_key);
}

static void inline_encode(const struct peer_request *req, uint8_t *at) {
  *at++ = (uint8_t)req->unit_count;
  for (unsigned i = 0; i < req->unit_count; i++, at += INLINE_ENTRY_BYTES) {
    store_be32(at, req->units[i].len);
    store_be32(at + 4, req->units[i].crc);
  }
  for (unsigned i = 0; i < req->unit_count; i++) {
    if (req->units[i].len) memcpy(at, req->units[i].data, req->units[i].len);
    at += req->units[i].len;
  }
}

static bool inline_is_cut(struct drive *d, size_t len) {
  struct store_space space;
  return len > STORE_PAGE_VALUE_BYTES && len <= INLINE_CUT_BYTES_MAX &&
         d->store->ops->space(d->store, &space) == 0 && space.index_loose;
}

static int pieces_put(struct drive *d, struct slice blob_key, const struct peer_request *req,
                      size_t len) {
  _uninitialized_ uint8_t value[INLINE_CUT_BYTES_MAX];
  struct piece_key k;
  inline_encode(req, value);
  int err = batch_put(d, STORE_INLINE, blob_key, slice_of(value, STORE_PAGE_VALUE_BYTES));
  for (size_t at = STORE_PAGE_VALUE_BYTES; err == 0 && at < len; at += STORE_PAGE_VALUE_BYTES)
    err = batch_put(d, STORE_PIECE, piece_key_of(blob_key, at, &k),
                    slice_of(value + at, MIN(len - at, STORE_PAGE_VALUE_BYTES)));
  return err;
}

/* A whole value is built in place, so its units are copied only once. */
int inline_put(struct drive *d, const struct id128 *data_id, const struct peer_request *req) {
  struct blob_key k = blob_key_of(data_id, req->slot);
  size_t data_len = 0;
  uint8_t *at;
  for (unsigned i = 0; i < req->unit_count; i++) data_len += req->units[i].len;
  const size_t len = 1 + (size_t)req->unit_count * INLINE_ENTRY_BYTES + data_len;
  atomic_fetch_add_explicit(&d->stats.bytes_written, data_len, memory_order_relaxed);
  if (inline_is_cut(d, len)) return pieces_put(d, blob_key_slice(&k), req, len);
  int err = store_reserve(d->batch.txn, STORE_INLINE, blob_key_slice(&k), len, &at);
  if (err < 0) return batch_break(d, err);
  d->batch.dirty = true;
  inline_encode(req, at);
  return pieces_drop(d, blob_key_slice(&k)); /* A repair may replace a value that was cut. */
}

/* ---- chunks of either kind ---- */

int chunk_present(struct store_txn *txn, const struct id128 *data_id, unsigned index) {
  struct blob_key k = blob_key_of(data_id, index);
  struct slice v;
  int err = store_get(txn, STORE_INLINE, blob_key_slice(&k), &v);
  if (err == ERR_NOT_FOUND) err = store_get(txn, STORE_BLOB, blob_key_slice(&k), &v);
  return err;
}

int row_chunk_state(struct store_txn *txn, const struct row *row, unsigned slot,
                    uint8_t *ret_state) {
  *ret_state = CHUNK_WHOLE;
  if (!row_has_data(row)) return 0;
  if (!profile_has_slot(&row->profile, slot)) {
    *ret_state = CHUNK_NONE;
    return 0;
  }
  struct stripe_geometry g = row_geometry(row);
  if (stripe_chunk_len(&g, slot) == 0) return 0;
  int err = chunk_present(txn, &row->data_id, slot);
  if (err == ERR_NOT_FOUND) {
    *ret_state = CHUNK_MISSING;
    return 0;
  }
  return err;
}

int chunk_forget(struct drive *d, const struct id128 *data_id, unsigned slot) {
  struct blob_key k = blob_key_of(data_id, slot);
  int err = blob_drop(d, data_id, slot);
  if (err == 0) err = inline_drop(d, blob_key_slice(&k));
  return err < 0 ? err : batch_del(d, STORE_ASIDE, blob_key_slice(&k));
}
