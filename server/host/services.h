/* services.h: the parts of a worker that a reload changes: its view of the configuration and its
 * OpenID providers, and on worker 0 the senders of webhooks and the replicator.
 *
 * Each worker has its own struct config, whose address never changes. A reload replaces the lists
 * in it between two turns of the loop. Code that keeps a pointer into them uses config_pin. */
#ifndef KOFN_SERVER_HOST_SERVICES_H
#define KOFN_SERVER_HOST_SERVICES_H

#include "server/host/worker.h"

/* Starts the senders and the replicator that do not run yet. It can be repeated after an error. */
_must_check_ int services_start(struct worker *w);

/* Ends the work of worker 0 that differs between two sets of fingerprints_reloadable. Events and
 * changes stay queued on the drives. Only a cancellation makes this fail. */
_waits_ int services_pause(struct worker *w, json_t *before, json_t *after);
/* Makes the worker use the lists of `loaded`. Worker 0 has called services_pause, and gives the
 * replicator for new remotes, if there are any. */
void services_switch(struct worker *w, struct config *loaded, unsigned default_key,
                     struct replicator *replicator);

/* A request that waits while it uses w->replicator runs between these two calls. The first waits
 * for a reload of the remotes, and a reload waits for the second. */
_waits_ int services_hold_replicator(struct worker *w);
void services_release_replicator(struct worker *w);
/* Lets such requests go on after services_pause. */
void services_resume(struct worker *w);

#endif
