/* identity.h: the caller behind an access key, and what that key permits.
 *
 * An identity belongs to one loop and is reference counted: the cache of users.h and each of its
 * requests hold it. An anonymous request has none (NULL). */
#ifndef KOFN_SERVER_IDENTITY_IDENTITY_H
#define KOFN_SERVER_IDENTITY_IDENTITY_H

#include "config/key_policy.h"
#include "storage/object/object.h"

#define S3_ROOT_NAME "root"

struct policy; /* policy.h */
struct policy_request;

/* One unbroken stretch in which a stored key and its user work. It changes when either is disabled
 * or made anew. */
struct s3_key_life {
  uint64_t key_created_ms, user_created_ms;
  uint32_t key_times_disabled, user_times_disabled;
};

struct s3_identity {
  unsigned refs;
  char name[CONFIG_NAME_BYTES_MAX + 1];
  char canonical_id[CONFIG_CANONICAL_ID_LEN + 1]; /* the owner of what is made */
  char display_name[CONFIG_DISPLAY_BYTES_MAX + 1];
  char email[CONFIG_EMAIL_BYTES_MAX + 1]; /* "": none */
  char access_key[CONFIG_ACCESS_KEY_BYTES_MAX + 1];
  char secret_key[CONFIG_SECRET_BYTES_MAX + 1];
  struct s3_key_life life; /* zero for what the configuration defines */
  bool is_root;            /* every bucket is as its own */
  struct key_policy policy;
  struct policy *json; /* of KEY_POLICY_JSON */
};

/* Returns a new identity with one reference, or NULL without memory. */
struct s3_identity *s3_identity_new(void);
struct s3_identity *s3_identity_ref(struct s3_identity *i);
/* Drops a reference, and wipes the secret with the last one. NULL is allowed. */
void s3_identity_unref(struct s3_identity *i);

/* Sets the key's policy from its text (key_policy.h). Returns -ENOMEM, or ERR_INVALID or
 * ERR_TOO_LARGE with a static message in *ret_why. */
_must_check_ int s3_identity_set_policy(struct s3_identity *i, const char *text,
                                        const char **ret_why);

/* The canonical id of a user that was given none: the same on every host. */
void s3_canonical_id_of(const char *name, char out[CONFIG_CANONICAL_ID_LEN + 1]);
/* Returns a reference to the identity that all requests have under server.anonymous. It may do
 * everything. */
struct s3_identity *s3_identity_unchecked(void);

/* Returns whether this user owns the bucket. An anonymous caller (NULL) owns none. */
bool s3_identity_owns(const struct s3_identity *i, const struct bucket_info *bucket);

enum s3_verdict {
  S3_VERDICT_NONE,  /* The key leaves the decision to its user's rights. */
  S3_VERDICT_ALLOW, /* The key allows it, whichever user owns the bucket. */
  S3_VERDICT_DENY
};
/* Judges an IAM action ("s3:GetObject") on a bucket ("" for none) by the key's policy. A JSON
 * policy always denies here; call s3_identity_json_verdict for it. */
enum s3_verdict s3_identity_verdict(const struct s3_identity *i, const char *action,
                                    const char *bucket);
/* Judges a request by the key's JSON policy, or returns S3_VERDICT_NONE if it has none. Such a
 * policy only takes rights away, because an Allow of everything would otherwise open other users'
 * buckets. */
enum s3_verdict s3_identity_json_verdict(const struct s3_identity *i,
                                         const struct policy_request *r);
/* Returns whether the action only reads. */
bool s3_action_reads(const char *action);

#endif
