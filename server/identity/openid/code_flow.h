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

/* The provider must have a client_id. The texts need not outlive the call that gets them. */
struct code_flow {
  struct provider *provider;
  const char *redirect_url;
  const char *code, *verifier; /* for code_flow_finish */
};

/* It is valid until the callback returns. */
struct code_flow_visit {
  const char *fault; /* a sentence; NULL: the others are set */
  const char *url;   /* where the browser goes */
  const char *state, *verifier;
};
typedef void (*code_flow_visit_cb)(void *arg, const struct code_flow_visit *visit);

/* Both call `cb` once, inside the call or later. */
void code_flow_begin(const struct code_flow *flow, code_flow_visit_cb cb, void *arg);
void code_flow_finish(struct openid *o, const struct code_flow *flow, openid_cb cb, void *arg);

#endif
