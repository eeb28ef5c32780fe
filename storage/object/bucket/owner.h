/* owner.h: changes the owner in a bucket's register. The caller moves the bucket's quota. */
#ifndef KOFN_STORAGE_OBJECT_BUCKET_OWNER_H
#define KOFN_STORAGE_OBJECT_BUCKET_OWNER_H

#include "storage/object/object.h"

/* `owner` is a canonical id. cb runs when every gateway obeys the change. ERR_CONFLICT means that
 * the bucket is moving, or has got a third owner since the caller read it. */
void bucket_set_owner(struct object_layer *o, const struct bucket_info *bucket, const char *owner,
                      bucket_cb cb, void *arg);

#endif
