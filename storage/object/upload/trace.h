/* trace.h: may the version that an upload was to become have been chosen once? (internal) */
#ifndef KOFN_STORAGE_OBJECT_UPLOAD_TRACE_H
#define KOFN_STORAGE_OBJECT_UPLOAD_TRACE_H

#include "storage/object/upload/upload.h"

/* err 0: maybe says; ERR_UNAVAILABLE. */
typedef void (*upload_trace_cb)(void *arg, int err, bool maybe);
/* `name`: of the version (version_as_id of its first proposal). Nobody proposes it any more, and W
 * drives would refuse what is still on its way: they have promised, or a later row is chosen. */
_must_check_ int upload_trace_start(struct object_layer *o, const struct bucket_info *bucket,
                                    struct slice key, const struct id128 *upload,
                                    const struct id128 *name, upload_trace_cb cb, void *arg);

#endif
