/* revoked.h: keeps a host's start from undoing the revocation of an access key. */
#ifndef KOFN_SERVER_CATALOG_CLUSTER_REVOKED_H
#define KOFN_SERVER_CATALOG_CLUSTER_REVOKED_H

#include "server/catalog/plan.h"
#include "server/identity/users.h"

/* Takes out of the plan what would bring back a removed user or a revoked secret, enable a user or
 * an access key, or lift an expiry or an inline policy. The plan gets a note for each. After an
 * error it must not be applied. */
_waits_ int catalog_plan_keep_revoked(struct users *users, const struct catalog_stored *stored,
                                      struct catalog_plan *plan);

#endif
