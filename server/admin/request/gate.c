/* gate.c: see gate.h.
 *
 *   open to this caller? -> parse Authorization -> read the body -> find the key -> judge -> run */
#include "server/admin/request/gate.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "config/base/hex.h"
#include "config/config.h"
#include "server/access/sigv4.h"
#include "server/http/local_user.h"
#include "server/http/token.h"
#include "server/identity/users.h"
#include "server/throttle/throttle.h"

#define WEAK_KEY "this needs a key of the user root with the policy readwrite"
#define FAULT_BYTES (REASON_BYTES + 128)
/* A body is read before its sender is known, so the large ones share a bound. */
#define SMALL_BODY_BYTES (256u << 10)
#define UNPROVEN_BYTES_MAX (64u << 20)
#define WRONG_KEY "the access key or its secret is wrong"

struct gate_op {
  struct worker *worker;
  struct http_request *req;
  const struct admin_route *route;
  struct users_wait wait;
  const struct s3_identity *key;         /* once it has passed */
  struct slice access_key, basic_secret; /* A signed request has no secret. */
  uint8_t basic[CONFIG_ACCESS_KEY_BYTES_MAX + CONFIG_SECRET_BYTES_MAX + 4];
  struct sigv4 v4;
  size_t body_len, body_max;
  uint8_t body[]; /* one byte more than body_max */
};

static void gate_ask_key(struct worker *w, struct http_request *req,
                         const struct admin_route *route);
static void gate_body_read(void *arg, int err, size_t len);
static void gate_key_found(struct users_wait *wait, int err, struct s3_identity *key);
static void gate_judge(struct gate_op *op, const struct s3_identity *key);
static void gate_finish(struct gate_op *op, int status, const char *words);
static void gate_pass(struct worker *w, struct http_request *req, const struct s3_identity *key,
                      const struct admin_route *route);

/* ---- the rules ---- */

static bool only_reads(const struct admin_route *route) {
  return route->method == HTTP_M_GET;
}

static bool judges_itself(const struct admin_route *route) {
  return (route->run_keyed || route->run_keyed_void) && !route->action;
}

bool admin_route_is_open(const struct admin_route *route, const struct config *config,
                         const struct http_request *req) {
  if (route->permission == ADMIN_MANAGE) {
    int uid = http_peer_uid(req);
    return uid == 0 || (uid > 0 && (uid_t)uid == geteuid());
  }
  if (req->origin.local) return true;
  /* The status tells more than the metrics, so it is never more open than they are. */
  return !config->server.metrics_auth &&
         (route->permission == ADMIN_MONITOR || config->server.tls_count == 0);
}

bool admin_route_takes_key(const struct admin_route *route, const struct operator_asks *asks,
                           struct reason *why) {
  const struct s3_identity *key = asks->caller;
  const bool inspects = route->permission == ADMIN_INSPECT && only_reads(route);
  if (route->permission == ADMIN_MONITOR || judges_itself(route)) return true;
  if (route->action) return operator_judge(asks, route->action, inspects, why) == POLICY_ALLOW;
  if (!operator_is_root(key) || key->session) return false;
  return !s3_identity_is_limited(key) || (key->policy.kind == KEY_POLICY_READONLY && inspects);
}

/* Returns NULL if the key passes, and otherwise the words of the refusal. */
static const char *key_fault(struct worker *w, const struct http_request *req,
                             const struct s3_identity *key, const struct admin_route *route,
                             char out[FAULT_BYTES]) {
  const struct operator_asks asks = {key, req, env_wall_ms(w->objects.env)};
  struct reason why = {REASON_NO_POLICY};
  char words[REASON_BYTES];
  if (admin_route_takes_key(route, &asks, &why)) return NULL;
  if (!route->action) return WEAK_KEY;
  reason_words(&why, route->action, words);
  snprintf(out, FAULT_BYTES, WEAK_KEY ", or an operator's: %s", words);
  return out;
}

/* ---- the credentials ---- */

static bool take_scheme(struct slice *value, const char *scheme) {
  size_t n = strlen(scheme);
  if (value->len <= n || !http_slice_is(slice_of(value->data, n), scheme)) return false;
  while (n < value->len && value->data[n] == ' ') n++;
  *value = slice_of(value->data + n, value->len - n);
  return true;
}

