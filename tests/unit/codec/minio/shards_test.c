/* shards_test.c: the hash and the erasure code of MinIO's shards. */
#include <criterion/criterion.h>
#include <isa-l/erasure_code.h>

#include "codec/minio/erasure.h"
#include "codec/minio/highway.h"
#include "config/base/hex.h"

Test(highway, both_forms_give_the_known_hash) {
  uint8_t bytes[200] = "abc", fast[HIGHWAY_LEN], portable[HIGHWAY_LEN];
  char text[2 * HIGHWAY_LEN + 1];
  highway_hash(slice_of(bytes, 3), fast);
  hex_encode(fast, sizeof fast, text);
  cr_assert_str_eq(text, "5a26e667b2ceff3c7a5ed30a9258ed2d5a996f328cff13c9f3f7a040676034f5");
  for (size_t len = 0; len < sizeof bytes; bytes[len++] = fast[0]) {
    highway_hash(slice_of(bytes, len), fast);
    highway_hash_portable(slice_of(bytes, len), portable);
    cr_assert_arr_eq(fast, portable, sizeof fast);
  }
}

Test(erasure, any_four_of_six_shards_give_the_data) {
  static const uint8_t parity[2][4] = {{27, 28, 18, 20}, {28, 27, 20, 18}};
  uint8_t whole[6][101] = {{0}};
  for (unsigned i = 0; i < 4; i++)
    for (unsigned at = 0; at < sizeof *whole; at++) {
      whole[i][at] = (uint8_t)(at * (at + 7 * i) + i);
      for (unsigned p = 0; p < 2; p++) whole[4 + p][at] ^= gf_mul(parity[p][i], whole[i][at]);
    }
  for (uint32_t present = 0; present < 64; present++) {
    uint8_t left[6][sizeof *whole] = {{0}}, *shards[6];
    if (__builtin_popcount(present) != 4) continue;
    for (unsigned i = 0; i < 6; i++)
      shards[i] = memcpy(left[i], whole[i], present >> i & 1 ? sizeof *whole : 0);
    minio_erasure_rebuild(4, present, shards, sizeof *whole);
    cr_assert_arr_eq(left, whole, 4 * sizeof *whole);
  }
}

Test(erasure, names_wrong_shards_only_if_more_than_k_others_agree) {
  static uint8_t whole[6][5000];
  uint8_t *shards[6];
  for (uint8_t i = 0; i < 6; i++) {
    shards[i] = whole[i];
    for (unsigned at = 0; at < sizeof *whole; at++)
      whole[i][at] =
          (uint8_t)(at ^ gf_mul(i, (uint8_t)(at * 7)) ^ gf_mul(gf_mul(i, i), (uint8_t)(at / 3)));
  }
  cr_assert(minio_erasure_agree(3, 0x3f, shards, sizeof *whole));
  cr_assert(minio_erasure_shows_order(3, 0x17) && minio_erasure_shows_order(3, 0x1f));
  cr_assert(!minio_erasure_shows_order(3, 0x0f) && !minio_erasure_shows_order(3, 0x07));
  whole[1][4999]++;
  cr_assert(!minio_erasure_agree(3, 0x0f, shards, sizeof *whole));
  cr_assert_eq(minio_erasure_outliers(3, 0x0f, shards, sizeof *whole), 0);
  cr_assert_eq(minio_erasure_outliers(3, 0x1f, shards, sizeof *whole), 0x02);
  whole[5][0]++;
  cr_assert_eq(minio_erasure_outliers(3, 0x3f, shards, sizeof *whole), 0x22);
  cr_assert_eq(minio_erasure_outliers(3, 0x2f, shards, sizeof *whole), 0);
}
