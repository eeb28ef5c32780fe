/* sha256_steps.h: the 64 rounds of SHA-256, written once for vectors of words.
 *
 * SHA256_KERNEL(name, words, form) defines a kernel whose vectors have 4 or 8 words. The compiler
 * splits vectors that the target lacks, so every shape runs on every machine. There are two forms:
 *
 * - SHA256_SINGLE has a stream in each word. SSE2 and AVX2 need three instructions to rotate it.
 * - SHA256_DOUBLE has each stream in both halves of 64 bits, so one shift rotates the lower half.
 *   It takes half as many streams, and less time. */
#ifndef KOFN_CODEC_LANES_SHA256_STEPS_H
#define KOFN_CODEC_LANES_SHA256_STEPS_H

#include "codec/lanes/vector.h"

typedef uint64_t lane_pairs_x8 __attribute__((vector_size(32)));
typedef uint8_t lane_bytes_x8 __attribute__((vector_size(32)));

/* Entry i is the first 32 bits of the fraction of the cube root of the i-th prime. */
static const uint32_t sha256_roots[64] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2};

/* SSE2 cannot shuffle bytes. */
#define SHA256_SWAP_4(x) ((x) << 24 | ((x) & 0xff00) << 8 | ((x) >> 8 & 0xff00) | (x) >> 24)
#define SHA256_SWAPPED(i) (i) + 3, (i) + 2, (i) + 1, (i), (i) + 7, (i) + 6, (i) + 5, (i) + 4
#define SHA256_SWAP_8(x)                                                                       \
  ((lane_x8)__builtin_shufflevector((lane_bytes_x8)(x), (lane_bytes_x8)(x), SHA256_SWAPPED(0), \
                                    SHA256_SWAPPED(8), SHA256_SWAPPED(16), SHA256_SWAPPED(24)))

/* COPIES is the number of words that a stream has in a vector, and SPREAD fills them all from the
 * first. ROTATE needs them all, and gets only the first right. */
#define SHA256_SINGLE_COPIES 1
#define SHA256_SINGLE_SPREAD(x) (x)
#define SHA256_SINGLE_ROTATE(x, bits) ((x) >> (bits) | (x) << (32 - (bits)))
#define SHA256_DOUBLE_COPIES 2
#define SHA256_DOUBLE_SPREAD(x) __builtin_shufflevector(x, x, 0, 0, 2, 2, 4, 4, 6, 6)
#define SHA256_DOUBLE_ROTATE(x, bits) ((lane_x8)((lane_pairs_x8)(x) >> (bits)))

#define SHA256_SUM(form, x, p, q, r) \
  (form##_ROTATE(x, p) ^ form##_ROTATE(x, q) ^ form##_ROTATE(x, r))
#define SHA256_SIGMA(form, x, p, q, r) (form##_ROTATE(x, p) ^ form##_ROTATE(x, q) ^ (x) >> (r))

/* Replaces word i of the message schedule with the one that is 16 rounds later. */
#define SHA256_SCHEDULE(form, i)                                                \
  x[i] += x[((i) + 9) % 16] + SHA256_SIGMA(form, x[((i) + 1) % 16], 7, 18, 3) + \
          SHA256_SIGMA(form, x[((i) + 14) % 16], 17, 19, 10);                   \
  x[i] = form##_SPREAD(x[i])
#define SHA256_NO_SCHEDULE(form, i) (void)0

/* The working variables stay in their places in v, and their names move with each round. */
#define SHA256_V(i, name) v[((name) - 'a' + 16 - (i)) % 8]
#define SHA256_ROUND(form, i, a, b, c, d, e, f, g, h)                          \
  (h) += x[i] + roots[i];                                                      \
  (h) += ((((f) ^ (g)) & (e)) ^ (g)) + SHA256_SUM(form, e, 6, 11, 25);         \
  (d) += (h);                                                                  \
  (d) = form##_SPREAD(d);                                                      \
  (h) += ((((a) ^ (b)) & ((b) ^ (c))) ^ (b)) + SHA256_SUM(form, a, 2, 13, 22); \
  (h) = form##_SPREAD(h)

#define SHA256_16_ROUNDS(form, schedule)                                                          \
  _Pragma("GCC unroll 16") for (unsigned i = 0; i < 16; i++) {                                    \
    SHA256_ROUND(form, i, SHA256_V(i, 'a'), SHA256_V(i, 'b'), SHA256_V(i, 'c'), SHA256_V(i, 'd'), \
                 SHA256_V(i, 'e'), SHA256_V(i, 'f'), SHA256_V(i, 'g'), SHA256_V(i, 'h'));         \
    schedule(form, i);                                                                            \
  }

#define SHA256_KERNEL(name, words, form)                                                           \
  static void name(struct lane_streams *streams, size_t blocks) {                                  \
    const uint8_t *data[words];                                                                    \
    lane_x##words sum[8] = {0};                                                                    \
    _Pragma("GCC unroll 8") for (unsigned s = 0; s < (words); s++) data[s] =                       \
        streams->data[s / form##_COPIES];                                                          \
    for (unsigned s = 0; s < (words); s++)                                                         \
      for (unsigned w = 0; w < 8; w++) sum[w][s] = streams->state[w][s / form##_COPIES];           \
    for (size_t at = 0; at < blocks * LANE_BLOCK_BYTES; at += LANE_BLOCK_BYTES) {                  \
      lane_x##words x[16], v[8];                                                                   \
      const uint32_t *roots = sha256_roots;                                                        \
      LANE_LOAD_##words(x, data, at);                                                              \
      _Pragma("GCC unroll 16") for (unsigned w = 0; w < 16; w++) x[w] = SHA256_SWAP_##words(x[w]); \
      _Pragma("GCC unroll 8") for (unsigned w = 0; w < 8; w++) v[w] = sum[w];                      \
      LANE_PIN_WORD(roots);                                                                        \
      _Pragma("GCC unroll 1") for (unsigned pass = 0; pass < 3; pass++, roots += 16) {             \
        SHA256_16_ROUNDS(form, SHA256_SCHEDULE);                                                   \
      }                                                                                            \
      SHA256_16_ROUNDS(form, SHA256_NO_SCHEDULE);                                                  \
      _Pragma("GCC unroll 8") for (unsigned w = 0; w < 8; w++) sum[w] += v[w];                     \
    }                                                                                              \
    for (unsigned s = 0; s < (words); s += form##_COPIES)                                          \
      for (unsigned w = 0; w < 8; w++) streams->state[w][s / form##_COPIES] = sum[w][s];           \
  }

#endif
