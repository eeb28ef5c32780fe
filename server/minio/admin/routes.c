/* routes.c: see routes.h. */
#include "server/minio/admin/routes.h"

#include <stdatomic.h>

#include "config/base/log_limit.h"
#include "config/config.h"
#include "server/identity/operator.h"
#include "server/identity/users_cache.h"
#include "server/minio/admin/handlers.h"
#include "server/s3/dispatch.h"
#include "storage/object/bucket/notice.h"

#define VERSION_AT (sizeof MADMIN_PREFIX - 1)
#define NAME_AT (VERSION_AT + 2)
/* Every user can make calls, so those of one host get only a part of its fibers. */
#define CALLS_MAX (FIBERS_MAX / 8)
#define METRICS_WARNING_MS 3600000
#define METRICS_ADVICE                                                       \
  "kofn does not offer MinIO's metrics; scrape /metrics on the admin port. " \
  "Open that port with server.admin_listen, in the image "                   \
  "kofn:minio with KOFN_SERVER_ADMIN_LISTEN=0.0.0.0:9902; see "              \
  "docs/run/monitoring.md"
#define KMS_ADVICE                                                              \
  "kofn has no KMS; its keys are encryption.keys or MINIO_KMS_SECRET_KEY, and " \
  "`kofn bucket info` shows a bucket's encryption"

/* Who passes besides those whom a policy allows one of the route's actions. */
enum reach {
  BY_ACTION,
  OR_READER,          /* a readonly key of such a user */
  OR_OWN,             /* every stored user, as `only_own` */
  OR_OWN_WITH_POLICY, /* the same, but a user of the dialect minio must have some policy */
};

struct madmin_route {
  struct s3_route s3; /* its method, and its name in logs and metrics */
  const char *path;
  madmin_handler *run;
  const char *actions[3];
  enum reach reach;
  const char *user;   /* the parameter in which a user of the dialect minio may name only its key */
  const char *expiry; /* the field of the body that gives svc:DurationSeconds */
};

static atomic_uint calls;

static struct slice name_of(const struct http_request *req) {
  return slice_of(req->path.data + NAME_AT, req->path.len - NAME_AT);
}

static const struct madmin_route *route_of(const struct s3_op *op) {
  return container_of(op->route, const struct madmin_route, s3);
}

/* Returns whether the caller may act on its own user without the route's action. */
static bool route_serves_own(const struct madmin_call *call) {
  const struct madmin_route *route = route_of(call->op);
  const struct s3_identity *caller = call->op->identity;
  if (route->reach < OR_OWN || !directory_serves_own_keys(caller)) return false;
  if (!madmin_caller_is_minio(call)) return true;
  const char *user = route->user ? madmin_param(call, route->user) : "";
  return (route->reach == OR_OWN || caller->principal->grant_count > 0) &&
         (!user[0] || strcmp(user, caller->access_key) == 0);
}

static _waits_ bool route_authorize(struct madmin_call *call) {
  struct s3_op *op = call->op;
  const struct madmin_route *route = route_of(op);
  /* Decrypting is costly, so it comes before the verdict only if the caller may set an expiry. */
  if (route->expiry && !s3_identity_is_limited(op->identity) && !madmin_read_encrypted(call))
    return false;
  _cleanup_(s3_values_free) struct s3_values given = {nullptr};
  const struct operator_asks asks = {op->identity, op->req, env_wall_ms(op->s3->objects->env),
                                     &given};
  if (route->expiry)
    directory_add_duration(&given, json_object_get(call->body, route->expiry), asks.wall_ms);
  struct reason why, first = {REASON_NO_POLICY};
  enum policy_verdict verdict = POLICY_NOTHING;
  for (size_t i = 0; verdict != POLICY_ALLOW && i < ARRAY_LEN(route->actions); i++) {
    if (!route->actions[i]) break;
    const char *action = directory_action_for(op->identity, route->actions[i]);
    verdict = operator_judge(&asks, action, route->reach == OR_READER, &why);
    if (i == 0) first = why;
  }
  call->only_own = verdict == POLICY_NOTHING && route_serves_own(call);
  if (verdict != POLICY_ALLOW && !call->only_own) {
    char words[REASON_BYTES];
    reason_words(&first, route->actions[0], words);
    return madmin_deny(call, words);
  }
  if (route->run == madmin_user_add &&
      strcmp(madmin_param(call, "accessKey"), op->identity->access_key) == 0 &&
      operator_judge(&asks, "admin:ChangeMyPassword", false, &why) == POLICY_DENY)
    return madmin_deny(call, "a policy denies admin:ChangeMyPassword");
  op->log.authorized = true;
  snprintf(op->req->caller, sizeof op->req->caller, "key:%s", op->identity->access_key);
  return true;
}

static _waits_ void route_serve(void *op) {
  struct madmin_call call;
  if (madmin_call_begin(&call, op) && route_authorize(&call)) route_of(op)->run(&call);
  if (call.changed) caches_void(&call.worker->objects, CACHED_USERS);
  madmin_call_end(&call);
  atomic_fetch_sub(&calls, 1);
}

