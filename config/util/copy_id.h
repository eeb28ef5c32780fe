/* copy_id.h: the version ids that replication makes up at a kofn (docs/internals/history.md). */
#ifndef KOFN_CONFIG_UTIL_COPY_ID_H
#define KOFN_CONFIG_UTIL_COPY_ID_H

#include "config/base/bytes.h"

#define COPY_ID_NULL "null-"
#define COPY_ID_STAND_IN "kofn-stand-in-"

/* It copies a "null" version, without replacing the copy of an earlier one. */
static inline bool copy_id_is_null(struct slice id) {
  return slice_starts_with(id, SLICE_LIT(COPY_ID_NULL));
}
/* It repeats the source's current version, above versions that the source has deleted. */
static inline bool copy_id_is_stand_in(struct slice id) {
  return slice_starts_with(id, SLICE_LIT(COPY_ID_STAND_IN));
}

#endif
