/* region.h: regions, which S3's clients insist on. All buckets lie in one cluster; a region is a
 * word that comes back as it was said.
 *
 * The region that a request is for stands in its signature of version 4. One that is signed
 * otherwise, or not at all, names none: it is for the region of the server that it was sent to. */
#ifndef KOFN_SERVER_S3_BUCKET_REGION_H
#define KOFN_SERVER_S3_BUCKET_REGION_H

#include "server/s3/request/op.h"

/* S3's first region: its name is not told in a LocationConstraint, requests to it make buckets in
 * every region, and who makes a bucket of his there again is told that it was made. */
#define S3_REGION_FIRST "us-east-1"

/* A CreateBucket may put its bucket there: `location` is the text of its LocationConstraint, which
 * names no pool. */
bool s3_region_allowed(const struct s3_op *op, struct slice location);
/* Where the bucket lies, as clients see it. */
struct slice s3_region_of(const struct s3_op *op, const struct bucket_info *bucket);
/* The request is for S3's first region. */
bool s3_region_first(const struct s3_op *op);
/* The LocationConstraint names a region, and not S3's first one. */
bool s3_region_elsewhere(const struct s3_op *op, struct slice location);

#endif
