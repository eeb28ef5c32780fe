/* code_flow.h: signs a browser in at a provider, by the authorization code flow with PKCE.
 *
 *   begin -> the browser visits the provider -> finish -> POST the code -> ID token
 *
 * The browser keeps the verifier between the two calls, so the host stores nothing for a stranger.
 * The nonce follows from the verifier, which binds the token to that browser even if the provider
 * ignores PKCE. Source: OpenID Connect Core 1.0, 3.1; RFC 7636. */
#ifndef KOFN_SERVER_IDENTITY_OPENID_CODE_FLOW_H
#define KOFN_SERVER_IDENTITY_OPENID_CODE_FLOW_H

#include "server/identity/openid/openid.h"

#define CODE_FLOW_EXCHANGES_MAX 16 /* with one provider at a time */

/* The provider must have a client_id. */
/* So many sign-ins of a host may wait for a discovery. They share the console's fibers with
 * sign-ins by access key, which must work while a provider hangs. */
#define CODE_FLOW_WAITS_MAX 64

struct code_flow {
  struct provider *provider;
  const char *redirect_url;
  const char *code, *verifier; /* for code_flow_finish */
};

/* Returns NULL, or a sentence that says why no sign-in is possible. *ret_visit gets the `url` that
 * the browser visits, and the `issuer`, `state` and `verifier` that it keeps. */
_waits_ const char *code_flow_begin(const struct code_flow *flow, json_t **ret_visit);
_waits_ struct openid_result code_flow_finish(struct openid *o, const struct code_flow *flow);

#endif
