/* adopt.h: keeps each loop's peers and object layer at the cluster's newest layout. */
#ifndef KOFN_SERVER_HOST_ADOPT_H
#define KOFN_SERVER_HOST_ADOPT_H

#include "server/host/host.h"

/* Runs on the loop. The first call opens the object layer. A failed one may be repeated. */
_must_check_ int worker_adopt(struct worker *w);
/* Does the same for a worker that serves, and logs a failure. */
void worker_follow(struct worker *w);
/* While this is on, every worker follows a new layout at once. All must be running. */
void host_follow(struct host *h, bool on);
/* Has every worker call worker_follow soon, if the host serves. Any thread may call this. */
void host_wake_workers(struct host *h);

/* Connects storage/maintain/task/guard.h with the cluster.
 * The caller frees the result with free(), after the worker's fibers have ended. */
struct erase_guard *erase_guard_new(struct worker *w);

#endif
