/* md5_steps.h: the 64 steps of MD5, written once for words and for vectors of words.
 *
 * MD5_KERNEL(name, lanes, groups, pin) defines a kernel of lanes * groups streams. `lanes` is 1, 4,
 * 8 or 16. With two groups, the steps of one fill the cycles in which the other waits for a result.
 * The compiler splits vectors that the target lacks, so every shape runs on every machine.
 *
 * `pin` hides a value from the optimiser, which would otherwise reorder the sums of a step and
 * lengthen the chain of operations that wait for each other. */
#ifndef KOFN_CODEC_LANES_MD5_STEPS_H
#define KOFN_CODEC_LANES_MD5_STEPS_H

#include "codec/lanes/vector.h"

/* Entry i is the integer part of 2^32 * |sin(i + 1)|. */
static const uint32_t md5_sines[64] = {
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391};

/* A round's function is the sum of an early part and a late one. Only the late part needs b, which
 * the step before has just computed. */
#define MD5_F_EARLY(c, d) 0
#define MD5_F_LATE(b, c, d) ((((c) ^ (d)) & (b)) ^ (d))
#define MD5_F_WORD(i) (i)
#define MD5_G_EARLY(c, d) ((c) & ~(d))
#define MD5_G_LATE(b, c, d) ((b) & (d))
#define MD5_G_WORD(i) ((5 * (i) + 1) % 16)
#define MD5_H_EARLY(c, d) 0
#define MD5_H_LATE(b, c, d) ((c) ^ (d) ^ (b))
#define MD5_H_WORD(i) ((3 * (i) + 5) % 16)
#define MD5_I_EARLY(c, d) 0
#define MD5_I_LATE(b, c, d) ((~(d) | (b)) ^ (c))
#define MD5_I_WORD(i) (7 * (i) % 16)

#define MD5_EACH_1(what, ...) what(0, __VA_ARGS__)
#define MD5_EACH_2(what, ...) \
  what(0, __VA_ARGS__);       \
  what(1, __VA_ARGS__)

#define MD5_STEP(g, pin, f, a, b, c, d, i, bits)                \
  a##g += x##g[f##_WORD(i)] + sines[i] + f##_EARLY(c##g, d##g); \
  pin(a##g);                                                    \
  a##g += f##_LATE(b##g, c##g, d##g);                           \
  a##g = b##g + (a##g << (bits) | a##g >> (32 - (bits)))

#define MD5_FOUR_STEPS(i, each, pin, f, bits0, bits1, bits2, bits3) \
  each(MD5_STEP, pin, f, a, b, c, d, i, bits0);                     \
  each(MD5_STEP, pin, f, d, a, b, c, (i) + 1, bits1);               \
  each(MD5_STEP, pin, f, c, d, a, b, (i) + 2, bits2);               \
  each(MD5_STEP, pin, f, b, c, d, a, (i) + 3, bits3)

#define MD5_ROUND(i, ...)               \
  MD5_FOUR_STEPS(i, __VA_ARGS__);       \
  MD5_FOUR_STEPS((i) + 4, __VA_ARGS__); \
  MD5_FOUR_STEPS((i) + 8, __VA_ARGS__); \
  MD5_FOUR_STEPS((i) + 12, __VA_ARGS__)

#define MD5_BLOCK_BEGIN(g, n)                                                                 \
  lane_x##n x##g[16], a##g = sum[0][g], b##g = sum[1][g], c##g = sum[2][g], d##g = sum[3][g]; \
  LANE_LOAD_##n(x##g, streams->data + (size_t)(g) * (n), at)

#define MD5_BLOCK_END(g, n) \
  sum[0][g] += a##g, sum[1][g] += b##g, sum[2][g] += c##g, sum[3][g] += d##g

/* `sines` is pinned because loading a constant into all lanes is cheaper than building it there. */
#define MD5_KERNEL(name, lanes, groups, pin)                                           \
  static void name(struct lane_streams *streams, size_t blocks) {                      \
    lane_x##lanes sum[4][groups];                                                      \
    const uint32_t *sines = md5_sines;                                                 \
    for (unsigned w = 0; w < 4; w++) memcpy(sum[w], streams->state[w], sizeof sum[w]); \
    for (size_t at = 0; at < blocks * LANE_BLOCK_BYTES; at += LANE_BLOCK_BYTES) {      \
      LANE_PIN_WORD(sines);                                                            \
      MD5_EACH_##groups(MD5_BLOCK_BEGIN, lanes);                                       \
      MD5_ROUND(0, MD5_EACH_##groups, pin, MD5_F, 7, 12, 17, 22);                      \
      MD5_ROUND(16, MD5_EACH_##groups, pin, MD5_G, 5, 9, 14, 20);                      \
      MD5_ROUND(32, MD5_EACH_##groups, pin, MD5_H, 4, 11, 16, 23);                     \
      MD5_ROUND(48, MD5_EACH_##groups, pin, MD5_I, 6, 10, 15, 21);                     \
      MD5_EACH_##groups(MD5_BLOCK_END, lanes);                                         \
    }                                                                                  \
    for (unsigned w = 0; w < 4; w++) memcpy(streams->state[w], sum[w], sizeof sum[w]); \
  }

#endif
