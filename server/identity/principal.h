/* principal.h: who asks, with the groups and the named policies that grant it rights.
 *
 * A principal knows nothing of keys; identity.h joins it with the credential of a request. It
 * belongs to one loop, is reference counted, and does not change once it is in use. */
#ifndef KOFN_SERVER_IDENTITY_PRINCIPAL_H
#define KOFN_SERVER_IDENTITY_PRINCIPAL_H

#include "server/identity/reason.h"
#include "server/identity/users_record.h"

#define S3_ROOT_NAME "root"

struct json_t;

/* A named policy, as one principal has it. */
struct principal_grant {
  struct policy *policy; /* NULL: it cannot be read, and denies everything */
  char *name;            /* NULL: what cannot be read is the group */
  const char *group;     /* through which it comes; NULL: it is the principal's own */
  bool only_denies;      /* That group is disabled. */
};

struct principal {
  unsigned refs;
  char name[CONFIG_NAME_BYTES_MAX + 1];
  char canonical_id[CONFIG_CANONICAL_ID_LEN + 1]; /* the owner of what is made */
  char display_name[CONFIG_DISPLAY_BYTES_MAX + 1];
  char email[CONFIG_EMAIL_BYTES_MAX + 1]; /* "": none */
  bool is_root;                           /* every bucket is as its own */
  bool is_stored;                         /* it has a user_record */
  bool is_external;                       /* it is no user; an identity provider vouches for it */
  bool needs_policy;                      /* to make a bucket */
  enum dialect dialect;
  uint64_t created_ms; /* of its record */
  uint32_t times_disabled;
  uint64_t read_ms;      /* when the oldest read behind its groups and policies began */
  struct json_t *claims; /* of an external one: lower-case names to texts or lists of texts */
  char *groups[USERS_LINKS_MAX]; /* those that exist */
  bool group_is_disabled[USERS_LINKS_MAX];
  unsigned group_count, grant_count;
  bool has_live_grant; /* one that does not come from a disabled group */
  struct principal_grant *grants;
  uint64_t condition_keys; /* that its policies use; see policy_keys_used */
  bool wants_tags, has_minio_policy;
  bool in_disabled_group; /* and of the dialect minio, where that takes all rights away */
  const char *root_key; /* root's first access key in the configuration, by which MinIO names it */
};

/* Returns a principal with one reference and no policy, or NULL without memory. A NULL
 * `canonical_id` stands for that of s3_canonical_id_of. */
struct principal *principal_new(const char *name, const char *canonical_id);
struct principal *principal_ref(struct principal *p);
void principal_unref(struct principal *p); /* NULL is allowed */

/* Returns the principal's copy of the name, or NULL without memory. */
const char *principal_add_group(struct principal *p, const char *name, bool disabled);
/* Takes a reference to `policy`. `group` is NULL or comes from principal_add_group. */
_must_check_ int principal_add_grant(struct principal *p, struct policy *policy, const char *name,
                                     const char *group);

/* Judges by all policies: a Deny of any outweighs an Allow of any. `reason` changes unless the
 * verdict is POLICY_NOTHING, and then points into the principal. */
enum policy_verdict principal_judge(const struct principal *p, const struct policy_request *r,
                                    struct reason *reason);

/* The canonical id of a user that was given none: the same on every host. */
void s3_canonical_id_of(const char *name, char out[CONFIG_CANONICAL_ID_LEN + 1]);

#endif
