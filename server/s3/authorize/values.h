/* values.h: the values that a request gives to the condition keys of policy/policy_keys.h.
 *
 * A value comes from the place where the operation's handler reads it: a header, a form's field or
 * the body. A client thus cannot satisfy a policy with a header that it contradicts in the body.
 * Only the keys that a policy mentions are computed. */
#ifndef KOFN_SERVER_S3_AUTHORIZE_VALUES_H
#define KOFN_SERVER_S3_AUTHORIZE_VALUES_H

#include "server/identity/values.h"
#include "server/s3/request/op.h"

/* What one decision is about. For the source of a copy and for each key of DeleteObjects, this
 * differs from the request's own target. */
struct s3_subject {
  const struct s3_op *op;
  const struct bucket_info *bucket;
  const struct object_version *version; /* NULL: the newest */
  struct slice item_etag;               /* the <ETag> of a key in DeleteObjects */
  struct slice stored_tags;             /* the object's tags, once its row has been read */
  struct slice copied_tags;             /* the tags that a copy takes from its source */
  bool is_source;                       /* It is not the request's own target. */
  bool any_listing;                     /* see policy_request */
};

/* Replaces the contents of `v` with the values of `keys`, a set from policy_keys_used. An op
 * without a request gives only what the caller, the bucket and the object tell. */
void s3_values_collect(struct s3_values *v, const struct s3_subject *s, uint64_t keys);
/* Tells whether the op's body must be read (s3_body_read) before `keys` are collected. */
bool s3_values_need_body(const struct s3_op *op, uint64_t keys);

/* Returns the header that the handler obeys, or for a form the field that takes its place. */
struct slice s3_header_or_field(const struct s3_op *op, const char *name);
bool s3_operation_is(const struct s3_op *op, const char *name);

#endif
