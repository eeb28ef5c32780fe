/* fence.h: stops a replaced cluster that cannot read its successor (successor.h).
 *
 * Pausing whenever a catalog_bucket is out of reach would let one outage stop all remotes. So
 * before its first write to a target, a cluster leaves word for its predecessors at that remote: in
 * the remote's catalog_bucket if they can read it, and otherwise as a marker object in the target.
 * A target without versions gets the marker too, unless it is a backup.
 * A cluster looks for its marker when it is back, and while its successor is unknown. The
 * successor keeps checking the markers, and scans a target that has lost one. */
#ifndef KOFN_SERVER_REPLICATE_FENCE_H
#define KOFN_SERVER_REPLICATE_FENCE_H

#include "server/replicate/target.h"

/* These return false if the target must get no writes, and `call` then says why. */

/* Fails if the cluster may have been replaced at this target. */
_waits_ bool fence_check(struct target *t, struct remote_call *call);
/* Returns once no predecessor starts another write to the target. */
_waits_ bool fence_place(struct target *t, struct remote_call *call);

/* Returns whether a probe must run these again before the next write. */
bool fence_is_due(const struct target *t);
/* Records the successor that the target's marker names, so that a take-over can stop it. */
_waits_ void fence_find_successor(struct target *t);
/* Returns whether it is time for a probe that checks the markers. */
bool fence_wants_look(const struct target *t);

#endif
