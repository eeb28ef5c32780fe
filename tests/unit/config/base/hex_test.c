/* hex_test.c: compares the encoder and the decoder with the C library for every byte value. */
#include "config/base/hex.h"

#include <criterion/criterion.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"

Test(hex, every_byte_is_encoded_as_printf_does) {
  for (unsigned c = 0; c < 256; c++) {
    uint8_t bytes[2] = {(uint8_t)c, 0x1f};
    char want[8], got[8] = "-------";
    hex_encode(bytes, sizeof bytes, got);
    snprintf(want, sizeof want, "%02x1f", c);
    cr_assert_str_eq(got, want);

    struct byte_writer w = {.max = 3};
    put_hex_byte(&w, bytes[0], HEX_UPPER);
    snprintf(want, sizeof want, "%02X", c);
    cr_assert(slice_eq(slice_of(w.data, w.len), slice_str(want)));
    put_hex_byte(&w, bytes[0], HEX_UPPER);
    cr_assert(w.failed, "the writer has room for one more digit only");
    byte_writer_free(&w);
  }
}

Test(hex, only_digits_have_a_value) {
  for (int c = 0; c < 256; c++) {
    char text[2] = {(char)c, 0};
    cr_assert_eq(hex_value((uint8_t)c), isxdigit(c) ? strtol(text, nullptr, 16) : -1, "byte %d", c);
  }
}

Test(hex, text_is_decoded_whole_or_refused) {
  uint8_t out[4] = {9, 9, 9, 9};
  cr_assert_eq(hex_decode(SLICE_LIT("00fFA1b2"), out, 4), 0);
  cr_assert_eq(memcmp(out, "\x00\xff\xa1\xb2", 4), 0);
  static const char *const wrong[] = {"",         "00ffa1b",  "00ffa1b2c", "00ffa1b2c3",
                                      "00ffa1g2", " 0ffa1b2", "0x00ffa1"};
  memset(out, 9, 4);
  for (unsigned i = 0; i < ARRAY_LEN(wrong); i++) {
    cr_assert_eq(hex_decode(slice_str(wrong[i]), out, 4), ERR_INVALID, "%s", wrong[i]);
    cr_assert_eq(out[0], 9, "untouched");
  }
}
