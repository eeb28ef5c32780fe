/* compressed.h: streams a range of a compressed blob (codec/compress.h).
 *
 *   [entries of the index ->] a stream of the frames -> blocks, decoded -> the caller's sink
 *
 * The index is read only for a part of a long blob. Blocks are decoded into a stripe buffer while
 * those are plentiful. Otherwise the stream awaits the sink (body.h), and decodes one block at a
 * time on the heap. A window can hold any number of blocks, so a stream that has to wait gives its
 * windows back, and later begins again at the next frame. */
#ifndef KOFN_STORAGE_OBJECT_GET_COMPRESSED_H
#define KOFN_STORAGE_OBJECT_GET_COMPRESSED_H

#include "storage/object/get/stream.h"

struct compressed;

/* These work like the functions of stream.h, which call them for such a blob. Only a stream of the
 * whole blob may be early. */
_must_check_ int compressed_start(struct object_layer *o, const struct get_stream_args *args,
                                  struct compressed **ret_stream);
void compressed_cancel(struct compressed *c);
void compressed_free(struct compressed *c);
/* Returns the stream of the frames of an early stream. */
struct get_stream *compressed_frames(struct compressed *c);

#endif
