/* clean.c: see clean.h. */
#include "server/s3/key/clean.h"

#include "config/base/err.h"

int s3_key_clean(struct slice key, bool from_path, uint8_t *out) {
  size_t len = 0;
  for (size_t at = 0; at < key.len;) {
    const uint8_t *start = key.data + at, *slash = memchr(start, '/', key.len - at);
    const struct slice segment = slice_of(start, slash ? (size_t)(slash - start) : key.len - at);
    const bool is_dot = slice_eq(segment, SLICE_LIT("."));
    if (slice_eq(segment, SLICE_LIT("..")) || (is_dot && (from_path || !slash))) return ERR_INVALID;
    at += segment.len + 1;
    if (segment.len == 0 || is_dot) continue;
    if (len > 0) out[len++] = '/';
    memcpy(out + len, segment.data, segment.len);
    len += segment.len;
  }
  if (len == 0) return ERR_INVALID;
  if (key.data[key.len - 1] == '/') out[len++] = '/';
  return (int)len;
}
