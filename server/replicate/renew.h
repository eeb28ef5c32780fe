/* renew.h: keeps the `successor` objects of a cluster's predecessors in place (successor.h).
 *
 * The rules of a catalog_bucket may expire them, and a person may empty it. A predecessor that
 * returns afterwards would replicate again, to every remote. So the cluster remembers which of
 * them it has seen. If one has gone, it writes it again, and proceeds as after a hand-back. */
#ifndef KOFN_SERVER_REPLICATE_RENEW_H
#define KOFN_SERVER_REPLICATE_RENEW_H

#include "server/replicate/owner.h"
#include "server/replicate/site.h"

/* Returns whether the answer to a read announces that the object expires soon. */
bool renew_is_due(const struct remote_call *call, uint64_t now_ms);
/* Is successor_read, and records what it finds. Sets *ret_is_lost until a loss is repaired. */
_waits_ bool renew_read(struct site *site, const struct point_place *place,
                        struct remote_call *call, struct claim *ret, bool *ret_is_lost);
/* Records that a cluster's `successor` exists at this remote. A loss that is recorded stays. */
_waits_ int renew_note(struct site *site, const char *cluster);
/* Returns 1 if that has been recorded, 0, or an error. */
_waits_ int renew_has_seen(struct site *site, const char *cluster);
/* The date that the remote has given this cluster's own `successor`. With 0, it is unknown. */
_waits_ int renew_date_read(struct site *site, uint64_t *ret_ms);
_waits_ int renew_date_write(struct site *site, uint64_t ms);
/* Returns 1 if no hand-back has followed a target's `stopped_ms`, 0, or an error. */
_waits_ int renew_stop_holds(struct object_layer *o, const char *remote, uint64_t stopped_ms);
/* Finds the successor that a marker has named since the last hand-back, or "". */
_waits_ int renew_find_stop(struct site *site, struct claim *ret);
/* Checks and repairs one remote. Any host may call it. After a failure, `call` describes it. */
_waits_ bool renew_successors(struct site *site, struct remote_call *call);

#endif
