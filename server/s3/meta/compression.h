/* compression.h: a bucket's choice of what is compressed.
 *
 * Its settings hold "off" or "all". Without either, only unencrypted objects are compressed,
 * because the compressed size says something about the content. */
#ifndef KOFN_SERVER_S3_META_COMPRESSION_H
#define KOFN_SERVER_S3_META_COMPRESSION_H

#include "server/s3/request/settings.h"
#include "storage/object/object.h"

static inline enum compression s3_compression(const struct s3_settings *settings) {
  const struct slice text = settings ? settings->text[S3_SECTION_COMPRESSION] : SLICE_LIT("off");
  if (slice_eq(text, SLICE_LIT("off"))) return COMPRESSION_OFF;
  return slice_eq(text, SLICE_LIT("all")) ? COMPRESSION_ALL : COMPRESSION_ON;
}

#endif
