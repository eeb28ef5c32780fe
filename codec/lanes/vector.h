/* vector.h: vectors with one word of each stream, and how the kernels load blocks into them. */
#ifndef KOFN_CODEC_LANES_VECTOR_H
#define KOFN_CODEC_LANES_VECTOR_H

#include "codec/lanes/kernel.h"

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "words are loaded as they stand");

typedef uint32_t lane_x1;
typedef uint32_t lane_x4 __attribute__((vector_size(16)));
typedef uint32_t lane_x8 __attribute__((vector_size(32)));
typedef uint32_t lane_x16 __attribute__((vector_size(64)));
typedef uint32_t lane_x4_unaligned __attribute__((vector_size(16), aligned(1), may_alias));

/* These hide a value from the optimiser. */
#define LANE_PIN_NOT(v) (void)(v)
#define LANE_PIN_WORD(v) __asm__("" : "+r"(v))
#if defined(__x86_64__)
#define LANE_PIN_VECTOR(v) __asm__("" : "+v"(v))
#elif defined(__aarch64__)
#define LANE_PIN_VECTOR(v) __asm__("" : "+w"(v))
#else
#define LANE_PIN_VECTOR LANE_PIN_NOT
#endif

/* ---- loading: x[w] gets word w of every stream's block ---- */

/* A row holds four words of every fourth stream. */
#define LANE_ROW_4(data, at) (*(const lane_x4_unaligned *)((data)[0] + (at)))
#define LANE_ROW_8(data, at) \
  __builtin_shufflevector(LANE_ROW_4(data, at), LANE_ROW_4((data) + 4, at), 0, 1, 2, 3, 4, 5, 6, 7)
#define LANE_ROW_16(data, at)                                                                    \
  __builtin_shufflevector(LANE_ROW_8(data, at), LANE_ROW_8((data) + 8, at), 0, 1, 2, 3, 4, 5, 6, \
                          7, 8, 9, 10, 11, 12, 13, 14, 15)

/* These shuffles stay within 128 bits, where each is one instruction. */
#define LANE_WORDS(n, i) (i), (n) + (i), (i) + 1, (n) + (i) + 1
#define LANE_PAIRS(n, i) (i), (i) + 1, (n) + (i), (n) + (i) + 1
#define LANE_ZIP_4(by, p, q, i) __builtin_shufflevector(p, q, by(4, i))
#define LANE_ZIP_8(by, p, q, i) __builtin_shufflevector(p, q, by(8, i), by(8, (i) + 4))
#define LANE_ZIP_16(by, p, q, i) \
  __builtin_shufflevector(p, q, by(16, i), by(16, (i) + 4), by(16, (i) + 8), by(16, (i) + 12))

#define LANE_TRANSPOSE(n, x, data, at)                                                            \
  _Pragma("GCC unroll 4") for (size_t w = 0; w < 16; w += 4) {                                    \
    lane_x##n r0 = LANE_ROW_##n(data, (at) + 4 * w), r1 = LANE_ROW_##n((data) + 1, (at) + 4 * w); \
    lane_x##n r2 = LANE_ROW_##n((data) + 2, (at) + 4 * w),                                        \
              r3 = LANE_ROW_##n((data) + 3, (at) + 4 * w);                                        \
    lane_x##n low01 = LANE_ZIP_##n(LANE_WORDS, r0, r1, 0),                                        \
              low23 = LANE_ZIP_##n(LANE_WORDS, r2, r3, 0);                                        \
    lane_x##n top01 = LANE_ZIP_##n(LANE_WORDS, r0, r1, 2),                                        \
              top23 = LANE_ZIP_##n(LANE_WORDS, r2, r3, 2);                                        \
    (x)[w] = LANE_ZIP_##n(LANE_PAIRS, low01, low23, 0);                                           \
    (x)[w + 1] = LANE_ZIP_##n(LANE_PAIRS, low01, low23, 2);                                       \
    (x)[w + 2] = LANE_ZIP_##n(LANE_PAIRS, top01, top23, 0);                                       \
    (x)[w + 3] = LANE_ZIP_##n(LANE_PAIRS, top01, top23, 2);                                       \
  }
#define LANE_LOAD_1(x, data, at) memcpy(x, (data)[0] + (at), LANE_BLOCK_BYTES)
#define LANE_LOAD_4(x, data, at) LANE_TRANSPOSE(4, x, data, at)
#define LANE_LOAD_8(x, data, at) LANE_TRANSPOSE(8, x, data, at)
#define LANE_LOAD_16(x, data, at) LANE_TRANSPOSE(16, x, data, at)

#endif
