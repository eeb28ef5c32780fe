/* codec.h: the erasure codes and their decode plans.
 *
 * A codec is immutable after codec_new, and any number of threads may use it at once. Nothing here
 * does I/O. codec_check allows each technique only where it is proven:
 *
 *   reed_sol_van  ISA-L's gf_gen_rs_matrix; m <= 3 up to k = 32, and m = 4 up to k = 21
 *   cauchy        ISA-L's gf_gen_cauchy1_matrix; k+m <= 32
 *   xor           m = 1
 *   xor3p         m = k, a multiple of 3 up to 15
 *   none          m = 0
 *
 * With k = 1, reed_sol_van and cauchy replicate. All techniques but xor3p are MDS, so any k chunks
 * decode. xor3p survives any two losses and many of three, so callers ask codec_decodable instead
 * of counting.
 *
 * Sources: ISA-L erasure_code.h, raid.h; Plank & Xu 2006 for Cauchy; Plank & Ding 2003 for why an
 * extended Vandermonde matrix is not always MDS. */
#ifndef KOFN_CODEC_CODEC_H
#define KOFN_CODEC_CODEC_H

#include "config/cluster_map.h"

struct codec;
struct codec_plan;

/* Checks that a profile is proven. Returns ERR_INVALID with a message for the operator in `why`. */
_must_check_ int codec_check(const struct profile *p, char *why, size_t why_cap);

/* Makes a codec for a profile that passes codec_check. The caller frees it with codec_free. */
_must_check_ int codec_new(const struct profile *p, struct codec **ret_codec);
void codec_free(struct codec *c);
const struct profile *codec_profile(const struct codec *c);
/* Returns the smallest d such that any d chunks decode, which is k for an MDS technique. */
unsigned codec_d(const struct codec *c);

/* Computes the m parity units of one stripe from k data units of `len` bytes, which may be 0. The
 * units need no alignment and must not overlap. With m = 1 and under xor3p this is XOR alone. */
void codec_encode(const struct codec *c, const uint8_t *const *data, uint8_t *const *parity,
                  size_t len);

/* Encodes a stripe and takes the CRC32C of all k+m units. Each sum starts from the value in crcs[i]
 * (unit_crc_seed, or 0). `data_len` says how many bytes of each data unit are summed, or is NULL
 * for all, because the padding of a last stripe is encoded but not stored.
 *
 * The three functions give the same result. `passes` encodes the stripe and then sums it, and
 * `blocks` does both for one cache block at a time. codec_encode_crc does both in one loop if the
 * CPU can, and otherwise works like `blocks`. */
void codec_encode_crc(const struct codec *c, const uint8_t *const *data, uint8_t *const *parity,
                      size_t len, const uint32_t *data_len, uint32_t *crcs);
void codec_encode_crc_passes(const struct codec *c, const uint8_t *const *data,
                             uint8_t *const *parity, size_t len, const uint32_t *data_len,
                             uint32_t *crcs);
void codec_encode_crc_blocks(const struct codec *c, const uint8_t *const *data,
                             uint8_t *const *parity, size_t len, const uint32_t *data_len,
                             uint32_t *crcs);

/* True where the chunks in `have` (bit i = chunk i) decode the data. */
bool codec_decodable(const struct codec *c, uint32_t have);

/* True where the chunks in `have` give those in `want` (which may be among them). Under xor3p they
 * may although other data are lost; codec_decodable asks for everything. */
bool codec_gives(const struct codec *c, uint32_t have, uint32_t want);

/* Chooses the chunks of `have` to read in order to get those in `want`. If all wanted chunks are
 * there, it chooses just them. Otherwise it chooses the fewest, and prefers those that decode by
 * XOR and then the lowest. Returns ERR_UNAVAILABLE unless codec_gives. Ceph calls this
 * minimum_to_decode. */
_must_check_ int codec_minimum(const struct codec *c, uint32_t have, uint32_t want,
                               uint32_t *ret_sources);
/* Works like codec_minimum with a price for each chunk. A chunk with price 0 is at hand and does
 * not count. Among the smallest sets the cheapest wins, and at equal prices the one that decodes by
 * XOR. */
_must_check_ int codec_minimum_with_cost(const struct codec *c, uint32_t have, uint32_t want,
                                         const uint32_t cost[MAP_SLOTS_MAX], uint32_t *ret_sources);

/* A plan rebuilds the chunks in `want` out of codec_minimum of those in `have` (want and have are
 * disjoint). plan_sources says which are read: k of them where the technique is MDS, maybe fewer
 * under xor3p. ERR_UNAVAILABLE where `have` does not give them. Plans come from a small LRU inside
 * the codec (thread-safe) and are reference counted: codec_plan_put when done. */
_must_check_ int codec_plan_get(struct codec *c, uint32_t have, uint32_t want,
                                struct codec_plan **ret_plan);
void codec_plan_put(struct codec *c, struct codec_plan *plan);
uint32_t codec_plan_sources(const struct codec_plan *plan); /* bit mask */
/* units[i] for every i in sources is input, for every i in want is output; other entries are not
 * touched. All of `len` bytes (the caller zero-pads short units). */
void codec_plan_run(const struct codec_plan *plan, uint8_t *const *units, size_t len);
/* Gets a plan and runs it for a single stripe, with the errors of codec_plan_get. Each thread
 * remembers its last plans, so this usually takes no lock and counts no reference. */
_must_check_ int codec_decode(struct codec *c, uint32_t have, uint32_t want, uint8_t *const *units,
                              size_t len);
/* True where the plan is XOR alone. */
bool codec_plan_is_xor(const struct codec_plan *plan);

/* What this process did so far, all codecs together. Reading takes no
 * lock; each thread counts for itself. */
struct codec_stats {
  uint64_t encode_xor, encode_general; /* stripes: the XOR fast path, and Galois field tables */
  uint64_t decode_xor, decode_general; /* plan runs */
  uint64_t plan_hits, plan_misses;     /* codec_plan_get: found in the LRU, or built */
};
void codec_stats(struct codec_stats *ret_stats);

/* Encodes and decodes a known stripe under every technique and the chosen XOR kernel: 0 or
 * ERR_CORRUPT. Run at start. */
_must_check_ int codec_self_test(void);

/* General products go through ISA-L, or through gf_kernel.h if the CPU has AVX-512 and GFNI. Tests
 * and benchmarks pass false to use ISA-L everywhere. */
void codec_allow_gfni(bool allowed);
bool codec_uses_gfni(void);

#endif
