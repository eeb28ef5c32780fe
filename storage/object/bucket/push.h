/* push.h: tells the drives of a pool a bucket's state (docs/internals/protocol.md 12).
 *
 * A push carries the version of the register's row, and a drive keeps the state with the highest
 * version. A push may therefore come late, twice, or from any gateway that has read the register.
 * If a gateway dies before its push, the next one sends it. */
#ifndef KOFN_STORAGE_OBJECT_BUCKET_PUSH_H
#define KOFN_STORAGE_OBJECT_BUCKET_PUSH_H

#include "storage/fiber/fiber.h"
#include "storage/object/bucket/row.h"

/* Returns when all drives have answered, or OBJECT_SUSPECT_MS after `need` of them did. Silent
 * drives still get the message. `need` is at most the pool's N.
 *
 * Success means that at least `need` drives of every partition hold the state. `ret_have`, unless
 * NULL, then says for each of MAP_DRIVES_MAX drives whether it is known to hold it. ERR_CONFLICT
 * means that a drive knows a newer state; the other error is ERR_UNAVAILABLE. */
_waits_ int bucket_push(struct object_layer *o, const struct bucket_row *row, unsigned need,
                        bool *ret_have);

/* Tells all drives that a revived bucket is ACTIVE, and then clears `revived` in its register. The
 * caller does not wait. Only a few run at a time, and the next look-up of the bucket tries
 * again. */
void bucket_revive(struct object_layer *o, const struct bucket_row *row);

#endif
