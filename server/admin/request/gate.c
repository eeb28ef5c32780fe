/* gate.c: see gate.h.
 *
 *   public, or the token? -> parse Authorization -> read the body -> find key -> judge -> run */
#include "server/admin/request/gate.h"

#include "config/base/hex.h"
#include "config/base/invariant.h"
#include "config/config.h"
#include "server/access/exposure.h"
#include "server/access/sigv4.h"
#include "server/admin/request/local_token.h"
#include "server/host/services.h"
#include "server/http/token.h"
#include "server/identity/users_admission.h"
#include "server/s3/report/last_use.h"
#include "server/throttle/throttle.h"

#define WEAK_KEY "this needs an access key of the user root with the policy readwrite"
#define WRONG_KEY "the access key or its secret is wrong"
#define METRICS_HINT "; server.public_metrics opens /metrics to everyone"

struct credentials {
  struct slice access_key, basic_secret; /* A signed request has no secret. */
  uint8_t basic[CONFIG_ACCESS_KEY_BYTES_MAX + CONFIG_SECRET_BYTES_MAX + 4];
  struct sigv4 v4;
};

/* ---- the rules ---- */

static bool only_reads(const struct admin_route *route) {
  return route->method == HTTP_M_GET;
}

static bool judges_itself(const struct admin_route *route) {
  return route->run_keyed && !route->action;
}

static bool take_scheme(struct slice *value, const char *scheme) {
  size_t n = strlen(scheme);
  if (value->len <= n || !http_slice_is(slice_of(value->data, n), scheme)) return false;
  while (n < value->len && value->data[n] == ' ') n++;
  *value = slice_of(value->data + n, value->len - n);
  return true;
}

static bool has_token(const struct config *config, const struct http_request *req) {
  struct slice value = http_header_find(req, "authorization");
  return take_scheme(&value, "bearer ") && local_token_admits(config, req, value);
}

bool admin_route_is_public(const struct admin_route *route, const struct config *config) {
  return route->permission == ADMIN_HEALTH || (route->is_metrics && config->server.public_metrics);
}

bool admin_route_takes_key(const struct admin_route *route, const struct operator_asks *asks,
                           struct reason *why) {
  const struct s3_identity *key = asks->caller;
  const bool inspects = route->permission == ADMIN_INSPECT;
  if (route->permission == ADMIN_HEALTH || judges_itself(route)) return true;
  if (route->action) return operator_judge(asks, route->action, inspects, why) == POLICY_ALLOW;
  if (!operator_is_root(key) || key->session) return false;
  return !s3_identity_is_limited(key) || (key->policy.kind == KEY_POLICY_READONLY && inspects);
}

/* Notes a proven key as the caller, and refuses it unless it may use the route. */
static struct admin_reply authorize(struct worker *w, struct http_request *req,
                                    const struct s3_identity *key,
                                    const struct admin_route *route) {
  const struct operator_asks asks = {key, req, env_wall_ms(w->objects.env)};
  struct reason why = {REASON_NO_POLICY};
  char words[REASON_BYTES];
  snprintf(req->caller, sizeof req->caller, "key:%s", key->access_key);
  s3_last_use_note(w->host->logs.last_use, key, env_wall_ms(w->objects.env));
  if (admin_route_takes_key(route, &asks, &why)) return ADMIN_CONTINUE;
  http_close_after(req);
  if (!route->action) return admin_message(403, WEAK_KEY);
  reason_words(&why, route->action, words);
  return admin_message(403, WEAK_KEY ", or an operator's: %s", words);
}

/* ---- the credentials ---- */

static void credentials_wipe(struct credentials *c) {
  explicit_bzero(c, sizeof *c);
}

