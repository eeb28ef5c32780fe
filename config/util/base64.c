/* base64.c: see base64.h. */
#include "config/util/base64.h"

#include "config/base/err.h"

#define ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
static const char standard[] = ALPHANUMERIC "+/", for_urls[] = ALPHANUMERIC "-_";

/* Returns the end of the text. */
static char *encode(const char *alphabet, struct slice bytes, char *out) {
  unsigned held = 0, bits = 0;
  for (size_t i = 0; i < bytes.len; i++) {
    held = (held & 0xff) << 8 | bytes.data[i];
    for (bits += 8; bits >= 6; bits -= 6) *out++ = alphabet[held >> (bits - 6) & 63];
  }
  if (bits) *out++ = alphabet[held << (6 - bits) & 63];
  return out;
}

/* Writes text.len * 3 / 4 bytes. The bits that are left over must be zero. */
static bool decode(const char *alphabet, struct slice text, uint8_t *out) {
  unsigned held = 0, bits = 0;
  for (size_t i = 0; i < text.len; i++) {
    const char *digit = memchr(alphabet, text.data[i], 64);
    if (!digit) return false;
    held = held << 6 | (unsigned)(digit - alphabet);
    bits += 6;
    if (bits < 8) continue;
    bits -= 8;
    *out++ = (uint8_t)(held >> bits);
    held &= (1u << bits) - 1;
  }
  return bits < 6 && held == 0;
}

void base64_encode(const void *data, size_t len, char *out) {
  char *end = encode(standard, slice_of(data, len), out);
  while ((end - out) % 4 != 0) *end++ = '=';
  *end = 0;
}

int base64_decode(struct slice text, uint8_t *out, size_t cap) {
  if (text.len % 4 != 0 || text.len > INT32_MAX) return ERR_INVALID;
  for (int pad = 0; pad < 2 && text.len > 0 && text.data[text.len - 1] == '='; pad++) text.len--;
  const size_t len = text.len * 3 / 4;
  return len <= cap && decode(standard, text, out) ? (int)len : ERR_INVALID;
}

void base64url_encode(struct slice bytes, char *out) {
  *encode(for_urls, bytes, out) = 0;
}

bool base64url_decode(struct slice text, struct byte_writer *out) {
  if (text.len < 2) return text.len == 0 && !out->failed;
  uint8_t *space = put_space(out, text.len * 3 / 4);
  return space && decode(for_urls, text, space);
}
