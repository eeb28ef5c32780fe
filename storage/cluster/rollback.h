/* rollback.h: KOFN_ROLLBACK_TO keeps a cluster at the level of the previous release.
 *
 * A host with this variable announces that release's level, so the cluster stays as it is in the
 * middle of a rolling upgrade. It is no field of the configuration, because the previous release
 * must start with it. */
#ifndef KOFN_STORAGE_CLUSTER_ROLLBACK_H
#define KOFN_STORAGE_CLUSTER_ROLLBACK_H

#include <stdlib.h>

#include "storage/protocol/level.h"

#define ROLLBACK_VARIABLE "KOFN_ROLLBACK_TO"
#define ROLLBACK_RELEASE "0.4.0"
#define ROLLBACK_LEVEL LEVEL_DIALECTS

/* Returns the variable's value or NULL. A host starts with no value but ROLLBACK_RELEASE. */
static inline const char *rollback_release(void) {
  const char *release = getenv(ROLLBACK_VARIABLE);
  return release && release[0] ? release : nullptr;
}

/* Returns the highest level that this host announces, in a cluster that has reached `level`. */
static inline unsigned rollback_level_max(unsigned level) {
  return rollback_release() && level <= ROLLBACK_LEVEL ? ROLLBACK_LEVEL : LEVEL_NEWEST;
}

#endif