static void route_has_body(struct s3_op *op, struct slice body) {
  struct madmin_call call;
  if (atomic_fetch_add(&calls, 1) < CALLS_MAX &&
      fiber_start(op->s3->objects->env, nullptr, op->route->name, route_serve, op) == 0)
    return;
  atomic_fetch_sub(&calls, 1);
  if (madmin_call_begin(&call, op)) madmin_fail(&call, ERR_SLOW_DOWN);
  madmin_call_end(&call);
}

/* Version 2 does not sign the parameters, and a browser would lend any page its HTTP Basic. */
static bool is_signed(const struct s3_op *op) {
  return op->identity && op->auth.scheme == S3_SCHEME_V4 &&
         http_header_find(op->req, "authorization").data;
}

static void route_refuse(struct madmin_call *call) {
  const struct s3_op *op = call->op;
  const struct slice name = name_of(op->req);
  if (op->req->path.data[VERSION_AT] != '3') /* Newer clients then ask again with version 3. */
    madmin_refuse(call, MADMIN_VERSION_MISMATCH, "kofn has version 3 of MinIO's admin API");
  else if (!route_of(op)->run)
    madmin_refuse(call, MADMIN_NOT_IMPLEMENTED,
                  "kofn does not offer %.*s (%.*s) of MinIO's admin API. It has `mc admin info`, "
                  "`user`, `group`, `policy`, `accesskey` and `mc quota`; for the rest see `kofn "
                  "help`",
                  (int)MIN(name.len, (size_t)100), (const char *)name.data,
                  (int)op->req->method_name.len, (const char *)op->req->method_name.data);
  else
    madmin_deny(call, op->s3->config->server.anonymous
                          ? "under server.anonymous no key is checked, so use the kofn command"
                          : "this needs a signature of version 4 in the Authorization header");
}

static void route_run(struct s3_op *op) {
  struct madmin_call call;
  if (route_of(op)->run && is_signed(op)) {
    s3_body_read(op, MADMIN_BODY_BYTES_MAX, route_has_body);
    return;
  }
  if (madmin_call_begin(&call, op)) route_refuse(&call);
  madmin_call_end(&call);
}

/* clang-format off */
#define ROUTE(verb, operation) {HTTP_M_##verb, .name = "Admin" operation, .run = route_run}
#define ATTACH {"admin:AttachUserOrGroupPolicy", "admin:UpdatePolicyAssociation"}
static const struct madmin_route routes[] = {
    {ROUTE(GET, "ServerInfo"), "info", madmin_info, {"admin:ServerInfo"}, OR_READER},
    {ROUTE(GET, "DataUsageInfo"), "datausageinfo", madmin_data_usage, {"admin:DataUsageInfo"}},
    {ROUTE(GET, "Trace"), "trace", madmin_trace, {"admin:ServerTrace"}},
    {ROUTE(POST, "Service"), "service", madmin_service, {"admin:ServiceRestart"}},
    {ROUTE(GET, "GetBucketQuota"), "get-bucket-quota", madmin_quota_get,
     {"admin:GetBucketQuota"}, OR_READER},
    {ROUTE(PUT, "SetBucketQuota"), "set-bucket-quota", madmin_quota_set, {"admin:SetBucketQuota"}},

    {ROUTE(PUT, "AddUser"), "add-user", madmin_user_add, {"admin:CreateUser"}, OR_OWN_WITH_POLICY},
    {ROUTE(GET, "ListUsers"), "list-users", madmin_user_list, {"admin:ListUsers"}},
    {ROUTE(GET, "GetUser"), "user-info", madmin_user_info, {"admin:GetUser"}, OR_OWN_WITH_POLICY,
     .user = "accessKey"},
    {ROUTE(PUT, "SetUserStatus"), "set-user-status", madmin_user_status,
     {"admin:EnableUser", "admin:DisableUser"}},
    {ROUTE(DELETE, "RemoveUser"), "remove-user", madmin_user_remove, {"admin:DeleteUser"}},

    {ROUTE(PUT, "UpdateGroupMembers"), "update-group-members", madmin_group_members,
     {"admin:AddUserToGroup", "admin:RemoveUserFromGroup"}},
    {ROUTE(GET, "ListGroups"), "groups", madmin_group_list, {"admin:ListGroups"}},
    {ROUTE(GET, "GetGroup"), "group", madmin_group_info, {"admin:GetGroup"}},
    {ROUTE(PUT, "SetGroupStatus"), "set-group-status", madmin_group_status,
     {"admin:EnableGroup", "admin:DisableGroup"}},

    {ROUTE(PUT, "AddPolicy"), "add-canned-policy", madmin_policy_add, {"admin:CreatePolicy"}},
    {ROUTE(GET, "ListPolicies"), "list-canned-policies", madmin_policy_list,
     {"admin:ListUserPolicies"}},
    {ROUTE(GET, "GetPolicy"), "info-canned-policy", madmin_policy_info, {"admin:GetPolicy"}},
    {ROUTE(DELETE, "RemovePolicy"), "remove-canned-policy", madmin_policy_remove,
     {"admin:DeletePolicy"}},
    {ROUTE(POST, "AttachPolicy"), "idp/builtin/policy/attach", madmin_policy_attach, ATTACH},
    {ROUTE(POST, "DetachPolicy"), "idp/builtin/policy/detach", madmin_policy_detach, ATTACH},
    {ROUTE(PUT, "SetPolicy"), "set-user-or-group-policy", madmin_policy_set, ATTACH},
    {ROUTE(GET, "ListPolicyEntities"), "idp/builtin/policy-entities", madmin_policy_entities,
     {"admin:ListUsers", "admin:ListGroups", "admin:ListUserPolicies"}},

    {ROUTE(PUT, "AddServiceAccount"), "add-service-account", madmin_key_add,
     {"admin:CreateServiceAccount"}, OR_OWN_WITH_POLICY, .expiry = "expiration"},
    {ROUTE(POST, "UpdateServiceAccount"), "update-service-account", madmin_key_update,
     {"admin:UpdateServiceAccount"}, OR_OWN, .expiry = "newExpiration"},
    {ROUTE(DELETE, "RemoveServiceAccount"), "delete-service-account", madmin_key_remove,
     {"admin:RemoveServiceAccount"}, OR_OWN},
    {ROUTE(GET, "ListServiceAccounts"), "list-service-accounts", madmin_key_list,
     {"admin:ListServiceAccounts"}, OR_OWN, .user = "user"},
    {ROUTE(GET, "ListAccessKeys"), "list-access-keys-bulk", madmin_key_list_bulk,
     {"admin:ListServiceAccounts"}, OR_OWN_WITH_POLICY},
    {ROUTE(GET, "GetServiceAccount"), "info-service-account", madmin_key_info,
     {"admin:ListServiceAccounts"}, OR_OWN},
    {ROUTE(GET, "GetAccessKey"), "info-access-key", madmin_key_info,
     {"admin:ListServiceAccounts"}, OR_OWN},
};
static const struct madmin_route other = {ROUTE(OTHER, "Other")};
/* clang-format on */

