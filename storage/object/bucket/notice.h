/* notice.h: makes a change of a bucket, user or quota hold on every host before it is answered
 * (docs/internals/protocol.md 12).
 *
 *   write the change -> tell every host -> one was silent? wait out CACHES_FRESH_MS -> answer */
#ifndef KOFN_STORAGE_OBJECT_BUCKET_NOTICE_H
#define KOFN_STORAGE_OBJECT_BUCKET_NOTICE_H

#include "storage/fiber/fiber.h"
#include "storage/object/layer.h"

/* Returns when no host believes what it has read before the call. It cannot be cancelled. */
_waits_ void caches_void(struct object_layer *o, enum cached kind);

#endif
