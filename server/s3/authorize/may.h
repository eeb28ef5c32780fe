/* may.h: one decision, from what has been read. It does no I/O; authorize.c reads what it needs.
 *
 *   the credential's limit > a Deny anywhere > an Allow anywhere > owner > ACL > no
 *
 * A bucket of the dialect minio has neither owner nor ACL, and its policy is for anonymous callers.
 * Each call that judges leaves the reason in `why`. */
#ifndef KOFN_SERVER_S3_AUTHORIZE_MAY_H
#define KOFN_SERVER_S3_AUTHORIZE_MAY_H

#include "server/s3/authorize/values.h"
#include "server/s3/meta/acl.h"

struct s3_may {
  struct s3_op *op;
  struct bucket_info bucket;
  struct slice key;
  struct object_version version;
  bool named; /* one version is asked for */
  const char *action;
  bool deny_only;   /* The action needs no Allow. */
  bool is_target;   /* This is the decision about the request's own action. */
  bool any_listing; /* see policy_request */
  struct policy_bound bound;
  void (*cb)(void *arg, int err);
  void *arg;
  struct s3_settings *settings;
  struct slice item_etag, copied_tags; /* as in struct s3_subject */
  struct s3_values values;
  const struct s3_values *given; /* further values, of an explanation; may be NULL */
  struct reason why, *explained; /* The second, if set, gets the verdict in place of `cb`. */
  /* What the object itself says, once it was read. */
  int missing;        /* the error that says so */
  bool foreign, mine; /* The object is not the bucket owner's; it is the caller's. */
  unsigned object_grants;
};

static inline void may_clear(struct s3_may *m) {
  s3_values_free(&m->values);
}

/* Returns the condition keys that the bucket's policy or one of the caller's mentions. */
uint64_t may_keys_used(const struct s3_op *op, const struct s3_settings *settings);
bool may_wants_tags(const struct s3_may *m);
/* Returns whether the object's own owner and ACL decide this action. */
bool may_is_of_object(const char *action);
enum s3_acls may_acls(const struct s3_may *m);

/* One of these gives conditions their values before anything is judged. */
void may_collect(struct s3_may *m, struct slice stored_tags);
void may_learn(struct s3_may *m, const struct row *row); /* also takes the ACL and the owner */
void may_learn_attrs(struct s3_may *m, struct slice owner, struct slice acl, struct slice tags);

/* Judges by the credential and the principal alone. */
enum policy_verdict may_caller(struct s3_may *m, const char *action, struct slice key);
bool may_action(struct s3_may *m, const char *action, struct slice key);
/* Judges ListBuckets or CreateBucket, which no bucket has a say in. */
bool may_without_bucket(struct s3_may *m, const char *action);
/* Returns whether a statement of any policy denies the action. */
bool may_denied(struct s3_may *m, const char *action);
bool may_acl_allows(const struct s3_may *m, const char *action);

/* Looks up the settings and, if it matters, the object, and then calls `cb`. It does so inside this
 * call if the settings are cached and the object does not matter. `asked` is copied. It stands in
 * authorize.c. */
void may_start(const struct s3_may *asked, const struct object_version *version);

#endif
