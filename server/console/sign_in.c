/* sign_in.c: turns a key pair into a session, and a session back into its key.
 *
 *   PUT /api/session -> read the body -> find the key -> compare the secret -> cookie
 *   other requests   -> find the session -> find its key -> run
 *
 * A page of another origin cannot send PUT or DELETE, because the console allows no preflight. */
#include "config/base/invariant.h"
#include "config/config.h"
#include "server/access/exposure.h"
#include "server/console/op.h"
#include "server/identity/sts/tokens.h"
#include "server/s3/report/last_use.h"

#define SIGN_IN_BODY_BYTES_MAX 8192 /* The code of a provider may be long. */
#define WRONG_KEY "The access key or its secret is wrong."
#define NO_SESSION "The session has ended. Sign in again."
#define NO_KEYS \
  "Stored access keys cannot be read now. A key from the configuration file still works."

static uint64_t now_ms(const struct console *c) {
  return env_now_ms(c->worker->objects.env);
}

static struct session *session_of(struct console *c, const struct http_request *req) {
  const struct slice cookie = sessions_cookie(http_header_find(req, "cookie"), c->cookie_name);
  return sessions_find(&c->sessions, cookie, now_ms(c));
}

static bool has_secret(const struct session *s, const struct s3_identity *key) {
  uint8_t hash[SHA256_LEN];
  sha256(key->secret_key, strlen(key->secret_key), hash);
  return digest_equal(hash, s->secret_hash, sizeof hash);
}

static _waits_ int key_find(struct console *c, const struct session *s, bool stale_ok,
                            struct s3_identity **ret_key) {
  const struct slice access_key = slice_str(s->access_key);
  if (s->token)
    return await_tokens_find(c->worker->s3.tokens, s->access_key, s->token, stale_ok, ret_key);
  if (access_key.len || !c->config->server.anonymous)
    return await_users_find(c->worker->users, access_key, stale_ok, ret_key);
  /* Under server.anonymous the empty key stands for the caller whom S3 does not check. */
  *ret_key = s3_identity_unchecked();
  return *ret_key ? 0 : ERR_SLOW_DOWN;
}

static void set_cookie(const struct console *c, struct http_request *req, const char *value,
                       uint64_t life_ms) {
  http_header_addf(req, "Set-Cookie", "%s=%s; Max-Age=%llu; HttpOnly; SameSite=Strict%s",
                   c->cookie_name, value, (unsigned long long)(life_ms / 1000),
                   req->origin.secure ? "; Secure" : "");
}

static struct admin_reply no_session(const struct console *c, const struct http_request *req) {
  return admin_json(
      401, json_pack("{s:s, s:o, s:b, s:b}", "error", NO_SESSION, "providers", console_providers(c),
                     "may_send_secret", !exposure_refuse_plain(&req->origin, c->config),
                     "anonymous", c->config->server.anonymous));
}

static struct admin_reply session_reply(struct console *c, const struct session *s,
                                        const struct s3_identity *key) {
  const struct config *config = c->config;
  const char *tls_listen = config->server.s3_tls_listen;
  return admin_json(
      200, json_pack("{s:s, s:s, s:b, s:s, s:s, s:b, s:s?}", "pass", s->pass, "user",
                     key->principal->name, "root", key->principal->is_root && key->access_key[0],
                     "cluster", c->worker->objects.map->name, "s3_listen",
                     tls_listen ? tls_listen : config->server.s3_listen, "s3_tls",
                     config->server.tls_count > 0, "share_url", config->server.console_share_url));
}

/* ---- signing in ---- */

static void random_token(struct env *env, char out[SESSION_TOKEN_LEN + 1]) {
  uint8_t bytes[SESSION_TOKEN_BYTES];
  env_random(env, bytes, sizeof bytes);
  hex_encode(bytes, sizeof bytes, out);
}

struct admin_reply console_session_open(struct console *c, struct http_request *req,
                                        const struct session *claimed,
                                        const struct s3_identity *key) {
  INVARIANT(key && has_secret(claimed, key));
  struct session *s =
      sessions_slot(&c->sessions, claimed->token ? claimed->holder : key->access_key);
  free(s->token);
  *s = *claimed;
  s->life = key->life;
  s->ends_ms = now_ms(c) + c->config->server.console_session_ms;
  random_token(c->worker->objects.env, s->cookie);
  random_token(c->worker->objects.env, s->pass);
  set_cookie(c, req, s->cookie, c->config->server.console_session_ms);
  snprintf(req->caller, sizeof req->caller, "key:%s", key->access_key);
  s3_last_use_note(c->worker->host->logs.last_use, key, env_wall_ms(c->worker->objects.env));
  admin_audit(c->worker, req, "signed in",
              &(struct admin_change){.operation = "ConsoleSignIn",
                                     .subject = slice_str(key->principal->name)});
  return session_reply(c, s, key);
}

