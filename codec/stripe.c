/* stripe.c: see stripe.h. */
#include "codec/stripe.h"

#include "config/base/bytes.h"

struct stripe_geometry stripe_geometry_of(const struct profile *p, uint64_t size) {
  uint64_t full = stripe_data_bytes(p);
  /* Not DIV_UP: size may be close to UINT64_MAX. */
  return (struct stripe_geometry){*p, size, size / full + (size % full != 0)};
}

uint64_t stripe_len(const struct stripe_geometry *g, uint64_t s) {
  uint64_t full = stripe_data_bytes(&g->profile);
  if (s >= g->stripe_count) return 0;
  return MIN(full, g->size - s * full);
}

uint32_t stripe_tail_unit_len(const struct profile *p, uint64_t r) {
  uint64_t unit = DIV_UP(r, p->k);
  return (uint32_t)(DIV_UP(unit, STRIPE_ALIGN) * STRIPE_ALIGN);
}

uint32_t stripe_unit_coded_len(const struct stripe_geometry *g, uint64_t s) {
  uint64_t r = stripe_len(g, s);
  if (r == 0) return 0;
  if (r == stripe_data_bytes(&g->profile)) return g->profile.unit_bytes;
  return stripe_tail_unit_len(&g->profile, r);
}

uint32_t stripe_unit_len(const struct stripe_geometry *g, uint64_t s, unsigned index) {
  uint32_t unit = stripe_unit_coded_len(g, s);
  if (index >= g->profile.k) return unit;
  uint64_t r = stripe_len(g, s), first = (uint64_t)index * unit;
  if (first >= r) return 0;
  return (uint32_t)MIN((uint64_t)unit, r - first);
}

uint64_t stripe_chunk_len(const struct stripe_geometry *g, unsigned index) {
  if (g->stripe_count == 0) return 0;
  uint64_t last = g->stripe_count - 1;
  return last * g->profile.unit_bytes + stripe_unit_len(g, last, index);
}

uint64_t stripe_chunk_len_max(const struct stripe_geometry *g) {
  /* Parity units are padded, so a parity chunk is never shorter than chunk 0. */
  return stripe_chunk_len(g, g->profile.m > 0 ? g->profile.k : 0);
}

uint32_t stripe_sealed_unit_len(const struct profile *p, uint64_t r) {
  return stripe_tail_unit_len(p, r + (uint64_t)p->k * SEAL_TAG_LEN);
}

uint64_t stripe_sealed_len(const struct profile *p, uint64_t size) {
  uint64_t full = stripe_sealed_bytes(p), r = size % full;
  return (size / full * p->unit_bytes + (r ? stripe_sealed_unit_len(p, r) : 0)) * p->k;
}

/* Drives spread blobs by the bytes before these, and the last byte tells instances apart. */
#define ID_K_AT 12
#define ID_UNIT_AT 13

void stripe_shape_note(struct id128 *id, const struct profile *p) {
  assert(stripe_sealable(p));
  id->bytes[ID_K_AT] = p->k;
  store_be16(id->bytes + ID_UNIT_AT, (uint16_t)(p->unit_bytes / STRIPE_ALIGN));
}

struct profile stripe_shape_of(const struct id128 *id) {
  return (struct profile){.k = id->bytes[ID_K_AT],
                          .unit_bytes = (uint32_t)load_be16(id->bytes + ID_UNIT_AT) * STRIPE_ALIGN};
}

struct seal_blob stripe_seal_blob(const struct id128 *id, unsigned part) {
  const struct profile shape = stripe_shape_of(id);
  return (struct seal_blob){*id, part, shape.k, shape.unit_bytes};
}
