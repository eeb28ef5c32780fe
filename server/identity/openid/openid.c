/* openid.c: see openid.h. */
#include "server/identity/openid/openid.h"

#include "config/config.h"
#include "config/words.h"

struct openid {
  unsigned count, refs;
  struct config *pin;
  struct provider providers[] _counted_by_(count);
};

struct check {
  struct provider *provider;
  struct slice audience;
  struct jwt jwt;
};

struct openid *openid_new(struct env *env, const struct config *config) {
  if (config->provider_count == 0) return nullptr;
  struct openid *o = xcalloc(1, sizeof *o + config->provider_count * sizeof *o->providers);
  o->refs = 1;
  o->pin = config_pin(config);
  o->count = config->provider_count;
  for (unsigned i = 0; i < o->count; i++)
    o->providers[i] = (struct provider){&config->providers[i], env, o};
  return o;
}

struct openid *openid_ref(struct openid *o) {
  if (o) o->refs++;
  return o;
}

void openid_unref(struct openid **o) {
  struct openid *last = TAKE(*o);
  if (!last || --last->refs > 0) return;
  for (unsigned i = 0; i < last->count; i++) jwks_free(last->providers[i].keys);
  config_unpin(&last->pin);
  free(last);
}

static bool has_same_source(const struct config_provider *a, const struct config_provider *b) {
  return strcmp(a->issuer, b->issuer) == 0 && !a->client_id == !b->client_id &&
         slice_eq(slice_str(a->discovery_url), slice_str(b->discovery_url)) &&
         slice_eq(slice_str(a->jwks_url), slice_str(b->jwks_url));
}

struct openid *openid_renew(struct openid *o, struct env *env, const struct config *config) {
  struct openid *renewed = openid_new(env, config);
  for (unsigned i = 0; renewed && i < renewed->count; i++) {
    struct provider *p = &renewed->providers[i];
    const struct provider *old = openid_provider(o, slice_str(p->config->name));
    if (!old || !has_same_source(old->config, p->config)) continue;
    p->endpoints = old->endpoints;
    p->keys = jwks_ref(old->keys);
    p->keys_ms = old->keys_ms;
    p->failing = old->failing;
  }
  openid_unref(&o);
  return renewed;
}

struct provider *openid_provider(struct openid *o, struct slice name) {
  for (unsigned i = 0; o && i < o->count; i++)
    if (slice_eq(slice_str(o->providers[i].config->name), name)) return &o->providers[i];
  return nullptr;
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
  if (!party || !p->client_id || strcmp(party, p->client_id) != 0) return false;
  if (!json_object_get(jwt->claims, "aud")) return false;
  return !p->audiences || words_have(p->audiences, slice_str(party));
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
    if (!check_audience(c, p->config, q->nonce != nullptr)) continue;
    c->provider = p;
    return nullptr;
  }
  if (!c->provider) return fault;
  c->audience = slice_str(c->provider->config->client_id);
  return nullptr;
}

static const char *check_sign_in(const struct check *c, const char *wanted_nonce) {
  const char *nonce = jwt_text(&c->jwt, "nonce"), *party = jwt_text(&c->jwt, "azp");
  if (party && !slice_eq(slice_str(party), c->audience))
    return "The token is for another client (azp).";
  return nonce && strcmp(nonce, wanted_nonce) == 0
             ? nullptr
             : "The token belongs to another sign-in (nonce).";
}

static struct openid_result refusal(enum openid_verdict verdict, const char *words) {
  return (struct openid_result){.verdict = verdict, .words = words};
}

static _waits_ struct openid_result check_token(struct check *c) {
  struct provider *p = c->provider;
  const enum jwt_time time = jwt_time(&c->jwt, env_wall_ms(p->env));
  if (time == JWT_EXPIRED) return refusal(OPENID_EXPIRED, "The token has expired.");
  if (time == JWT_NOT_YET) return refusal(OPENID_INVALID, "The token is not valid yet (nbf).");

  enum jwks_verdict signature = jwks_verify(provider_keys(p), &c->jwt);
  if (signature == JWKS_NO_KEY) {
    if (provider_refresh(p) < 0)
      return refusal(OPENID_UNREACHABLE, "Too many requests wait for the provider's keys.");
    signature = jwks_verify(provider_keys(p), &c->jwt);
  }
  if (signature == JWKS_FORGED) return refusal(OPENID_INVALID, "The token's signature is wrong.");
  if (signature != JWKS_SIGNED && p->failing)
    return refusal(OPENID_UNREACHABLE,
                   "The provider's keys cannot be fetched now. The log of this host says why.");
  if (signature != JWKS_SIGNED)
    return refusal(OPENID_INVALID, "The token is not signed with a key of its provider.");

  struct openid_result r = {.provider = p->config, .audience = c->audience};
  r.words = claims_map(r.provider, c->jwt.claims, &r.caller);
  r.verdict = r.words ? OPENID_NO_RIGHTS : OPENID_PROVEN;
  return r;
}

_waits_ struct openid_result openid_verify(struct openid *o, const struct openid_query *query) {
  struct check c = {nullptr};
  const char *fault = jwt_parse(query->token, &c.jwt);
  if (!fault) fault = check_provider(&c, o, query);
  if (!fault && query->nonce) fault = check_sign_in(&c, query->nonce);
  const struct openid_result result = fault ? refusal(OPENID_INVALID, fault) : check_token(&c);
  jwt_free(&c.jwt);
  return result;
}

void openid_result_free(struct openid_result *result) {
  claims_caller_free(&result->caller);
}
