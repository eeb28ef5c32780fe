/* code_flow.c: see code_flow.h. */
#include "server/identity/openid/code_flow.h"

#include <stdlib.h>

#include "codec/sum/digest.h"
#include "config/base/log_limit.h"
#include "config/config.h"
#include "config/words.h"
#include "server/identity/openid/base64url.h"
#include "server/xml/write.h"

#define FLOW_TEXT_BYTES_MAX (32u << 10)
#define FLOW_TOKEN_BYTES (BASE64URL_LEN(SHA256_LEN) + 1)
#define FLOW_BASIC_BYTES_MAX (6 * CONFIG_SECRET_BYTES_MAX + 1) /* id and secret, all escaped */
#define UNREACHABLE "The provider cannot be reached now. The log of this host says why."

struct flow {
  struct provider *provider;
  struct provider_wait wait;
  struct byte_writer pairs; /* the query of the visit, or the body of the exchange */
  char verifier[FLOW_TOKEN_BYTES], nonce[FLOW_TOKEN_BYTES];
  void *arg;
  code_flow_visit_cb visit;

  /* Of an exchange. */
  openid_cb proven;
  struct openid *openid;
  struct fetch *fetch;
  char url[URL_BYTES_MAX + 1];
  char authorization[sizeof "Basic " + 2 * (size_t)FLOW_BASIC_BYTES_MAX];
};

static void put_pair(struct byte_writer *w, const char *lead, const char *value) {
  put_bytes(w, slice_str(lead));
  put_url(w, slice_str(value), false);
}

/* Makes a value that the verifier determines, and that tells nothing about it. */
static void derive(const char *verifier, const char *purpose, char out[FLOW_TOKEN_BYTES]) {
  uint8_t hash[SHA256_LEN];
  hmac_sha256(slice_str(verifier), slice_str(purpose), hash);
  base64url_encode(slice_of(hash, sizeof hash), out);
}

static struct flow *flow_new(const struct code_flow *given, void *arg) {
  struct flow *f = calloc(1, sizeof *f);
  if (!f) return NULL;
  f->provider = given->provider;
  f->arg = arg;
  f->pairs.max = FLOW_TEXT_BYTES_MAX;
  put_pair(&f->pairs, "redirect_uri=", given->redirect_url);
  return f;
}

static void flow_free(struct flow *f) {
  if (f->pairs.data) explicit_bzero(f->pairs.data, f->pairs.len);
  byte_writer_free(&f->pairs);
  explicit_bzero(f, sizeof *f);
  free(f);
}

/* Calls `next`, now or later, when the provider's endpoints are known or cannot be. */
static void flow_discover(struct flow *f, void (*next)(struct provider_wait *w)) {
  f->wait.done = next;
  if (provider_keys(f->provider) || provider_wait(f->provider, &f->wait) < 0) next(&f->wait);
}

static const char *flow_fault(struct flow *f) {
  const struct discovery *d = &f->provider->endpoints;
  if (!provider_keys(f->provider) || f->provider->stopped) return UNREACHABLE;
  return d->authorization_url[0] && d->token_url[0] ? NULL
                                                    : "The provider offers no sign-in by browser.";
}

/* ---- to the provider ---- */

static void visit_discovered(struct provider_wait *w) {
  struct flow *f = container_of(w, struct flow, wait);
  const char *endpoint = f->provider->endpoints.authorization_url, *fault = flow_fault(f);
  char state[FLOW_TOKEN_BYTES];
  _cleanup_(byte_writer_free) struct byte_writer url = {.max = FLOW_TEXT_BYTES_MAX};
  derive(f->verifier, "state", state);
  put_bytes(&url, slice_str(endpoint));
  put_pair(&url, strchr(endpoint, '?') ? "&state=" : "?state=", state);
  put_u8(&url, '&');
  put_bytes(&url, slice_of(f->pairs.data, f->pairs.len));
  put_u8(&url, 0);
  if (url.failed || f->pairs.failed) fault = "The address of the sign-in is too long.";
  f->visit(f->arg, &(struct code_flow_visit){fault, (const char *)url.data, state, f->verifier});
  flow_free(f);
}

void code_flow_begin(const struct code_flow *flow, code_flow_visit_cb cb, void *arg) {
  const struct config_provider *config = flow->provider->config;
  struct flow *f = flow_new(flow, arg);
  if (!f) {
    cb(arg, &(struct code_flow_visit){.fault = "The host is out of memory."});
    return;
  }
  uint8_t bytes[SHA256_LEN];
  char challenge[FLOW_TOKEN_BYTES];
  env_random(env_uv_env(f->provider->env), bytes, sizeof bytes);
  base64url_encode(slice_of(bytes, sizeof bytes), f->verifier);
  sha256(f->verifier, strlen(f->verifier), bytes);
  base64url_encode(slice_of(bytes, sizeof bytes), challenge);
  derive(f->verifier, "nonce", f->nonce);
  put_pair(&f->pairs, "&response_type=code&client_id=", config->client_id);
  put_pair(&f->pairs, "&code_challenge_method=S256&code_challenge=", challenge);
  put_pair(&f->pairs, "&nonce=", f->nonce);
  put_bytes(&f->pairs, SLICE_LIT("&scope=openid"));
  struct slice scope;
  for (const char *left = config->scopes; words_next(&left, &scope);) {
    if (slice_eq(scope, SLICE_LIT("openid"))) continue;
    put_bytes(&f->pairs, SLICE_LIT("%20"));
    put_url(&f->pairs, scope, false);
  }
  f->visit = cb;
  flow_discover(f, visit_discovered);
}

