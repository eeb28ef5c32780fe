/* claims.h: turns the claims of a proven token into a caller with policies and groups. Pure. */
#ifndef KOFN_SERVER_IDENTITY_OPENID_CLAIMS_H
#define KOFN_SERVER_IDENTITY_OPENID_CLAIMS_H

#include <jansson.h>

#include "config/base/config_types.h"
#include "config/dialect.h"

#define CLAIMS_NAME_BYTES_MAX 255 /* of a subject or user; OpenID Connect allows `sub` no more */

struct claims_caller {
  char subject[CLAIMS_NAME_BYTES_MAX + 1], user[CLAIMS_NAME_BYTES_MAX + 1];
  /* The names are the keys of these objects. They include names that kofn does not allow. */
  json_t *policies, *groups;
  json_t *claims; /* all that the token has */
};

/* Returns NULL, or a static sentence that says why the caller is refused. On success the result
 * needs claims_caller_free. */
const char *claims_map(const struct config_provider *provider, json_t *claims,
                       struct claims_caller *ret_caller);
void claims_caller_free(struct claims_caller *c); /* A zeroed one is allowed. */

/* Returns the values of "jwt:" keys as a new object, or NULL without memory. It lacks iss and sub.
 * Its "groups" are the caller's, except those that the words of `known_groups` name. */
json_t *claims_variables(const struct claims_caller *c, enum dialect dialect,
                         const char *known_groups);

#endif
