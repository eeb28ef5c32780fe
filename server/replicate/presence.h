/* presence.h: notices when a cluster's own `successor` object is lost or overwritten (successor.h).
 *
 * The loss may have erased a take-over. So a cluster creates the object before its first copy, with
 * a word in place of an id, and remembers its date. A host that has been reading it all the time
 * cannot have missed a take-over, and writes it again. So does one whose targets at the remote are
 * all empty, with nothing to overwrite. Otherwise all remotes pause until an operator confirms. The
 * object then says so, and a successor that finds this stops itself. A cluster that may not create
 * it asks for markers instead (fence.h). */
#ifndef KOFN_SERVER_REPLICATE_PRESENCE_H
#define KOFN_SERVER_REPLICATE_PRESENCE_H

#include "server/replicate/owner.h"

/* Stops this cluster if an operator has confirmed a predecessor. It looks only after missed reads
 * and while copies are sent, so an idle cluster saves the requests. */
_waits_ bool presence_heed(struct site *site, uint64_t timeout_ms, struct remote_call *call);
/* Is successor_get for this cluster, and sets site->presence.is_lost. */
_waits_ bool presence_read(struct site *site, uint64_t timeout_ms, struct remote_call *call,
                           struct claim *ret);
/* Creates or renews the object if that is due. `read` must just have found no successor. */
_waits_ void presence_keep(struct site *site, const struct remote_call *read);
/* Returns a count that grows when the host reads any remote after missing reads, and when
 * `is_refused` changes. */
uint64_t presence_returns(const struct site *site);
/* Returns any of the host's remotes that has lost the object in that way, or NULL. */
const struct site *presence_find_lost(const struct site *site);
/* Makes `call` describe the pause that this remote causes, and returns false. */
bool presence_refuse(const struct site *site, struct remote_call *call);

#endif
