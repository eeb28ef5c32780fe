/* parts.h: the bytes of an object that came in parts. Used by get.c only.
 *
 *   manifest_read: the blob under the object's data_id -> struct upload_part[]
 *   parts_stream:  one get_stream after the other, into the same sink */
#ifndef KOFN_STORAGE_OBJECT_GET_PARTS_H
#define KOFN_STORAGE_OBJECT_GET_PARTS_H

#include "storage/object/get/manifest.h"
#include "storage/object/get/stream.h"

struct manifest_read;
/* On success the receiver frees `parts`. `bad` has the same meaning as in get_stream_cb. */
typedef void (*manifest_read_cb)(void *arg, int err, struct upload_part *parts, unsigned count,
                                 uint32_t bad);
/* Reads a manifest, using place, row, healthy, inline_chunks and cipher_key of `args`. Place and
 * row must live until cb. It cannot be cancelled, but it is short and each step has a deadline. */
_must_check_ int manifest_read_start(struct object_layer *o, const struct get_stream_args *args,
                                     manifest_read_cb cb, void *arg);

struct parts_stream;
/* Works like get_stream_start, except that `bad` is always 0: it reports missing chunks to the heal
 * queue itself, under the part's key. The offset counts from parts[0], and `parts` must live
 * until cb. */
_must_check_ int parts_stream_start(struct object_layer *o, const struct get_stream_args *args,
                                    const struct upload_part *parts, unsigned count,
                                    struct parts_stream **ret_stream);
void parts_stream_cancel(struct parts_stream *s);

#endif
