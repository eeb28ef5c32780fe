/* media_type.h: the Content-Type that MinIO gives an object by the extension of its key. */
#ifndef KOFN_SERVER_S3_DIALECT_MEDIA_TYPE_H
#define KOFN_SERVER_S3_DIALECT_MEDIA_TYPE_H

#include "config/base/base.h"

/* Knows the common extensions, and returns application/octet-stream for all others. */
const char *s3_media_type_of(struct slice key);
/* Returns whether this is one of those types, and a browser runs no script in it. */
bool s3_media_type_is_passive(struct slice type);

#endif
