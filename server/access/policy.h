/* policy.h: access policies: JSON -> struct -> allow, deny or nothing. Pure.
 *
 * A statement speaks where its principal, action, resource and every condition fit; of all that
 * speak, one Deny outweighs any Allow. ${aws:username} stands for a value in documents of Version
 * 2012-10-17 alone; elsewhere it is text. A key of a condition
 * that this server can never fill is refused when the policy is set: a Deny that can never hold
 * would be worse than none. Source: AWS IAM user guide, "IAM JSON policy elements reference" and
 * "Policy evaluation logic"; S3 user guide, "Bucket policies". */
#ifndef KOFN_SERVER_ACCESS_POLICY_H
#define KOFN_SERVER_ACCESS_POLICY_H

#include "config/base/base.h"

#define POLICY_BYTES_MAX 20480
#define POLICY_STATEMENTS_MAX 256
#define POLICY_PATTERN_MAX 2048 /* one action, resource or value, with its variables filled in */
#define POLICY_VALUE_MAX 256    /* what one variable may bring */

enum policy_verdict { POLICY_NOTHING, POLICY_ALLOW, POLICY_DENY };

/* Whom the request comes from. All may be empty. */
struct policy_principal {
  bool anonymous;
  struct slice name, canonical_id, access_key;
};

/* What conditions see. A key may stand more than once. */
struct policy_value {
  struct slice key, value; /* "aws:sourceip": lower case up to a '/', behind it as sent */
};

struct policy_request {
  struct policy_principal principal;
  struct slice action;   /* "s3:GetObject" */
  struct slice resource; /* "arn:aws:s3:::bucket/key" */
  const struct policy_value *values;
  unsigned value_count;
};

struct policy;
/* A bucket's policy: every statement has a principal. ERR_INVALID with words in *ret_why (static);
 * ERR_TOO_LARGE; -ENOMEM. */
_must_check_ int policy_parse(struct slice json, struct policy **ret_policy, const char **ret_why);
/* A user's or key's: no statement has a principal. */
_must_check_ int policy_parse_identity(struct slice json, struct policy **ret_policy,
                                       const char **ret_why);
void policy_free(struct policy *p); /* NULL is allowed */

enum policy_verdict policy_eval(const struct policy *p, const struct policy_request *r);
/* It lets everybody in: an Allow for all principals that no condition ties to addresses or users.
 */
bool policy_is_public(const struct policy *p);
/* An Allow with NotPrincipal: it lets in whoever is not named, and S3 takes no such policy. */
bool policy_allows_others(const struct policy *p);
/* Some condition asks for the tags of the object as it is. */
bool policy_wants_tags(const struct policy *p);
/* Returns the condition keys that the policy mentions, also as variables. Bit i stands for row i of
 * POLICY_KEYS (policy_keys.h). `p` may be NULL. */
uint64_t policy_keys_used(const struct policy *p);
/* Every resource can be this bucket or something in it. */
bool policy_within(const struct policy *p, struct slice bucket);

/* '*' and '?'; bytes. */
bool policy_like(struct slice pattern, struct slice text);

#endif
