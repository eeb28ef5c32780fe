/* hex.c: encodes and decodes byte strings as hexadecimal text (see hex.h). */
#include "config/base/hex.h"

#include "config/base/err.h"

void put_hex_byte(struct byte_writer *w, uint8_t byte, enum hex_case letters) {
  uint8_t *at = put_space(w, 2);
  if (at) hex_byte(byte, letters, (char *)at);
}

void hex_encode(const void *data, size_t len, char *out) {
  const uint8_t *bytes = data;
  for (size_t i = 0; i < len; i++) hex_byte(bytes[i], HEX_LOWER, out + 2 * i);
  out[2 * len] = 0;
}

void id128_hex(const struct id128 *id, char out[ID128_HEX_LEN + 1]) {
  hex_encode(id->bytes, sizeof id->bytes, out);
}

int hex_decode(struct slice text, uint8_t *out, size_t len) {
  if (len > SIZE_MAX / 2 || text.len != 2 * len) return ERR_INVALID;
  for (size_t i = 0; i < text.len; i++) {
    if (hex_value(text.data[i]) < 0) return ERR_INVALID;
  }
  for (size_t i = 0; i < len; i++) {
    out[i] = (uint8_t)(hex_value(text.data[2 * i]) * 16 + hex_value(text.data[2 * i + 1]));
  }
  return 0;
}
