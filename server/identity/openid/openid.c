/* openid.c: see openid.h. */
#include "server/identity/openid/openid.h"

#include <errno.h>
#include <stdlib.h>

#include "config/config.h"
#include "config/words.h"

struct openid {
  unsigned count;
  struct provider providers[];
};

struct check {
  struct provider *provider;
  struct slice audience;
  struct jwt jwt;
  struct provider_wait wait;
  openid_cb cb;
  void *arg;
  uint8_t token[];
};

int openid_new(struct env_uv *env, const struct config *config, struct openid **ret_openid) {
  struct openid *o = NULL;
  if (config->provider_count > 0) {
    o = malloc(sizeof *o + config->provider_count * sizeof *o->providers);
    if (!o) return -ENOMEM;
    o->count = config->provider_count;
    for (unsigned i = 0; i < o->count; i++)
      provider_init(&o->providers[i], env, &config->providers[i]);
  }
  *ret_openid = o;
  return 0;
}

void openid_stop(struct openid *o) {
  for (unsigned i = 0; o && i < o->count; i++) provider_stop(&o->providers[i]);
}

bool openid_busy(const struct openid *o) {
  for (unsigned i = 0; o && i < o->count; i++)
    if (provider_busy(&o->providers[i])) return true;
  return false;
}

void openid_free(struct openid *o) {
  for (unsigned i = 0; o && i < o->count; i++) provider_close(&o->providers[i]);
  free(o);
}

struct provider *openid_provider(struct openid *o, struct slice name) {
  for (unsigned i = 0; o && i < o->count; i++)
    if (slice_eq(slice_str(o->providers[i].config->name), name)) return &o->providers[i];
  return NULL;
}

static void check_end(struct check *c, struct openid_result *result) {
  const openid_cb cb = c->cb;
  void *arg = c->arg;
  jwt_free(&c->jwt);
  explicit_bzero(c->token, c->jwt.text.len);
  free(c);
  cb(arg, result);
}

static void check_refuse(struct check *c, enum openid_verdict verdict, const char *words) {
  check_end(c, &(struct openid_result){.verdict = verdict, .words = words});
}

static void check_conclude(struct check *c, enum jwks_verdict signature) {
  if (signature == JWKS_FORGED) {
    check_refuse(c, OPENID_INVALID, "The token's signature is wrong.");
  } else if (signature == JWKS_NO_KEY && c->provider->failing) {
    check_refuse(c, OPENID_UNREACHABLE,
                 "The provider's keys cannot be fetched now. The log of this host says why.");
  } else if (signature == JWKS_NO_KEY) {
    check_refuse(c, OPENID_INVALID, "The token is not signed with a key of its provider.");
  } else {
    struct openid_result r = {.provider = c->provider->config, .audience = c->audience};
    r.words = claims_map(r.provider, c->jwt.claims, &r.caller);
    r.verdict = r.words ? OPENID_NO_RIGHTS : OPENID_PROVEN;
    check_end(c, &r);
    claims_caller_free(&r.caller);
  }
}

static void check_keys_came(struct provider_wait *w) {
  struct check *c = container_of(w, struct check, wait);
  check_conclude(c, jwks_verify(provider_keys(c->provider), &c->jwt));
}

static bool check_audience(struct check *c, const struct config_provider *p, bool for_client) {
  if (for_client || !p->audiences) {
    c->audience = slice_str(p->client_id);
    return jwt_has_audience(&c->jwt, c->audience);
  }
  for (const char *left = p->audiences; words_next(&left, &c->audience);)
    if (jwt_has_audience(&c->jwt, c->audience)) return true;
  return false;
}

/* Keycloak's access tokens name their client only in azp. A list of audiences excludes them, unless
 * it has the client too. */
static bool is_issued_to_client(const struct jwt *jwt, const struct config_provider *p) {
  const char *party = jwt_text(jwt, "azp");
  struct slice audience;
  if (!party || !p->client_id || strcmp(party, p->client_id) != 0) return false;
  if (!json_object_get(jwt->claims, "aud")) return false;
  for (const char *left = p->audiences; words_next(&left, &audience);)
    if (slice_eq(audience, slice_str(party))) return true;
  return !p->audiences;
}

/* Sets c->provider, or returns why there is none. A match of aud goes before one of azp. */
static const char *check_provider(struct check *c, struct openid *o, const struct openid_query *q) {
  const char *fault =
      o ? "The token is from another issuer (iss)." : "No OpenID provider is configured.";
  for (unsigned i = 0; o && i < o->count; i++) {
    struct provider *p = &o->providers[i];
    if ((q->provider && q->provider != p) ||
        strcmp(jwt_text(&c->jwt, "iss"), p->config->issuer) != 0)
      continue;
    fault = "The token is for another audience (aud).";
    if (!c->provider && !q->nonce && is_issued_to_client(&c->jwt, p->config)) c->provider = p;
    if (!check_audience(c, p->config, q->nonce != NULL)) continue;
    c->provider = p;
    return NULL;
  }
  if (!c->provider) return fault;
  c->audience = slice_str(c->provider->config->client_id);
  return NULL;
}

static const char *check_sign_in(const struct check *c, const char *wanted_nonce) {
  const char *nonce = jwt_text(&c->jwt, "nonce"), *party = jwt_text(&c->jwt, "azp");
  if (party && !slice_eq(slice_str(party), c->audience))
    return "The token is for another client (azp).";
  return nonce && strcmp(nonce, wanted_nonce) == 0 ? NULL
                                                   : "The token is of another sign-in (nonce).";
}

static void check_signature(struct check *c) {
  const enum jwks_verdict signature = jwks_verify(provider_keys(c->provider), &c->jwt);
  if (signature != JWKS_NO_KEY)
    check_conclude(c, signature);
  else if (provider_wait(c->provider, &c->wait) < 0)
    check_refuse(c, OPENID_UNREACHABLE, "Too many requests wait for the provider's keys.");
}

void openid_verify(struct openid *o, const struct openid_query *query, openid_cb cb, void *arg) {
  struct check *c = calloc(1, sizeof *c + query->token.len);
  if (!c) {
    cb(arg, &(struct openid_result){.verdict = OPENID_UNREACHABLE,
                                    .words = "The host is out of memory."});
    return;
  }
  c->cb = cb;
  c->arg = arg;
  c->wait.done = check_keys_came;
  if (query->token.len) memcpy(c->token, query->token.data, query->token.len);
  const char *fault = jwt_parse(slice_of(c->token, query->token.len), &c->jwt);
  if (!fault) fault = check_provider(c, o, query);
  if (!fault && query->nonce) fault = check_sign_in(c, query->nonce);
  if (fault) {
    check_refuse(c, OPENID_INVALID, fault);
    return;
  }
  const enum jwt_time time = jwt_time(&c->jwt, env_wall_ms(env_uv_env(c->provider->env)));
  if (time == JWT_EXPIRED)
    check_refuse(c, OPENID_EXPIRED, "The token has expired.");
  else if (time == JWT_NOT_YET)
    check_refuse(c, OPENID_INVALID, "The token is not valid yet (nbf).");
  else
    check_signature(c);
}
