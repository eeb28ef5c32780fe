/* provider.h: what one loop knows of an OpenID provider: its endpoints and its public keys.
 *
 *   provider_wait -> GET the discovery document -> GET the key set -> the waits end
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
#define PROVIDER_ANSWER_BYTES_MAX (512u << 10)

/* Others only read it. */
struct provider {
  const struct config_provider *config;
  struct env_uv *env;
  struct discovery endpoints; /* valid while provider_keys gives some */
  struct jwks *keys;
  uint64_t keys_ms; /* when they came */
  bool failing;     /* The last round failed. */
  bool stopped;

  struct fetch *fetch; /* not NULL during a round */
  char url[DISCOVERY_URL_BYTES];
  uint64_t round_ms; /* when the last round began, or 0 */
  uint64_t rounds;   /* that have begun */
  bool scheduled;    /* `pause` runs, and will begin a round. */
  struct env_timer pause;
  struct list waits;
  unsigned wait_count;
  unsigned exchanges; /* belongs to code_flow.c */
};

struct provider_wait {
  void (*done)(struct provider_wait *w);
  uint64_t round; /* the first that will do */
  struct list link;
};

void provider_init(struct provider *p, struct env_uv *env, const struct config_provider *config);
/* Ends the round in progress soon, and begins no other. */
void provider_stop(struct provider *p);
bool provider_busy(const struct provider *p);
/* The provider must be stopped and not busy. */
void provider_close(struct provider *p);

/* Returns the keys to use now, or NULL if the caller should wait. It begins a round that is due. */
const struct jwks *provider_keys(struct provider *p);
/* Calls w->done later, when a round has ended. If there are keys to use, that round begins after
 * this call. Returns ERR_SLOW_DOWN, and never calls back, if too many wait already. */
_must_check_ int provider_wait(struct provider *p, struct provider_wait *w);

#endif
