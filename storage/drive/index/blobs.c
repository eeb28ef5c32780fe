/* blobs.c: the records that say where a chunk lies.
 *
 *   data_id, index -> generation, length                   a chunk file
 *                  -> segment, length, offset, span, CRC   an entry of a segment */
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
  struct store_txn *txn;
  struct chunk_name now = {0};
  if (!name->in_segment || store_begin(d->store, false, &txn) < 0) return false;
  int err = blob_get(txn, &name->data_id, name->index, &now);
  store_abort(txn);
  return err < 0 || now.gen != name->gen || now.offset != name->offset;
}

int inline_get(struct store_txn *txn, const struct id128 *data_id, unsigned index,
               struct inline_chunk *ret_chunk) {
  struct blob_key k = blob_key_of(data_id, index);
  struct slice v;
  int err = store_get(txn, STORE_INLINE, blob_key_slice(&k), &v);
  if (err < 0) return err;
  if (v.len == 0 || v.data[0] > PEER_UNITS_MAX) return ERR_CORRUPT;
  struct inline_chunk chunk = {.unit_count = v.data[0], .table = v.data + 1};
  size_t head = 1 + (size_t)chunk.unit_count * INLINE_ENTRY_BYTES;
  if (v.len < head) return ERR_CORRUPT;
  chunk.bytes = slice_of(v.data + head, v.len - head);
  uint64_t len = 0;
  for (unsigned i = 0; i < chunk.unit_count; i++) len += inline_unit_len(&chunk, i);
  if (len != chunk.bytes.len) return ERR_CORRUPT;
  *ret_chunk = chunk;
  return 0;
}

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
  if (err == 0) err = batch_del(d, STORE_INLINE, blob_key_slice(&k));
  return err < 0 ? err : batch_del(d, STORE_ASIDE, blob_key_slice(&k));
}
