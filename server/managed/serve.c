/* serve.c: see serve.h. */
#include "server/managed/serve.h"

#include <openssl/crypto.h>
#include <pthread.h>

#include "config/base/alloc.h"
#include "config/base/log_limit.h"
#include "server/fetch/connect.h"
#include "server/fetch/fetch.h"
#include "server/json/member.h"
#include "server/managed/invitation.h"
#include "server/managed/version.h"

#define CALLS_MAX 32
#define STOP_POLL_US 10000

struct call {
  struct call_server *server;
  int fd;
  uint8_t key_id[SHA256_LEN];
  char from[64];
  bool invited;
  struct invitation invitation;
};

static json_t *refusal(const char *words) {
  return json_pack("{s:o}", "error", json_string(words) ?: json_string("its log says why"));
}

/* The file is read again, because `kofn config adopt` changes it before the host restarts. */
static json_t *version_answer(const struct call_server *s, const char *id) {
  struct config_error e;
  json_auto_t *file = s->config->file ? tree_load(s->config->file, &e) : json_object();
  if (!file) return refusal(e.text);
  if (!tree_is_managed(file)) return json_object();
  json_t *version = version_load(s->config->server.state_dir, id);
  if (!version) return refusal("it does not have that version of the configuration");
  char founded[ID128_HEX_LEN + 1] = "";
  if (cluster_ready(s->cluster)) id128_hex(cluster_id(s->cluster), founded);
  return json_pack("{s:o, s:O, s:s}", "version", version, "file", file, "cluster_id", founded);
}

static json_t *admin_answer(const struct config *s, const json_t *request) {
  _cleanup_(fetch_answer_free) struct fetch_answer answer = {0};
  char url[HTTP_ADDRESS_TEXT_BYTES], bearer[sizeof "Bearer " + sizeof s->server.admin_token];
  if (!s->cluster.managed)
    return refusal(
        "it runs with the configuration of its file; run `kofn config adopt` there, and "
        "restart it");
  snprintf(url, sizeof url, "http://%s%s", s->server.admin_listen[0] == ':' ? "127.0.0.1" : "",
           s->server.admin_listen);
  snprintf(bearer, sizeof bearer, "Bearer %s", s->server.admin_token);
  const int status =
      fetch_blocking(&(struct fetch_request){.url = url,
                                             .target = text_of(request, "path"),
                                             .method = text_of(request, "method"),
                                             .authorization = bearer,
                                             .body = slice_str(text_or_null(request, "body")),
                                             .answer_bytes_max = 2 * VERSION_BYTES_MAX,
                                             .timeout_ms = CALL_ADMIN_MS},
                     nullptr, &answer);
  if (status < 0) return refusal("it does not serve yet, or is stopping");
  return json_pack("{s:i, s:o?}", "status", status, "body",
                   json_loadb((const char *)answer.body.data, answer.body.len, 0, nullptr));
}

static json_t *request_answer(void *arg, const json_t *request) {
  const struct call *c = arg;
  const struct config *s = c->server->config;
  if (!c->invited)
    return text_or_null(request, "path")
               ? admin_answer(s, request)
               : version_answer(c->server, text_or_null(request, "version"));
  if (!invitation_use(s->server.state_dir, &c->invitation)) return refusal("the token is used up");
  log_line(LOG_AUDIT, "cluster", "%s has used the token for host %s", c->from, c->invitation.host);
  return version_answer(c->server, nullptr);
}

static bool key_find(struct call *c, struct call_key *key) {
  const struct hello_secrets known = hello_secrets(cluster_policy(c->server->cluster));
  const struct slice secrets[] = {known.secret, known.second_secret};
  for (size_t i = 0; i < ARRAY_LEN(secrets); i++) {
    if (!secrets[i].len) continue;
    *key = call_key_of(secrets[i]);
    if (digest_equal(key->id, c->key_id, SHA256_LEN)) return true;
  }
  c->invited = invitation_find(c->server->config->server.state_dir, slice_of(c->key_id, SHA256_LEN),
                               &c->invitation);
  if (c->invited) *key = call_key_of(slice_of(c->invitation.secret, sizeof c->invitation.secret));
  return c->invited;
}

static void *call_thread(void *arg) {
  struct call *c = arg;
  struct call_server *server = c->server;
  struct call_key key;
  const bool known = key_find(c, &key);
  if (!known)
    log_limited(LOG_INFO, LOG_LIMIT_REFUSAL_MS, nullptr, "cluster",
                "%s has called with a token or cluster secret that is not valid", c->from);
  call_serve(c->fd, known ? &key : nullptr, request_answer, c);
  free(c);
  OPENSSL_thread_stop(); /* The process may end as soon as the count is down. */
  server->running--;
  return nullptr;
}

static void call_take(void *arg, int fd, struct slice key_id, const char *from) {
  struct call *c = xcalloc(1, sizeof *c);
  pthread_t thread;
  *c = (struct call){arg, fd};
  if (key_id.len == SHA256_LEN) memcpy(c->key_id, key_id.data, SHA256_LEN);
  snprintf(c->from, sizeof c->from, "%s", from);
  if (++c->server->running <= CALLS_MAX && pthread_create(&thread, nullptr, call_thread, c) == 0) {
    pthread_detach(thread);
    return;
  }
  c->server->running--;
  close(fd);
  free(c);
}

void call_server_start(struct call_server *s, const struct config *config,
                       struct cluster *cluster) {
  s->config = config;
  s->cluster = cluster;
  cluster_policy(cluster)->take_call = call_take;
  cluster_policy(cluster)->call_arg = s;
}

void call_server_stop(struct call_server *s) {
  while (s->running) usleep(STOP_POLL_US);
}

/* ---- the other end ---- */

int call_fetch(const char *address, struct hello_secrets secrets, const char *id,
               unsigned timeout_ms, json_t **ret_answer, struct config_error *e) {
  json_auto_t *request = json_pack("{s:s?}", "version", id);
  return call_make(address, secrets, request, timeout_ms, ret_answer, e);
}

int call_admin(const char *address, struct hello_secrets secrets, const char *method,
               const char *path, const char *body, unsigned timeout_ms, json_t **ret_body,
               struct config_error *e) {
  json_auto_t *request =
      json_pack("{s:s, s:s, s:s?}", "method", method, "path", path, "body", body);
  json_auto_t *answer = nullptr;
  const int err = call_make(address, secrets, request, timeout_ms, &answer, e);
  if (err < 0) return err;
  *ret_body = json_incref(json_object_get(answer, "body"));
  return (int)number_of(answer, "status");
}
