/* sign_in.c: turns a key pair into a session, and a session back into its key.
 *
 *   PUT /api/session -> read the body -> find the key -> compare the secret -> cookie
 *   other requests   -> find the session -> find its key -> run
 *
 * A page of another origin cannot send PUT or DELETE, because the console allows no preflight. */
#include <stdio.h>
#include <stdlib.h>

#include "config/config.h"
#include "server/console/op.h"
#include "server/identity/sts/tokens.h"

#define SIGN_IN_BODY_BYTES_MAX 8192 /* The code of a provider may be long. */
#define WRONG_KEY "The access key or its secret is wrong."
#define NO_SESSION "The session has ended. Sign in again."
#define NO_KEYS "Stored keys cannot be read now. A key of the configuration still works."

struct sign_in {
  struct console *console;
  struct http_request *req;
  struct users_wait wait;
  struct session claimed;
  uint8_t body[SIGN_IN_BODY_BYTES_MAX + 1];
};

struct admission {
  struct console *console;
  struct http_request *req;
  struct users_wait wait;
  console_route_fn run;
};

static uint64_t now_ms(const struct console *c) {
  return env_now_ms(c->worker->objects.env);
}

static struct session *session_of(struct console *c, const struct http_request *req) {
  const struct slice cookie = sessions_cookie(http_header_find(req, "cookie"), c->cookie_name);
  return sessions_find(&c->sessions, cookie, now_ms(c));
}

static bool may_send_secret(const struct console *c, const struct http_request *req) {
  return req->origin.secure || req->origin.local || c->config->server.allow_plain_basic;
}

static bool has_secret(const struct session *s, const struct s3_identity *key) {
  uint8_t hash[SHA256_LEN];
  sha256(key->secret_key, strlen(key->secret_key), hash);
  return digest_equal(hash, s->secret_hash, sizeof hash);
}

/* Under server.anonymous the empty key stands for the caller whom S3 does not check. */
static void find_key(struct console *c, const char *access_key, struct users_wait *wait) {
  if (access_key[0] || !c->config->server.anonymous) {
    users_find(c->worker->users, slice_str(access_key), wait);
    return;
  }
  struct s3_identity *key = s3_identity_unchecked();
  wait->found(wait, key ? 0 : ERR_SLOW_DOWN, key);
}

static void set_cookie(const struct console *c, struct http_request *req, const char *value,
                       uint64_t life_ms) {
  http_header_addf(req, "Set-Cookie", "%s=%s; Max-Age=%llu; HttpOnly; SameSite=Strict%s",
                   c->cookie_name, value, (unsigned long long)(life_ms / 1000),
                   req->origin.secure ? "; Secure" : "");
}

static void refuse_stranger(const struct console *c, struct http_request *req) {
  admin_answer_json(req, 401,
                    json_pack("{s:s, s:o, s:b, s:b}", "error", NO_SESSION, "providers",
                              console_providers(c), "may_send_secret", may_send_secret(c, req),
                              "anonymous", c->config->server.anonymous));
}

