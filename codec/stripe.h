/* stripe.h: where the bytes of an object stand in its chunks. Pure arithmetic.
 *
 * An object of `size` bytes is cut into full stripes of k*unit_bytes and at most one last, shorter
 * stripe of r bytes. In the last stripe every unit is u = roundup(ceil(r/k), 64) bytes for the
 * coder; data unit i holds object bytes [i*u, min((i+1)*u, r)) and its zero padding is neither sent
 * nor stored; parity units are u bytes long. So chunk i is: unit_bytes for each full stripe, then
 * its last unit (maybe 0 bytes). */
#ifndef KOFN_CODEC_STRIPE_H
#define KOFN_CODEC_STRIPE_H

#include "codec/sum/seal.h"
#include "config/cluster_map.h"

struct stripe_geometry {
  struct profile profile;
  uint64_t size;
  uint64_t stripe_count; /* 0 for an empty object */
};

#define STRIPE_ALIGN 64
#define STRIPE_UNIT_BYTES_MAX (1u << 20)

struct stripe_geometry stripe_geometry_of(const struct profile *p, uint64_t size);
static inline uint64_t stripe_data_bytes(const struct profile *p) {
  return (uint64_t)p->k * p->unit_bytes;
}
/* Object bytes of stripe s. */
uint64_t stripe_len(const struct stripe_geometry *g, uint64_t s);
/* Length that the coder works on in stripe s (padded). */
uint32_t stripe_unit_coded_len(const struct stripe_geometry *g, uint64_t s);
/* Bytes of chunk `index`'s unit in stripe s that are sent and stored (may be 0). */
uint32_t stripe_unit_len(const struct stripe_geometry *g, uint64_t s, unsigned index);
/* Bytes of chunk `index` of the whole blob. */
uint64_t stripe_chunk_len(const struct stripe_geometry *g, unsigned index);
/* The longest chunk: what `inline_max` is compared with. */
uint64_t stripe_chunk_len_max(const struct stripe_geometry *g);
/* Coded length of a last stripe of r bytes (0 < r <= k*unit). */
uint32_t stripe_tail_unit_len(const struct profile *p, uint64_t r);

/* Every data unit of a sealed blob ends with a tag (seal.h), and the plain bytes fill the room
 * before the tags. Zeros fill up the last stripe before it is sealed, so that its units have one
 * length. To the functions above it is a blob like any other, of stripe_sealed_len bytes. */

/* Returns whether the profile's units can hold tags. That of every pool can. */
static inline bool stripe_sealable(const struct profile *p) {
  return p->k > 0 && p->k <= MAP_SLOTS_MAX && p->unit_bytes > 0 &&
         p->unit_bytes <= STRIPE_UNIT_BYTES_MAX && p->unit_bytes % STRIPE_ALIGN == 0;
}
/* Returns the plain bytes of a full stripe. */
static inline uint64_t stripe_sealed_bytes(const struct profile *p) {
  return (uint64_t)p->k * (p->unit_bytes - SEAL_TAG_LEN);
}
/* Returns the length of each unit, with its tag, in a stripe of r > 0 plain bytes. */
uint32_t stripe_sealed_unit_len(const struct profile *p, uint64_t r);
/* Returns the length of the blob that holds `size` plain bytes. */
uint64_t stripe_sealed_len(const struct profile *p, uint64_t size);

/* The *shape* of a sealed blob is the k and unit_bytes that it was sealed with. A move to another
 * pool has no key and cannot change it, so three bytes of the blob's id say it. */
void stripe_shape_note(struct id128 *id, const struct profile *p);
/* The caller checks the shape of a foreign id with stripe_sealable. */
struct profile stripe_shape_of(const struct id128 *id);
struct seal_blob stripe_seal_blob(const struct id128 *id, unsigned part);

#endif
