/* delete.h: finishes the deletion of a bucket that is already DELETING. */
#ifndef KOFN_STORAGE_OBJECT_BUCKET_DELETE_H
#define KOFN_STORAGE_OBJECT_BUCKET_DELETE_H

#include "storage/object/object.h"

/* Works like bucket_delete, but reports ERR_CONFLICT for an ACTIVE bucket and leaves it alone. */
void bucket_delete_resume(struct object_layer *o, struct slice name, bucket_cb cb, void *arg);

#endif