/* Returns NULL, or what is wrong with the Authorization header. */
static const char *gate_parse(struct gate_op *op) {
  struct slice value = http_header_find(op->req, "authorization");
  if (take_scheme(&value, "basic ")) {
    int len = base64_decode(value, op->basic, sizeof op->basic);
    const uint8_t *colon = len > 0 ? memchr(op->basic, ':', (size_t)len) : NULL;
    if (!colon) return WRONG_KEY;
    op->access_key = slice_of(op->basic, (size_t)(colon - op->basic));
    op->basic_secret = slice_of(colon + 1, (size_t)len - op->access_key.len - 1);
    return NULL;
  }
  if (!take_scheme(&value, "aws4-hmac-sha256 "))
    return "this needs an access key, as HTTP Basic or as a signature of version 4";
  const struct sigv4_request r = sigv4_request_of(op->req);
  enum sigv4_fault fault = sigv4_parse_header(&r, value, &op->v4);
  if (fault == SIGV4_OK) fault = sigv4_time(&op->v4, env_wall_ms(op->worker->objects.env));
  if (fault == SIGV4_SKEWED) return "the clocks of client and host differ by more than 15 minutes";
  if (fault != SIGV4_OK) return op->v4.words ? op->v4.words : "the signature is malformed";
  op->access_key = op->v4.access_key;
  return NULL;
}

static bool secret_is_proven(const struct gate_op *op, struct slice secret) {
  uint8_t sent[SHA256_LEN], known[SHA256_LEN];
  if (op->basic_secret.data) {
    sha256(op->basic_secret.data, op->basic_secret.len, sent);
    sha256(secret.data, secret.len, known);
    return digest_equal(sent, known, SHA256_LEN);
  }
  char body_hash[2 * SHA256_LEN + 1];
  const struct sigv4_request r = sigv4_request_of(op->req);
  sha256(op->body, op->body_len, sent);
  hex_encode(sent, SHA256_LEN, body_hash);
  sigv4_signing_key(secret, op->v4.date, op->v4.region, known);
  return sigv4_verify(&r, &op->v4, slice_str(body_hash), known);
}

static void gate_note_failure(struct gate_op *op, bool known, const char *reason) {
  s3_events_sign_in(&op->worker->report.events, "admin", op->req, op->access_key, known, reason);
}

static void refuse(struct http_request *req, int status, const char *words) {
  if (status == 401) http_header_add(req, "WWW-Authenticate", "Basic realm=\"kofn admin\"");
  if (status == 503) http_header_add(req, "Retry-After", "1");
  http_close_after(req);
  admin_answer_words(req, status, words);
}

/* ---- the steps ---- */

void admin_gate_as(struct worker *w, struct http_request *req, const struct s3_identity *key,
                   const struct admin_route *route) {
  snprintf(req->caller, sizeof req->caller, "key:%s", key->access_key);
  char words[FAULT_BYTES];
  const char *fault = key_fault(w, req, key, route, words);
  if (fault)
    refuse(req, 403, fault);
  else
    gate_pass(w, req, key, route);
}

void admin_gate(struct worker *w, struct http_request *req, const struct admin_route *route) {
  const bool manages = route->permission == ADMIN_MANAGE;
  /* A browser lends its user id and its remembered passwords to any page. */
  if (manages && http_header_find(req, "origin").data)
    refuse(req, 403, "a page in a browser may not manage kofn");
  else if (admin_route_is_open(route, w->host->config, req))
    gate_pass(w, req, NULL, route);
  else if (req->origin.secure)
    gate_ask_key(w, req, route);
  else if (manages)
    refuse(req, 403,
           "kofn is managed from this machine, by the user that kofn runs as or by root; "
           "or over HTTPS with a key of root (--host)");
  else
    refuse(req, 403, "from another machine this needs HTTPS and an access key (--host)");
}

static void gate_ask_key(struct worker *w, struct http_request *req,
                         const struct admin_route *route) {
  size_t body_max = route->body_bytes_max ? route->body_bytes_max : ADMIN_BODY_BYTES_MAX;
  body_max = req->has_body ? (size_t)MIN(body_max, req->body.length) : 0;
  const bool fits = body_max <= SMALL_BODY_BYTES || w->gate_bytes + body_max <= UNPROVEN_BYTES_MAX;
  struct gate_op *op = fits ? calloc(1, sizeof *op + body_max + 1) : NULL;
  if (!op) {
    refuse(req, 503, "out of memory");
    return;
  }
  op->worker = w;
  op->req = req;
  op->route = route;
  op->body_max = body_max;
  w->gate_bytes += body_max;
  const char *fault = gate_parse(op);
  if (fault)
    gate_finish(op, 401, fault);
  else if (req->has_body)
    req->body.ops->read(&req->body, op->body, body_max + 1, gate_body_read, op);
  else
    gate_body_read(op, 0, 0);
}

