/* values.h: the values of condition keys for one decision.
 *
 * A zeroed struct is empty. It holds copies of all keys and values, the first few without
 * allocating, and must not be moved once it has any. */
#ifndef KOFN_SERVER_IDENTITY_VALUES_H
#define KOFN_SERVER_IDENTITY_VALUES_H

#include "server/http/http.h"
#include "server/identity/identity.h"

#define S3_VALUES_INLINE 8
#define S3_VALUES_INLINE_BYTES 256

struct s3_values {
  struct policy_value *items;
  unsigned count;
  int err; /* If negative, a value is missing and the caller must not allow the request. */
  size_t text_len;
  struct policy_value first[S3_VALUES_INLINE];
  uint8_t text[S3_VALUES_INLINE_BYTES];
};

/* Adds a value under the key that `key` and `suffix` make together. */
void s3_values_append(struct s3_values *v, struct slice key, struct slice suffix,
                      struct slice value);
/* Adds one value, unless value.data is NULL. */
void s3_values_add(struct s3_values *v, const char *key, struct slice value);
/* Adds those of `keys`, a set from policy_keys_used, that depend only on the caller, its connection
 * and the time. `caller` and `req` may be NULL. */
void s3_values_of_caller(struct s3_values *v, uint64_t keys, const struct s3_identity *caller,
                         const struct http_request *req, uint64_t wall_ms);
/* Adds the values of `given`, in place of those that `v` has under their keys. */
void s3_values_override(struct s3_values *v, const struct s3_values *given);
void s3_values_free(struct s3_values *v);

#endif
