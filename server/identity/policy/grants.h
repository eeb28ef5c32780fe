/* grants.h: the stored form of an ACL, and what it grants. It does no I/O.
 *
 *   "" (nothing stored)                     private
 *   "public-read-write"                     a canned ACL, by its name
 *   "FULL_CONTROL .,READ 79a5...,READ *"    grants, in their order; "-": none at all
 *
 * A grantee is a canonical id, "." (the resource's owner), "^" (the bucket's owner), "*" (all
 * users) or "+" (authenticated users). With "." an ACL need not change when the owner does. Source:
 * Amazon S3 user guide, "Access control list overview". */
#ifndef KOFN_SERVER_IDENTITY_POLICY_GRANTS_H
#define KOFN_SERVER_IDENTITY_POLICY_GRANTS_H

#include "config/base/bytes.h"

#define S3_GRANTS_MAX 100

enum s3_permission {
  S3_GRANT_READ = 1,
  S3_GRANT_WRITE = 2,
  S3_GRANT_READ_ACP = 4,
  S3_GRANT_WRITE_ACP = 8,
  S3_GRANT_FULL = 15
};

struct s3_grant {
  unsigned permission; /* one of the above */
  struct slice to;
};

/* The caller, as one ACL sees it. */
struct s3_grants_asker {
  const char *canonical_id; /* NULL for an anonymous caller */
  bool owner, bucket_owner;
  bool no_public; /* Public grants do not count. */
};

/* Returns the static stored text of a canned ACL, which is empty for `private`. data is NULL for an
 * unknown name. */
struct slice s3_grants_canned(struct slice name);
/* Returns the permission with a name such as "READ", or 0. */
unsigned s3_grant_permission(struct slice name);
struct slice s3_grant_permission_name(unsigned permission);

/* Returns the value for `*left` with which a walk over the grants of a stored text begins. */
struct slice s3_grants_begin(struct slice stored);
bool s3_grants_next(struct slice *left, struct s3_grant *ret);
/* Everything that the asker is granted: S3_GRANT_* ored together. */
unsigned s3_grants_of(struct slice stored, const struct s3_grants_asker *asker);
/* Returns whether the ACL grants anything to all users or to all authenticated users. */
bool s3_grants_public(struct slice stored);
/* Appends one grant to a stored text. */
void s3_grants_put(struct byte_writer *w, const struct s3_grant *grant);

#endif
