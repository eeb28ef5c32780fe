/* grants.h: who is granted what, in the words in which an ACL is stored. Pure.
 *
 *   "" (nothing stored)                     private
 *   "public-read-write"                     a canned ACL, by its name
 *   "FULL_CONTROL .,READ 79a5...,READ *"    grants, in their order; "-": none at all
 *
 * A grant is to a canonical id, "." (who owns the thing), "^" (who owns the bucket), "*"
 * (everybody) or "+" (everybody who signs). Source: Amazon S3 user guide, "Access control list
 * overview". */
#ifndef KOFN_SERVER_ACCESS_GRANTS_H
#define KOFN_SERVER_ACCESS_GRANTS_H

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

/* Who asks, seen from one ACL. */
struct s3_grants_asker {
  const char *canonical_id; /* NULL: nobody signed */
  bool owner, bucket_owner;
  bool no_public; /* what everybody is granted does not count */
};

/* The stored text of a canned ACL (static; empty for `private`), or data == NULL: no such. */
struct slice s3_grants_canned(struct slice name);
/* READ, ...; 0: no permission of that name. */
unsigned s3_grant_permission(struct slice name);
struct slice s3_grant_permission_name(unsigned permission);

/* The grants of a stored text, one after the other: starts with `*left` = s3_grants_begin. */
struct slice s3_grants_begin(struct slice stored);
bool s3_grants_next(struct slice *left, struct s3_grant *ret);
/* Everything that the asker is granted: S3_GRANT_* ored together. */
unsigned s3_grants_of(struct slice stored, const struct s3_grants_asker *asker);
/* Somebody is granted something merely for being anybody. */
bool s3_grants_public(struct slice stored);
/* Adds one to a text that is being made. */
void s3_grants_put(struct byte_writer *w, const struct s3_grant *grant);

#endif
