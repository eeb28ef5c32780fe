/* policy_grantee.h: the names to which a policy gives rights, because an Allow names them
 * or a Deny exempts them, by principal or by condition. The policy may be NULL. */
#ifndef KOFN_SERVER_IDENTITY_POLICY_POLICY_GRANTEE_H
#define KOFN_SERVER_IDENTITY_POLICY_POLICY_GRANTEE_H

#include "server/identity/policy/policy.h"

/* `name` is a user's, or with `of_key` an access key. */
bool policy_grants_to_name(const struct policy *p, struct slice name, bool of_key);
/* Returns a new array of all such names, or NULL without memory. */
struct json_t *policy_grantees(const struct policy *p);
/* Returns a new array of the patterns BUCKET/KEY that ${aws:username} may open to a user of this
 * name, or NULL without memory. They can cover more than the policy allows. */
struct json_t *policy_folders(const struct policy *p, const char *name);

#endif
