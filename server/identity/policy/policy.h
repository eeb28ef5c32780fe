/* policy.h: parses access policies and judges requests by them. It does no I/O.
 *
 * A statement applies if its principal, action, resource and every condition match, and one Deny
 * outweighs any Allow. ${aws:username} is a variable only in documents of Version 2012-10-17. The
 * parser refuses a condition key that this server can never fill, because a Deny that can never
 * hold is worse than none. Source: AWS IAM user guide, "IAM JSON policy elements reference" and
 * "Policy evaluation logic"; S3 user guide, "Bucket policies". For MinIO's dialect, see minio.h. */
#ifndef KOFN_SERVER_IDENTITY_POLICY_POLICY_H
#define KOFN_SERVER_IDENTITY_POLICY_POLICY_H

#include "config/base/bytes.h"
#include "config/dialect.h"

#define POLICY_BYTES_MAX 20480
#define POLICY_STATEMENTS_MAX 256
#define POLICY_PATTERN_MAX 2048 /* one action, resource or value, with its variables filled in */
#define POLICY_VALUE_MAX 256    /* what one variable may bring */

enum policy_verdict { POLICY_NOTHING, POLICY_ALLOW, POLICY_DENY };

/* The caller of a request. Each member may be empty. */
struct policy_principal {
  bool anonymous;
  struct slice name, canonical_id, access_key;
};

/* What conditions see. A key may stand more than once. */
struct policy_value {
  struct slice key, value; /* "aws:sourceip": lower case up to a '/', behind it as sent */
};

/* Turns a question about one request into one about a set of requests (policy_bound.h). */
struct policy_bound {
  enum { POLICY_EXACT, POLICY_AT_LEAST, POLICY_AT_MOST } side;
  enum { POLICY_THIS_RESOURCE, POLICY_ANY_KEY, POLICY_ANY_BUCKET } scope;
};

struct policy_request {
  struct policy_principal principal;
  struct slice action;   /* "s3:GetObject" */
  struct slice resource; /* "arn:aws:s3:::bucket/key" */
  const struct policy_value *values;
  unsigned value_count;
  unsigned action_row; /* policy_action_row(action), which saves time; or 0 */
  bool by_name;        /* An Allow counts only if it names the principal, and not through "*". */
  bool by_service;  /* An Allow counts only if it names the action's service, as "admin:*" does. */
  bool any_listing; /* Asks whether some prefix, delimiter and max-keys would be allowed. */
  bool all_groups;  /* aws:groups has the disabled groups too. Only policy_judge sets this. */
  /* What a policy in MinIO's dialect is asked instead. An action outside S3 leaves this zero. */
  struct {
    struct slice action;
    unsigned action_row;
    struct slice path; /* "bucket/key", "bucket/", or "/" for the list of buckets */
    bool on_bucket;
  } minio;
  struct policy_bound bound;
};

struct policy;
/* Parses a bucket's policy, in which every statement has a principal. Returns ERR_INVALID with a
 * static message in *ret_why, ERR_TOO_LARGE or -ENOMEM. */
_must_check_ int policy_parse(struct slice json, enum dialect dialect, struct policy **ret_policy,
                              const char **ret_why);
/* Parses the policy of a user or key, in which no statement has a principal. It may also name
 * actions of admin:, kms: and sts:, to which no Resource applies. */
_must_check_ int policy_parse_identity(struct slice json, enum dialect dialect,
                                       struct policy **ret_policy, const char **ret_why);
/* A policy belongs to one thread, which may share it. Both calls accept NULL. */
struct policy *policy_ref(struct policy *p);
void policy_free(struct policy *p); /* drops one reference */

/* Returns the place of an action in policy_actions, counted from 1, or 0. */
unsigned policy_action_row(struct slice action);
enum policy_verdict policy_eval(const struct policy *p, const struct policy_request *r);
/* Like policy_eval. Unless the verdict is POLICY_NOTHING, it gives the deciding statement's
 * index. */
enum policy_verdict policy_judge(const struct policy *p, const struct policy_request *r,
                                 unsigned *ret_statement);
enum dialect policy_dialect(const struct policy *p); /* DIALECT_UNSET for NULL */
/* Writes `text`, from which `p` was parsed. If that is no strict JSON, which MinIO's dialect
 * allows, it writes the document as it was understood. */
void policy_text_write(const struct policy *p, struct slice text, struct byte_writer *w);
/* Returns the Sid of a statement, which may be empty. */
struct slice policy_sid(const struct policy *p, unsigned statement);
/* Returns whether the policy has an Allow for all principals that no condition ties to addresses or
 * users. */
bool policy_is_public(const struct policy *p);
/* Returns whether some Allow is for anonymous callers, under whatever condition. */
bool policy_admits_anonymous(const struct policy *p);
/* Returns whether the policy has an Allow with NotPrincipal, which S3 refuses. */
bool policy_allows_others(const struct policy *p);
/* Returns whether a Principal or NotPrincipal has this user's name. `p` may be NULL. */
bool policy_names_user(const struct policy *p, struct slice name);
/* Returns whether a condition needs the object's current tags. `p` may be NULL. */
bool policy_wants_tags(const struct policy *p);
/* Returns the condition keys that the policy mentions, also as variables. Bit i stands for row i of
 * POLICY_KEYS (policy_keys.h). `p` may be NULL. */
uint64_t policy_keys_used(const struct policy *p);
/* Returns whether every resource can match this bucket or an object in it. */
bool policy_within(const struct policy *p, struct slice bucket);

/* Matches bytes against a pattern with the wildcards '*' and '?'. */
bool policy_like(struct slice pattern, struct slice text);

#endif
