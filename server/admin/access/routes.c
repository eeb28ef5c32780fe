/* routes.c: leads /admin/v1/users, keys, groups and policies to the directory (directory.h).
 *
 *   GET lists, POST creates, PUT changes and DELETE removes. ?name= says which, or ?access_key=. */
#include "server/admin/access/handlers.h"
#include "server/admin/request/broadcast.h"
#include "server/identity/policy/minio_json.h"
#include "server/s3/report/last_use.h"
#include "storage/object/bucket/notice.h"

/* Returns NULL if the parameter is absent. One that is malformed becomes a text that is no name. */
static const char *param(const struct http_request *req, const char *name, char *out, size_t cap) {
  const int err = admin_param_text(req, name, out, cap);
  if (err == ERR_NOT_FOUND) return nullptr;
  return err == 0 ? out : "/";
}

/* Fills r->dialect and r->in. */
static _waits_ struct admin_reply input_read(struct http_request *req,
                                             struct directory_request *r) {
  const bool is_policy = r->kind == DIRECTORY_POLICIES;
  const size_t body_max = is_policy ? ADMIN_POLICY_BODY_BYTES_MAX : ADMIN_BODY_BYTES_MAX;
  _cleanup_(admin_body_free) struct slice body = {0};
  char text[8];
  const char *dialect = is_policy ? param(req, "dialect", text, sizeof text) : nullptr;
  if (dialect && dialect_parse(slice_str(dialect), &r->dialect) < 0)
    return admin_message(400, "dialect: aws or minio");
  if (r->verb == DIRECTORY_LIST || r->verb == DIRECTORY_REMOVE) return ADMIN_CONTINUE;
  if (!req->has_body)
    return r->kind == DIRECTORY_GROUPS ? ADMIN_CONTINUE : admin_message(400, "the body is missing");
  if (admin_body_read(req, body_max, &body) < 0) {
    http_close_after(req);
    return admin_message(400, "the body cannot be read, or is longer than %zu bytes", body_max);
  }
  json_error_t where;
  r->in = r->dialect == DIALECT_MINIO
              ? minio_json_load(body, &where)
              : json_loadb((const char *)body.data, body.len, JSON_REJECT_DUPLICATES, &where);
  if (json_is_object(r->in)) return ADMIN_CONTINUE;
  /* Outside a policy, `where` may quote a secret. */
  if (r->in || !is_policy) return admin_message(400, "the body is not a JSON object");
  return admin_message(400, "policy: line %d, column %d: %s", where.line, where.column, where.text);
}

static _waits_ struct admin_reply request_run(struct worker *w, const struct directory_request *r) {
  _cleanup_(directory_result_free) struct directory_result result = {0};
  const int status = directory_call(w->users, r, &result);
  const struct admin_change change = {result.operation, slice_str(result.subject), result.of_user,
                                      result.document};
  if (result.message) admin_audit(w, r->req, result.message, &change);
  /* The answer to a repeated request may be 404 or 409, if the first has taken effect. */
  if (r->verb != DIRECTORY_LIST && status != 400 && status != 403)
    caches_void(&w->objects, CACHED_USERS);
  if (!result.error) return admin_json(status, TAKE(result.doc));
  return admin_coded(status, directory_error_code(result.error), result.words);
}

static _waits_ struct admin_reply serve(struct worker *w, struct http_request *req,
                                        const struct s3_identity *key, enum directory_kind kind) {
  const enum directory_verb verb = req->method == HTTP_M_POST     ? DIRECTORY_CREATE
                                   : req->method == HTTP_M_PUT    ? DIRECTORY_CHANGE
                                   : req->method == HTTP_M_DELETE ? DIRECTORY_REMOVE
                                                                  : DIRECTORY_LIST;
  char name[USERS_LINK_NAME_BYTES_MAX + 1], user[CONFIG_NAME_BYTES_MAX + 1];
  struct directory_request r = {kind, verb, .caller = key, .req = req};
  if (verb != DIRECTORY_CREATE || kind == DIRECTORY_GROUPS)
    r.name = param(req, kind == DIRECTORY_KEYS ? "access_key" : "name", name, sizeof name);
  if (verb == DIRECTORY_LIST) r.user = param(req, "user", user, sizeof user);
  r.secrets = verb == DIRECTORY_LIST && admin_param_is_true(req, "secrets");
  r.only_existing = admin_param_is_true(req, "existing");
  r.only_unattached = !admin_param_is_true(req, "force");

  struct admin_reply reply = input_read(req, &r);
  if (!reply.status) reply = request_run(w, &r);
  json_decref(TAKE(r.in));
  if (reply.status != 400 || directory_admits(&r, env_wall_ms(w->objects.env))) return reply;
  json_decref(reply.doc);
  return admin_message(403, "no policy lets this key manage users, keys, groups or policies");
}

/* Asks all hosts when each of the listed keys was last used. */
static _waits_ void last_use_add(struct worker *w, json_t *doc) {
  _cleanup_(byte_writer_free) struct byte_writer request = broadcast_request(OBSERVE_LAST_USE);
  _cleanup_(broadcast_freep) struct broadcast *b = broadcast_send(w, &request, nullptr);
  json_auto_t *times = json_object();
  json_t *missing = json_array(), *key;
  uint64_t since_ms = 0;
  size_t i;
  for (const struct host_answer *a = b->hosts; a < b->hosts + b->count; a++)
    if (!s3_last_use_merge(a->bytes, times, &since_ms))
      json_array_append_new(missing, json_string(a->id));
  json_array_foreach(json_object_get(doc, "keys"), i, key)
      s3_last_use_describe(key, times, json_array_size(missing) ? 0 : since_ms);
  json_object_set_new(doc, "hosts_not_answering", missing);
}

_waits_ struct admin_reply admin_users(struct worker *w, struct http_request *req,
                                       const struct s3_identity *key) {
  return serve(w, req, key, DIRECTORY_USERS);
}

_waits_ struct admin_reply admin_keys(struct worker *w, struct http_request *req,
                                      const struct s3_identity *key) {
  const struct admin_reply reply = serve(w, req, key, DIRECTORY_KEYS);
  if (reply.status == 200 && req->method == HTTP_M_GET && admin_param_is_true(req, "last_use"))
    last_use_add(w, reply.doc);
  return reply;
}

_waits_ struct admin_reply admin_groups(struct worker *w, struct http_request *req,
                                        const struct s3_identity *key) {
  return serve(w, req, key, DIRECTORY_GROUPS);
}

_waits_ struct admin_reply admin_policies(struct worker *w, struct http_request *req,
                                          const struct s3_identity *key) {
  return serve(w, req, key, DIRECTORY_POLICIES);
}
