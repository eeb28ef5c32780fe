/* uploads.h: the uploads of a bucket that is being deleted end with it (internal to the
 * bucket files). */
#ifndef KOFN_STORAGE_OBJECT_BUCKET_UPLOADS_H
#define KOFN_STORAGE_OBJECT_BUCKET_UPLOADS_H

#include "storage/object/object.h"

/* 0: no upload is open any more, and the drives let go of their parts. ERR_UNAVAILABLE. */
typedef void (*bucket_uploads_cb)(void *arg, int err);
/* Enough drives refuse new uploads, parts and objects of the bucket by now. cb runs once, later. */
_must_check_ int bucket_uploads_end(struct object_layer *o, const struct bucket_info *bucket,
                                    bucket_uploads_cb cb, void *arg);

#endif
