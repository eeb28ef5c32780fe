/* fences.h: the markers that release 0.5.0 has left in targets, to stop a replaced cluster.
 *
 * They were never part of the bucket, so restores and recovery points leave them out. A bucket that
 * is another site's target has markers of its own. Their replicas count like any other. */
#ifndef KOFN_SERVER_COPY_STORE_FENCES_H
#define KOFN_SERVER_COPY_STORE_FENCES_H

#include "server/copy/store/store.h"

/* With a cluster's id, it ends the key of that cluster's marker. */
#define COPY_FENCE_NAME ".kofn-replaced-"

bool key_names_fence(struct slice key);
/* Removes the keys with such a name that have no replica. Frees the page after a failure. */
_waits_ enum outcome fences_drop(const struct copy_store *s, struct page *page, char *why);

#endif
