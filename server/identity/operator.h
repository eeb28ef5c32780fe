/* operator.h: judges the actions outside S3, such as "admin:ServerInfo". They concern no bucket, so
 * only the caller's own policies have a say. */
#ifndef KOFN_SERVER_IDENTITY_OPERATOR_H
#define KOFN_SERVER_IDENTITY_OPERATOR_H

#include "server/identity/values.h"

/* The request gives conditions their values. With a NULL `req`, only the caller and the time do. */
struct operator_asks {
  const struct s3_identity *caller;
  const struct http_request *req;
  uint64_t wall_ms;
  const struct s3_values *given; /* of an explanation; may be NULL */
  struct policy_bound bound;
};

/* Returns whether the principal is the user root, and not the stand-in of server.anonymous. */
bool operator_is_root(const struct s3_identity *i);

/* Returns POLICY_ALLOW for root and for what a named policy allows, within the credential's limit.
 * A readonly key passes only if the request `only_reads`. POLICY_NOTHING means that nothing stands
 * against the action. `reason` may be NULL. */
enum policy_verdict operator_judge(const struct operator_asks *a, const char *action,
                                   bool only_reads, struct reason *reason);
/* Returns whether a statement denies the action, which needs no Allow: "sts:AssumeRole". */
bool operator_is_denied(const struct operator_asks *a, const char *action, struct reason *reason);

#endif
