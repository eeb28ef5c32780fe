/* founding.h: a cluster's id says by which rule its first table was made.
 *
 * A host that has lost its drives computes that table again. The id suits the purpose because every
 * host knows it from its start, and it never changes. FOUNDING_MARK tells 0.5.0 that the cluster is
 * younger than TLS.
 * An older id is random, and has a mark with a chance of 2^-32. */
#ifndef KOFN_STORAGE_CLUSTER_FOUNDING_H
#define KOFN_STORAGE_CLUSTER_FOUNDING_H

#include "storage/protocol/assign.h"

#define FOUNDING_MARK 0x6b6f6602u
#define FOUNDING_MARK_AT 12
#define FOUNDING_EVEN 0x6576656eu
#define FOUNDING_EVEN_AT 8

static inline void founding_mark(struct id128 *id) {
  store_be32(id->bytes + FOUNDING_MARK_AT, FOUNDING_MARK);
  store_be32(id->bytes + FOUNDING_EVEN_AT, FOUNDING_EVEN);
}
static inline bool founded_even(const struct id128 *id) {
  return load_be32(id->bytes + FOUNDING_EVEN_AT) == FOUNDING_EVEN;
}

/* Computes the first table of the cluster with this id and this first map. */
_must_check_ static inline int founding_table(const struct id128 *id,
                                              const struct cluster_map *first,
                                              struct placement **ret_table) {
  return founded_even(id) ? assign_first(first, ret_table) : placement_build(first, ret_table);
}

#endif
