/* uploads.h: aborts the uploads of a bucket that is being deleted. */
#ifndef KOFN_STORAGE_OBJECT_BUCKET_UPLOADS_H
#define KOFN_STORAGE_OBJECT_BUCKET_UPLOADS_H

#include "storage/fiber/fiber.h"
#include "storage/object/object.h"

/* Call this only when enough drives refuse new uploads, parts and objects of the bucket. Success
 * means that no upload is open and that the drives drop the parts. */
_waits_ int bucket_uploads_end(struct object_layer *o, const struct bucket_info *bucket);

#endif
