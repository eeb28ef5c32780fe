/* checksum_test.c: known answers of every checksum, and that pieces combine to the whole. */
#include "codec/sum/checksum.h"

#include <criterion/criterion.h>

#include "codec/sum/crc64.h"
#include "config/base/err.h"

#define LEN_MAX 2000

static uint8_t bytes[LEN_MAX];

static void bytes_fill(void) {
  uint32_t state = 11;
  for (size_t i = 0; i < sizeof bytes; i++) {
    state = state * 1664525u + 1013904223u;
    bytes[i] = (uint8_t)(state >> 24);
  }
}

static void sum_of(enum checksum_kind kind, const void *data, size_t len, uint8_t *out) {
  struct checksum c;
  cr_assert_eq(checksum_begin(&c, kind), 0);
  checksum_update(&c, data, len);
  checksum_end(&c, out);
}

static void expect(enum checksum_kind kind, const char *text, const char *wanted) {
  uint8_t value[CHECKSUM_LEN_MAX], again[CHECKSUM_LEN_MAX];
  char out[CHECKSUM_TEXT_MAX + 1];
  sum_of(kind, text, strlen(text), value);
  checksum_encode(kind, value, out);
  cr_assert_str_eq(out, wanted, "%s of `%s`: %s", checksum_name(kind), text, out);
  cr_assert_eq(checksum_decode(kind, slice_str(out), again), 0);
  cr_assert_eq(memcmp(value, again, checksum_len(kind)), 0);
}

/* The values of "123456789" are the check values of the catalogue of CRC algorithms (Cook); those
 * of "hello" were made with zlib, botocore's crt and hashlib. */
Test(checksum, known_answers) {
  expect(CHECKSUM_CRC32, "123456789", "y/Q5Jg==");         /* cbf43926 */
  expect(CHECKSUM_CRC32C, "123456789", "4waSgw==");        /* e3069283 */
  expect(CHECKSUM_CRC64NVME, "123456789", "rosUhgp5mIg="); /* ae8b14860a799888 */
  expect(CHECKSUM_CRC32, "hello", "NhCmhg==");
  expect(CHECKSUM_CRC32, "", "AAAAAA==");
  expect(CHECKSUM_CRC64NVME, "", "AAAAAAAAAAA=");
  expect(CHECKSUM_SHA1, "", "2jmj7l5rSw0yVb/vlWAYkK/YBwk=");
  expect(CHECKSUM_SHA256, "", "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=");
  expect(CHECKSUM_MD5, "", "1B2M2Y8AsgTpgAmY7PhCfg==");
  expect(CHECKSUM_XXHASH64, "", "70bbN1HY6Zk=");              /* ef46db3751d8e999 */
  expect(CHECKSUM_XXHASH3, "", "LQaABTjTlMI=");               /* 2d06800538d394c2 */
  expect(CHECKSUM_XXHASH128, "", "maoG0wFHmNhgAcMkRo1Jfw=="); /* 99aa06d3014798d86001c324468d497f */
  expect(CHECKSUM_SHA1, "hello", "qvTGHdzF6KLavt4PO0gs2a6pQ00=");
  expect(CHECKSUM_SHA256, "hello", "LPJNul+wow4m6DsqxbninhsWHlwfp0JecwQzYpOLmCQ=");
}

/* NVM Express, NVM command set 1.0, figure of CRC64 test cases: 4096 bytes each. */
Test(checksum, the_cases_of_nvm_express) {
  static uint8_t block[4096];
  memset(block, 0, sizeof block);
  cr_assert_eq(crc64_nvme(0, block, sizeof block), 0x6482d367eb22b64eull);
  memset(block, 0xff, sizeof block);
  cr_assert_eq(crc64_nvme(0, block, sizeof block), 0xc0ddba7302eca3acull);
  for (size_t i = 0; i < sizeof block; i++) block[i] = (uint8_t)i;
  cr_assert_eq(crc64_nvme(0, block, sizeof block), 0x3e729f5f6750449cull);
  for (size_t i = 0; i < sizeof block; i++) block[i] = (uint8_t)(0xff - i);
  cr_assert_eq(crc64_nvme(0, block, sizeof block), 0x9a2df64b8e9e517eull);
}

Test(checksum, crc64_by_definition_at_any_length_and_address) {
  bytes_fill();
  for (size_t len = 0; len + 13 < LEN_MAX; len++) {
    const uint8_t *at = bytes + len % 13;
    uint64_t seed = len * 0x9e3779b97f4a7c15ull, sum = ~seed;
    for (size_t i = 0; i < len; i++) {
      sum ^= at[i];
      for (unsigned bit = 0; bit < 8; bit++)
        sum = sum & 1 ? sum >> 1 ^ 0x9a6c9329ac4bc9b5ull : sum >> 1;
    }
    for (unsigned kernel = 0; kernel < crc64_kernel_count(); kernel++)
      cr_assert_eq(crc64_nvme_with(kernel, seed, at, len), ~sum, "kernel %u, %zu", kernel, len);
  }
}

