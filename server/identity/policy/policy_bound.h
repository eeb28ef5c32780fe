/* policy_bound.h: evaluates a statement for a set of requests, such as every GET in one bucket.
 *
 * A statement may apply to only a part of the set, because it names a prefix or has a condition.
 * POLICY_AT_MOST counts such an Allow and ignores such a Deny, and POLICY_AT_LEAST does the
 * opposite. So if the first refuses, every request of the set is refused, and if the second allows,
 * every one is allowed. Real requests are POLICY_EXACT, and never reach this file. */
#ifndef KOFN_SERVER_IDENTITY_POLICY_POLICY_BOUND_H
#define KOFN_SERVER_IDENTITY_POLICY_POLICY_BOUND_H

#include "server/identity/policy/policy_parsed.h"

/* The key or bucket of a request whose scope is POLICY_ANY_KEY or POLICY_ANY_BUCKET. */
#define POLICY_PLACEHOLDER "*"

/* Returns whether a statement with this effect counts when it applies to a part of the set. */
static inline bool policy_bound_assumes(const struct policy_request *r, bool allows) {
  return allows == (r->bound.side == POLICY_AT_MOST);
}

/* Returns whether a condition on `key` has the same outcome for the whole set. */
bool policy_bound_decides(const struct policy_request *r, struct slice key, const json_t *values);
/* Returns whether the statement's resources can match differently within the set. If so, the second
 * call replaces the usual match. `resource` is an ARN, or a path in MinIO's dialect. */
bool policy_bound_varies(const struct statement *s, struct slice resource,
                         const struct policy_request *r);
bool policy_bound_resource(const struct policy *p, const struct statement *s, struct slice resource,
                           const struct policy_request *r);

#endif
