/* blob.h: rebuilds a blob from its chunks, one stripe at a time.
 *
 *   units with a right CRC -> decode -> decrypt -> sink
 *
 * Each stripe chooses its own units, so a blob survives even if every chunk has some damage. */
#ifndef KOFN_STORAGE_RESCUE_BLOB_H
#define KOFN_STORAGE_RESCUE_BLOB_H

#include "storage/rescue/chunks.h"
#include "storage/rescue/versions.h"

/* The caller zeroes a reader, sets the first two members, and closes it. */
struct rescue_reader {
  struct rescue_drives *drives;
  struct catalog *catalog;
  struct codec *codec; /* of the last blob */
  uint8_t *stripe;     /* room for its N units */
  char why[200];       /* the reason of the last ERR_UNAVAILABLE */
};

typedef int (*rescue_sink)(void *arg, struct slice bytes);

/* Sends the bytes of a version to the sink, part after part if it has parts.
 * `cipher_key` is NULL for data in clear. ERR_UNAVAILABLE means that this object is lost. Any other
 * error comes from the sink or the machine. */
_must_check_ int rescue_object_read(struct rescue_reader *r, const struct rescue_version *v,
                                    const uint8_t *cipher_key, rescue_sink sink, void *arg);
void rescue_reader_close(struct rescue_reader *r);

#endif
