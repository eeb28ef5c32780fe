/* openid.h: finds out whom a token of an OpenID provider stands for. Each loop has its own.
 *
 *   parse -> provider by iss and aud -> time -> [wait for keys] -> signature -> claims
 *
 * Source: OpenID Connect Core 1.0, 3.1.3.7. */
#ifndef KOFN_SERVER_IDENTITY_OPENID_OPENID_H
#define KOFN_SERVER_IDENTITY_OPENID_OPENID_H

#include "server/identity/openid/claims.h"
#include "server/identity/openid/provider.h"

struct openid;

enum openid_verdict {
  OPENID_INVALID,
  OPENID_PROVEN,
  OPENID_EXPIRED,
  OPENID_NO_RIGHTS,  /* The token is good, but its claims give nothing. */
  OPENID_UNREACHABLE /* The provider's keys are needed, and it does not give them. */
};

struct openid_result {
  enum openid_verdict verdict;
  const char *words; /* unless proven: a sentence for the client */
  const struct config_provider *provider;
  struct slice audience;
  struct claims_caller caller;
};
void openid_result_free(struct openid_result *result);

struct openid_query {
  struct slice token;
  struct provider *provider; /* NULL: the first that has the token's issuer and audience */
  const char *nonce;         /* not NULL: it must be an ID token for client_id, with this nonce */
};

/* Returns NULL if there are no providers. The functions below accept that. */
struct openid *openid_new(struct env *env, const struct config *config);
/* Replaces `o` after a reload. A provider whose URLs are the same keeps its public keys, because it
 * may be offline now. */
struct openid *openid_renew(struct openid *o, struct env *env, const struct config *config);
/* A fiber that waits while it uses a provider or a result holds a reference. */
struct openid *openid_ref(struct openid *o);
void openid_unref(struct openid **o);

/* Returns the provider of that name, or NULL. */
struct provider *openid_provider(struct openid *o, struct slice name);
_waits_ struct openid_result openid_verify(struct openid *o, const struct openid_query *query);

#endif
