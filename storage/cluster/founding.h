/* founding.h: a cluster's id says whether the release that founded it had TLS.
 *
 * Clients of an older cluster may rely on what was allowed for lack of TLS, so some defaults depend
 * on this. The id suits the purpose because every host knows it from its start, and it never
 * changes. An older id is random, and has the mark with a chance of 2^-32. */
#ifndef KOFN_STORAGE_CLUSTER_FOUNDING_H
#define KOFN_STORAGE_CLUSTER_FOUNDING_H

#include "config/base/base.h"

#define FOUNDING_MARK 0x6b6f6602u
#define FOUNDING_MARK_AT 12

static inline void founding_mark(struct id128 *id) {
  store_be32(id->bytes + FOUNDING_MARK_AT, FOUNDING_MARK);
}
static inline bool founded_before_tls(const struct id128 *id) {
  return load_be32(id->bytes + FOUNDING_MARK_AT) != FOUNDING_MARK;
}

#endif
