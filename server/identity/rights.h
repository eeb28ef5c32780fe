/* rights.h: gives a principal the groups and policies that it names, from the cluster's documents.
 *
 *   links ─> group/NAME ─> policy/NAME ─> principal_add_grant
 *
 * Each loop keeps what it has read and parsed, so users share their policies, and a policy is
 * parsed again only when it has changed.
 *
 * A link whose document is gone, or has another id, gives nothing. A document that is there and
 * cannot be parsed denies everything, and one that the drives cannot give fails the load, because
 * either may hold a Deny. For the same reason, a disabled group loses only its Allow. */
#ifndef KOFN_SERVER_IDENTITY_RIGHTS_H
#define KOFN_SERVER_IDENTITY_RIGHTS_H

#include "server/identity/principal.h"
#include "storage/await/await.h"

/* A load takes documents of at most this age from the cache. The principal is as old as the oldest
 * of them (read_ms), so the ages of two caches never add up. */
#define RIGHTS_REUSE_MS 500
#define RIGHTS_ANY_ID UINT64_MAX /* in a link: whichever has that name now */

struct rights;

/* If `o` is NULL, only the built-in policies exist. */
_must_check_ int rights_new(struct object_layer *o, struct rights **ret_rights);
/* No load may be running. NULL is allowed. */
void rights_free(struct rights *r);

/* Fills `p`, and lowers p->read_ms, which the caller has set. After an error `p` must not be used.
 * It starts no further fiber. */
_waits_ int rights_load(struct rights *r, struct principal *p, const struct users_links *policies,
                        const struct users_links *groups);

#endif
