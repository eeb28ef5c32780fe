/* chunks.c: see chunks.h. */
#include "storage/rescue/chunks.h"

#include <errno.h>
#include <unistd.h>

#include "codec/sum/crc32c.h"
#include "config/base/alloc.h"
#include "storage/drive/chunk/segment_file.h"

#define INLINE_VALUE_BYTES_MAX (1 + 8 * PEER_UNITS_MAX + PEER_INLINE_BYTES_MAX)
#define TRAILER_HEAD_BYTES 52 /* in front of the CRCs */

static void chunk_blame(struct rescue_chunk *c) {
  if (!c->blamed) c->drive->damaged_chunks++;
  c->blamed = true;
}

static int file_add(struct rescue_chunks *chunks, struct rescue_drives *drives,
                    const struct inventory_file *f) {
  struct rescue_chunk *c = &chunks->all[chunks->count++];
  const struct chunk_name name = {f->data_id,  f->gen,    (uint8_t)f->index,
                                  f->span > 0, f->offset, f->span};
  struct lone_file lone;
  struct store_file *file;
  lone_file_open(&lone, &drives->all[f->drive], &name);
  *c = (struct rescue_chunk){
      .drive = &drives->all[f->drive],
      .info = {.data_id = name.data_id, .index = name.index, .units_at = CHUNK_HEADER_BYTES},
      .fd = lone.fd};
  if (lone.fd == -EACCES) c->drive->denied = c->blamed = true;
  int err = lone.fd < 0 ? lone.fd : chunk_file_open(&lone.store, &name, &file, &c->info);
  c->trailer_at =
      name.in_segment ? name.offset + SEGMENT_HEAD_BYTES : CHUNK_HEADER_BYTES + c->info.len;
  return err == -ENOMEM || err == -EMFILE || err == -ENFILE ? err : 0;
}

/* Parses count u8 | (length u32, CRC u32)... | units, and moves the units to the front. */
static void inline_parse(struct rescue_chunk *c, size_t len) {
  struct byte_reader r = byte_reader_of(slice_of(c->bytes, len));
  c->info.unit_count = get_u8(&r);
  struct slice table = get_bytes(&r, 8 * c->info.unit_count);
  if (r.failed || c->info.unit_count == 0) return;
  c->info.crcs = xcalloc(c->info.unit_count, sizeof *c->info.crcs);
  for (size_t i = 0; i < c->info.unit_count; i++)
    c->info.crcs[i] = load_be32(table.data + 8 * i + 4);
  c->info.len = byte_reader_left(&r);
  memmove(c->bytes, r.at, c->info.len);
}

/* Appends the pieces of a value that was cut (blobs.c), and returns the new length. */
static size_t pieces_add(struct index_file *f, struct slice key, uint8_t *value, size_t len) {
  _cleanup_(index_cursor_close) struct index_cursor c = {0};
  struct index_entry e;
  index_seek(&c, f, STORE_PIECE, key);
  while (index_next(&c, &e) && slice_starts_with(e.key, key) &&
         index_value(f, &e, value + len, INLINE_CUT_BYTES_MAX - len))
    len += e.value_len;
  return len;
}

static void inline_add(struct rescue_chunks *chunks, struct rescue_drive *d, struct index_file *f,
                       struct index_cursor *cursor, const struct id128 *data_id) {
  struct slice id = slice_of(data_id->bytes, sizeof data_id->bytes);
  struct index_entry e;
  index_seek(cursor, f, STORE_INLINE, id);
  while (chunks->count < ARRAY_LEN(chunks->all) && index_next(cursor, &e) &&
         e.key.len == id.len + 1 && slice_starts_with(e.key, id)) {
    struct rescue_chunk *c = &chunks->all[chunks->count++];
    const bool may_be_cut = e.value_len == STORE_PAGE_VALUE_BYTES;
    size_t len = e.value_len,
           cap = may_be_cut ? INLINE_CUT_BYTES_MAX : MIN(len, INLINE_VALUE_BYTES_MAX);
    *c = (struct rescue_chunk){.drive = d,
                               .info = {.data_id = *data_id, .index = e.key.data[id.len]},
                               .fd = -1,
                               .bytes = xcalloc(1, cap + 1)};
    if (!index_value(f, &e, c->bytes, cap)) continue;
    if (may_be_cut) len = pieces_add(f, e.key, c->bytes, len);
    inline_parse(c, len);
  }
}

int rescue_chunks_open(struct rescue_chunks *chunks, struct rescue_drives *drives,
                       struct inventory *inventory, const struct id128 *data_id) {
  struct inventory_file files[INVENTORY_FILES_MAX];
  int count = inventory_take(inventory, data_id, files), err = MIN(count, 0);
  for (int i = 0; i < count && err == 0; i++) err = file_add(chunks, drives, &files[i]);
  for (struct rescue_drive *d = drives->all; d < drives->all + drives->count && err == 0; d++) {
    inline_add(chunks, d, &d->index, &d->inline_cursor, data_id);
    if (d->former.fd >= 0) inline_add(chunks, d, &d->former, &d->former_cursor, data_id);
  }
  return err;
}

void rescue_chunks_close(struct rescue_chunks *chunks) {
  while (chunks->count > 0) {
    struct rescue_chunk *c = &chunks->all[--chunks->count];
    if (c->fd >= 0) close(c->fd);
    free(c->bytes);
    free(c->info.crcs);
  }
}

