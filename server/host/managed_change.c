/* managed_change.c: one host changes the configuration of all (see managed.h). */
#include "server/fetch/connect.h"
#include "server/host/reload.h"
#include "server/identity/users_record.h"
#include "server/json/member.h"
#include "server/managed/serve.h"
#include "server/managed/version.h"

#define ASK_MS 20000
#define SUMMARY_MS 1000
#define RETIRE_AGAIN_MS 10000

/* ---- one request to every host ---- */

struct round {
  struct worker *w;
  json_t *version;
  const char *body; /* the version as text, for a check; NULL: follow */
  bool force;
  json_t *hosts; /* by index; null for a host that has been removed */
};

struct ask {
  const struct round *round;
  char address[HTTP_ADDRESS_TEXT_BYTES];
  struct hello_secrets secrets;
  json_t *answer;
  struct config_error e;
};

static int ask_send(void *arg) {
  struct ask *a = arg;
  const char *path = !a->round->body   ? "/admin/v1/config/follow"
                     : a->round->force ? "/admin/v1/config/check?force=true"
                                       : "/admin/v1/config/check";
  const int status =
      call_admin(a->address, a->secrets, "POST", path, a->round->body, ASK_MS, &a->answer, &a->e);
  if (status > 0 && status != 200) return config_refuse(&a->e, "%s", text_of(a->answer, "error"));
  return MIN(status, 0);
}

static _waits_ int ask_self(struct ask *a) {
  const struct round *r = a->round;
  _cleanup_(doc_copy_free) struct doc_copy record = {0};
  const int err = r->body ? managed_check(r->w, r->version, r->force, &a->e)
                          : managed_follow(r->w, &record, &a->e);
  a->answer = json_pack("{s:O*}", "restart", reload_restart_labels(r->w->host->fronts.reload));
  return err;
}

static _waits_ int host_ask(void *arg, size_t host) {
  const struct round *r = arg;
  const struct cluster_map *map = r->w->objects.map;
  const struct peer_host *peer = r->w->peer_hosts[host];
  const bool online = host == map->self || (peer && peer_host_connected(peer));
  struct ask a = {r, .secrets = hello_secrets(cluster_policy(r->w->host->cluster))};
  if (map->hosts[host].gone) return 0;
  if (peer) snprintf(a.address, sizeof a.address, "%s", peer_host_address(peer));
  const int err = !online ? 0 : peer ? await_thread(ask_send, &a) : ask_self(&a);
  json_array_set_new(r->hosts, host,
                     json_pack("{s:s, s:s, s:o*, s:o}", "host", map->hosts[host].id, "state",
                               !online   ? "offline"
                               : err < 0 ? "failed"
                                         : "current",
                               "error", err < 0 ? json_string(a.e.text) : nullptr, "restart",
                               json_incref(json_object_get(a.answer, "restart")) ?: json_array()));
  json_decref(a.answer);
  return 0;
}

/* Returns the hosts' results, or NULL if this host is stopping. */
static _waits_ json_t *round_run(struct round r) {
  json_auto_t *hosts = r.hosts = json_array();
  const unsigned count = r.w->objects.map->host_count;
  for (unsigned i = 0; i < count; i++) json_array_append_new(hosts, json_null());
  if (fiber_for_each(count, MAP_HOSTS_MAX, host_ask, &r) < 0) return nullptr;
  for (size_t i = count; i-- > 0;)
    if (json_is_null(json_array_get(hosts, i))) json_array_remove(hosts, i);
  return TAKE(hosts);
}

/* ---- the cluster secret ---- */

static json_t *secret_of(const json_t *fields, bool second) {
  const json_t *cluster = json_object_get(fields, "cluster");
  return json_object_get(cluster, second ? "second_secret" : "secret")
             ?: json_object_get(cluster, second ? "second_secret_file" : "secret_file");
}

/* The old secret stays valid for now, so that a host which misses the change can still fetch it. */
static int old_secret_keep(const json_t *old, json_t *fields, struct config_error *e) {
  json_t *secret = secret_of(old, false);
  struct tree_leaf second;
  if (json_equal(secret, secret_of(fields, false))) return 0;
  if (!secret_of(fields, false)) return config_refuse(e, "the hosts need a cluster.secret");
  if (secret_of(old, true))
    return config_refuse(e,
                         "the last change of the cluster secret has not reached every host yet; "
                         "see `kofn status`");
  const bool in_file = json_object_get(json_object_get(old, "cluster"), "secret_file") != nullptr;
  if (in_file && json_is_string(secret))
    return config_refuse(e,
                         "each host reads the cluster secret from its own file; change it there");
  if (tree_reach(fields, in_file ? "cluster.second_secret_file" : "cluster.second_secret", &second,
                 e) < 0)
    return ERR_CONFIG;
  tree_put(&second, json_incref(secret));
  return 0;
}

