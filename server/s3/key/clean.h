/* clean.h: MinIO's spelling of a key that begins with a slash. Pure. */
#ifndef KOFN_SERVER_S3_KEY_CLEAN_H
#define KOFN_SERVER_S3_KEY_CLEAN_H

#include "config/base/base.h"

static inline bool s3_key_has_leading_slash(struct slice key) {
  return key.len > 0 && key.data[0] == '/';
}

/* Writes the key without its empty segments and ".", but with a trailing slash, to `out`, which has
 * room for key.len bytes. Returns the length, or ERR_INVALID if nothing is left, or for "." in a
 * key that comes from a URL's path. ".." and a final "." are always invalid: they could leave the
 * prefix that a form's policy has signed. */
_must_check_ int s3_key_clean(struct slice key, bool from_path, uint8_t *out);

#endif
