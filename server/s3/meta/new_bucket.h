/* new_bucket.h: makes a bucket with its first settings, for CreateBucket and for kofn itself.
 *
 *   create, with its ownership controls -> enable versioning -> store the other settings
 *
 * Versioning comes early, so that a bucket left half made can still get object lock. */
#ifndef KOFN_SERVER_S3_META_NEW_BUCKET_H
#define KOFN_SERVER_S3_META_NEW_BUCKET_H

#include "storage/object/object.h"

struct s3_new_bucket {
  struct slice name;  /* has passed s3_bucket_name_valid; copied */
  struct slice owner; /* a canonical id; copied, but borrowed with `resumes` */
  unsigned pool;      /* map->pool_default, or what s3_new_bucket_pool returns */
  enum dialect dialect;
  bool versioning;
  bool lock;             /* implies versioning */
  struct slice location; /* its LocationConstraint, or empty; copied */
  /* These sections of the settings are borrowed until the callback. data == NULL: not set. */
  struct slice acl, ownership, tags, policy, lifecycle;
  bool acls;    /* Without `ownership`, it gets no controls in place of BucketOwnerEnforced. */
  bool resumes; /* It completes a bucket of this owner that exists without any settings. */
};

/* Returns the pool of this name if it takes buckets, or else ERR_NOT_FOUND. */
int s3_new_bucket_pool(const struct cluster_map *map, struct slice name);

/* If this returns 0, cb runs once, later. The errors are those of bucket_create, whose
 * ERR_BUCKET_EXISTS leaves that bucket as it is, and those of bucket_settings_change. */
_must_check_ int s3_new_bucket_start(struct object_layer *o, const struct s3_new_bucket *wanted,
                                     bucket_cb cb, void *arg);

#endif