bool managed_has_old_secret(const struct managed *m) {
  return secret_of(json_object_get(m->version, "fields"), true) != nullptr;
}

/* All hosts are online by then, so the first one does it. */
_waits_ void managed_retire_secret(struct worker *w) {
  struct managed *m = &w->host->managed;
  if (!managed_has_old_secret(m) || env_now_ms(fiber_env()) < m->retire_ms) return;
  const struct version_id id = version_id_of(m->version);
  json_auto_t *fields = json_deep_copy(json_object_get(m->version, "fields")), *hosts = nullptr;
  bool is_first = false;
  for (unsigned h = 0; h < w->objects.map->host_count; h++) {
    if (w->objects.map->hosts[h].gone) continue;
    is_first |= h == w->objects.map->self;
    json_auto_t *summary = is_first ? reload_ask_summary(w, h, SUMMARY_MS) : nullptr;
    if (strcmp(text_of(summary, "version"), id.text) != 0 || flag_of(summary, "waiting_secret"))
      return;
  }
  struct config_error e;
  /* Without the time of day, each attempt proposes the same version, and none piles up. */
  if (tree_remove(fields, "cluster.second_secret", &e) < 0 ||
      managed_change(w, fields, id.text, false, 0, &hosts, &e) == 0)
    return;
  log_warn("reload", "cannot end the old cluster secret yet: %s", e.text);
  m->retire_ms = env_now_ms(fiber_env()) + RETIRE_AGAIN_MS;
}

/* ---- a change ---- */

static _waits_ int hosts_check(struct worker *w, json_t *version, bool force,
                               struct config_error *e) {
  _cleanup_free_ char *body = alloc_checked(json_dumps(version, JSON_COMPACT));
  if (strlen(body) > VERSION_BYTES_MAX)
    return config_refuse(e, "the configuration and its files would take more than 4 MiB");
  json_auto_t *hosts = round_run((struct round){w, version, body, force});
  if (!hosts) return config_refuse(e, "the host is stopping");
  const json_t *host;
  for (size_t i = 0; (host = json_array_get(hosts, i)); i++)
    if (strcmp(text_of(host, "state"), "failed") == 0)
      return config_refuse(e, "host %s: %s", text_of(host, "host"), text_of(host, "error"));
  return 0;
}

_waits_ int managed_change(struct worker *w, json_t *fields, const char *base, bool force,
                           uint64_t now_ms, json_t **ret_hosts, struct config_error *e) {
  const struct managed *m = &w->host->managed;
  _cleanup_(doc_copy_free) struct doc_copy record = {0};
  int err = managed_follow(w, &record, e);
  if (err < 0) return ERR_UNAVAILABLE;
  err = strcmp(base, m->id) == 0 ? 0 : ERR_CONFLICT;
  if (err == 0 && !force && !json_object_get(fields, "users") &&
      json_object_get(json_object_get(m->version, "fields"), "users"))
    err = config_refuse(e, "users: root needs a key pair; set another one, or give --force");
  if (err == 0) err = old_secret_keep(json_object_get(m->version, "fields"), fields, e);
  json_auto_t *version = version_new(fields, MAX(now_ms, version_time(m->id) + 1));
  if (err == 0) err = hosts_check(w, version, force, e);
  if (err == ERR_CONFIG) return err;
  const struct version_id id = version_id_of(version);
  managed_test_step("checked");
  if (err == 0)
    err = await_doc_write(&w->objects, &users_set, MANAGED_RECORD, slice_str(id.text), record.etag);
  if (err == ERR_CONFLICT || err == ERR_PRECONDITION)
    return reason_write(ERR_CONFLICT, e->text, sizeof e->text,
                        "another change came first; repeat the command");
  if (err < 0)
    return reason_write(ERR_UNKNOWN_OUTCOME, e->text, sizeof e->text,
                        "too few drives have confirmed the change; it may still take effect, and "
                        "`kofn config get` shows whether it has");
  managed_test_step("decided");
  *ret_hosts = round_run((struct round){w}) ?: json_array();
  return 0;
}
