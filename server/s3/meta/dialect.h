/* dialect.h: changes the dialect of a bucket, and keeps its settings as they were written. */
#ifndef KOFN_SERVER_S3_META_DIALECT_H
#define KOFN_SERVER_S3_META_DIALECT_H

#include "storage/object/object.h"

/* If this returns 0, cb runs once, later. Its errors are those of bucket_settings_change_dialect,
 * and ERR_INVALID if the bucket's policy is not valid in the new dialect. */
_must_check_ int s3_bucket_dialect_change(struct object_layer *o, const struct bucket_info *bucket,
                                          enum dialect dialect, bucket_cb cb, void *arg);

#endif
