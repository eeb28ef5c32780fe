/* entry.c: the entries of `kofn lost list` (see search.h). */
#include "config/base/hex.h"
#include "server/admin/lost/search.h"
#include "server/xml/write.h"
#include "storage/protocol/upload_key.h"

#define ESCAPED_BYTES_MAX (4 * KEY_BYTES_MAX)

json_t *lost_text(struct slice key) {
  char text[KEY_BYTES_MAX + 1] = "";
  struct byte_writer utf8 = {.max = ESCAPED_BYTES_MAX};
  memcpy(text, key.data, MIN(key.len, KEY_BYTES_MAX));
  put_text_utf8(&utf8, text);
  json_t *string = json_stringn(utf8.data ? (const char *)utf8.data : "", utf8.len);
  byte_writer_free(&utf8);
  return string;
}

json_t *lost_entry(const char *bucket, struct slice key, const char *state) {
  char hex[2 * KEY_BYTES_MAX + 1];
  hex_encode(key.data, MIN(key.len, KEY_BYTES_MAX), hex);
  return json_pack("{s:o, s:o, s:s, s:s}", "bucket", lost_text(slice_str(bucket)), "key",
                   lost_text(key), "key_hex", hex, "state", state);
}
