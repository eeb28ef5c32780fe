/* read.h: reads the records of a running cluster.
 *
 *   buckets with their settings -> quotas -> keys -> users -> groups -> policies
 *
 * The reading is no snapshot. But a record is read before those that it names, which were made
 * earlier, so one that is being added never seems to have lost them. */
#ifndef KOFN_SERVER_CATALOG_CLUSTER_READ_H
#define KOFN_SERVER_CATALOG_CLUSTER_READ_H

#include "server/catalog/stored.h"
#include "server/s3/request/front.h"
#include "storage/fiber/fiber.h"

/* Opens and fills `into`, which the caller finishes and closes. If `kept` is not NULL, this also
 * finds out which of the buckets that are not in that catalog hold objects. `for_backup` shows a
 * bucket that keeps leading slashes for its keys as if the operator had chosen that, and adds
 * the configured names (retired.h). */
_waits_ int catalog_read(struct s3 *s3, const json_t *kept, bool for_backup,
                         struct catalog_stored *into);

#endif
