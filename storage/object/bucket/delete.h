/* delete.h: finishes the deletion of a bucket that is already DELETING, or undoes a creation. */
#ifndef KOFN_STORAGE_OBJECT_BUCKET_DELETE_H
#define KOFN_STORAGE_OBJECT_BUCKET_DELETE_H

#include "storage/fiber/fiber.h"
#include "storage/object/object.h"

/* Works like bucket_delete, but reports ERR_CONFLICT for an ACTIVE bucket and leaves it alone. */
_waits_ int bucket_delete_resume(struct object_layer *o, const struct bucket_info *bucket);
/* Works like bucket_delete, but reports 0 if another bucket has the name, and leaves it alone. */
void bucket_delete_same(struct object_layer *o, const struct bucket_info *bucket, bucket_cb cb,
                        void *arg);
/* Does the same in a fiber. */
_waits_ int bucket_undo_create(struct object_layer *o, const struct bucket_info *bucket);

/* Aborts the uploads of a bucket that is being deleted. Call this only when enough drives refuse
 * new uploads, parts and objects of the bucket. Success means that no upload is open and that the
 * drives drop the parts. */
_waits_ int bucket_uploads_end(struct object_layer *o, const struct bucket_info *bucket);

#endif
