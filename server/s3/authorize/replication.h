/* replication.h: keeps replication rules from copying what their author may not read.
 *
 * Each version is judged when it is copied. For an early answer, new rules are tried with sample
 * keys: one below each rule's prefix, and one for each resource that a policy excludes. */
#ifndef KOFN_SERVER_S3_AUTHORIZE_REPLICATION_H
#define KOFN_SERVER_S3_AUTHORIZE_REPLICATION_H

#include "server/s3/request/op.h"
#include "storage/fiber/fiber.h"

/* `xml` has valid rules. Administrators of replication always pass. An error has its message in
 * op->refusal. */
_must_check_ enum s3_error s3_authorize_replication(struct s3_op *op, struct slice xml);

/* It caches the author of one target. The owner sets `s3`, and drops `identity` in the end. */
struct s3_rule_reader {
  struct s3 *s3;
  struct s3_identity *identity;
  uint64_t rules_ms, valid_ms;
};

/* What the copier has read is judged, so that no overwrite can come between. */
struct s3_read_version {
  struct slice bucket, key;
  struct slice tags, rights; /* as in x-amz-tagging and S3_RIGHTS_HEADER */
  struct slice id;           /* zero unless only its id leads to it */
};

/* Returns 0 if the author of a target's rules may read the version now, or if there is no author.
 * Otherwise it writes `why`, and returns ERR_REFUSED or a transient error. */
_waits_ int s3_authorize_copy(struct s3_rule_reader *r, struct s3_settings *rules, unsigned target,
                              const struct s3_read_version *version, char *why, size_t why_bytes);

#endif
