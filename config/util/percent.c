/* percent.c: see percent.h. */
#include "config/util/percent.h"

#include "config/base/hex.h"

void put_url(struct byte_writer *w, struct slice text, bool bare_slash) {
  for (size_t i = 0; i < text.len; i++) {
    uint8_t c = text.data[i];
    bool bare = (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') ||
                c == '-' || c == '_' || c == '.' || c == '~' || (bare_slash && c == '/');
    if (bare) {
      put_u8(w, c);
    } else {
      put_u8(w, '%');
      put_hex_byte(w, c, HEX_UPPER);
    }
  }
}
