/* moved.h: recognises a drive whose directory or mount point has been renamed.
 *
 * A drive without a `name` is named after its first path, and keeps that name at any later one. Its
 * drive.id tells the name. The state directory remembers the new path, so that the host still
 * starts when that disk has failed. */
#ifndef KOFN_STORAGE_CLUSTER_MOVED_H
#define KOFN_STORAGE_CLUSTER_MOVED_H

#include "config/cluster_map.h"

/* Gives this host's moved drives their names in `s`. It only reads. A start still checks that each
 * directory is the drive of that name. */
void moved_drives_recognise(struct config *s);
/* Records the paths after a successful start, and logs a failure. */
void moved_drives_remember(const struct config *s);
/* Gives each drive of `wanted` that has no name the one that `running` has for its path. */
void moved_drives_match(struct config *wanted, const struct cluster_map *running);

#endif
