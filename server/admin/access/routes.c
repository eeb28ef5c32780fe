/* routes.c: leads /admin/v1/users, keys, groups and policies to the directory (directory.h).
 *
 *   GET lists, POST creates, PUT changes and DELETE removes. ?name= says which, or ?access_key=. */
#include <stdlib.h>

#include "server/admin/access/handlers.h"
#include "server/identity/policy/minio_json.h"

struct call {
  struct worker *worker;
  struct http_request *req;
  struct directory_request request;
  struct s3_identity *caller;
  char name[USERS_LINK_NAME_BYTES_MAX + 1], user[CONFIG_NAME_BYTES_MAX + 1];
  size_t body_max;
  uint8_t body[]; /* one byte more than body_max */
};

void admin_audit_directory(struct worker *w, const struct http_request *req,
                           const struct directory_result *result) {
  if (!result->message) return;
  const struct admin_change change = {result->operation, slice_str(result->subject),
                                      result->of_user, result->document};
  admin_audit(w, req, result->message, &change);
}

static void call_free(struct call *c) {
  json_decref(c->request.in);
  s3_identity_unref(c->caller);
  explicit_bzero(c->body, c->body_max + 1);
  free(c);
}

static void call_refuse(struct call *c, int status, json_t *words) {
  if (status == 400 && !directory_admits(&c->request, env_wall_ms(c->worker->objects.env))) {
    json_decref(words);
    words = admin_text("no policy lets this key manage users, keys, groups or policies");
    status = 403;
  }
  admin_answer_json(c->req, status, json_pack("{s:o}", "error", words));
  call_free(c);
}

static void call_done(void *arg, const struct directory_result *result) {
  struct call *c = arg;
  admin_audit_directory(c->worker, c->req, result);
  if (!result->doc) {
    call_refuse(c, result->status, admin_text(result->words));
    return;
  }
  admin_answer_json(c->req, 200, json_incref(result->doc));
  call_free(c);
}

static void call_start(struct call *c) {
  if (directory_start(c->worker->users, &c->request, call_done, c) < 0)
    call_refuse(c, 503, admin_text("out of memory"));
}

static void call_body_read(void *arg, int err, size_t len) {
  struct call *c = arg;
  json_error_t where;
  if (err < 0 || len > c->body_max) {
    http_close_after(c->req);
    call_refuse(c, 400,
                admin_words("the body cannot be read, or is longer than %zu bytes", c->body_max));
    return;
  }
  c->request.in = c->request.dialect == DIALECT_MINIO
                      ? minio_json_load(slice_of(c->body, len), &where)
                      : json_loadb((const char *)c->body, len, JSON_REJECT_DUPLICATES, &where);
  if (json_is_object(c->request.in))
    call_start(c);
  else if (c->request.in || c->request.kind != DIRECTORY_POLICIES) /* `where` may quote a secret */
    call_refuse(c, 400, admin_text("the body is no JSON object"));
  else
    call_refuse(
        c, 400,
        admin_words("policy: line %d, column %d: %s", where.line, where.column, where.text));
}

/* Returns NULL if the parameter is absent. One that is malformed becomes a text that is no name. */
static const char *param(const struct http_request *req, const char *name, char *out, size_t cap) {
  size_t len = 0;
  const int err = admin_param(req, name, (uint8_t *)out, cap, &len);
  if (err == ERR_NOT_FOUND) return NULL;
  return err == 0 && strlen(out) == len ? out : "/";
}

static bool param_is_true(const struct http_request *req, const char *name) {
  char text[8];
  const char *value = param(req, name, text, sizeof text);
  return value && strcmp(value, "true") == 0;
}

static bool take_dialect(struct call *c) {
  char text[8];
  const char *name = param(c->req, "dialect", text, sizeof text);
  return !name || dialect_parse(slice_str(name), &c->request.dialect) == 0;
}

static void serve(struct worker *w, struct http_request *req, const struct s3_identity *key,
                  enum directory_kind kind) {
  const enum directory_verb verb = req->method == HTTP_M_POST     ? DIRECTORY_CREATE
                                   : req->method == HTTP_M_PUT    ? DIRECTORY_CHANGE
                                   : req->method == HTTP_M_DELETE ? DIRECTORY_REMOVE
                                                                  : DIRECTORY_LIST;
  const size_t body_max =
      kind == DIRECTORY_POLICIES ? ADMIN_POLICY_BODY_BYTES_MAX : ADMIN_BODY_BYTES_MAX;
  struct call *c = calloc(1, sizeof *c + body_max + 1);
  if (!c) {
    admin_answer_words(req, 503, "out of memory");
    return;
  }
  *c = (struct call){w, req, {kind, verb, .caller = key, .req = req}, .body_max = body_max};
  if (key) c->caller = s3_identity_ref((struct s3_identity *)(uintptr_t)key);
  if (verb != DIRECTORY_CREATE || kind == DIRECTORY_GROUPS)
    c->request.name =
        param(req, kind == DIRECTORY_KEYS ? "access_key" : "name", c->name, sizeof c->name);
  if (verb == DIRECTORY_LIST) c->request.user = param(req, "user", c->user, sizeof c->user);
  c->request.secrets = verb == DIRECTORY_LIST && param_is_true(req, "secrets");
  c->request.only_existing = param_is_true(req, "existing");
  c->request.only_unattached = !param_is_true(req, "force");
  if (kind == DIRECTORY_POLICIES && !take_dialect(c))
    call_refuse(c, 400, admin_text("dialect: aws or minio"));
  else if (verb == DIRECTORY_LIST || verb == DIRECTORY_REMOVE ||
           (kind == DIRECTORY_GROUPS && !req->has_body))
    call_start(c);
  else if (req->has_body)
    req->body.ops->read(&req->body, c->body, body_max + 1, call_body_read, c);
  else
    call_refuse(c, 400, admin_text("the body is missing"));
}

void admin_users(struct worker *w, struct http_request *req, const struct s3_identity *key) {
  serve(w, req, key, DIRECTORY_USERS);
}

void admin_keys(struct worker *w, struct http_request *req, const struct s3_identity *key) {
  serve(w, req, key, DIRECTORY_KEYS);
}

void admin_groups(struct worker *w, struct http_request *req, const struct s3_identity *key) {
  serve(w, req, key, DIRECTORY_GROUPS);
}

void admin_policies(struct worker *w, struct http_request *req, const struct s3_identity *key) {
  serve(w, req, key, DIRECTORY_POLICIES);
}
