/* successor.h: stops all replication of a cluster that another has replaced.
 *
 * A claim (owner.h) covers one backup. A restore also resumes rules for single buckets, which may
 * name any remote. So each take-over writes the new cluster's id into another small object of the
 * previous cluster, its successor. Until then the object has no id (presence.h). Since that older
 * content may return, the id also goes into a spare object, which a hand-back deletes. */
#ifndef KOFN_SERVER_REPLICATE_SUCCESSOR_H
#define KOFN_SERVER_REPLICATE_SUCCESSOR_H

#include "server/replicate/owner.h"

/* All of these return false after a failure, which `call` then describes. */

/* Reads the id of the cluster that has replaced this one, or "". */
_waits_ bool successor_read(const struct point_place *place, struct remote_call *call,
                            struct claim *ret);
_waits_ bool successor_get(const struct point_place *place, uint64_t timeout_ms,
                           struct remote_call *call, struct claim *ret);
/* Returns whether a read has found neither a successor nor the empty object of a hand-back. */
bool successor_is_absent(const struct remote_call *read);
/* Returns whether it has found that an operator chose this cluster after a loss of the object. */
bool successor_is_confirmed(const struct remote_call *read);
/* Leaves the spare as it is. */
_waits_ bool successor_put(const struct point_place *place, const char *word,
                           struct remote_writable *remote, struct remote_call *call);
/* Without an id, this is a hand-back. */
_waits_ bool successor_write(const struct point_place *place, const char *id,
                             struct remote_writable *remote, struct remote_call *call);
/* Follows a read that has found no id. If the spare has one, this sets *ret, and tries to repair
 * the object. It fails, and changes `call`, only if the remote is silent. */
_waits_ bool successor_recover(const struct point_place *place, uint64_t timeout_ms,
                               struct remote_writable *remote, struct remote_call *call,
                               struct claim *ret);
/* Moves place->cluster along the successors, to the last one or to the cluster `own`. */
_waits_ bool successor_find(struct point_place *place, const char *own, struct remote_call *call);
/* Makes `own` the successor of the last cluster that descends from the one at `place`. It adds
 * them all to "replaced" in the restore's `record`, which may be NULL. */
_waits_ bool successor_become(struct point_place place, const char *own,
                              struct remote_writable *remote, struct remote_call *call,
                              json_t *record);
/* Lets a replaced cluster replicate again, in place of its last successor. */
_waits_ bool successor_replace(const struct point_place *own, struct remote_writable *remote,
                               struct remote_call *call, json_t *record);

/* ---- on a host ---- */

/* Returns the successor that any remote names, as last read, or "". */
const char *successor_of(const struct site *site);
/* Reads what is out of date at all remotes. It fails only if this remote is silent. */
_waits_ bool successor_refresh(struct site *site, struct remote_call *call);
/* Follows owner_confirm before any copy, and creates the cluster's object if it has had none. */
_waits_ bool successor_prepare(struct site *site, struct remote_call *call);
/* Asks the other remotes that were silent once more. Returns whether that stops this one. */
_waits_ bool successor_retry(struct site *site);
/* Reads this remote at once. It also fails if the remote refuses. */
_waits_ bool successor_reread(struct site *site, uint64_t timeout_ms, struct remote_call *call);
/* Returns whether there is a catalog_bucket, and none shows a take-over in either direction. */
bool successor_is_missing(const struct site *site);
/* Follows successor_replace on this host, and in the cluster's record. */
_waits_ void successor_forget(struct site *site);
/* Returns how long ago the last answered read began, or INT64_MAX. */
uint64_t successor_age_ms(const struct site *site);
bool successor_is_outdated(const struct site *site);
/* Returns whether the last read at any remote has failed, or is overdue. */
bool successor_is_unknown(const struct site *site);
/* Asks for another read, unless the remote is silent. */
void successor_hurry(struct site *site);
/* Returns whether a read is due or running, at a remote that answers. */
bool successor_is_awaited(const struct site *site);
bool successor_is_due(const struct site *site);
_waits_ void successor_poll(void *site);

#endif
