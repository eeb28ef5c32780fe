/* stamp.h: gives a place in a key's order of writes to a change that makes no version of its own,
 * such as the deletion of one version.
 *
 * The stamp is a version that W drives have promised. It is therefore above every write and stamp
 * of the key that had ended before, and below all that begin later, whatever the clocks say. */
#ifndef KOFN_STORAGE_OBJECT_QUORUM_STAMP_H
#define KOFN_STORAGE_OBJECT_QUORUM_STAMP_H

#include "storage/object/object.h"

/* The stamp compares like an op_id. The errors are those of a promise round (promise.h). */
typedef void (*object_stamp_cb)(void *arg, int err, const struct id128 *stamp);
/* `key` must live until cb, like `latch` if the caller has an exclusive one of the key. If this
 * returns 0, cb runs exactly once, later. */
_must_check_ int object_stamp_start(struct object_layer *o, const struct bucket_info *bucket,
                                    struct slice key, struct latch *latch, object_stamp_cb cb,
                                    void *arg);

#endif
