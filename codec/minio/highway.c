/* highway.c: see highway.h. */
#include "codec/minio/highway.h"

#ifdef __x86_64__
#include <immintrin.h>
#endif

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "lanes are loaded with memcpy");

#define PACKET_LEN 32
#define FINAL_ROUNDS 10
#define ZIPPER 3, 12, 2, 5, 14, 1, 15, 0, 11, 4, 10, 13, 9, 6, 8, 7

typedef uint64_t u64x2 __attribute__((vector_size(16)));
typedef uint32_t u32x4 __attribute__((vector_size(16)));
typedef uint8_t u8x16 __attribute__((vector_size(16)));

struct state {
  u64x2 v0[2], v1[2], mul0[2], mul1[2];
};
typedef void absorb_fn(struct state *s, const uint8_t *packets, size_t count);

static u64x2 zipper(u64x2 v) {
  return (u64x2)__builtin_shufflevector((u8x16)v, (u8x16)v, ZIPPER);
}

static u64x2 halves_swapped(u64x2 v) {
  return v << 32 | v >> 32;
}

static void absorb_portable(struct state *s, const uint8_t *packets, size_t count) {
  for (size_t at = 0; at < 2 * count; at++) {
    const size_t i = at % 2;
    u64x2 lanes;
    memcpy(&lanes, packets + at * sizeof lanes, sizeof lanes);
    s->v1[i] += s->mul0[i] + lanes;
    s->mul0[i] ^= (s->v1[i] & UINT32_MAX) * (s->v0[i] >> 32);
    s->v0[i] += s->mul1[i];
    s->mul1[i] ^= (s->v0[i] & UINT32_MAX) * (s->v1[i] >> 32);
    s->v0[i] += zipper(s->v1[i]);
    s->v1[i] += zipper(s->v0[i]);
  }
}

#ifdef __x86_64__
__attribute__((target("avx2"))) static void absorb_avx2(struct state *s, const uint8_t *packets,
                                                        size_t count) {
  const __m256i order = _mm256_setr_epi8(ZIPPER, ZIPPER);
  __m256i v0 = _mm256_loadu_si256((void *)s->v0), mul0 = _mm256_loadu_si256((void *)s->mul0);
  __m256i v1 = _mm256_loadu_si256((void *)s->v1), mul1 = _mm256_loadu_si256((void *)s->mul1);
  for (; count > 0; count--, packets += PACKET_LEN) {
    v1 = _mm256_add_epi64(v1, _mm256_add_epi64(mul0, _mm256_loadu_si256((const void *)packets)));
    mul0 ^= _mm256_mul_epu32(v1, _mm256_srli_epi64(v0, 32));
    v0 = _mm256_add_epi64(v0, mul1);
    mul1 ^= _mm256_mul_epu32(v0, _mm256_srli_epi64(v1, 32));
    v0 = _mm256_add_epi64(v0, _mm256_shuffle_epi8(v1, order));
    v1 = _mm256_add_epi64(v1, _mm256_shuffle_epi8(v0, order));
  }
  _mm256_storeu_si256((void *)s->v0, v0);
  _mm256_storeu_si256((void *)s->v1, v1);
  _mm256_storeu_si256((void *)s->mul0, mul0);
  _mm256_storeu_si256((void *)s->mul1, mul1);
}
#endif

static void absorb_tail(struct state *s, absorb_fn *absorb, const uint8_t *tail, uint32_t len) {
  const uint32_t odd = len % 4, whole = len - odd;
  uint8_t packet[PACKET_LEN] = {0};
  for (unsigned i = 0; i < 2; i++) {
    s->v0[i] += (uint64_t)len << 32 | len;
    s->v1[i] = (u64x2)((u32x4)s->v1[i] << len | (u32x4)s->v1[i] >> (32 - len));
  }
  memcpy(packet, tail, whole);
  if (len >= 16)
    memcpy(packet + 28, tail + len - 4, 4);
  else if (odd)
    memcpy(packet + 16, (uint8_t[]){tail[whole], tail[whole + odd / 2], tail[len - 1]}, 3);
  absorb(s, packet, 1);
}

static void hash_with(absorb_fn *absorb, struct slice bytes, uint8_t out[HIGHWAY_LEN]) {
  static const u64x2 key[2] = {{0xcd8a238efa34e74b, 0x528596bbe6833e26},
                               {0x14449fa35d930f04, 0xa036de22139de097}};
  struct state s = {
      .mul0 = {{0xdbe6d5d5fe4cce2f, 0xa4093822299f31d0}, {0x13198a2e03707344, 0x243f6a8885a308d3}},
      .mul1 = {{0x3bd39e10cb0ef593, 0xc0acf169b5f18a8c}, {0xbe5466cf34e90c6c, 0x452821e638d01377}}};
  const uint32_t tail_len = bytes.len % PACKET_LEN;
  for (unsigned i = 0; i < 2; i++) {
    s.v0[i] = s.mul0[i] ^ key[i];
    s.v1[i] = s.mul1[i] ^ halves_swapped(key[i]);
  }
  absorb(&s, bytes.data, bytes.len / PACKET_LEN);
  if (tail_len) absorb_tail(&s, absorb, bytes.data + bytes.len - tail_len, tail_len);
  for (unsigned round = 0; round < FINAL_ROUNDS; round++) {
    const u64x2 packet[2] = {halves_swapped(s.v0[1]), halves_swapped(s.v0[0])};
    absorb(&s, (const uint8_t *)packet, 1);
  }
  /* Each half of the state is reduced modulo x^128 + x^2 + x. */
  for (unsigned i = 0; i < 2; i++) {
    const u64x2 high = (s.v1[i] + s.mul1[i]) & (u64x2){UINT64_MAX, UINT64_MAX >> 2};
    const u64x2 carry = {0, high[0] >> 63 ^ high[0] >> 62};
    const u64x2 sum = (s.v0[i] + s.mul0[i]) ^ high << 1 ^ high << 2 ^ carry;
    memcpy(out + i * sizeof sum, &sum, sizeof sum);
  }
}

void highway_hash_portable(struct slice bytes, uint8_t out[HIGHWAY_LEN]) {
  hash_with(absorb_portable, bytes, out);
}

void highway_hash(struct slice bytes, uint8_t out[HIGHWAY_LEN]) {
  absorb_fn *absorb = absorb_portable;
#ifdef __x86_64__
  if (__builtin_cpu_supports("avx2")) absorb = absorb_avx2;
#endif
  hash_with(absorb, bytes, out);
}
