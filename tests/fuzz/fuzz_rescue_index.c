/* fuzz_rescue_index.c: an index file as a damaged disk may give it to `kofn rescue`.
 *
 * Each 768 bytes of the input begin a page of 4,096, which keeps the inputs short. */
#include <sys/mman.h>
#include <unistd.h>

#include "storage/rescue/rows.h"
#include "tests/fuzz/fuzz.h"

#define PIECE_BYTES 768
#define PAGE_BYTES 4096

static void rows_walk(struct index_file *f, struct slice prefix) {
  struct rescue_rows rows = {0};
  struct id128 bucket;
  memset(bucket.bytes, 'B', sizeof bucket.bytes);
  for (rescue_rows_open(&rows, f, &bucket, prefix); rows.depth > 0; rescue_rows_next(&rows)) {
    struct row_peek peek;
    FUZZ_CHECK(keys_valid(rows.key) && slice_starts_with(rows.key, prefix));
    FUZZ_CHECK(row_peek_sound(rows.encoded, &bucket, rows.key, &peek) == 0);
  }
  rescue_rows_close(&rows);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
  struct slice in = slice_of(data, len);
  struct index_file f;
  int fd = memfd_create("index", 0);
  FUZZ_CHECK(fd >= 0 && ftruncate(fd, (off_t)DIV_UP(len, PIECE_BYTES) * PAGE_BYTES) == 0);
  for (off_t at = 0; in.len > 0; at += PAGE_BYTES) {
    struct slice piece = fuzz_take(&in, PIECE_BYTES);
    FUZZ_CHECK(pwrite(fd, piece.data, piece.len, at) == (ssize_t)piece.len);
  }
  FUZZ_CHECK(index_file_open(&f, fd) == 0 || f.damaged);
  rows_walk(&f, SLICE_LIT(""));
  rows_walk(&f, SLICE_LIT("k"));
  close(fd);
  return 0;
}
