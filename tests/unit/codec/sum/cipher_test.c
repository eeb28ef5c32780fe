/* cipher_test.c: what is written once must be readable by every later build: bytes made with
 * OpenSSL's command line; and a blob is the same in whatever pieces it is worked on. */
#include "codec/sum/cipher.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "codec/sum/digest.h"

static uint8_t key[CIPHER_KEY_LEN];
static struct id128 blob;

static void open_cipher(struct cipher *c) {
  for (int i = 0; i < CIPHER_KEY_LEN; i++) key[i] = (uint8_t)i;
  for (int i = 0; i < 16; i++) blob.bytes[i] = (uint8_t)(16 + i);
  cr_assert_eq(cipher_begin(c, key, &blob), 0);
}

/* openssl enc -aes-256-ctr -K $(HMAC-SHA256 of the blob id under the key) -iv 0, of zeros */
Test(cipher, the_format_is_fixed) {
  struct cipher c;
  uint8_t bytes[48] = {0};
  char hex[2 * sizeof bytes + 1];
  open_cipher(&c);
  cipher_apply(&c, 0, bytes, sizeof bytes);
  cipher_end(&c);
  hex_encode(bytes, sizeof bytes, hex);
  cr_assert_str_eq(hex,
                   "592266f4ebac05f57c1d20f94788d993ea51a77646f4699822d4ddec5b423e0e"
                   "64790bf3edeba9d48bbb7588583fdabf");
}

Test(cipher, pieces_mean_the_whole) {
  enum { LEN = 1000 };
  uint8_t whole[LEN] = {0}, pieces[LEN];
  struct cipher c;
  open_cipher(&c);
  cipher_apply(&c, 0, whole, LEN);
  for (size_t cut = 0; cut <= LEN; cut++) {
    memset(pieces, 0, LEN);
    cipher_apply(&c, cut, pieces + cut, LEN - cut); /* the later piece first */
    cipher_apply(&c, 0, pieces, cut);
    cr_assert_eq(memcmp(pieces, whole, LEN), 0, "cut at %zu", cut);
  }
  cipher_apply(&c, 0, pieces, LEN);
  for (size_t i = 0; i < LEN; i++) cr_assert_eq(pieces[i], 0, "twice is not at all");
  cipher_end(&c);
}

Test(cipher, no_two_places_share_their_stream) {
  const uint64_t far[] = {16, 1ull << 32, 1ull << 36, (1ull << 36) + 16, 5ull << 40};
  uint8_t first[16] = {0};
  struct cipher c;
  open_cipher(&c);
  cipher_apply(&c, 0, first, 16);
  for (size_t i = 0; i < ARRAY_LEN(far); i++) {
    uint8_t other[16] = {0};
    cipher_apply(&c, far[i], other, 16);
    cr_assert_neq(memcmp(first, other, 16), 0, "at %llu", (unsigned long long)far[i]);
  }
  cipher_end(&c);
  for (int changed = 0; changed < 2; changed++) {
    uint8_t other[16] = {0};
    if (changed)
      key[31] ^= 1;
    else
      blob.bytes[15] ^= 1;
    cr_assert_eq(cipher_begin(&c, key, &blob), 0);
    cipher_apply(&c, 0, other, 16);
    cipher_end(&c);
    cr_assert_neq(memcmp(first, other, 16), 0);
  }
  cipher_end(&c); /* safe */
}
