/* parts.h: the bytes of an object that came in parts. Used by get.c only.
 *
 *   manifest_read: the blob under the object's data_id -> struct upload_part[]
 *   parts_stream:  one get_stream after the other, into the same sink */
#ifndef KOFN_STORAGE_OBJECT_GET_PARTS_H
#define KOFN_STORAGE_OBJECT_GET_PARTS_H

#include "storage/object/get/manifest.h"
#include "storage/object/get/stream.h"

struct manifest_read;
/* err 0: parts are the receiver's to free. `bad` as of get_stream. */
typedef void (*manifest_read_cb)(void *arg, int err, struct upload_part *parts, unsigned count,
                                 uint32_t bad);
/* args: place, row, healthy and inline_chunks count. Cannot be cancelled: it is short, and every
 * step of it has a deadline. */
_must_check_ int manifest_read_start(struct object_layer *o, const struct get_stream_args *args,
                                     manifest_read_cb cb, void *arg);

struct parts_stream;
/* args: as of get_stream_start, but cb's `bad` is always 0: chunks of parts that are missing are
 * reported to the heal queue under the part's own key. `parts` stays the caller's until cb. */
_must_check_ int parts_stream_start(struct object_layer *o, const struct get_stream_args *args,
                                    const struct upload_part *parts, unsigned count,
                                    struct parts_stream **ret_stream);
void parts_stream_cancel(struct parts_stream *s);

#endif