static _waits_ struct admin_reply sign_in(struct admin_call *call) {
  struct console *c = console_of(call->worker);
  json_auto_t *in = call->body_err < 0 ? nullptr
                                       : json_loadb((const char *)call->body.data, call->body.len,
                                                    JSON_REJECT_DUPLICATES, nullptr);
  if (json_object_get(in, "provider")) return console_sign_in_openid(c, call->req, in);
  struct session claimed = {0};
  const char *access_key, *secret;
  if (json_unpack(in, "{s:s, s:s}", "access_key", &access_key, "secret_key", &secret) != 0 ||
      strlen(access_key) >= sizeof claimed.access_key)
    return admin_message(400, "That is not an access key with its secret.");
  memcpy(claimed.access_key, access_key, strlen(access_key) + 1);
  sha256(secret, strlen(secret), claimed.secret_hash);

  int err = key_find(c, &claimed, false, &call->key);
  if (err < 0 && err != ERR_NOT_FOUND) return admin_message(503, NO_KEYS);
  const bool proven = call->key && has_secret(&claimed, call->key);
  err = admin_sign_in_check(c->worker, call->req, "console", slice_str(access_key), call->key,
                            proven);
  if (err == ERR_SLOW_DOWN) return admin_message(503, "%s", throttle_message(THROTTLE_SIGN_INS));
  if (err < 0) return admin_message(403, WRONG_KEY);
  const char *exposed = exposure_refuse_key(&call->req->origin, secret);
  if (exposed) return admin_message(403, "%s", exposed);
  return console_session_open(c, call->req, &claimed, call->key);
}

/* ---- later requests ---- */

const char *console_session_token(struct console *c, const struct http_request *req) {
  const struct session *s = session_of(c, req);
  return s ? s->token : nullptr;
}

_waits_ struct admin_reply console_admit(struct console *c, const struct http_request *req,
                                         const void *pass, struct s3_identity **key) {
  struct session *s = session_of(c, req);
  if (!s || !digest_equal(pass, s->pass, SESSION_TOKEN_LEN)) return no_session(c, req);
  const int err = key_find(c, s, req->method == HTTP_M_GET || req->method == HTTP_M_HEAD, key);
  if (err < 0 && err != ERR_NOT_FOUND && err != TOKENS_EXPIRED) return admin_message(503, NO_KEYS);
  s = session_of(c, req); /* It may have ended meanwhile. */
  if (s && *key && has_secret(s, *key) && memcmp(&s->life, &(*key)->life, sizeof s->life) == 0)
    return ADMIN_CONTINUE;
  if (s) s->ends_ms = 0;
  return no_session(c, req);
}

static _waits_ struct admin_reply session_serve(struct admin_call *call) {
  struct console *c = console_of(call->worker);
  struct http_request *req = call->req;
  struct session *s = session_of(c, req);
  if (req->method == HTTP_M_DELETE) {
    if (s) s->ends_ms = 0;
    set_cookie(c, req, "", 0);
    return admin_message(200, "signed out");
  }
  if (req->method != HTTP_M_GET) return admin_message(405, "the method is not allowed here");
  if (!s) return no_session(c, req);
  const struct admin_reply refusal = console_admit(c, req, s->pass, &call->key);
  return refusal.status ? refusal : session_reply(c, s, call->key);
}

void console_session(struct console *c, struct http_request *req) {
  const char *exposed = exposure_refuse_plain(&req->origin, c->config);
  if (req->method != HTTP_M_PUT)
    admin_enqueue(&(struct admin_call){c->worker, req, QUEUE_SESSION, "session", session_serve});
  else if (!exposed)
    admin_enqueue(&(struct admin_call){c->worker, req, QUEUE_SIGN_IN, "sign-in", sign_in,
                                       .body_bytes_max = SIGN_IN_BODY_BYTES_MAX});
  else
    admin_send(req, admin_message(403, "%s", exposed));
}