static void answer_session(struct console *c, struct http_request *req, const struct session *s,
                           const struct s3_identity *key) {
  const struct config *config = c->config;
  const char *tls_listen = config->server.s3_tls_listen;
  admin_answer_json(
      req, 200,
      json_pack("{s:s, s:s, s:b, s:s, s:s, s:b, s:s?}", "pass", s->pass, "user",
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

void console_session_open(struct console *c, struct http_request *req,
                          const struct session *claimed, const struct s3_identity *key) {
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
  admin_audit(c->worker, req, "signed in",
              &(struct admin_change){.operation = "ConsoleSignIn",
                                     .subject = slice_str(key->principal->name)});
  answer_session(c, req, s, key);
}

static void sign_in_key_found(struct users_wait *wait, int err, struct s3_identity *key) {
  struct sign_in *op = container_of(wait, struct sign_in, wait);
  struct worker *w = op->console->worker;
  /* All unknown keys count as one, which is no key that works. */
  const struct throttle_client client = {&op->req->origin.ip, key ? key->access_key : NULL};
  const uint64_t now_ms = env_now_ms(w->objects.env);
  if (err < 0 && err != ERR_NOT_FOUND) {
    admin_answer_words(op->req, 503, NO_KEYS);
  } else if (!throttle_allows(w->host->throttle, THROTTLE_SIGN_INS, client, now_ms)) {
    admin_answer_words(op->req, 503, throttle_message(THROTTLE_SIGN_INS));
  } else if (key && has_secret(&op->claimed, key)) {
    console_session_open(op->console, op->req, &op->claimed, key);
  } else {
    throttle_spend(w->host->throttle, THROTTLE_SIGN_INS, client, now_ms);
    s3_events_sign_in(&w->report.events, "console", op->req, slice_str(op->claimed.access_key),
                      key != NULL, key ? "SignatureDoesNotMatch" : "InvalidAccessKeyId");
    if (key && throttle_refuses_unknown_keys(w->host->throttle, client.ip, now_ms))
      admin_answer_words(op->req, 503, throttle_message(THROTTLE_SIGN_INS));
    else
      admin_answer_words(op->req, 403, WRONG_KEY);
  }
  s3_identity_unref(key);
  free(op);
}

static bool sign_in_parse(struct sign_in *op, json_t *in) {
  const char *access_key = NULL, *secret = NULL;
  const bool good =
      json_unpack(in, "{s:s, s:s}", "access_key", &access_key, "secret_key", &secret) == 0 &&
      strlen(access_key) < sizeof op->claimed.access_key;
  if (good) {
    memcpy(op->claimed.access_key, access_key, strlen(access_key) + 1);
    sha256(secret, strlen(secret), op->claimed.secret_hash);
  }
  return good;
}

static void sign_in_body_read(void *arg, int err, size_t len) {
  struct sign_in *op = arg;
  json_t *in = err == 0 && len <= SIGN_IN_BODY_BYTES_MAX
                   ? json_loadb((const char *)op->body, len, JSON_REJECT_DUPLICATES, NULL)
                   : NULL;
  explicit_bzero(op->body, sizeof op->body);
  if (json_object_get(in, "provider")) {
    console_sign_in_openid(op->console, op->req, in);
    free(op);
  } else if (sign_in_parse(op, in)) {
    find_key(op->console, op->claimed.access_key, &op->wait);
  } else {
    admin_answer_words(op->req, 400, "That is not an access key with its secret.");
    free(op);
  }
  json_decref(in);
}

static void sign_in(struct console *c, struct http_request *req) {
  if (!may_send_secret(c, req)) {
    admin_answer_words(req, 403, "From another machine the console needs HTTPS.");
    return;
  }
  struct sign_in *op = calloc(1, sizeof *op);
  if (!op) {
    admin_answer_words(req, 503, "out of memory");
    return;
  }
  op->console = c;
  op->req = req;
  op->wait.found = sign_in_key_found;
  if (req->has_body)
    req->body.ops->read(&req->body, op->body, sizeof op->body, sign_in_body_read, op);
  else
    sign_in_body_read(op, 0, 0);
}

/* ---- later requests ---- */

static void admission_key_found(struct users_wait *wait, int err, struct s3_identity *key) {
  struct admission *op = container_of(wait, struct admission, wait);
  struct session *s = session_of(op->console, op->req); /* It may have ended meanwhile. */
  if (err < 0 && err != ERR_NOT_FOUND && err != TOKENS_EXPIRED) {
    admin_answer_words(op->req, 503, NO_KEYS);
  } else if (!s || !key || !has_secret(s, key) ||
             memcmp(&s->life, &key->life, sizeof s->life) != 0) {
    if (s) s->ends_ms = 0;
    refuse_stranger(op->console, op->req);
  } else if (op->run) {
    op->run(op->console, op->req, key);
  } else {
    answer_session(op->console, op->req, s, key);
  }
  s3_identity_unref(key);
  free(op);
}

/* Without `run` the answer describes the session. */
static void admission_start(struct console *c, struct http_request *req, const struct session *s,
                            console_route_fn run) {
  struct admission *op = malloc(sizeof *op);
  if (!op) {
    admin_answer_words(req, 503, "out of memory");
    return;
  }
  const bool reads = req->method == HTTP_M_GET || req->method == HTTP_M_HEAD;
  *op = (struct admission){c, req, {.found = admission_key_found, .stale_ok = reads}, run};
  if (s->token)
    tokens_find(c->worker->s3.tokens, slice_str(s->access_key), slice_str(s->token), &op->wait);
  else
    find_key(c, s->access_key, &op->wait);
}

const char *console_session_token(struct console *c, const struct http_request *req) {
  const struct session *s = session_of(c, req);
  return s ? s->token : NULL;
}

void console_admit(struct console *c, struct http_request *req, struct slice pass,
                   console_route_fn run) {
  const struct session *s = session_of(c, req);
  if (s && pass.len == SESSION_TOKEN_LEN && digest_equal(pass.data, s->pass, pass.len))
    admission_start(c, req, s, run);
  else
    refuse_stranger(c, req);
}

void console_session(struct console *c, struct http_request *req) {
  struct session *s = session_of(c, req);
  if (req->method == HTTP_M_PUT) {
    sign_in(c, req);
  } else if (req->method == HTTP_M_DELETE) {
    if (s) s->ends_ms = 0;
    set_cookie(c, req, "", 0);
    admin_answer_words(req, 200, "signed out");
  } else if (req->method != HTTP_M_GET) {
    admin_answer_words(req, 405, "the method is not allowed here");
  } else if (s) {
    admission_start(c, req, s, NULL);
  } else {
    refuse_stranger(c, req);
  }
}
