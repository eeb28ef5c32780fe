/* sign_in_openid.c: signs in through an OpenID provider, with two requests to PUT /api/session.
 *
 *   {provider, redirect_url}                 -> {url, issuer, state, verifier}; the browser leaves
 *   {provider, redirect_url, code, verifier} -> ID token -> temporary key -> session
 *
 * The session keeps the temporary key, and the browser never sees it. */
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/config.h"
#include "server/console/op.h"
#include "server/identity/openid/code_flow.h"
#include "server/identity/sts/tokens.h"

struct openid_sign_in {
  struct console *console;
  struct http_request *req;
  const struct config_provider *provider;
  struct users_wait wait;
  struct session claimed;
};

static void sign_in_refuse(struct openid_sign_in *op, int status, const char *words) {
  admin_answer_words(op->req, status, words);
  free(op->claimed.token);
  free(op);
}

static void sign_in_visit(void *arg, const struct code_flow_visit *visit) {
  struct openid_sign_in *op = arg;
  if (visit->fault) {
    sign_in_refuse(op, 503, visit->fault);
    return;
  }
  admin_answer_json(
      op->req, 200,
      json_pack("{s:s, s:s, s:s, s:s}", "url", visit->url, "issuer", op->provider->issuer, "state",
                visit->state, "verifier", visit->verifier));
  free(op);
}

static void sign_in_key_found(struct users_wait *wait, int err, struct s3_identity *key) {
  struct openid_sign_in *op = container_of(wait, struct openid_sign_in, wait);
  if (err < 0) {
    sign_in_refuse(op, 503, "Policies and groups cannot be read now.");
    return;
  }
  sha256(key->secret_key, strlen(key->secret_key), op->claimed.secret_hash);
  console_session_open(op->console, op->req, &op->claimed, key);
  s3_identity_unref(key);
  free(op);
}

static void sign_in_key_issued(void *arg, int err, const char *why,
                               const struct tokens_issued *issued) {
  struct openid_sign_in *op = arg;
  struct session *s = &op->claimed;
  if (err == ERR_REFUSED) {
    s3_events_sign_in(&op->console->worker->report.events, "console", op->req,
                      (struct slice){NULL, 0}, false, why);
    sign_in_refuse(op, 403, why);
    return;
  }
  if (err < 0 || !(s->token = strdup(issued->text))) {
    sign_in_refuse(op, 503, "No temporary key can be issued now.");
    return;
  }
  memcpy(s->access_key, issued->pair.access_key, sizeof issued->pair.access_key);
  memcpy(s->holder, issued->canonical_id, sizeof issued->canonical_id);
  op->wait.found = sign_in_key_found;
  tokens_find(op->console->worker->s3.tokens, slice_str(s->access_key), slice_str(s->token),
              &op->wait);
}

static void sign_in_verified(void *arg, const struct openid_result *r) {
  struct openid_sign_in *op = arg;
  struct worker *w = op->console->worker;
  if (r->verdict == OPENID_UNREACHABLE) {
    sign_in_refuse(op, 503, r->words);
  } else if (r->verdict != OPENID_PROVEN) {
    s3_events_sign_in(&w->report.events, "console", op->req, (struct slice){NULL, 0}, false,
                      r->words);
    sign_in_refuse(op, 403, r->words);
  } else {
    const uint64_t life_ms =
        MIN(op->console->config->server.console_session_ms, r->provider->session_max_ms);
    tokens_issue(
        w->s3.tokens,
        &(struct tokens_grant){
            .proven = r, .session_name = "console", .life_ms = life_ms, .life_is_asked = true},
        sign_in_key_issued, op);
  }
}

void console_sign_in_openid(struct console *c, struct http_request *req, json_t *body) {
  struct code_flow flow = {NULL};
  const char *name = "";
  struct url url;
  const bool good =
      json_unpack(body, "{s:s, s:s, s?s, s?s}", "provider", &name, "redirect_url",
                  &flow.redirect_url, "code", &flow.code, "verifier", &flow.verifier) == 0 &&
      !url_parse(flow.redirect_url, &url) && !flow.code == !flow.verifier;
  flow.provider = openid_provider(c->worker->s3.openid, slice_str(name));
  if (!good || !flow.provider || !flow.provider->config->client_id) {
    admin_answer_words(req, 400, "That is not a sign-in with one of this host's providers.");
    return;
  }
  struct openid_sign_in *op = malloc(sizeof *op);
  if (!op) {
    admin_answer_words(req, 503, "out of memory");
    return;
  }
  *op = (struct openid_sign_in){c, req, flow.provider->config};
  if (flow.code)
    code_flow_finish(c->worker->s3.openid, &flow, sign_in_verified, op);
  else
    code_flow_begin(&flow, sign_in_visit, op);
}

json_t *console_providers(const struct console *c) {
  json_t *names = json_array();
  for (unsigned i = 0; i < c->config->provider_count; i++) {
    const struct config_provider *p = &c->config->providers[i];
    if (p->client_id) json_array_append_new(names, json_string(p->name));
  }
  return names;
}
