/* hex.h: converts between bytes and hexadecimal digits.
 *
 * The decoders accept both letter cases. No function depends on the locale. */
#ifndef KOFN_CONFIG_BASE_HEX_H
#define KOFN_CONFIG_BASE_HEX_H

#include "config/base/base.h"
#include "config/base/bytes.h"

enum hex_case { HEX_LOWER, HEX_UPPER };

/* Writes the two digits of `byte`, without a NUL. */
static inline void hex_byte(uint8_t byte, enum hex_case letters, char out[2]) {
  const char *digits = letters == HEX_UPPER ? "0123456789ABCDEF" : "0123456789abcdef";
  out[0] = digits[byte >> 4];
  out[1] = digits[byte & 15];
}

/* Returns the value of a digit, 0 to 15, or -1 if `c` is not a hex digit. */
static inline int hex_value(uint8_t c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  if (c >= 'A' && c <= 'F') return c - 'A' + 10;
  return -1;
}

/* Appends the two digits of `byte` to a writer. */
void put_hex_byte(struct byte_writer *w, uint8_t byte, enum hex_case letters);
/* Writes 2 * len lower-case digits and a NUL. */
void hex_encode(const void *data, size_t len, char *out);
/* Decodes exactly 2 * len digits. Any other text returns ERR_INVALID and leaves `out` untouched. */
_must_check_ int hex_decode(struct slice text, uint8_t *out, size_t len);

#endif