/* Returns NULL, or what is wrong with the Authorization header. */
static const char *credentials_parse(const struct admin_call *call, struct credentials *c) {
  struct slice value = http_header_find(call->req, "authorization");
  if (take_scheme(&value, "basic ")) {
    int len = base64_decode(value, c->basic, sizeof c->basic);
    const uint8_t *colon = len > 0 ? memchr(c->basic, ':', (size_t)len) : nullptr;
    if (!colon) return WRONG_KEY;
    c->access_key = slice_of(c->basic, (size_t)(colon - c->basic));
    c->basic_secret = slice_of(colon + 1, (size_t)len - c->access_key.len - 1);
    return nullptr;
  }
  if (!take_scheme(&value, "aws4-hmac-sha256 "))
    return "this needs an access key, as HTTP Basic or as a signature of version 4";
  const struct sigv4_request r = sigv4_request_of(call->req);
  enum sigv4_fault fault = sigv4_parse_header(&r, value, &c->v4);
  if (fault == SIGV4_OK) fault = sigv4_time(&c->v4, env_wall_ms(call->worker->objects.env));
  if (fault == SIGV4_SKEWED) return "the clocks of client and host differ by more than 15 minutes";
  if (fault != SIGV4_OK) return c->v4.words ? c->v4.words : "the signature is malformed";
  c->access_key = c->v4.access_key;
  return nullptr;
}

static bool secret_is_proven(const struct admin_call *call, const struct credentials *c,
                             struct slice secret) {
  uint8_t sent[SHA256_LEN], known[SHA256_LEN];
  if (c->basic_secret.data) {
    sha256(c->basic_secret.data, c->basic_secret.len, sent);
    sha256(secret.data, secret.len, known);
    return digest_equal(sent, known, SHA256_LEN);
  }
  char body_hash[2 * SHA256_LEN + 1];
  const struct sigv4_request r = sigv4_request_of(call->req);
  sha256(call->body.data, call->body.len, sent);
  hex_encode(sent, SHA256_LEN, body_hash);
  sigv4_signing_key(secret, c->v4.date, c->v4.region, known);
  return sigv4_verify(&r, &c->v4, slice_str(body_hash), known);
}

int admin_sign_in_check(struct worker *w, const struct http_request *req, const char *port,
                        struct slice access_key, const struct s3_identity *key, bool proven) {
  struct throttle *throttle = w->host->throttle;
  /* All unknown access keys share one counter. */
  const struct throttle_client client = {&req->origin.ip, key ? key->access_key : nullptr};
  const uint64_t now_ms = env_now_ms(w->objects.env);
  INVARIANT(key || !proven);
  if (!throttle_allows(throttle, THROTTLE_SIGN_INS, client, now_ms)) return ERR_SLOW_DOWN;
  if (proven) return 0;
  throttle_spend(throttle, THROTTLE_SIGN_INS, client, now_ms);
  s3_events_sign_in(&w->report.events, port, req, access_key, key != nullptr,
                    key ? "SignatureDoesNotMatch" : "InvalidAccessKeyId");
  return key && throttle_refuses_unknown_keys(throttle, client.ip, now_ms) ? ERR_SLOW_DOWN
                                                                           : ERR_REFUSED;
}

/* Sets call->key, and refuses the request unless the client has that key's secret. */
static _waits_ struct admin_reply authenticate(struct admin_call *call) {
  struct http_request *req = call->req;
  _cleanup_(credentials_wipe) struct credentials c = {0};
  const char *fault = credentials_parse(call, &c);
  if (fault) return admin_turn_away(req, 401, fault);
  int err =
      await_users_find(call->worker->users, c.access_key, only_reads(call->route), &call->key);
  if (err < 0 && err != ERR_NOT_FOUND)
    return admin_turn_away(req, 503,
                           users_are_outdated(call->worker->users)
                               ? "this host cannot confirm its configuration, so no access key "
                                 "works; run the command on the host"
                               : "stored access keys cannot be read now; a key from the "
                                 "configuration file still works");
  const bool proven = call->key && secret_is_proven(call, &c, slice_str(call->key->secret_key));
  err = admin_sign_in_check(call->worker, req, "admin", c.access_key, call->key, proven);
  if (err == ERR_SLOW_DOWN) return admin_turn_away(req, 503, throttle_message(THROTTLE_SIGN_INS));
  if (err < 0) return admin_turn_away(req, 401, WRONG_KEY);
  const char *exposed = exposure_refuse_key(&req->origin, call->key->secret_key);
  return exposed ? admin_turn_away(req, 403, exposed) : ADMIN_CONTINUE;
}

/* ---- in the request's fiber ---- */

static struct admin_reply body_refusal(const struct admin_call *call) {
  return admin_turn_away(
      call->req, 400,
      call->body_err == ERR_TOO_LARGE ? "the body is too long" : err_words(call->body_err));
}

