/* zip.c: see zip.h. Sizes come from the directory at the end, because an archive that was written
 * as a stream has none before its files. */
#include "codec/zip/zip.h"

#include <isa-l/igzip_lib.h>

#include "codec/sum/checksum.h"
#include "config/base/alloc.h"
#include "config/base/err.h"

#define END_LEN 22
#define ENTRY_LEN 46
#define HEAD_LEN 30
#define STORED 0
#define DEFLATED 8

static uint32_t le16(const uint8_t *p) {
  return p[0] | (uint32_t)p[1] << 8;
}

static uint32_t le32(const uint8_t *p) {
  return le16(p) | le16(p + 2) << 16;
}

/* The data of the result is NULL if the range is not within the bytes. */
static struct slice range_of(struct slice bytes, uint64_t at, uint64_t len) {
  if (at > bytes.len || len > bytes.len - at) return (struct slice){nullptr, 0};
  return slice_of(bytes.data + at, len);
}

int zip_open(struct slice bytes, struct zip *ret_zip) {
  for (size_t comment = 0; comment <= UINT16_MAX && END_LEN + comment <= bytes.len; comment++) {
    const uint8_t *end = bytes.data + bytes.len - END_LEN - comment;
    if (memcmp(end, "PK\5\6", 4) != 0 || le16(end + 20) != comment) continue;
    const struct slice directory = range_of(bytes, le32(end + 16), le32(end + 12));
    if (!directory.data) break;
    *ret_zip = (struct zip){bytes, directory};
    return 0;
  }
  return ERR_CORRUPT;
}

static int inflate_all(struct slice packed, uint8_t *out, uint32_t len) {
  _cleanup_free_ struct inflate_state *state = xcalloc(1, sizeof *state);
  isal_inflate_init(state);
  state->next_in = (uint8_t *)(uintptr_t)packed.data;
  state->avail_in = (uint32_t)packed.len;
  state->next_out = out;
  state->avail_out = len;
  const bool whole = isal_inflate_stateless(state) == ISAL_DECOMP_OK && state->avail_out == 0;
  return whole ? 0 : ERR_CORRUPT;
}

static int entry_read(const struct zip *zip, const uint8_t *entry, struct byte_writer *w) {
  const uint32_t method = le16(entry + 10), len = le32(entry + 24);
  const uint64_t at = le32(entry + 42);
  const uint8_t *head = range_of(zip->bytes, at, HEAD_LEN).data;
  if (!head || memcmp(head, "PK\3\4", 4) != 0) return ERR_CORRUPT;
  const struct slice packed =
      range_of(zip->bytes, at + HEAD_LEN + le16(head + 26) + le16(head + 28), le32(entry + 20));
  if (!packed.data || (method != DEFLATED && (method != STORED || packed.len != len)))
    return ERR_CORRUPT;
  if (len == 0) return 0;
  uint8_t *out = put_space(w, len);
  if (!out) return ERR_TOO_LARGE;
  if (method == STORED) memcpy(out, packed.data, len);
  const int err = method == STORED ? 0 : inflate_all(packed, out, len);
  return err == 0 && crc32_gzip(0, out, len) != le32(entry + 16) ? ERR_CORRUPT : err;
}

int zip_name_next(const struct zip *zip, uint64_t *cursor, struct slice *ret_name) {
  if (*cursor >= zip->directory.len) return 0;
  const uint8_t *entry = range_of(zip->directory, *cursor, ENTRY_LEN).data;
  if (!entry || memcmp(entry, "PK\1\2", 4) != 0) return ERR_CORRUPT;
  *ret_name = range_of(zip->directory, *cursor + ENTRY_LEN, le16(entry + 28));
  *cursor += ENTRY_LEN + ret_name->len + le16(entry + 30) + le16(entry + 32);
  return ret_name->data ? 1 : ERR_CORRUPT;
}

int zip_read(const struct zip *zip, struct slice name, struct byte_writer *w) {
  struct slice named;
  int found;
  for (uint64_t at = 0; (found = zip_name_next(zip, &at, &named)) > 0;)
    if (slice_eq(named, name)) return entry_read(zip, named.data - ENTRY_LEN, w);
  return found < 0 ? found : ERR_NOT_FOUND;
}
