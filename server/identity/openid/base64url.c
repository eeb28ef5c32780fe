/* base64url.c: see base64url.h. */
#include "server/identity/openid/base64url.h"

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

void base64url_encode(struct slice bytes, char *out) {
  unsigned held = 0, bits = 0;
  for (size_t i = 0; i < bytes.len; i++) {
    held = (held & 0xff) << 8 | bytes.data[i];
    for (bits += 8; bits >= 6; bits -= 6) *out++ = alphabet[held >> (bits - 6) & 63];
  }
  if (bits) *out++ = alphabet[held << (6 - bits) & 63];
  *out = 0;
}

bool base64url_decode(struct slice text, struct byte_writer *out) {
  unsigned held = 0, bits = 0;
  for (size_t i = 0; i < text.len; i++) {
    const char *digit = memchr(alphabet, text.data[i], sizeof alphabet - 1);
    if (!digit) return false;
    held = held << 6 | (unsigned)(digit - alphabet);
    bits += 6;
    if (bits < 8) continue;
    bits -= 8;
    put_u8(out, (uint8_t)(held >> bits));
    held &= (1u << bits) - 1;
  }
  return bits < 6 && held == 0 && !out->failed;
}
