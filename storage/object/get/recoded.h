/* recoded.h: streams a range of a blob that was sealed in a pool of another k or stripe unit.
 *
 *   a stream of its stored bytes -> whole sealed units, opened -> the caller's sink
 *
 * A sealed unit may span chunks here, so one that does not open does not say which chunk was
 * changed. The rest of the range is then read without each chunk, each pair and so on, for at most
 * one peer timeout. Beside its windows, the stream holds one batch of codec/unseal_range.h. */
#ifndef KOFN_STORAGE_OBJECT_GET_RECODED_H
#define KOFN_STORAGE_OBJECT_GET_RECODED_H

#include "storage/object/get/stream.h"

struct recoded;

/* These work like get_stream_start and get_stream_cancel, which call them for such a blob. */
_must_check_ int recoded_start(struct object_layer *o, const struct get_stream_args *args,
                               struct recoded **ret_recoded);
void recoded_cancel(struct recoded *r);

#endif
