/* history.h: the expiry in a bucket that keeps its source's history (docs/internals/history.md).
 *
 * Only what the source no longer has can expire. A rule's noncurrent days count from the moment at
 * which this cluster has learned of that. */
#ifndef KOFN_SERVER_LIFECYCLE_HISTORY_H
#define KOFN_SERVER_LIFECYCLE_HISTORY_H

#include "server/lifecycle/scan.h"

_waits_ void history_expire(struct scan *s, struct slice prefix);

#endif
