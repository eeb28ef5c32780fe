/* damage.h: when an operator has last given up data of this cluster.
 *
 * Replication takes an object that only the target has for a deletion that it has missed. But
 * damage also removes objects, some without a trace, and their copies are then all that is left. So
 * the copy of a version from before the damage follows only a deletion that the feed reports. */
#ifndef KOFN_SERVER_REPLICATE_DAMAGE_H
#define KOFN_SERVER_REPLICATE_DAMAGE_H

#include "server/s3/request/front.h"
#include "storage/await/await.h"

/* The second keeps trying in the background, for a cluster that cannot write yet. A cluster without
 * remotes needs the record too, for storage/maintain/task/guard.h. */
_must_check_ _waits_ int damage_record(struct s3 *s3);
_must_check_ _waits_ int damage_record_soon(struct s3 *s3);
/* Takes up another host's damage_record_soon. It blocks for an fsync. */
void damage_hear(const struct config *config);
/* One loop does that background work, also for orders from before the host's start. */
_must_check_ int damage_watch_start(struct s3 *s3);
/* Returns 1 if data has been given up since that date, 0 if not, or an error. */
_must_check_ _waits_ int damage_since(struct object_layer *o, uint64_t time_ms);

#endif
