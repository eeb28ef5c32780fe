/* minio.h: what policies in MinIO's dialect are asked about a request.
 *
 * Handlers name AWS's actions. MinIO checks other actions for many operations, and gives some
 * condition keys other values. A decision carries both forms, and each policy reads its own, so one
 * caller may have policies of both dialects. */
#ifndef KOFN_SERVER_S3_AUTHORIZE_MINIO_H
#define KOFN_SERVER_S3_AUTHORIZE_MINIO_H

#include "server/s3/authorize/values.h"

struct s3_minio_check {
  const char *action;
  bool on_bucket; /* The resource is the bucket, even if the request is for an object. */
  /* Each of these further actions may be NULL. */
  const char *or_else;  /* is enough instead */
  const char *and_also; /* is needed too */
  const char *undenied; /* must not be denied to a signed caller */
};

/* Returns what MinIO checks where AWS checks `action`. */
struct s3_minio_check s3_minio_check_for(const struct s3_op *op, const char *action);
/* Returns whether MinIO refuses the operation to anonymous callers, whatever the policy says. */
bool s3_minio_needs_signature(const struct s3_op *op);
/* Returns whether the request would write a key with "..", "." or an empty segment. MinIO has no
 * such keys, so its policies rely on a prefix being a folder that no key can leave. */
bool s3_minio_refuses_key(const struct s3_op *op);
/* Adds MinIO's values of `keys` to those of AWS, which `v` must have already. */
void s3_minio_values_add(struct s3_values *v, const struct s3_subject *s, uint64_t keys);

#endif
