/* knock.h: finds the drives whose disks do not answer, before a host's start depends on them. */
#ifndef KOFN_STORAGE_CLUSTER_KNOCK_H
#define KOFN_STORAGE_CLUSTER_KNOCK_H

#include "config/base/config_types.h"

#define KNOCK_PATIENCE_S 10

/* Writes to each formatted drive on a thread of its own, and sets silent[i] if drive i has not
 * finished KNOCK_PATIENCE_S after the first one. Drives that are all slow are therefore awaited.
 * An error counts as an answer. The thread of a silent drive stays until its disk answers. */
void knock_drives(const struct config_host *self, bool *silent);

#endif
