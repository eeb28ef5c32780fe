/* discovery.h: reads the document in which a provider names its endpoints. Pure.
 *
 * Source: OpenID Connect Discovery 1.0, 3 and 4. */
#ifndef KOFN_SERVER_IDENTITY_OPENID_DISCOVERY_H
#define KOFN_SERVER_IDENTITY_OPENID_DISCOVERY_H

#include "config/base/config_types.h"
#include "config/url.h"

#define DISCOVERY_PATH "/.well-known/openid-configuration"
#define DISCOVERY_URL_BYTES (URL_BYTES_MAX + sizeof DISCOVERY_PATH)

/* url.h accepts each URL. Kubernetes has none for a sign-in, and those are then "". */
struct discovery {
  char jwks_url[URL_BYTES_MAX + 1];
  char authorization_url[URL_BYTES_MAX + 1], token_url[URL_BYTES_MAX + 1];
  bool secret_in_body; /* The token endpoint does not take HTTP Basic. */
};

void discovery_url(const struct config_provider *provider, char out[DISCOVERY_URL_BYTES]);
/* Returns NULL, or static words that say what is wrong. */
const char *discovery_parse(const struct config_provider *provider, struct slice text,
                            struct discovery *ret_discovery);

#endif
