/* compress_test.c: the format of compressed blobs. */
#include "codec/compress.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "codec/sum/crc32c.h"
#include "config/base/err.h"

#define BLOCK COMPRESS_BLOCK_BYTES

static uint8_t plain[4 * BLOCK], room[BLOCK];
static struct compressor c;

/* The third block is noise, and the others are text. */
static void fill(void) {
  uint32_t x = 1;
  for (size_t i = 0; i < sizeof plain; i++) {
    x = x * 1664525u + 1013904223u;
    plain[i] = (uint8_t)(i / BLOCK == 2 ? x >> 24 : 'a' + (x >> 29));
  }
  c = compressor_empty();
}

static void release(void) {
  compressor_free(&c);
}

TestSuite(compress, .init = fill, .fini = release);

static struct slice encode(size_t size, size_t step) {
  compressor_free(&c);
  c = compressor_empty();
  for (size_t at = 0; at < size; at += step)
    cr_assert_eq(compressor_add(&c, slice_of(plain + at, MIN(step, size - at)), false), 0);
  cr_assert_eq(compressor_add(&c, (struct slice){}, true), 0);
  cr_assert(c.size == size && c.len == c.out.len && compress_len_is_valid(size, c.len));
  return slice_of(c.out.data, c.out.len);
}

/* Whatever comes out must be right. Returns the error, or 1 if the blob ends too early. */
static int decode(struct decompressor *d, struct slice blob, size_t step) {
  int err = 0;
  for (size_t at = d->offset; err == 0 && at < blob.len && d->at < d->end; at += step) {
    struct slice rest = slice_of(blob.data + at, MIN(step, blob.len - at)), got;
    while (rest.len && d->at < d->end && (err = decompressor_take(d, &rest, room, &got)) == 0)
      cr_assert(!got.len || memcmp(got.data, plain + d->at - got.len, got.len) == 0);
  }
  decompressor_free(d);
  return err ?: d->at < d->end;
}

Test(compress, any_pieces_give_the_same_blob_and_the_same_bytes) {
  static const size_t sizes[] = {1, 5000, BLOCK - 1, BLOCK, BLOCK + 1, 3 * BLOCK, 4 * BLOCK - 7};
  static const size_t steps[] = {3, 4099, BLOCK, sizeof plain};
  for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
    const size_t size = sizes[i];
    struct slice blob = encode(size, size);
    const uint32_t crc = crc32c(0, blob.data, blob.len);
    for (size_t j = 0; j < ARRAY_LEN(steps); j++) {
      blob = encode(size, steps[j]);
      cr_assert_eq(crc32c(0, blob.data, blob.len), crc);
      cr_assert_eq(decode(&(struct decompressor){size, size / 2, size}, blob, steps[j]), 0);
      struct decompressor d = {COMPRESS_SIZE_UNKNOWN, 0, COMPRESS_SIZE_UNKNOWN};
      cr_assert_eq(decode(&d, blob, steps[j]), 0);
      cr_assert(d.size == size && d.offset + compress_index_len(size) == blob.len);
    }
  }
}

Test(compress, the_index_leads_to_each_block_and_to_no_other) {
  const struct slice blob = encode(sizeof plain, BLOCK);
  const uint8_t *index = blob.data + blob.len - compress_index_len(sizeof plain);
  for (uint64_t block = 0; block < 4; block++) {
    for (uint64_t entry = 0; entry < 4; entry++) {
      struct decompressor d = {sizeof plain, block * BLOCK + 5, block * BLOCK + 9, block,
                               load_be64(index + entry * COMPRESS_ENTRY_BYTES)};
      cr_assert_eq(decode(&d, blob, blob.len), block == entry ? 0 : ERR_CORRUPT);
    }
  }
}

Test(compress, a_changed_byte_never_gives_wrong_bytes) {
  const size_t size = 2 * BLOCK + 3000;
  const struct slice blob = encode(size, size);
  unsigned refused = 0, tried = 0;
  for (size_t at = 0; at < blob.len - compress_index_len(size); at += at < 32 ? 1 : 997) {
    c.out.data[at] ^= (uint8_t)(1 << at % 8);
    refused += decode(&(struct decompressor){size, 0, size}, blob, 50'000) != 0;
    c.out.data[at] ^= (uint8_t)(1 << at % 8);
    tried++;
  }
  cr_assert_geq(refused, tried - 2); /* zstd's header has bits that mean nothing here. */
}

Test(compress, a_sample_tells_noise_from_text) {
  cr_assert(compress_is_promising(slice_of(plain, BLOCK)));
  cr_assert_not(compress_is_promising(slice_of(plain + 2 * BLOCK, BLOCK)));
}

/* Drives hold such blobs, so every later release must read this one. */
Test(compress, a_stored_blob_stays_readable) {
  static const uint8_t blob[] = {
      0x00, 0x00, 0x00, 0x18, 0xa2, 0x3f, 0xeb, 0xfb, 0x28, 0xb5, 0x2f, 0xfd, 0xa0, 0x00, 0x00,
      0x02, 0x00, 0x65, 0x00, 0x00, 0x20, 0x6b, 0x6f, 0x66, 0x6e, 0x01, 0x00, 0xf9, 0xff, 0xe7,
      0x8e, 0x08, 0x80, 0x00, 0x00, 0x03, 0x11, 0xf9, 0xef, 0x0e, 0x6b, 0x6f, 0x66, 0x00, 0x00,
      0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x20};
  for (size_t i = 0; i < BLOCK + 3; i++) plain[i] = (uint8_t)"kofn"[i % 4];
  struct decompressor d = {BLOCK + 3, 0, BLOCK + 3};
  cr_assert_eq(decode(&d, slice_of(blob, sizeof blob), sizeof blob), 0);
}
