/* claims.h: turns the claims of a proven token into a caller with policies and groups. Pure. */
#ifndef KOFN_SERVER_OPENID_CLAIMS_H
#define KOFN_SERVER_OPENID_CLAIMS_H

#include <jansson.h>

#include "config/config.h"

#define CLAIMS_NAME_BYTES_MAX 255  /* of a subject or user; OpenID Connect allows `sub` no more */
#define CLAIMS_LIST_BYTES_MAX 1024 /* These travel in every request's token. */

struct claims_caller {
  char subject[CLAIMS_NAME_BYTES_MAX + 1], user[CLAIMS_NAME_BYTES_MAX + 1];
  char policies[CLAIMS_LIST_BYTES_MAX + 1], groups[CLAIMS_LIST_BYTES_MAX + 1]; /* config/words.h */
  char variables[CLAIMS_LIST_BYTES_MAX + 1]; /* a JSON object of claims for ${jwt:...} */
};

/* Returns NULL, or a static sentence that says why the caller is refused. */
const char *claims_map(const struct config_provider *provider, const json_t *claims,
                       struct claims_caller *ret_caller);

#endif
