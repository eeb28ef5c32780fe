/* code_flow.c: see code_flow.h. */
#include "server/identity/openid/code_flow.h"

#include "codec/sum/digest.h"
#include "config/base/log_limit.h"
#include "config/config.h"
#include "config/util/base64.h"
#include "config/words.h"
#include "server/identity/users_record.h"
#include "server/xml/write.h"

#define FLOW_TEXT_BYTES_MAX (32u << 10)
#define FLOW_TOKEN_BYTES (BASE64URL_LEN(SHA256_LEN) + 1)
#define FLOW_BASIC_BYTES_MAX (6 * CONFIG_SECRET_BYTES_MAX + 1) /* id and secret, all escaped */
#define UNREACHABLE "The provider cannot be reached now. The log of this host says why."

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

/* Returns NULL once the provider's endpoints are known, or why they are not. */
static _waits_ const char *endpoints_discover(struct provider *p) {
  static _Atomic unsigned waiting;
  if (++waiting <= CODE_FLOW_WAITS_MAX && !provider_keys(p)) provider_refresh(p);
  waiting--;
  if (!provider_keys(p) || fiber_cancelled()) return UNREACHABLE;
  const bool offered = p->endpoints.authorization_url[0] && p->endpoints.token_url[0];
  return offered ? nullptr : "The provider offers no sign-in by browser.";
}

/* ---- to the provider ---- */

_waits_ const char *code_flow_begin(const struct code_flow *flow, json_t **ret_visit) {
  struct provider *p = flow->provider;
  const char *fault = endpoints_discover(p), *endpoint = p->endpoints.authorization_url;
  if (fault) return fault;
  uint8_t bytes[SHA256_LEN];
  char verifier[FLOW_TOKEN_BYTES], challenge[FLOW_TOKEN_BYTES];
  char nonce[FLOW_TOKEN_BYTES], state[FLOW_TOKEN_BYTES];
  env_random(p->env, bytes, sizeof bytes);
  base64url_encode(slice_of(bytes, sizeof bytes), verifier);
  sha256(verifier, strlen(verifier), bytes);
  base64url_encode(slice_of(bytes, sizeof bytes), challenge);
  derive(verifier, "nonce", nonce);
  derive(verifier, "state", state);

  _cleanup_(byte_writer_free) struct byte_writer url = {.max = FLOW_TEXT_BYTES_MAX};
  put_bytes(&url, slice_str(endpoint));
  put_pair(&url, strchr(endpoint, '?') ? "&state=" : "?state=", state);
  put_pair(&url, "&redirect_uri=", flow->redirect_url);
  put_pair(&url, "&response_type=code&client_id=", p->config->client_id);
  put_pair(&url, "&code_challenge_method=S256&code_challenge=", challenge);
  put_pair(&url, "&nonce=", nonce);
  put_bytes(&url, SLICE_LIT("&scope=openid"));
  struct slice scope;
  for (const char *left = p->config->scopes; words_next(&left, &scope);) {
    if (slice_eq(scope, SLICE_LIT("openid"))) continue;
    put_bytes(&url, SLICE_LIT("%20"));
    put_url(&url, scope, false);
  }
  put_u8(&url, 0);
  if (url.failed) return "The address of the sign-in is too long.";
  *ret_visit = json_pack("{s:s, s:s, s:s, s:s}", "url", url.data, "issuer", p->config->issuer,
                         "state", state, "verifier", verifier);
  return nullptr;
}

/* ---- back from it ---- */

/* Names the client in the form, or else in `header`, and returns whether it used the header.
 * Source: RFC 6749, 2.3.1. */
static bool client_authenticate(const struct provider *p, struct byte_writer *form, char *header) {
  const struct config_provider *config = p->config;
  if (!config->client_secret || p->endpoints.secret_in_body) {
    put_pair(form, "&client_id=", config->client_id);
    if (config->client_secret) put_pair(form, "&client_secret=", config->client_secret);
    return false;
  }
  _cleanup_(record_text_free) struct byte_writer pair = {.max = FLOW_BASIC_BYTES_MAX};
  put_url(&pair, slice_str(config->client_id), false);
  put_pair(&pair, ":", config->client_secret);
  base64_encode(pair.data, pair.len, mempcpy(header, "Basic ", strlen("Basic ")));
  return true;
}

/* Posts the code to the token endpoint. Returns what `fetch` does, or ERR_SLOW_DOWN. */
static _waits_ int code_exchange(const struct code_flow *flow, struct fetch_answer *ret_answer) {
  struct provider *p = flow->provider;
  if (p->exchanges >= CODE_FLOW_EXCHANGES_MAX) return ERR_SLOW_DOWN;
  char url[URL_BYTES_MAX + 1], basic[sizeof "Basic " + 2 * (size_t)FLOW_BASIC_BYTES_MAX];
  memcpy(url, p->endpoints.token_url, sizeof url); /* A round may change the provider's. */
  _cleanup_(record_text_free) struct byte_writer form = {.max = FLOW_TEXT_BYTES_MAX};
  put_pair(&form, "redirect_uri=", flow->redirect_url);
  put_pair(&form, "&grant_type=authorization_code&code=", flow->code);
  put_pair(&form, "&code_verifier=", flow->verifier);
  const bool in_header = client_authenticate(p, &form, basic);
  const struct fetch_request post = {.url = url,
                                     .method = "POST",
                                     .ca_file = p->config->ca_file,
                                     .authorization = in_header ? basic : nullptr,
                                     .content_type = "application/x-www-form-urlencoded",
                                     .body = slice_of(form.data, form.len),
                                     .answer_bytes_max = PROVIDER_ANSWER_BYTES_MAX,
                                     .timeout_ms = p->config->timeout_ms};
  p->exchanges++;
  const int status = form.failed ? ERR_SLOW_DOWN : fetch(nullptr, &post, ret_answer);
  p->exchanges--;
  explicit_bzero(basic, sizeof basic);
  return status;
}

_waits_ struct openid_result code_flow_finish(struct openid *o, const struct code_flow *flow) {
  const char *fault = endpoints_discover(flow->provider);
  if (fault) return (struct openid_result){OPENID_UNREACHABLE, fault};
  _cleanup_(fetch_answer_free) struct fetch_answer answer = {0};
  const int status = code_exchange(flow, &answer);
  if (status == ERR_SLOW_DOWN)
    return (struct openid_result){OPENID_UNREACHABLE, "Too many sign-ins wait for the provider."};

  json_auto_t *in = json_loadb((const char *)answer.body.data, answer.body.len, 0, nullptr);
  const char *token = json_string_value(json_object_get(in, "id_token"));
  const char *error = json_string_value(json_object_get(in, "error"));
  char nonce[FLOW_TOKEN_BYTES];
  derive(flow->verifier, "nonce", nonce);
  if (status == 200 && token)
    return openid_verify(o, &(struct openid_query){slice_str(token), flow->provider, nonce});
  log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "openid",
              "provider %s gives no ID token for a sign-in: %s%s%.60s",
              flow->provider->config->name, answer.words, error ? ", " : "", error ? error : "");
  if (status < 0 || status >= 500) return (struct openid_result){OPENID_UNREACHABLE, UNREACHABLE};
  return (struct openid_result){
      OPENID_INVALID, "The provider did not confirm the sign-in. The log of this host says why."};
}
