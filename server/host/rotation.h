/* rotation.h: the part of a reload that changes the cluster secret and the users' secret keys.
 *
 * Secret keys change at once. A host approaches the cluster secrets of its file in steps, and takes
 * a step only if it and every connected host can still authenticate each other:
 *
 *   (secret, second): (old, none) -> (old, new) -> (new, old) -> (new, none)
 *
 * Worker 0 owns the struct. The others read it in rotation_switch, while worker 0 waits. */
#ifndef KOFN_SERVER_HOST_ROTATION_H
#define KOFN_SERVER_HOST_ROTATION_H

#include "server/host/host.h"

struct rotation {
  struct config *wanted;     /* a pin of the last accepted configuration, or NULL */
  struct secret_pair *pairs; /* newest first; connections borrow the older ones */
};
void rotation_close(struct rotation *r);

/* Returns ERR_CONFIG if `loaded` has a new secret with a blank or the like at either end. */
_must_check_ int rotation_check(const struct worker *w, const struct config *loaded,
                                struct config_error *ret_error);
/* Makes `loaded` the goal, and switches worker 0's secret keys. Returns the changed labels. */
json_t *rotation_begin(struct rotation *r, struct worker *w, const struct config *loaded);
/* Returns whether the cluster secrets in the worker's view `s` are not yet the wanted ones. */
bool rotation_is_pending(const struct rotation *r, const struct config *s);
/* Takes the longest safe step, given the list of the connected hosts' summaries (reload.h). If it
 * returns true, all workers must switch. */
bool rotation_step(struct rotation *r, struct worker *w, const json_t *summaries);
void rotation_switch(const struct rotation *r, struct worker *w);

/* Returns the members that it has in this host's summary. `users` may be NULL (fingerprint.h). */
json_t *rotation_summary(const struct rotation *r, const struct config *s,
                         const struct users *users);
/* Appends the labels of the secrets in which another host differs from this one. */
void rotation_differences(const struct worker *w, const json_t *summary, json_t *labels);

#endif
