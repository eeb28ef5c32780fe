/* identity.h: who asks, once the access key is known; and what the key lets its user do.
 *
 * One loop's, counted: the cache of users.h and every request that it was found for hold it. A
 * request that names nobody has no identity (NULL). */
#ifndef KOFN_SERVER_ACCESS_IDENTITY_H
#define KOFN_SERVER_ACCESS_IDENTITY_H

#include "config/key_policy.h"
#include "storage/object/object.h"

#define S3_ROOT_NAME "root"

struct policy; /* policy.h */
struct policy_request;

struct s3_identity {
  unsigned refs;
  char name[CONFIG_NAME_BYTES_MAX + 1];
  char canonical_id[CONFIG_CANONICAL_ID_LEN + 1]; /* the owner of what is made */
  char display_name[CONFIG_DISPLAY_BYTES_MAX + 1];
  char email[CONFIG_EMAIL_BYTES_MAX + 1]; /* "": none */
  char access_key[CONFIG_ACCESS_KEY_BYTES_MAX + 1];
  char secret_key[CONFIG_SECRET_BYTES_MAX + 1];
  bool is_root; /* every bucket is as its own */
  struct key_policy policy;
  struct policy *json; /* of KEY_POLICY_JSON */
};

/* One reference; NULL without memory. */
struct s3_identity *s3_identity_new(void);
struct s3_identity *s3_identity_ref(struct s3_identity *i);
/* The secret is wiped with the last. NULL is allowed. */
void s3_identity_unref(struct s3_identity *i);

/* What the key may do, from its words (key_policy.h). ERR_INVALID, ERR_TOO_LARGE with what is wrong
 * in *ret_why (static); -ENOMEM. */
_must_check_ int s3_identity_set_policy(struct s3_identity *i, const char *text,
                                        const char **ret_why);

/* The canonical id of a user that was given none: the same on every host. */
void s3_canonical_id_of(const char *name, char out[CONFIG_CANONICAL_ID_LEN + 1]);
/* Who everybody is where server.anonymous is set: may do everything. One reference. */
struct s3_identity *s3_identity_everybody(void);

/* The bucket is this user's. Buckets from before there were canonical ids name their owner. False
 * for nobody. */
bool s3_identity_owns(const struct s3_identity *i, const struct bucket_info *bucket);

enum s3_verdict {
  S3_VERDICT_NONE,  /* the key takes nothing away: as its user may */
  S3_VERDICT_ALLOW, /* whoever made the key allows it, whosever the bucket is */
  S3_VERDICT_DENY
};
/* What the key's policy says of an IAM action ("s3:GetObject") on a bucket ("": none). One in JSON
 * wants to know more: it denies here; ask s3_identity_json_verdict. */
enum s3_verdict s3_identity_verdict(const struct s3_identity *i, const char *action,
                                    const char *bucket);
/* What a policy in JSON lets be done (it only ever takes away: whose the bucket is counts as well);
 * S3_VERDICT_NONE where the key has none. */
enum s3_verdict s3_identity_json_verdict(const struct s3_identity *i,
                                         const struct policy_request *r);
/* The action changes nothing. */
bool s3_action_reads(const char *action);

#endif