/* This checks no credentials, because Prometheus sends a token that only MinIO knows. */
static void unoffered_refuse(struct http_request *req) {
  if (slice_starts_with(req->path, SLICE_LIT(MADMIN_KMS_PREFIX))) {
    http_header_add(req, "Content-Type", "application/json");
    http_respond(req, 501,
                 SLICE_LIT("{\"Code\":\"NotImplemented\",\"Message\":\"" KMS_ADVICE "\"}"));
    return;
  }
  /* Prometheus shows only the status. */
  log_limited(LOG_WARN, METRICS_WARNING_MS, "minio metrics", "server", METRICS_ADVICE);
  http_header_add(req, "Content-Type", "text/plain");
  http_respond(req, 501, SLICE_LIT(METRICS_ADVICE "\n"));
}

static void route_start(struct worker *w, struct http_request *req) {
  if (!slice_starts_with(req->path, SLICE_LIT(MADMIN_PREFIX))) {
    unoffered_refuse(req);
    return;
  }
  const struct madmin_route *route = &other;
  for (size_t i = 0; req->path.data[VERSION_AT] == '3' && i < ARRAY_LEN(routes); i++)
    if (req->method == routes[i].s3.method && slice_eq(name_of(req), slice_str(routes[i].path)))
      route = &routes[i];
  s3_handle_route(&w->s3, req, &route->s3);
}

/* ---- whose request is it? ---- */

static bool header_has(const struct http_request *req, const char *name, const char *text) {
  const struct slice value = http_header_find(req, name);
  return value.len && memmem(value.data, value.len, text, strlen(text));
}

/* MinIO's admin libraries sign for no region, and the one for Go names itself. */
static bool is_from_admin_client(const struct http_request *req) {
  return header_has(req, "user-agent", "madmin-go") ||
         header_has(req, "authorization", "//s3/aws4_request");
}

static void takes_has_bucket(void *arg, int err, const struct bucket_info *info) {
  struct http_request *req = arg;
  struct worker *w = TAKE(req->user);
  if (err == ERR_NO_SUCH_BUCKET)
    route_start(w, req);
  else
    s3_handle(&w->s3, req);
}

bool madmin_takes_unoffered(struct worker *w, struct http_request *req) {
  if (is_from_admin_client(req)) {
    route_start(w, req);
    return true;
  }
  req->user = w;
  bucket_lookup(&w->objects, SLICE_LIT("minio"), false, takes_has_bucket, req);
  return true;
}

bool madmin_takes(struct worker *w, struct http_request *req) {
  const uint8_t *path = req->path.data;
  if (req->path.len < NAME_AT || path[VERSION_AT] < '0' || path[VERSION_AT] > '9' ||
      path[VERSION_AT + 1] != '/')
    return false;
  return madmin_takes_unoffered(w, req);
}
