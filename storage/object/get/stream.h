/* stream.h: streams one range of a blob from a stripe reader into a sink.
 *
 *   reader -> window [-> decrypted] -> write to the sink (one write at a time)
 *                 \-> meanwhile the next window is read, where a buffer is free
 *
 * The reader itself opens sealed units, because it must replace those that fail. A blob that
 * was sealed in another shape takes the way of recoded.h, and a compressed one that of
 * compressed.h.
 * A stream holds at most two windows, and never waits for a buffer while it holds one. Its reader
 * may fetch further ones (quorum/flow.h). Unless buffers are plentiful, it awaits the sink
 * (body.h) and then reads only the stripes that the sink takes at once. */
#ifndef KOFN_STORAGE_OBJECT_GET_STREAM_H
#define KOFN_STORAGE_OBJECT_GET_STREAM_H

#include "storage/object/object.h"
#include "storage/object/quorum/stripe_reader.h"

struct get_stream;
/* Success means that all bytes were written. `bad` has the slots whose chunk is missing or damaged.
 * The stream is freed when this returns. */
typedef void (*get_stream_cb)(void *arg, int err, bool sent_any, uint32_t bad);

struct get_stream_args {
  const struct key_place *place;
  const struct row *row;
  uint32_t healthy;
  const struct stripe_reader_inline *inline_chunks;
  uint64_t offset, len;                /* 0 < len, within the row's size */
  const struct object_key *cipher_key; /* NULL: the bytes go out as they are */
  unsigned part;                       /* the number of the part that the blob is, or 0 */
  uint32_t avoid;                      /* slots that count as damaged from the start */
  struct flow *flow; /* that of the blob before this one, which outlives the stream; or NULL */
  bool early;        /* It only fetches ahead until get_stream_go. Not for a recoded blob. */
  bool uncounted;    /* Its bytes are not those that a client gets. */
  void (*step)(void *arg, bool asked_all); /* runs whenever the stream advances; or NULL */
  struct sink *sink;
  get_stream_cb cb;
  void *arg;
};

/* Starts a stream and copies what it needs; cb runs later. After -ENOMEM, or ERR_INVALID for a row
 * of another profile or a key of another form, nothing has started. */
_must_check_ int get_stream_start(struct object_layer *o, const struct get_stream_args *args,
                                  struct get_stream **ret_stream);
/* Lets an early stream fetch as far ahead as the flow allows now. */
void get_stream_expect(struct get_stream *s);
void get_stream_go(struct get_stream *s);
/* Frees an early stream that will not go, without its callback. NULL is allowed. */
void get_stream_free(struct get_stream *s);
/* cb runs with ERR_CANCELLED, once a write that goes on has ended. */
void get_stream_cancel(struct get_stream *s);

#endif
