/* loop.h: the loops of one XOR kernel. The file of each instruction set includes this once.
 *
 * That file defines XOR_TARGET (the function attribute of its instruction set, which may be empty),
 * the vector type xor_vec, and vec_load, vec_xor, vec_store (any address) and vec_stream (aligned,
 * past the caches).
 *
 *   head up to an aligned dst | four vectors at a time | single vectors | words and bytes
 *
 * For two to eight sources their number is a constant in the loop, so that their addresses stay in
 * registers. More sources take the same single pass, with the addresses from memory. */
#ifndef KOFN_CODEC_XOR_LOOP_H
#define KOFN_CODEC_XOR_LOOP_H

#include "codec/xor/kernel.h"

#define XOR_INLINE XOR_TARGET static inline __attribute__((always_inline))
/* Eight are up to 1.25 times as fast with many sources in the caches, but a tenth slower from
 * memory. */
#define XOR_STEP_VECTORS 4
#define XOR_CONSTANT_SOURCES_MAX 8

/* The bytes [from, to): heads and tails. */
XOR_INLINE void xor_rest(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t from,
                         size_t to) {
  size_t at = from;
  for (; at + sizeof(uint64_t) <= to; at += sizeof(uint64_t)) {
    uint64_t sum, next;
    memcpy(&sum, src[0] + at, sizeof sum);
    for (unsigned i = 1; i < n; i++) {
      memcpy(&next, src[i] + at, sizeof next);
      sum ^= next;
    }
    memcpy(dst + at, &sum, sizeof sum);
  }
  for (; at < to; at++) {
    uint8_t sum = src[0][at];
    for (unsigned i = 1; i < n; i++) sum ^= src[i][at];
    dst[at] = sum;
  }
}

XOR_INLINE void xor_put(uint8_t *dst, xor_vec v, bool stream) {
  if (stream) {
    vec_stream(dst, v);
  } else {
    vec_store(dst, v);
  }
}

/* `vectors` of every source from byte `at` on. */
XOR_INLINE void xor_step(uint8_t *dst, const uint8_t *const *s, unsigned n, size_t at,
                         const unsigned vectors, const bool stream) {
  xor_vec v[XOR_STEP_VECTORS];
#pragma GCC unroll 8
  for (unsigned j = 0; j < vectors; j++) v[j] = vec_load(s[0] + at + j * sizeof(xor_vec));
#pragma GCC unroll 8
  for (unsigned i = 1; i < n; i++) {
#pragma GCC unroll 8
    for (unsigned j = 0; j < vectors; j++)
      v[j] = vec_xor(v[j], vec_load(s[i] + at + j * sizeof(xor_vec)));
  }
#pragma GCC unroll 8
  for (unsigned j = 0; j < vectors; j++) xor_put(dst + at + j * sizeof(xor_vec), v[j], stream);
}

XOR_INLINE void xor_pass_of(uint8_t *dst, const uint8_t *const *s, unsigned n, size_t len,
                            const bool stream) {
  size_t at = (size_t)(-(uintptr_t)dst & (sizeof(xor_vec) - 1));
  if (at > 0 || len < sizeof(xor_vec)) {
    at = MIN(at, len);
    xor_rest(dst, s, n, 0, at);
  }
  const size_t step = XOR_STEP_VECTORS * sizeof(xor_vec);
  for (; at + step <= len; at += step) xor_step(dst, s, n, at, XOR_STEP_VECTORS, stream);
  for (; at + sizeof(xor_vec) <= len; at += sizeof(xor_vec)) xor_step(dst, s, n, at, 1, stream);
  xor_rest(dst, s, n, at, len);
}

/* With a constant n. */
XOR_INLINE void xor_pass_few(uint8_t *dst, const uint8_t *const *src, const unsigned n, size_t len,
                             const bool stream) {
  const uint8_t *s[XOR_CONSTANT_SOURCES_MAX];
#pragma GCC unroll 8
  for (unsigned i = 0; i < n; i++) s[i] = src[i];
  xor_pass_of(dst, s, n, len, stream);
}

XOR_INLINE void xor_pass(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len,
                         const bool stream) {
  switch (n) {
    case 2:
      xor_pass_few(dst, src, 2, len, stream);
      break;
    case 3:
      xor_pass_few(dst, src, 3, len, stream);
      break;
    case 4:
      xor_pass_few(dst, src, 4, len, stream);
      break;
    case 5:
      xor_pass_few(dst, src, 5, len, stream);
      break;
    case 6:
      xor_pass_few(dst, src, 6, len, stream);
      break;
    case 7:
      xor_pass_few(dst, src, 7, len, stream);
      break;
    case 8:
      xor_pass_few(dst, src, 8, len, stream);
      break;
    default:
      xor_pass_of(dst, src, n, len, stream);
      break;
  }
}

XOR_INLINE void xor_pass_cached(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len) {
  xor_pass(dst, src, n, len, false);
}

/* Stores past the caches. If the CPU does not order such stores, the caller must add a fence before
 * it returns. */
XOR_INLINE void xor_pass_stream(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len) {
  xor_pass(dst, src, n, len, true);
}

#endif