/* ---- back from it ---- */

static void exchange_refuse(struct flow *f, enum openid_verdict verdict, const char *words) {
  f->proven(f->arg, &(struct openid_result){.verdict = verdict, .words = words});
  flow_free(f);
}

static void exchange_answered(void *arg, const struct fetch_answer *answer) {
  struct flow *f = arg;
  json_t *in = json_loadb((const char *)answer->body.data, answer->body.len, 0, NULL);
  const char *token = json_string_value(json_object_get(in, "id_token"));
  const char *error = json_string_value(json_object_get(in, "error"));
  fetch_free(f->fetch);
  f->provider->exchanges--;
  if (answer->status == 200 && token) {
    openid_verify(f->openid, &(struct openid_query){slice_str(token), f->provider, f->nonce},
                  f->proven, f->arg);
    flow_free(f);
  } else {
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, NULL, "openid",
                "provider %s gives no ID token for a sign-in: %s%s%.60s", f->provider->config->name,
                answer->words, error ? ", " : "", error ? error : "");
    if (answer->status > 0 && answer->status < 500)
      exchange_refuse(f, OPENID_INVALID,
                      "The provider did not confirm the sign-in. The log of this host says why.");
    else
      exchange_refuse(f, OPENID_UNREACHABLE, UNREACHABLE);
  }
  json_decref(in);
}

/* Source: RFC 6749, 2.3.1. */
static void exchange_name_client(struct flow *f) {
  const struct config_provider *config = f->provider->config;
  if (!config->client_secret || f->provider->endpoints.secret_in_body) {
    put_pair(&f->pairs, "&client_id=", config->client_id);
    if (config->client_secret) put_pair(&f->pairs, "&client_secret=", config->client_secret);
    return;
  }
  _cleanup_(byte_writer_free) struct byte_writer pair = {.max = FLOW_BASIC_BYTES_MAX};
  put_url(&pair, slice_str(config->client_id), false);
  put_pair(&pair, ":", config->client_secret);
  memcpy(f->authorization, "Basic ", sizeof "Basic ");
  base64_encode(pair.data, pair.len, f->authorization + strlen("Basic "));
  if (pair.data) explicit_bzero(pair.data, pair.len);
}

static void exchange_discovered(struct provider_wait *w) {
  struct flow *f = container_of(w, struct flow, wait);
  struct provider *p = f->provider;
  const char *fault = flow_fault(f);
  if (fault) {
    exchange_refuse(f, OPENID_UNREACHABLE, fault);
    return;
  }
  exchange_name_client(f);
  memcpy(f->url, p->endpoints.token_url, sizeof f->url); /* A round may change the provider's. */
  const struct fetch_request post = {.url = f->url,
                                     .ca_file = p->config->ca_file,
                                     .authorization = f->authorization[0] ? f->authorization : NULL,
                                     .content_type = "application/x-www-form-urlencoded",
                                     .body = slice_of(f->pairs.data, f->pairs.len),
                                     .answer_bytes_max = PROVIDER_ANSWER_BYTES_MAX,
                                     .timeout_ms = p->config->timeout_ms,
                                     .last = true};
  if (p->exchanges < CODE_FLOW_EXCHANGES_MAX && !f->pairs.failed) f->fetch = fetch_new(p->env);
  if (f->fetch && fetch_start(f->fetch, &post, exchange_answered, f) == 0) {
    p->exchanges++;
    return;
  }
  fetch_free(f->fetch);
  exchange_refuse(f, OPENID_UNREACHABLE, "Too many sign-ins wait for the provider.");
}

void code_flow_finish(struct openid *o, const struct code_flow *flow, openid_cb cb, void *arg) {
  struct flow *f = flow_new(flow, arg);
  if (!f) {
    cb(arg, &(struct openid_result){.verdict = OPENID_UNREACHABLE,
                                    .words = "The host is out of memory."});
    return;
  }
  f->openid = o;
  f->proven = cb;
  derive(flow->verifier, "nonce", f->nonce);
  put_pair(&f->pairs, "&grant_type=authorization_code&code=", flow->code);
  put_pair(&f->pairs, "&code_verifier=", flow->verifier);
  flow_discover(f, exchange_discovered);
}
