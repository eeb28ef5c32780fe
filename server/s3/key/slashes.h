/* slashes.h: whether a bucket drops the leading slashes of keys, as MinIO does.
 *
 * Release 0.4.0 kept them in every dialect. Unless the operator has chosen, a bucket of the dialect
 * minio therefore keeps them if it holds such a key when a request first names one. That finding is
 * stored, so that deleting the last such key does not change what the others' names mean. Both are
 * sections of the settings. Only the choice is part of the catalog. */
#ifndef KOFN_SERVER_S3_KEY_SLASHES_H
#define KOFN_SERVER_S3_KEY_SLASHES_H

#include "server/s3/request/front.h"
#include "storage/fiber/fiber.h"

enum s3_slashes {
  S3_SLASHES_DROPPED,
  S3_SLASHES_KEPT_BY_DIALECT,
  S3_SLASHES_KEPT_BY_CHOICE,
  S3_SLASHES_KEPT_FOR_KEYS,
};

/* Returns an enum s3_slashes or an error, and stores nothing. */
_waits_ int s3_slashes_read(struct s3 *s3, const struct bucket_info *bucket);
/* The same for a request that acts on the result. Storing the finding changes the bucket, once. If
 * that fails, so does a request that `writes`. */
_waits_ int s3_slashes_decide(struct s3 *s3, const struct bucket_info *bucket, bool writes);
/* Makes an undecided bucket keep slashes, before an import writes such a key. Returns ERR_REFUSED
 * if the bucket drops them without the operator's choice. */
_waits_ int s3_slashes_admit_import(struct s3 *s3, const struct bucket_info *bucket);

/* Stores the operator's choice. */
_waits_ int s3_slashes_choose(struct s3 *s3, const struct bucket_info *bucket, bool drops);
/* Copies a settings document, with the finding that is to apply if this choice is removed. */
_must_check_ int s3_slashes_follow_choice(struct slice document, bool drops,
                                          struct byte_writer *ret);

/* Returns 1 if a version or an upload has a key with a leading slash, or else 0 or an error. */
_waits_ int s3_slashes_are_held(struct s3 *s3, const struct bucket_info *bucket);
/* Returns 1 if an open upload's key has the prefix, or else 0 or an error. */
_waits_ int s3_prefix_has_uploads(struct s3 *s3, const struct bucket_info *bucket,
                                  struct slice prefix);

#endif
