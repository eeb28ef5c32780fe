/* segment_file.c: encodes, decodes and finds the entries of a segment (see segment_file.h). */
#include "storage/drive/chunk/segment_file.h"

#include <errno.h>
#include <stdlib.h>

#include "codec/sum/crc32c.h"

static const uint8_t head_magic[8] = {'k', 'o', 'f', 'n', 's', 'e', 'g', '1'};
static const uint8_t head_blank[SEGMENT_HEAD_BYTES];

static uint64_t span_of(uint64_t bytes) {
  return DIV_UP(bytes, SEGMENT_BLOCK_BYTES) * SEGMENT_BLOCK_BYTES;
}

static void head_encode(const struct chunk_name *name, uint32_t label_len,
                        uint8_t out[SEGMENT_HEAD_BYTES]) {
  memcpy(out, head_magic, sizeof head_magic);
  store_be64(out + 8, name->gen);
  store_be32(out + 16, name->offset);
  store_be32(out + 20, name->span);
  store_be32(out + 24, label_len);
  store_be32(out + 28, crc32c(0, out, 28));
}

void segment_entry_put(struct byte_writer *w, struct chunk_name *name,
                       const struct chunk_info *info, const struct id128 *bucket,
                       struct slice key) {
  put_bytes(w, slice_of(head_blank, sizeof head_blank));
  chunk_trailer_put(w, info, bucket, key);
  if (w->failed) return;
  name->span = (uint32_t)span_of(w->len + info->len);
  head_encode(name, (uint32_t)(w->len - SEGMENT_HEAD_BYTES), w->data);
}

void segment_entry_place(uint8_t head[SEGMENT_HEAD_BYTES], const struct chunk_name *name) {
  head_encode(name, load_be32(head + 24), head);
}

int segment_entry_read(struct store_file *f, struct chunk_name *name, struct chunk_info *ret_info) {
  uint8_t block[SEGMENT_BLOCK_BYTES], head[SEGMENT_HEAD_BYTES];
  struct iovec iov = {block, sizeof block};
  struct chunk_info info;
  int err = f->store->ops->file_read(f, &iov, 1, name->offset);
  if (err < 0) return err;
  if (memcmp(block, head_blank, sizeof head_blank) == 0) return -ENOENT;

  uint32_t label_len = load_be32(block + 24);
  name->span = load_be32(block + 20);
  head_encode(name, label_len, head);
  if (memcmp(block, head, sizeof head) != 0 || label_len > sizeof block - sizeof head)
    return ERR_CORRUPT;
  err = chunk_trailer_decode(slice_of(block + sizeof head, label_len), &info);
  if (err < 0) return err;
  if (name->span != span_of(sizeof head + label_len + info.len)) {
    free(info.crcs);
    return ERR_CORRUPT;
  }
  info.units_at = (uint64_t)name->offset + sizeof head + label_len;
  name->data_id = info.data_id;
  name->index = info.index;
  *ret_info = info;
  return 0;
}

int segment_scan_next(struct segment_scan *scan, struct chunk_name *ret_name) {
  for (;; scan->at += SEGMENT_BLOCK_BYTES) {
    uint64_t data = scan->file->store->ops->file_seek_data(scan->file, scan->at);
    if (data >= MIN(scan->end, (uint64_t)SEGMENT_BYTES_MAX)) return 0;
    scan->at = data - data % SEGMENT_BLOCK_BYTES;
    struct chunk_name name = {.in_segment = true, .gen = scan->id, .offset = (uint32_t)scan->at};
    struct chunk_info info = {0};
    int err = segment_entry_read(scan->file, &name, &info);
    if (err == -ENOMEM) return err;
    if (err < 0 && err != -ENOENT && err != ERR_CORRUPT) scan->unreadable = true;
    if (err < 0) continue;
    free(info.crcs);
    scan->at += name.span;
    *ret_name = name;
    return 1;
  }
}
