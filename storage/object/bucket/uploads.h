/* uploads.h: aborts the uploads of a bucket that is being deleted. */
#ifndef KOFN_STORAGE_OBJECT_BUCKET_UPLOADS_H
#define KOFN_STORAGE_OBJECT_BUCKET_UPLOADS_H

#include "storage/object/object.h"

/* Success means that no upload is open and that the drives drop the parts. The error is
 * ERR_UNAVAILABLE. */
typedef void (*bucket_uploads_cb)(void *arg, int err);
/* Call this only when enough drives refuse new uploads, parts and objects of the bucket. cb runs
 * once, later. */
_must_check_ int bucket_uploads_end(struct object_layer *o, const struct bucket_info *bucket,
                                    bucket_uploads_cb cb, void *arg);

#endif