static void gate_body_read(void *arg, int err, size_t len) {
  struct gate_op *op = arg;
  if (err < 0 || len > op->body_max) {
    gate_finish(op, 400, err < 0 ? err_words(err) : "the body is too long");
    return;
  }
  op->body_len = len;
  op->wait = (struct users_wait){.found = gate_key_found, .stale_ok = only_reads(op->route)};
  users_find(op->worker->users, op->access_key, &op->wait);
}

static void gate_key_found(struct users_wait *wait, int err, struct s3_identity *key) {
  struct gate_op *op = container_of(wait, struct gate_op, wait);
  if (err < 0 && err != ERR_NOT_FOUND) {
    gate_finish(op, 503, "stored keys cannot be read now; a key of the configuration still works");
  } else {
    gate_judge(op, key);
    s3_identity_unref(key);
  }
}

/* `key` is NULL if it is unknown. All such keys count as one, which is no key that works. */
static void gate_judge(struct gate_op *op, const struct s3_identity *key) {
  const struct http_request *req = op->req;
  struct throttle *throttle = op->worker->host->throttle;
  const struct throttle_client client = {&req->origin.ip, key ? key->access_key : NULL};
  const uint64_t now_ms = env_now_ms(op->worker->objects.env);
  if (!throttle_allows(throttle, THROTTLE_SIGN_INS, client, now_ms)) {
    gate_finish(op, 503, throttle_message(THROTTLE_SIGN_INS));
  } else if (!key || !secret_is_proven(op, slice_str(key->secret_key))) {
    throttle_spend(throttle, THROTTLE_SIGN_INS, client, now_ms);
    gate_note_failure(op, key != NULL, key ? "SignatureDoesNotMatch" : "InvalidAccessKeyId");
    if (key && throttle_refuses_unknown_keys(throttle, &req->origin.ip, now_ms))
      gate_finish(op, 503, throttle_message(THROTTLE_SIGN_INS));
    else
      gate_finish(op, 401, WRONG_KEY);
  } else {
    char words[FAULT_BYTES];
    const char *fault = key_fault(op->worker, req, key, op->route, words);
    op->key = key;
    snprintf(op->req->caller, sizeof op->req->caller, "key:%s", key->access_key);
    gate_finish(op, fault ? 403 : 0, fault);
  }
}

/* Runs the route if `status` is 0, and refuses the request otherwise. */
static void gate_finish(struct gate_op *op, int status, const char *words) {
  if (status != 0)
    refuse(op->req, status, words);
  else if (http_body_put_back(op->req, slice_of(op->body, op->body_len)) < 0)
    refuse(op->req, 503, "out of memory");
  else
    gate_pass(op->worker, op->req, op->key, op->route);
  op->worker->gate_bytes -= op->body_max;
  explicit_bzero(op, sizeof *op + op->body_max + 1);
  free(op);
}

struct route_call {
  struct worker *worker;
  struct http_request *req;
  const struct s3_identity *key;
  const struct admin_route *route;
};

static _waits_ void route_run(void *arg) {
  const struct route_call call = *(struct route_call *)arg;
  struct s3_identity *key = call.key ? s3_identity_ref((struct s3_identity *)call.key) : NULL;
  if (call.route->run_keyed)
    admin_send(call.req, call.route->run_keyed(call.worker, call.req, key));
  else if (call.route->run)
    admin_send(call.req, call.route->run(call.worker, call.req));
  else if (call.route->run_keyed_void)
    call.route->run_keyed_void(call.worker, call.req, key);
  else
    call.route->run_void(call.worker, call.req);
  s3_identity_unref(key);
}

static void gate_pass(struct worker *w, struct http_request *req, const struct s3_identity *key,
                      const struct admin_route *route) {
  if (!only_reads(route) || judges_itself(route)) {
    char method[8];
    int uid = req->caller[0] ? -1 : http_peer_uid(req);
    if (uid >= 0) snprintf(req->caller, sizeof req->caller, "uid:%d", uid);
    snprintf(method, sizeof method, "%.*s", (int)req->method_name.len,
             (const char *)req->method_name.data);
    if (!route->audits_itself && !judges_itself(route))
      admin_audit(w, req, "asked",
                  &(struct admin_change){.operation = method, .subject = req->target});
  }
  struct route_call call = {w, req, key, route};
  const int err = fiber_start(w->objects.env, NULL, route->path, route_run, &call);
  if (err < 0) refuse(req, 503, err_words(err));
}
