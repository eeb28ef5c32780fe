/* between.h: chooses a version between two others (docs/internals/foreign.md). It does no I/O.
 *
 * A version never moves, so each choice must leave room for later ones. Halving the gap would use
 * it up within 64 choices. The gap is therefore divided as the dates of the three versions divide
 * their time, which costs no more room in one order of arrival than in another. */
#ifndef KOFN_STORAGE_OBJECT_PUT_BETWEEN_H
#define KOFN_STORAGE_OBJECT_PUT_BETWEEN_H

#include "storage/protocol/version.h"

struct dated_version {
  struct version ver;
  uint64_t mtime_ms; /* 0 if it is unknown */
};

/* Chooses a version above `lower` and below `upper` for a row of this date. `random` keeps two
 * choices in one gap apart. Returns false if there is no room. */
bool version_between(const struct dated_version *lower, const struct dated_version *upper,
                     uint64_t mtime_ms, uint64_t random, struct version *ret_ver);

#endif
