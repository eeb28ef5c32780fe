/* sign_in_openid.c: signs in through an OpenID provider, with two requests to PUT /api/session.
 *
 *   {provider, redirect_url}                 -> {url, issuer, state, verifier}; the browser leaves
 *   {provider, redirect_url, code, verifier} -> ID token -> temporary key -> session
 *
 * The session keeps the temporary key, and the browser never sees it. */
#include "config/config.h"
#include "server/console/op.h"
#include "server/identity/openid/code_flow.h"
#include "server/identity/sts/tokens.h"

static struct admin_reply denied(struct console *c, struct http_request *req, const char *why) {
  s3_events_sign_in(&c->worker->report.events, "console", req, (struct slice){nullptr, 0}, false,
                    why);
  return admin_message(403, "%s", why);
}

static _waits_ struct admin_reply finish(struct console *c, struct http_request *req,
                                         const struct code_flow *flow) {
  struct s3 *s3 = &c->worker->s3;
  _cleanup_(openid_result_free) struct openid_result r =
      code_flow_finish(flow->provider->owner, flow);
  if (r.verdict == OPENID_UNREACHABLE) return admin_message(503, "%s", r.words);
  if (r.verdict != OPENID_PROVEN) return denied(c, req, r.words);

  const struct tokens_grant grant = {
      .proven = &r,
      .session_name = "console",
      .life_ms = MIN(c->config->server.console_session_ms, r.provider->session_max_ms),
      .life_is_asked = true};
  _cleanup_(tokens_issued_wipe) struct tokens_issued issued = {0};
  const int err = tokens_issue(s3->tokens, &grant, &issued);
  if (err == ERR_REFUSED) return denied(c, req, issued.why);
  if (err < 0) return admin_message(503, "No temporary key can be issued now.");

  struct s3_identity *key = nullptr;
  if (await_tokens_find(s3->tokens, issued.pair.access_key, issued.text, false, &key) < 0)
    return admin_message(503, "Policies and groups cannot be read now.");
  struct session session = {.token = xmemdup(issued.text, strlen(issued.text))};
  memcpy(session.access_key, issued.pair.access_key, sizeof issued.pair.access_key);
  memcpy(session.holder, issued.canonical_id, sizeof issued.canonical_id);
  sha256(key->secret_key, strlen(key->secret_key), session.secret_hash);
  const struct admin_reply reply = console_session_open(c, req, &session, key);
  s3_identity_unref(key);
  return reply;
}

_waits_ struct admin_reply console_sign_in_openid(struct console *c, struct http_request *req,
                                                  json_t *body) {
  struct code_flow flow = {nullptr};
  const char *name = "";
  struct url url;
  const bool good =
      json_unpack(body, "{s:s, s:s, s?s, s?s}", "provider", &name, "redirect_url",
                  &flow.redirect_url, "code", &flow.code, "verifier", &flow.verifier) == 0 &&
      !url_parse(flow.redirect_url, &url) && !flow.code == !flow.verifier;
  _cleanup_(openid_unref) struct openid *openid = openid_ref(c->worker->s3.openid);
  flow.provider = openid_provider(openid, slice_str(name));
  if (!good || !flow.provider || !flow.provider->config->client_id)
    return admin_message(400, "That is not a sign-in with one of this host's providers.");
  if (flow.code) return finish(c, req, &flow);
  json_t *visit = nullptr;
  const char *fault = code_flow_begin(&flow, &visit);
  return fault ? admin_message(503, "%s", fault) : admin_json(200, visit);
}

json_t *console_providers(const struct console *c) {
  json_t *names = json_array();
  for (unsigned i = 0; i < c->worker->config->provider_count; i++) {
    const struct config_provider *p = &c->worker->config->providers[i];
    if (p->client_id) json_array_append_new(names, json_string(p->name));
  }
  return names;
}
