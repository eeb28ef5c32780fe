/* dialect.h: which dialect a bucket gets, and how that changes. */
#ifndef KOFN_SERVER_S3_META_DIALECT_H
#define KOFN_SERVER_S3_META_DIALECT_H

#include "storage/fiber/fiber.h"
#include "storage/object/object.h"

struct s3_op;

/* Returns the dialect of a bucket that the request creates. */
enum dialect s3_bucket_dialect_for(const struct s3_op *op);

/* Copies a settings document. The finding of key/slashes.h is left out if the bucket's previous
 * dialect has let clients store keys with a leading slash. */
_must_check_ int s3_slashes_carry_over(struct slice document, enum dialect previous,
                                       struct byte_writer *ret);

/* Changes the dialect, and keeps the settings as they were written. The errors are those of
 * bucket_settings_change_dialect, and ERR_INVALID if the bucket's policy is not valid in the new
 * dialect. */
_waits_ int s3_bucket_dialect_change(struct object_layer *o, const struct bucket_info *bucket,
                                     enum dialect dialect);

#endif
