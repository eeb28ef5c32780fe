/* config.c: the routes of the configuration that the cluster keeps (server/host/managed.h).
 *
 *   GET, PUT /admin/v1/config             for commands; the fields include the secrets
 *   POST /admin/v1/config/check, follow   for the host that makes a change */
#include "config/util/clock.h"
#include "server/admin/handlers.h"
#include "server/host/reload.h"
#include "server/managed/version.h"

static struct admin_reply source_refusal(const struct worker *w) {
  const struct config *s = w->host->config;
  if (s->cluster.managed) return ADMIN_CONTINUE;
  if (!s->file)
    return admin_message(409,
                         "this host takes its configuration from its command line and "
                         "variables; change those, and restart it");
  return admin_message(
      409,
      "this host takes its configuration from the file %s; edit that and run `kofn "
      "reload`, or hand it to the cluster with `kofn config adopt` and a restart",
      s->file);
}

static struct admin_reply failure(int err, const struct config_error *e) {
  return admin_message(err == ERR_CONFIG ? 400 : err == ERR_CONFLICT ? 409 : 503, "%s", e->text);
}

/* Reads a body that has the member "fields". */
static _waits_ struct admin_reply body_read(const struct worker *w, struct http_request *req,
                                            json_t **ret_doc) {
  _cleanup_(admin_body_free) struct slice body = {0};
  if (!w->host->config->cluster.managed) return source_refusal(w);
  if (admin_body_read(req, VERSION_BYTES_MAX, &body) == 0)
    *ret_doc = json_loadb((const char *)body.data, body.len, 0, nullptr);
  if (json_is_object(json_object_get(*ret_doc, "fields"))) return ADMIN_CONTINUE;
  return admin_message(400, "the body is JSON with the member fields, and has at most 4 MiB");
}

/* Without a quorum this host's own copy is the answer, so that a damaged cluster can be saved. */
_waits_ struct admin_reply admin_config_get(struct worker *w, struct http_request *req) {
  const struct managed *m = &w->host->managed;
  _cleanup_(doc_copy_free) struct doc_copy record = {0};
  struct config_error e;
  if (!w->host->config->cluster.managed) return source_refusal(w);
  const int err = managed_follow(w, &record, &e);
  if (!m->version) return failure(ERR_UNAVAILABLE, &e);
  admin_audit(w, req, "asked", &(struct admin_change){.operation = "GET", .subject = req->target});
  return admin_json(200, json_pack("{s:s, s:O, s:o*}", "version", m->id, "fields",
                                   json_object_get(m->version, "fields"), "doubt",
                                   err < 0 ? admin_text(e.text) : nullptr));
}

_waits_ struct admin_reply admin_config_put(struct worker *w, struct http_request *req) {
  json_auto_t *doc = nullptr;
  json_t *hosts = nullptr;
  struct config_error e;
  const struct admin_reply refusal = body_read(w, req, &doc);
  if (refusal.status) return refusal;
  json_t *fields = json_object_get(doc, "fields");
  json_auto_t *diff = tree_diff(json_object_get(w->host->managed.version, "fields"), fields);
  _cleanup_free_ char *paths = json_dumps(diff, JSON_COMPACT);
  const int err = managed_change(w, fields, text_of(doc, "version"),
                                 admin_param_is_true(req, "force"), realtime_ms(), &hosts, &e);
  if (err == 0 || err == ERR_UNKNOWN_OUTCOME)
    admin_audit(w, req, err == 0 ? "changed" : "perhaps changed",
                &(struct admin_change){"PUT", req->target, .document = paths});
  return err < 0 ? failure(err, &e) : admin_json(200, json_pack("{s:o}", "hosts", hosts));
}

_waits_ struct admin_reply admin_config_check(struct worker *w, struct http_request *req) {
  json_auto_t *version = nullptr;
  struct config_error e;
  const struct admin_reply refusal = body_read(w, req, &version);
  if (refusal.status) return refusal;
  const int err = managed_check(w, version, admin_param_is_true(req, "force"), &e);
  return err < 0 ? failure(ERR_CONFIG, &e) : admin_json(200, json_object());
}

_waits_ struct admin_reply admin_config_follow(struct worker *w, struct http_request *req) {
  _cleanup_(doc_copy_free) struct doc_copy record = {0};
  struct config_error e;
  if (!w->host->config->cluster.managed) return source_refusal(w);
  const int err = managed_follow(w, &record, &e);
  if (err < 0) return failure(err, &e);
  return admin_json(200,
                    json_pack("{s:O*}", "restart", reload_restart_labels(w->host->fronts.reload)));
}
