/* zip_test.c: an archive that Python's zipfile has written, whole, cut short and damaged. */
#include "codec/zip/zip.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "config/base/err.h"

/* The file s is stored, and d/f is 100 times "ab", deflated. */
static const char archive[] =
    "504b0304140000000000000021000bf943560600000006000000010000007373746f726564504b03041400000008"
    "0000002100f42dba8207000000c800000003000000642f664b4c4a1c161000504b01021403140000000000000021"
    "000bf94356060000000600000001000000000000000000000080010000000073504b010214031400000008000000"
    "2100f42dba8207000000c8000000030000000000000000000000800125000000642f66504b050600000000020002"
    "00600000004d0000000000";
#define ARCHIVE_LEN (sizeof archive / 2)

/* Reads from the first `len` bytes, in which the one at `flipped` is damaged. */
static int read_file(size_t len, size_t flipped, const char *name, struct byte_writer *w) {
  uint8_t *bytes = malloc(len + !len);
  struct zip zip;
  for (size_t i = 0; i < len; i++) {
    const char digits[] = {archive[2 * i], archive[2 * i + 1], 0};
    bytes[i] = (uint8_t)(strtoul(digits, nullptr, 16) ^ (i == flipped ? 0x81 : 0));
  }
  int err = zip_open(slice_of(bytes, len), &zip);
  if (err == 0) err = zip_read(&zip, slice_str(name), w);
  free(bytes);
  return err;
}

static bool is_deflated_file(const struct byte_writer *w) {
  for (size_t i = 0; i < w->len; i++)
    if (w->data[i] != 'a' + i % 2) return false;
  return w->len == 200;
}

Test(zip, reads_files_by_name) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 205};
  cr_assert_eq(read_file(ARCHIVE_LEN, SIZE_MAX, "d", &w), ERR_NOT_FOUND);
  cr_assert_eq(read_file(ARCHIVE_LEN, SIZE_MAX, "d/f", &w), 0);
  cr_assert(is_deflated_file(&w));
  w.len = 0;
  cr_assert_eq(read_file(ARCHIVE_LEN, SIZE_MAX, "s", &w), 0);
  cr_assert(slice_eq(slice_of(w.data, w.len), SLICE_LIT("stored")));
  cr_assert_eq(read_file(ARCHIVE_LEN, SIZE_MAX, "d/f", &w), ERR_TOO_LARGE);
}

Test(zip, never_gives_wrong_bytes) {
  for (size_t at = 0; at < ARCHIVE_LEN; at++) {
    _cleanup_(byte_writer_free) struct byte_writer w = {.max = 1 << 20};
    cr_assert_eq(read_file(at, SIZE_MAX, "d/f", &w), ERR_CORRUPT, "cut at %zu", at);
    if (read_file(ARCHIVE_LEN, at, "d/f", &w) == 0) cr_assert(is_deflated_file(&w), "%zu", at);
  }
}
