/* fuzz_segment.c: a segment as a damaged disk may give it back. Each 256 bytes of the input begin
 * one block. The first byte says whether the CRCs of heads and labels are made right first. */
#include <errno.h>

#include "codec/sum/crc32c.h"
#include "storage/drive/chunk/segment_file.h"
#include "tests/fuzz/fuzz.h"

#define BLOCKS 8
#define PIECE_BYTES 256u

static uint8_t segment[BLOCKS][SEGMENT_BLOCK_BYTES];

/* The last block is a bad sector. */
static int mem_read(struct store_file *file, struct iovec *iov, unsigned count, uint64_t offset) {
  FUZZ_CHECK(count == 1 && offset % SEGMENT_BLOCK_BYTES == 0 && offset < sizeof segment);
  if (offset / SEGMENT_BLOCK_BYTES == BLOCKS - 1) return -EIO;
  memcpy(iov->iov_base, segment[offset / SEGMENT_BLOCK_BYTES], iov->iov_len);
  return 0;
}

static uint64_t mem_seek_data(struct store_file *file, uint64_t offset) {
  return offset;
}

static void fix_crcs(uint8_t *block) {
  uint8_t *label = block + SEGMENT_HEAD_BYTES;
  uint32_t len = load_be32(block + 24);
  store_be32(block + 28, crc32c(0, block, 28));
  if (len >= 12 && len <= PIECE_BYTES) store_be32(label + len - 12, crc32c(0, label, len - 12));
}

static void check_entry(struct store_file *file, struct chunk_name name) {
  struct chunk_info info = {0};
  struct byte_writer w = {.max = 2 * SEGMENT_BLOCK_BYTES};
  uint32_t span = name.span;
  FUZZ_CHECK(segment_entry_read(file, &name, &info) == 0);
  FUZZ_CHECK(info.units_at > name.offset && info.units_at - name.offset + info.len <= span);
  segment_entry_put(&w, &name, &info, &name.data_id, SLICE_LIT(""));
  FUZZ_CHECK(!w.failed && name.span <= span);
  byte_writer_free(&w);
  free(info.crcs);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
  static const struct store_ops ops = {.file_read = mem_read, .file_seek_data = mem_seek_data};
  struct store store = {&ops};
  struct store_file file = {&store};
  struct segment_scan scan = {.file = &file, .id = 1, .end = sizeof segment};
  struct chunk_name name;
  memset(segment, 0, sizeof segment);
  for (size_t i = 0, at = 1; i < BLOCKS && at < len; i++, at += PIECE_BYTES) {
    memcpy(segment[i], data + at, MIN(len - at, PIECE_BYTES));
    if (data[0] & 1) fix_crcs(segment[i]);
  }
  for (uint64_t free_from = 0; segment_scan_next(&scan, &name) > 0; free_from = scan.at) {
    FUZZ_CHECK(name.offset >= free_from && scan.at > name.offset);
    check_entry(&file, name);
  }
  return 0;
}
