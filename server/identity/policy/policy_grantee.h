/* policy_grantee.h: the names to which a bucket's policy gives rights, because an Allow names them
 * or a Deny exempts them, by principal or by condition. The policy is of dialect aws, or NULL. */
#ifndef KOFN_SERVER_IDENTITY_POLICY_POLICY_GRANTEE_H
#define KOFN_SERVER_IDENTITY_POLICY_POLICY_GRANTEE_H

#include "server/identity/policy/policy.h"

/* `name` is a user's, or with `of_key` an access key. */
bool policy_grants_to_name(const struct policy *p, struct slice name, bool of_key);
/* Returns a new array of all such names, or NULL without memory. */
struct json_t *policy_grantees(const struct policy *p);

#endif
