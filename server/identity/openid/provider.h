/* provider.h: what one loop knows of an OpenID provider: its endpoints and its public keys.
 *
 *   provider_refresh -> GET the discovery document -> GET the key set
 *
 * Nothing is fetched before the first token. A round of these two requests begins at most once a
 * second, whatever tokens arrive, and all who wait share it. While a provider is down, the keys
 * that it gave last stay in use for a day. */
#ifndef KOFN_SERVER_IDENTITY_OPENID_PROVIDER_H
#define KOFN_SERVER_IDENTITY_OPENID_PROVIDER_H

#include "server/fetch/fetch.h"
#include "server/identity/openid/discovery.h"
#include "server/identity/openid/jwt.h"

#define PROVIDER_WAITS_MAX 256
/* A client needs no credentials to wait, so all loops and providers share a part of the fibers. */
#define PROVIDERS_WAITS_MAX (FIBERS_MAX / 4)
#define PROVIDER_ANSWER_BYTES_MAX (512u << 10)

/* The owner sets the first three members, zeroes the rest, and frees `keys` in the end. */
struct provider {
  const struct config_provider *config;
  struct env *env;
  struct openid *owner;
  struct discovery endpoints; /* valid while provider_keys gives some */
  struct jwks *keys;
  uint64_t keys_ms; /* when they came */
  bool failing;     /* The last round failed. */

  bool refreshing; /* One fiber runs the rounds. */
  uint64_t rounds_wanted, rounds_begun, rounds_ended;
  uint64_t next_round_ms; /* No round begins earlier. */
  struct fiber_cond round_ended;
  unsigned waiters;
  unsigned exchanges; /* belongs to code_flow.c */
};

/* Returns the keys, which are valid until the next wait, or NULL if they need a refresh. It starts
 * a round in the background if one is due. */
const struct jwks *provider_keys(struct provider *p);
/* Waits until a round has succeeded or failed. If there are usable keys, only a round that begins
 * after this call counts as a success. Returns ERR_SLOW_DOWN if too many wait already. */
_waits_ int provider_refresh(struct provider *p);

#endif