Test(checksum, in_any_pieces_it_is_the_same) {
  bytes_fill();
  for (int kind = 0; kind < CHECKSUM_KINDS; kind++) {
    uint8_t whole[CHECKSUM_LEN_MAX], pieces[CHECKSUM_LEN_MAX];
    sum_of((enum checksum_kind)kind, bytes, LEN_MAX, whole);
    for (size_t step = 1; step < 90; step += 7) {
      struct checksum c;
      cr_assert_eq(checksum_begin(&c, (enum checksum_kind)kind), 0);
      for (size_t at = 0; at < LEN_MAX; at += step)
        checksum_update(&c, bytes + at, MIN(step, LEN_MAX - at));
      checksum_end(&c, pieces);
      checksum_abort(&c);
      cr_assert_eq(memcmp(whole, pieces, checksum_len((enum checksum_kind)kind)), 0);
    }
  }
}

Test(checksum, crcs_of_pieces_combine) {
  bytes_fill();
  for (int kind = 0; kind < CHECKSUM_KINDS; kind++) {
    enum checksum_kind k = (enum checksum_kind)kind;
    if (!checksum_combines(k)) continue;
    uint8_t whole[8], acc[8], next[8];
    sum_of(k, bytes, LEN_MAX, whole);
    for (size_t cut = 0; cut <= LEN_MAX; cut += 97) { /* two pieces, either may be empty */
      sum_of(k, bytes, cut, acc);
      sum_of(k, bytes + cut, LEN_MAX - cut, next);
      checksum_combine(k, acc, next, LEN_MAX - cut);
      cr_assert_eq(memcmp(whole, acc, checksum_len(k)), 0, "%s cut at %zu", checksum_name(k), cut);
    }
    memset(acc, 0, sizeof acc); /* many, from nothing */
    for (size_t at = 0; at < LEN_MAX; at += 130) {
      size_t len = MIN((size_t)130, LEN_MAX - at);
      sum_of(k, bytes + at, len, next);
      checksum_combine(k, acc, next, len);
    }
    cr_assert_eq(memcmp(whole, acc, checksum_len(k)), 0, "%s", checksum_name(k));
  }
}

Test(checksum, combining_over_more_than_four_gigabytes) {
  /* 5 GiB of zero bytes behind "123456789", by shifting in steps and at once. */
  uint8_t once[8], steps[8], zeros[8], piece[8];
  static const uint8_t mebibyte[1 << 20];
  sum_of(CHECKSUM_CRC64NVME, "123456789", 9, once);
  memcpy(steps, once, 8);
  memset(zeros, 0, 8);
  sum_of(CHECKSUM_CRC64NVME, mebibyte, sizeof mebibyte, piece);
  for (unsigned i = 0; i < 5 * 1024; i++) {
    checksum_combine(CHECKSUM_CRC64NVME, steps, piece, sizeof mebibyte);
    checksum_combine(CHECKSUM_CRC64NVME, zeros, piece, sizeof mebibyte);
  }
  checksum_combine(CHECKSUM_CRC64NVME, once, zeros, 5ull << 30);
  cr_assert_eq(memcmp(once, steps, 8), 0);
}

Test(checksum, names_and_texts) {
  enum checksum_kind kind;
  for (int i = 0; i < CHECKSUM_KINDS; i++) {
    cr_assert_eq(checksum_kind_of(slice_str(checksum_name((enum checksum_kind)i)), &kind), 0);
    cr_assert_eq((int)kind, i);
  }
  cr_assert_eq(checksum_kind_of(SLICE_LIT("CRC64NVME"), &kind), 0);
  cr_assert_eq(kind, CHECKSUM_CRC64NVME);
  cr_assert_eq(checksum_kind_of(SLICE_LIT("crc"), &kind), ERR_INVALID);
  cr_assert_eq(checksum_kind_of(SLICE_LIT("md4"), &kind), ERR_INVALID);
  cr_assert_eq(checksum_kind_of((struct slice){nullptr, 0}, &kind), ERR_INVALID);
  static const char *const bad[] = {
      "",         "NhCmhg=",  "NhCmhg", "NhCm",
      "NhCmhgA=", "NhCmh!==", "====",   "NhCmhg==NhCmhg==NhCmhg==NhCmhg==NhCmhg==NhCmhg=="};
  uint8_t out[CHECKSUM_LEN_MAX];
  for (size_t i = 0; i < ARRAY_LEN(bad); i++)
    cr_assert_eq(checksum_decode(CHECKSUM_CRC32, slice_str(bad[i]), out), ERR_INVALID, "%s",
                 bad[i]);
}
