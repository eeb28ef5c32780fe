/* encode_crc.c: parity and checksums of a stripe, in two orders with one result (codec.h). */
#include "codec/codec.h"
#include "codec/coder.h"
#include "codec/plan.h"
#include "codec/stats.h"
#include "codec/sum/crc32c.h"

/* All units' blocks together: half of a second-level cache, and the other half is left to the
 * reader of the next block. */
#define ENCODE_CRC_BYTES ((size_t)256 << 10)
#define ENCODE_CRC_BLOCK_MIN ((size_t)4 << 10)

/* The bytes of data unit i that are summed. */
static size_t summed(const uint32_t *data_len, unsigned i, size_t len) {
  return data_len ? data_len[i] : len;
}

/* Below this length, summing a parity unit is faster than deriving its CRC from those of the
 * data. */
#define ENCODE_CRC_LINEAR_MIN ((size_t)1 << 10)

/* ---- parity that is an XOR ----
 *
 * The sum is linear: behind the same seeds, that of an XOR of blocks is the XOR of theirs. With
 * seeds that differ, those are carried over the length first. So a parity unit that is the XOR of
 * data units needs no pass of its own: the one of m = 1, the first of reed_sol_van, all of xor3p.
 * What was calculated is also a check on the XOR: parity that was made wrongly fails its sum. */

/* Returns the data units of which this row is the XOR. Returns 0 if it is not a plain XOR, or if
 * they are not summed to their end. */
static uint32_t linear_row(const struct codec *c, unsigned row, const uint32_t *data_len,
                           size_t len) {
  unsigned k = c->profile.k;
  const uint8_t *coefficients = c->rows + (size_t)(k + row) * k;
  uint32_t members = 0;
  if (len < ENCODE_CRC_LINEAR_MIN || !matrix_all_bits(coefficients, k)) return 0;
  for (unsigned i = 0; i < k; i++) {
    if (coefficients[i] == 0) continue;
    if (summed(data_len, i, len) != len) return 0;
    members |= UINT32_C(1) << i;
  }
  return members;
}

/* The parity units whose CRCs are derived, and a copy of all seeds, which the sums overwrite. */
struct linear {
  uint32_t members[MAP_SLOTS_MAX]; /* by parity unit */
  uint32_t seeds[MAP_SLOTS_MAX];   /* by unit */
};

static void linear_begin(struct linear *l, const struct codec *c, const uint32_t *data_len,
                         size_t len, const uint32_t *crcs) {
  unsigned k = c->profile.k, m = c->profile.m;
  for (unsigned i = 0; i < m; i++) l->members[i] = linear_row(c, i, data_len, len);
  memcpy(l->seeds, crcs, (k + m) * sizeof *crcs);
}

static void linear_end(const struct linear *l, const struct codec *c, size_t len, uint32_t *crcs) {
  unsigned k = c->profile.k, m = c->profile.m;
  for (unsigned i = 0; i < m; i++) {
    if (!l->members[i]) continue;
    uint32_t seeds = ~l->seeds[k + i], sums = 0;
    for (uint32_t left = l->members[i]; left; left &= left - 1) {
      unsigned unit = (unsigned)__builtin_ctz(left);
      seeds ^= ~l->seeds[unit];
      sums ^= ~crcs[unit];
    }
    crcs[k + i] = ~(crc32c_zeros(seeds, len) ^ sums);
  }
}

void codec_encode_crc_passes(const struct codec *c, const uint8_t *const *data,
                             uint8_t *const *parity, size_t len, const uint32_t *data_len,
                             uint32_t *crcs) {
  unsigned k = c->profile.k, m = c->profile.m;
  struct linear linear;
  linear_begin(&linear, c, data_len, len, crcs);
  codec_encode(c, data, parity, len);
  for (unsigned i = 0; i < k; i++) crcs[i] = crc32c(crcs[i], data[i], summed(data_len, i, len));
  for (unsigned i = 0; i < m; i++)
    if (!linear.members[i]) crcs[k + i] = crc32c(crcs[k + i], parity[i], len);
  linear_end(&linear, c, len, crcs);
}

