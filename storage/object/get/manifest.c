/* manifest.c: see manifest.h. */
#include "storage/object/get/manifest.h"

#include <errno.h>
#include <stdlib.h>

#include "codec/compress.h"
#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "storage/protocol/upload_key.h"

#define MANIFEST_FORMAT 1
#define MANIFEST_FORMAT_COMPRESSED 2
#define MANIFEST_PART_BYTES_MIN 59

static void put_part(struct byte_writer *w, uint8_t format, const struct upload_part *part) {
  uint8_t md5[MD5_LEN] = {0};
  struct slice note = slice_str(part->note);
  if (note.len > PART_NOTE_HEAD_BYTES_MAX) note.len = 0;
  if (hex_decode(slice_str(part->md5), md5, sizeof md5) < 0) w->failed = true;
  put_u16(w, (uint16_t)part->number);
  put_u64(w, part->size);
  if (format == MANIFEST_FORMAT_COMPRESSED) put_u64(w, part->compressed_len);
  put_id(w, &part->data_id);
  put_id(w, &part->op_id);
  put_bytes(w, slice_of(md5, sizeof md5));
  put_u8(w, (uint8_t)note.len);
  put_bytes(w, note);
}

int manifest_encode(const struct upload_part *parts, const uint32_t *chosen, unsigned count,
                    uint8_t **ret_bytes, size_t *ret_len) {
  struct byte_writer w = {.max = MANIFEST_BYTES_MAX};
  if (count == 0 || count > PART_NUMBER_MAX) return ERR_INVALID;
  uint8_t format = MANIFEST_FORMAT;
  for (unsigned i = 0; i < count; i++)
    if (parts[chosen[i]].compressed_len) format = MANIFEST_FORMAT_COMPRESSED;
  put_u8(&w, format);
  put_u32(&w, count);
  for (unsigned i = 0; i < count; i++) put_part(&w, format, &parts[chosen[i]]);
  if (w.failed) {
    byte_writer_free(&w);
    return -ENOMEM;
  }
  *ret_bytes = w.data;
  *ret_len = w.len;
  return 0;
}

static void get_part(struct byte_reader *r, uint8_t format, struct upload_part *part) {
  part->number = get_u16(r);
  part->size = get_u64(r);
  if (format == MANIFEST_FORMAT_COMPRESSED) part->compressed_len = get_u64(r);
  if (part->compressed_len && !compress_len_is_valid(part->size, part->compressed_len))
    r->failed = true;
  part->data_id = get_id(r);
  part->op_id = get_id(r);
  struct slice md5 = get_bytes(r, MD5_LEN);
  struct slice note = get_bytes(r, get_u8(r));
  if (note.len > PART_NOTE_HEAD_BYTES_MAX) r->failed = true;
  if (r->failed) return;
  hex_encode(md5.data, md5.len, part->md5);
  if (note.len) memcpy(part->note, note.data, note.len);
}

int manifest_decode(struct slice bytes, uint64_t size, struct upload_part **ret_parts,
                    unsigned *ret_count) {
  struct byte_reader r = byte_reader_of(bytes);
  uint8_t format = get_u8(&r);
  unsigned count = get_u32(&r), last = 0;
  uint64_t total = 0;
  if (r.failed || (format != MANIFEST_FORMAT && format != MANIFEST_FORMAT_COMPRESSED) ||
      count == 0 || count > PART_NUMBER_MAX ||
      byte_reader_left(&r) < (size_t)count * MANIFEST_PART_BYTES_MIN)
    return ERR_CORRUPT;
  struct upload_part *parts = calloc(count, sizeof *parts);
  if (!parts) return -ENOMEM;
  for (unsigned i = 0; i < count && !r.failed; i++) {
    get_part(&r, format, &parts[i]);
    if (parts[i].number <= last || parts[i].size > OBJECT_BYTES_MAX) r.failed = true;
    last = parts[i].number;
    total += parts[i].size;
  }
  if (r.failed || byte_reader_left(&r) != 0 || total != size) {
    free(parts);
    return ERR_CORRUPT;
  }
  *ret_parts = parts;
  *ret_count = count;
  return 0;
}

struct id128 manifest_digest(struct slice bytes) {
  uint8_t hash[SHA256_LEN];
  struct id128 digest;
  sha256(bytes.data, bytes.len, hash);
  memcpy(digest.bytes, hash, sizeof digest.bytes);
  return digest;
}
