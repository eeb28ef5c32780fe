/* policy_grantee.h: finds out whether a bucket's policy gives rights to a user's name. */
#ifndef KOFN_SERVER_IDENTITY_POLICY_POLICY_GRANTEE_H
#define KOFN_SERVER_IDENTITY_POLICY_POLICY_GRANTEE_H

#include "server/identity/policy/policy.h"

/* Returns whether an Allow names the user or a Deny exempts it, by principal or by condition. The
 * policy has the dialect aws. */
bool policy_grants_to_name(const struct policy *p, struct slice name);

#endif