static _waits_ struct admin_reply serve_admitted(struct admin_call *call) {
  const struct admin_route *route = call->route;
  struct http_request *req = call->req;
  struct worker *w = call->worker;
  /* A route takes a missing key for root's rights. */
  INVARIANT(call->key || req->caller[0] || admin_route_is_public(route, w->host->config));
  if (call->body_err < 0) return body_refusal(call);
  if (call->body.len > 0 && http_body_put_back(req, call->body) < 0)
    return admin_turn_away(req, 503, "out of memory");
  if (!only_reads(route) && !route->audits_itself && !judges_itself(route)) {
    char method[8];
    snprintf(method, sizeof method, "%.*s", (int)req->method_name.len,
             (const char *)req->method_name.data);
    admin_audit(w, req, "asked",
                &(struct admin_change){.operation = method, .subject = req->target});
  }
  /* A reload must not free the replicator while such a route waits. */
  const bool replicates =
      slice_starts_with(slice_str(route->path), SLICE_LIT("/admin/v1/replication")) ||
      slice_starts_with(slice_str(route->path), SLICE_LIT("/admin/v1/site/"));
  if (replicates && services_hold_replicator(w) < 0) return admin_error(503, ERR_SHUTDOWN);
  const struct admin_reply reply =
      route->run_keyed ? route->run_keyed(w, req, call->key) : route->run(w, req);
  if (replicates) services_release_replicator(w);
  return reply;
}

static _waits_ struct admin_reply serve_with_key(struct admin_call *call) {
  struct admin_reply refusal = call->body_err < 0 ? body_refusal(call) : authenticate(call);
  if (refusal.status) return refusal;
  INVARIANT(call->key);
  refusal = authorize(call->worker, call->req, call->key, call->route);
  return refusal.status ? refusal : serve_admitted(call);
}

/* ---- before it has one ---- */

/* Tells a caller without usable credentials what to send. A command acts on the token's places. */
static struct admin_reply turn_away(const struct admin_call *call, int status, const char *fault) {
  const struct admin_route *route = call->route;
  const bool local = local_token_applies(call->req);
  char words[320];
  snprintf(words, sizeof words, "%s%s%s", fault, local ? "; or the host's token, as Bearer" : "",
           route->is_metrics ? METRICS_HINT : "");
  const struct admin_reply reply = admin_turn_away(call->req, status, words);
  if (local) local_token_describe(call->worker->host->config, reply.doc);
  return reply;
}

/* Decides how a request without a proven key is served. It may also reply at once. */
static struct admin_reply admit(struct admin_call *call) {
  const struct admin_route *route = call->route;
  const struct config *config = call->worker->host->config;
  struct http_request *req = call->req;
  if (route->permission == ADMIN_HEALTH && !req->query.len) return route->run(call->worker, req);
  const bool by_token = has_token(config, req);
  if (by_token) snprintf(req->caller, sizeof req->caller, "token");
  if (by_token || admin_route_is_public(route, config)) {
    call->body_bytes_max = 0; /* The route reads its own body, if it takes one. */
    return ADMIN_CONTINUE;
  }
  if (!req->origin.secure && !local_token_applies(req))
    return turn_away(call, 403, "from another machine this needs HTTPS and an access key (--host)");
  call->serve = serve_with_key;
  /* A request without credentials is refused before its body is read. */
  _cleanup_(credentials_wipe) struct credentials c = {0};
  const char *fault = credentials_parse(call, &c);
  return fault ? turn_away(call, 401, fault) : ADMIN_CONTINUE;
}

void admin_gate(struct worker *w, struct http_request *req, struct s3_identity *key,
                const struct admin_route *route) {
  struct admin_call call = {
      w, req, req->origin.local ? QUEUE_LOCAL : QUEUE_REMOTE, route->path, serve_admitted, route};
  if (route->permission == ADMIN_HEALTH) call.queue = QUEUE_HEALTH;
  call.body_bytes_max = route->body_bytes_max ? route->body_bytes_max : ADMIN_BODY_BYTES_MAX;
  const struct admin_reply reply = key ? authorize(w, req, key, route) : admit(&call);
  if (reply.status) {
    admin_send(req, reply);
    return;
  }
  if (key) call.key = s3_identity_ref(key);
  /* An operator's large body is left to its route, outside the limit for unknown senders. */
  if (key && route->body_bytes_max && !judges_itself(route)) call.body_bytes_max = 0;
  admin_enqueue(&call);
}
