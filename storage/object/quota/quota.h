/* quota.h: holds the PUTs of one event loop to the quotas of their bucket and its owner
 * (docs/internals/quota.md).
 *
 *   quota.c    which quotas apply to a write     limits.c     the stored quotas
 *   account.c  the loop's share of one quota     claims.c     the shares of the other loops
 *   measure.c  what buckets hold */
#ifndef KOFN_STORAGE_OBJECT_QUOTA_QUOTA_H
#define KOFN_STORAGE_OBJECT_QUOTA_QUOTA_H

#include "storage/object/layer.h"

/* Sets o->allowances. The other two do nothing without it. */
_must_check_ int quota_open(struct object_layer *o);
/* Gives back what no write holds, so that the layer comes to rest soon. Writes may go on. */
void quota_stop(struct object_layer *o);
/* No operation of the layer may be running. */
void quota_close(struct object_layer *o);

#endif
