/* transfer.h: gives a bucket to another owner, together with its quota.
 *
 *   enter it in the new owner's limits -> change the register -> check it again -> drop the others
 *
 * A bucket's quota is stored in its owner's limits (storage/object/quota/limits.h). In this order,
 * a transfer that stops halfway leaves the bucket with both owners' limits, and never with none. */
#ifndef KOFN_SERVER_ADMIN_BUCKET_TRANSFER_H
#define KOFN_SERVER_ADMIN_BUCKET_TRANSFER_H

#include "storage/await/await.h"

/* `owner` is a canonical id. After an error, another call finishes the transfer. */
_waits_ int bucket_transfer(struct object_layer *o, const struct bucket_info *b, const char *owner);

#endif
