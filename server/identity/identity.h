/* identity.h: the caller of a request: a principal, and the credential with which it comes.
 *
 *   principal (principal.h)   has the rights: by its policies, and as an owner
 *   credential (here)         proves the principal, limits those rights, and may have an end
 *
 * An identity belongs to one loop and is reference counted: the cache of users.h and each of its
 * requests hold it. An anonymous request has none (NULL). */
#ifndef KOFN_SERVER_IDENTITY_IDENTITY_H
#define KOFN_SERVER_IDENTITY_IDENTITY_H

#include "config/key_policy.h"
#include "server/identity/principal.h"
#include "storage/object/object.h"

/* One unbroken stretch in which a stored key and its user work. It changes when either is disabled
 * or made anew. */
struct s3_key_life {
  uint64_t key_created_ms, user_created_ms;
  uint32_t key_times_disabled, user_times_disabled;
};

struct s3_identity {
  unsigned refs;
  struct principal *principal;
  char access_key[CONFIG_ACCESS_KEY_BYTES_MAX + 1];
  char parent_key[CONFIG_ACCESS_KEY_BYTES_MAX + 1]; /* from which a token comes, or "" */
  char secret_key[CONFIG_SECRET_BYTES_MAX + 1];
  struct s3_key_life life; /* zero for what the configuration defines */
  uint64_t expires_ms;     /* by the wall clock; 0: never */
  uint64_t used_s;         /* when its loop last noted a use (server/s3/report/last_use.h) */
  bool is_temporary;       /* It is a token. */
  enum dialect key_dialect;
  struct key_policy policy;
  struct policy *json;    /* of KEY_POLICY_JSON */
  struct policy *session; /* a token's further limit, or NULL; the identity frees it */
};

/* Returns a new identity with one reference and no limit, or NULL without memory. It takes a
 * reference to `principal`. */
struct s3_identity *s3_identity_new(struct principal *principal);
/* Returns a temporary identity with the principal, limit, life and end of `parent`, or NULL without
 * memory. The caller gives it its keys, and may add an earlier end and a session policy. */
struct s3_identity *s3_identity_derive(const struct s3_identity *parent);
struct s3_identity *s3_identity_ref(struct s3_identity *i);
/* Drops a reference, and wipes the secret with the last one. NULL is allowed. */
void s3_identity_unref(struct s3_identity *i);

/* Parses a key's policy (key_policy.h). *ret_json is set only for KEY_POLICY_JSON. Returns -ENOMEM,
 * or ERR_INVALID or ERR_TOO_LARGE with a static message in *ret_why. */
_must_check_ int s3_key_policy_parse(const char *text, enum dialect dialect,
                                     struct key_policy *ret_policy, struct policy **ret_json,
                                     const char **ret_why);

/* Returns a reference to the identity that all requests have under server.anonymous. It may do
 * everything. */
struct s3_identity *s3_identity_unchecked(void);

/* Returns the dialect of the buckets and session policies that this caller creates: DIALECT_MINIO
 * or DIALECT_UNSET. Root has that of its access key or of the host. */
enum dialect s3_identity_dialect(const struct s3_identity *i, const struct config *config);
/* Returns whether the caller came from MinIO: its user has that dialect, or it is root with such a
 * credential. `i` may be NULL in both calls. */
bool s3_identity_follows_minio(const struct s3_identity *i);
bool s3_identity_has_minio_policy(const struct s3_identity *i);
/* Returns whether this user has an owner's rights to the bucket. `i` may be NULL. */
bool s3_identity_owns(const struct s3_identity *i, const struct bucket_info *bucket);
/* Returns whether the credential is worth less than a plain key of its principal, because it has a
 * limit or an end. An external principal has no keys, so the end of its token does not count. */
bool s3_identity_is_limited(const struct s3_identity *i);
/* These work like policy_keys_used and policy_wants_tags for all its policies. `i` may be NULL. */
uint64_t s3_identity_keys_used(const struct s3_identity *i);
bool s3_identity_wants_tags(const struct s3_identity *i);

/* Judges a request about a bucket ("" for none) by the credential's limit and the principal's
 * policies. POLICY_NOTHING leaves the decision to the bucket, and `reason` as it is.
 *
 * A limit in JSON only takes rights away, because an Allow of everything would otherwise open other
 * users' buckets. A key's list of buckets also allows them, regardless of their owner. */
enum policy_verdict s3_identity_judge(const struct s3_identity *i, const struct policy_request *r,
                                      const char *bucket, struct reason *reason);
/* Returns whether a statement of one of its policies denies the request. */
bool s3_identity_denies(const struct s3_identity *i, const struct policy_request *r,
                        struct reason *reason);
/* Returns whether the action only reads. */
bool s3_action_reads(struct slice action);

#endif
