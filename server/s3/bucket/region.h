/* region.h: regions, which S3's clients insist on. All buckets lie in one cluster; a region is a
 * word that comes back as it was said.
 *
 * The region that a request is for stands in its signature of version 4. One that is signed
 * otherwise, or not at all, names none: it is for the region of the server that it was sent to. */
#ifndef KOFN_SERVER_S3_BUCKET_REGION_H
#define KOFN_SERVER_S3_BUCKET_REGION_H

#include "server/s3/request/op.h"

/* S3's first region is special: its LocationConstraint is empty, requests to it may create buckets
 * in every region, and an owner may create a bucket again there. */
#define S3_REGION_FIRST "us-east-1"

/* Returns whether CreateBucket accepts this LocationConstraint, which names no pool. */
bool s3_region_allowed(const struct s3_op *op, struct slice location);
/* Returns the region that clients see for a bucket. */
struct slice s3_region_of(const struct s3_op *op, const struct bucket_info *bucket);
/* Returns whether the request is for us-east-1. */
bool s3_region_first(const struct s3_op *op);
/* Returns whether the LocationConstraint names a region other than us-east-1. */
bool s3_region_elsewhere(const struct s3_op *op, struct slice location);

#endif