static bool unit_load(const struct rescue_chunk *c, uint64_t unit, uint8_t *out,
                      uint32_t *ret_crc) {
  uint32_t len = chunk_unit_len(&c->info, unit), unit_bytes = c->info.profile.unit_bytes;
  if (c->bytes)
    memcpy(out, c->bytes + unit * unit_bytes, len);
  else if (!file_read_exact(c->fd, out, len, chunk_unit_at(&c->info, unit)))
    return false;
  *ret_crc = unit_crc(&c->info.data_id, c->info.index, unit, out, len);
  return true;
}

/* Computes the CRCs that a lost trailer held. */
static bool chunk_sum(struct rescue_chunk *c, const struct stripe_geometry *g, uint8_t *unit) {
  if (c->fd < 0 || g->stripe_count > CHUNK_UNITS_MAX) return false;
  c->info.unit_count = g->stripe_count;
  c->info.len = stripe_chunk_len(g, c->info.index);
  c->info.crcs = calloc(g->stripe_count, sizeof *c->info.crcs);
  bool ok = c->info.crcs != nullptr;
  for (uint64_t i = 0; ok && i < g->stripe_count; i++) ok = unit_load(c, i, unit, &c->info.crcs[i]);
  return ok;
}

static bool chunk_fits(struct rescue_chunk *c, const struct row *row, uint8_t *unit) {
  struct stripe_geometry g = row_geometry(row);
  if (c->info.index >= profile_n(&row->profile)) return false;
  const struct id128 *digest = &row->digests[c->info.index];
  c->info.profile = row->profile;
  if (!c->info.crcs) {
    chunk_blame(c);
    if (id128_is_zero(digest) || !chunk_sum(c, &g, unit)) return false;
  }
  if (c->info.unit_count != g.stripe_count || c->info.len != stripe_chunk_len(&g, c->info.index))
    return false;
  struct id128 got;
  return id128_is_zero(digest) ||
         (chunk_info_digest(&c->info, &got) == 0 && id128_eq(&got, digest));
}

void rescue_chunks_check(struct rescue_chunks *chunks, const struct row *row, uint8_t *unit) {
  for (struct rescue_chunk *c = chunks->all; c < chunks->all + chunks->count; c++) {
    if (chunk_fits(c, row, unit)) continue;
    chunk_blame(c);
    free(TAKE(c->info.crcs));
  }
}

bool rescue_chunks_read(struct rescue_chunks *chunks, unsigned index, uint64_t unit, uint8_t *out) {
  for (struct rescue_chunk *c = chunks->all; c < chunks->all + chunks->count; c++) {
    uint32_t crc;
    if (c->info.index != index || !c->info.crcs) continue;
    if (unit_load(c, unit, out, &crc) && crc == c->info.crcs[unit]) return true;
    chunk_blame(c);
  }
  return false;
}

void rescue_chunks_blame(struct rescue_chunks *chunks, uint32_t slots) {
  for (struct rescue_chunk *c = chunks->all; c < chunks->all + chunks->count; c++)
    if (c->info.crcs && slots >> c->info.index & 1) chunk_blame(c);
}

/* Reads bucket and key from a trailer that chunk_file_open has verified. */
static bool trailer_names(const struct rescue_chunk *c, struct rescue_leftover *ret) {
  uint64_t at = c->trailer_at + TRAILER_HEAD_BYTES + 4 * c->info.unit_count;
  uint8_t head[sizeof ret->bucket + 2];
  if (!c->info.crcs || !file_read_exact(c->fd, head, sizeof head, at)) return false;
  memcpy(ret->bucket.bytes, head, sizeof ret->bucket);
  ret->key_len = load_be16(head + sizeof ret->bucket);
  return ret->key_len <= sizeof ret->key &&
         file_read_exact(c->fd, ret->key, ret->key_len, at + sizeof head);
}

static bool tail_fits(const struct rescue_chunks *chunks, const struct profile *p, uint64_t size) {
  struct stripe_geometry g = stripe_geometry_of(p, size);
  for (const struct rescue_chunk *c = chunks->all; c < chunks->all + chunks->count; c++)
    if (c->info.crcs && c->info.index < profile_n(p) &&
        c->info.len != stripe_chunk_len(&g, c->info.index))
      return false;
  return true;
}

bool rescue_chunks_describe(const struct rescue_chunks *chunks, struct rescue_leftover *ret) {
  const struct rescue_chunk *longest = nullptr;
  for (const struct rescue_chunk *c = chunks->all; c < chunks->all + chunks->count; c++)
    if (c->fd >= 0 && c->info.crcs && (!longest || c->info.len > longest->info.len)) longest = c;
  if (!longest || !trailer_names(longest, ret)) return false;
  const struct profile *p = &longest->info.profile;
  if (p->k == 0 || p->unit_bytes < CHUNK_UNIT_BYTES_MIN || longest->info.len == 0) return false;
  /* No trailer has the blob's size. Take the largest that gives all chunks their lengths. */
  uint64_t size = DIV_UP(longest->info.len, STRIPE_ALIGN) * STRIPE_ALIGN * p->k;
  uint64_t least = size - (uint64_t)STRIPE_ALIGN * p->k + 1;
  while (size > least && !tail_fits(chunks, p, size)) size--;
  ret->padded = size > least && tail_fits(chunks, p, size - 1);
  ret->row =
      (struct row){.kind = ROW_PUT, .data_id = longest->info.data_id, .profile = *p, .size = size};
  return true;
}
