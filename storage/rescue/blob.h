/* blob.h: rebuilds a blob from its chunks, one stripe at a time.
 *
 *   units with a right CRC -> decode -> decrypt -> decompress -> sink
 *
 * Each stripe chooses its own units, so a blob survives even if every chunk has some damage. */
#ifndef KOFN_STORAGE_RESCUE_BLOB_H
#define KOFN_STORAGE_RESCUE_BLOB_H

#include "storage/object/object.h"
#include "storage/rescue/chunks.h"

/* The caller zeroes a reader, sets the first two members, and closes it. */
struct rescue_reader {
  struct rescue_drives *drives;
  struct inventory *inventory;
  struct codec *codec; /* of the last blob */
  uint8_t *stripe;     /* room for its N units */
  char why[200];       /* the reason of the last ERR_UNAVAILABLE */
};

typedef int (*rescue_sink)(void *arg, struct slice bytes);

/* Sends the plain bytes of the row's blob to the sink. `key` is NULL for data in clear, and `part`
 * is 0 unless the blob is a part. ERR_UNAVAILABLE means that this blob is lost. Any other error
 * comes from the sink or the machine. */
_must_check_ int rescue_blob_read(struct rescue_reader *r, const struct id128 *bucket,
                                  const struct row *row, const struct object_key *key,
                                  unsigned part, rescue_sink sink, void *arg);
/* For a blob without a stored row: if it begins with a sound compressed block, this makes `row` say
 * so, with the plain size, and returns true. */
bool rescue_blob_recognise(struct rescue_reader *r, const struct id128 *bucket, struct row *row);
/* Sets the reason and returns ERR_UNAVAILABLE. */
int rescue_lose(struct rescue_reader *r, const char *why);
void rescue_reader_close(struct rescue_reader *r);

#endif
