/* object.h: rebuilds a version of an object: its blob, or the blobs of its parts in order. */
#ifndef KOFN_STORAGE_RESCUE_OBJECT_H
#define KOFN_STORAGE_RESCUE_OBJECT_H

#include "storage/rescue/blob.h"
#include "storage/rescue/versions.h"

/* Sends the version's bytes to the sink. `key` and the errors are those of rescue_blob_read. */
_must_check_ int rescue_object_read(struct rescue_reader *r, const struct rescue_version *v,
                                    const struct object_key *key, rescue_sink sink, void *arg);

#endif