void codec_encode_crc_blocks(const struct codec *c, const uint8_t *const *data,
                             uint8_t *const *parity, size_t len, const uint32_t *data_len,
                             uint32_t *crcs) {
  unsigned k = c->profile.k, m = c->profile.m;
  const uint8_t *from[MAP_SLOTS_MAX];
  uint8_t *to[MAP_SLOTS_MAX];
  struct linear linear;
  linear_begin(&linear, c, data_len, len, crcs);
  size_t block = ENCODE_CRC_BYTES / (k + m) / ENCODE_CRC_BLOCK_MIN * ENCODE_CRC_BLOCK_MIN;
  codec_count(c->encoder.is_xor ? STAT_ENCODE_XOR : STAT_ENCODE_GENERAL);
  for (size_t at = 0; at < len; at += block) {
    size_t part = MIN(block, len - at);
    for (unsigned i = 0; i < k; i++) from[i] = data[i] + at;
    for (unsigned i = 0; i < m; i++) to[i] = parity[i] + at;
    coder_run(&c->encoder, from, to, part);
    for (unsigned i = 0; i < k; i++) {
      size_t end = summed(data_len, i, len);
      if (end > at) crcs[i] = crc32c(crcs[i], from[i], MIN(part, end - at));
    }
    for (unsigned i = 0; i < m; i++)
      if (!linear.members[i]) crcs[k + i] = crc32c(crcs[k + i], to[i], part);
  }
  linear_end(&linear, c, len, crcs);
}

/* Makes parity and sums in one loop. It needs coder_can_sum, and data that is summed to its end. */
static void encode_crc_summing(const struct codec *c, const uint8_t *const *data,
                               uint8_t *const *parity, size_t len, uint32_t *crcs) {
  unsigned k = c->profile.k, m = c->profile.m;
  struct linear linear;
  linear_begin(&linear, c, nullptr, len, crcs);
  codec_count(STAT_ENCODE_GENERAL);
  struct gf_sums sums = {.out_summed = 0};
  for (unsigned i = 0; i < k; i++) sums.in[i] = ~crcs[i];
  for (unsigned i = 0; i < m; i++) {
    sums.out[i] = ~crcs[k + i];
    if (!linear.members[i]) sums.out_summed |= UINT32_C(1) << i;
  }
  gf_kernel_run(c->encoder.products, k, m, data, parity, len, &sums);
  for (unsigned i = 0; i < k; i++) crcs[i] = ~sums.in[i];
  for (unsigned i = 0; i < m; i++)
    if (!linear.members[i]) crcs[k + i] = ~sums.out[i];
  linear_end(&linear, c, len, crcs);
}

static bool all_summed(const struct codec *c, const uint32_t *data_len, size_t len) {
  for (unsigned i = 0; i < c->profile.k; i++)
    if (summed(data_len, i, len) != len) return false;
  return true;
}

/* Working block by block costs the same if a stripe fits the second-level cache, and less if it
 * does not. The table shows the CPU time that the sums add to the encoding (medians of 15, EPYC of
 * 2022, cold buffers).
 *
 *   unit          4 KiB  16 KiB  64 KiB  256 KiB  1 MiB
 *   4+2  passes    32 %    42 %    44 %     41 %   66 %
 *        blocks    29 %    47 %    41 %     39 %   45 %
 *   8+3  passes    29 %    34 %    39 %     51 %   59 %
 *        blocks    31 %    35 %    38 %     51 %   34 % */
void codec_encode_crc(const struct codec *c, const uint8_t *const *data, uint8_t *const *parity,
                      size_t len, const uint32_t *data_len, uint32_t *crcs) {
  if (coder_can_sum(&c->encoder) && all_summed(c, data_len, len)) {
    encode_crc_summing(c, data, parity, len, crcs);
    return;
  }
  codec_encode_crc_blocks(c, data, parity, len, data_len, crcs);
}
