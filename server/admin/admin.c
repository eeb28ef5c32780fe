/* admin.c: the routes of the admin port, and who may use each. */
#include "server/admin/admin.h"

#include "config/topology.h"
#include "server/admin/access/handlers.h"
#include "server/admin/bucket/handlers.h"
#include "server/admin/catalog/handlers.h"
#include "server/admin/handlers.h"
#include "server/admin/lost/handlers.h"
#include "server/admin/replicate/handlers.h"

/* Tells the caller who it is and what it may do here, so that a client can offer just that. */
static struct admin_reply admin_me(struct worker *w, struct http_request *req,
                                   const struct s3_identity *key) {
  const struct operator_asks asks = {key, req, env_wall_ms(w->objects.env)};
  json_t *allowed = json_object(), *actions = json_array(), *value;
  const char *action;
  for (const struct admin_route *route = admin_routes; route->path; route++)
    if (route->action && (!key || admin_route_takes_key(route, &asks, NULL)))
      json_object_set_new(allowed, route->action, json_true());
  for (const char *const *one = directory_actions; *one; one++)
    if (!key || operator_judge(&asks, directory_action_for(key, *one), false, NULL) == POLICY_ALLOW)
      json_object_set_new(allowed, *one, json_true());
  json_object_foreach(allowed, action, value) json_array_append_new(actions, json_string(action));
  json_decref(allowed);
  return admin_json(
      200, json_pack("{s:s, s:o, s:b, s:s*}", "user", key ? key->principal->name : S3_ROOT_NAME,
                     "admin_actions", actions, "own_keys", key && directory_serves_own_keys(key),
                     "dialect", key && key->principal->dialect == DIALECT_MINIO ? "minio" : NULL));
}

/* A handler either returns its reply or sends it. */
#define IF_TYPE(type, fn) _Generic(fn, type * : fn, default : NULL)
#define RUN(fn) IF_TYPE(admin_route_fn, fn), IF_TYPE(admin_handler_fn, fn)
#define KEYED(fn) .run_keyed = IF_TYPE(admin_keyed_handler_fn, fn), IF_TYPE(admin_keyed_fn, fn)

/* A row without a permission is closed: it is ADMIN_MANAGE. */
const struct admin_route admin_routes[] = {
    {HTTP_M_GET, "/health/live", RUN(admin_live), ADMIN_MONITOR, .is_health_check = true},
    {HTTP_M_GET, "/health/ready", RUN(admin_ready), ADMIN_MONITOR, .is_health_check = true},
    {HTTP_M_GET, "/metrics", RUN(admin_metrics), ADMIN_MONITOR},
    {HTTP_M_GET, "/admin/v1/status", RUN(admin_status), ADMIN_INSPECT,
     .action = "admin:ServerInfo"},
    {HTTP_M_GET, "/admin/v1/heal", RUN(admin_heal), ADMIN_INSPECT, .action = "admin:Heal"},
    {HTTP_M_GET, "/admin/v1/where", RUN(admin_where), ADMIN_INSPECT, .action = "admin:InspectData"},
    {HTTP_M_POST, "/admin/v1/scrub", RUN(admin_scrub), .action = "admin:Heal"},
    {HTTP_M_PUT, "/admin/v1/repair-bandwidth", RUN(admin_bandwidth), .action = "admin:Heal"},
    {HTTP_M_GET, "/admin/v1/drive", RUN(admin_drive_job), ADMIN_INSPECT, .action = "admin:Heal"},
    {HTTP_M_POST, "/admin/v1/drive", RUN(admin_drive_job), .action = "admin:Heal"},
    {HTTP_M_GET, "/admin/v1/replace", RUN(admin_replace), ADMIN_INSPECT, .action = "admin:Heal"},
    {HTTP_M_POST, "/admin/v1/replace", RUN(admin_replace), .action = "admin:Heal"},
    {HTTP_M_GET, "/admin/v1/cluster", RUN(admin_cluster), ADMIN_INSPECT,
     .action = "admin:ServerInfo"},
    {HTTP_M_POST, "/admin/v1/cluster/plan", RUN(admin_cluster_plan),
     .body_bytes_max = TOPOLOGY_BYTES_MAX, .action = "admin:ConfigUpdate"},
    {HTTP_M_POST, "/admin/v1/cluster/apply", RUN(admin_cluster_apply),
     .body_bytes_max = TOPOLOGY_BYTES_MAX, .action = "admin:ConfigUpdate"},
    {HTTP_M_GET, "/admin/v1/destroyed", RUN(admin_drive_destroyed), .action = "admin:Decommission"},
    {HTTP_M_POST, "/admin/v1/destroyed", RUN(admin_drive_destroyed),
     .action = "admin:Decommission"},
    {HTTP_M_GET, "/admin/v1/lost/accept", RUN(admin_lost_accept), ADMIN_INSPECT,
     .action = "admin:Heal"},
    {HTTP_M_POST, "/admin/v1/lost/accept", RUN(admin_lost_accept), .action = "admin:Decommission"},
    {HTTP_M_GET, "/admin/v1/lost", RUN(admin_lost), ADMIN_INSPECT, .action = "admin:Heal"},
    {HTTP_M_POST, "/admin/v1/lost", RUN(admin_lost), .action = "admin:Heal"},
    {HTTP_M_DELETE, "/admin/v1/lost", RUN(admin_lost), .action = "admin:Decommission"},
    {HTTP_M_PUT, "/admin/v1/xor-kernel", RUN(admin_kernel), ADMIN_INSPECT,
     .action = "admin:ConfigUpdate"},
    {HTTP_M_GET, "/admin/v1/log", RUN(admin_log), ADMIN_INSPECT, .action = "admin:ConsoleLog"},
    {HTTP_M_PUT, "/admin/v1/log", RUN(admin_log_change), .action = "admin:ConfigUpdate"},
    {HTTP_M_GET, "/admin/v1/support", RUN(admin_support), .action = "admin:OBDInfo"},
    {HTTP_M_GET, "/admin/v1/buckets", RUN(admin_buckets), ADMIN_INSPECT,
     .action = "admin:DataUsageInfo"},
    {HTTP_M_POST, "/admin/v1/buckets", RUN(admin_bucket_make), .audits_itself = true,
     .action = "admin:ImportBucketMetadata"},
    {HTTP_M_DELETE, "/admin/v1/buckets", RUN(admin_bucket_remove),
     .action = "admin:ImportBucketMetadata"},
    {HTTP_M_PUT, "/admin/v1/buckets", RUN(admin_bucket_set)},
    {HTTP_M_GET, "/admin/v1/buckets/access", KEYED(admin_bucket_access),
     .action = "admin:InspectData"},
    {HTTP_M_POST, "/admin/v1/buckets/restore", KEYED(admin_bucket_restore),
     .action = "admin:StartBatchJob"},
    {HTTP_M_POST, "/admin/v1/buckets/move", RUN(admin_buckets), .action = "admin:Rebalance"},
    {HTTP_M_GET, "/admin/v1/quota", RUN(admin_quota), ADMIN_INSPECT,
     .action = "admin:GetBucketQuota"},
    {HTTP_M_PUT, "/admin/v1/quota", RUN(admin_quota), .action = "admin:SetBucketQuota"},
    {HTTP_M_DELETE, "/admin/v1/quota", RUN(admin_quota), .action = "admin:SetBucketQuota"},
    {HTTP_M_GET, "/admin/v1/replication", RUN(admin_replication_status), ADMIN_INSPECT,
     .action = "admin:GetBucketTarget"},
    {HTTP_M_POST, "/admin/v1/replication", RUN(admin_replication_add),
     .action = "admin:SetBucketTarget"},
    {HTTP_M_DELETE, "/admin/v1/replication", RUN(admin_replication_remove),
     .action = "admin:SetBucketTarget"},
    {HTTP_M_POST, "/admin/v1/replication/resync", RUN(admin_replication_resync),
     .action = "admin:SetBucketTarget"},
    {HTTP_M_GET, "/admin/v1/replication/failed", RUN(admin_replication_failed),
     .action = "admin:ReplicationDiff"},
    {HTTP_M_POST, "/admin/v1/replication/verify", RUN(admin_replication_verify),
     .action = "admin:ReplicationDiff"},
    {HTTP_M_GET, "/admin/v1/replication/verify", RUN(admin_replication_job),
     .action = "admin:ReplicationDiff"},
    {HTTP_M_GET, "/admin/v1/catalog", RUN(admin_catalog_export)},
    {HTTP_M_POST, "/admin/v1/catalog/plan", RUN(admin_catalog_plan),
     .body_bytes_max = CATALOG_BYTES_MAX},
    {HTTP_M_POST, "/admin/v1/catalog/apply", RUN(admin_catalog_apply),
     .body_bytes_max = CATALOG_BYTES_MAX},
    {HTTP_M_GET, "/admin/v1/catalog/job", RUN(admin_catalog_job)},
    {HTTP_M_GET, "/admin/v1/users", KEYED(admin_users)},
    {HTTP_M_POST, "/admin/v1/users", KEYED(admin_users)},
    {HTTP_M_PUT, "/admin/v1/users", KEYED(admin_users)},
    {HTTP_M_DELETE, "/admin/v1/users", KEYED(admin_users)},
    {HTTP_M_GET, "/admin/v1/keys", KEYED(admin_keys)},
    {HTTP_M_POST, "/admin/v1/keys", KEYED(admin_keys)},
    {HTTP_M_PUT, "/admin/v1/keys", KEYED(admin_keys)},
    {HTTP_M_DELETE, "/admin/v1/keys", KEYED(admin_keys)},
    {HTTP_M_GET, "/admin/v1/groups", KEYED(admin_groups)},
    {HTTP_M_POST, "/admin/v1/groups", KEYED(admin_groups)},
    {HTTP_M_PUT, "/admin/v1/groups", KEYED(admin_groups)},
    {HTTP_M_DELETE, "/admin/v1/groups", KEYED(admin_groups)},
    {HTTP_M_GET, "/admin/v1/policies", KEYED(admin_policies)},
    {HTTP_M_PUT, "/admin/v1/policies", KEYED(admin_policies),
     .body_bytes_max = ADMIN_POLICY_BODY_BYTES_MAX},
    {HTTP_M_DELETE, "/admin/v1/policies", KEYED(admin_policies)},
    {HTTP_M_GET, "/admin/v1/explain", RUN(admin_explain), .action = "admin:GetPolicy"},
    {HTTP_M_GET, "/admin/v1/me", KEYED(admin_me)},
    {0},
};

void admin_handle_as(struct worker *w, struct http_request *req, struct s3_identity *key) {
  bool path_known = false;
  for (const struct admin_route *route = admin_routes; route->path; route++) {
    if (!slice_eq(req->path, slice_str(route->path))) continue;
    path_known = true;
    bool head = req->method == HTTP_M_HEAD && route->method == HTTP_M_GET;
    if (req->method != route->method && !head) continue;
    admin_gate(w, req, key, route);
    return;
  }
  admin_send(req, path_known ? admin_message(405, "the method is not allowed here")
                             : admin_coded(404, "NoSuchRoute", "no such page"));
}

static void admin_handle(void *arg, struct http_request *req) {
  admin_handle_as(arg, req, NULL);
}

static void admin_describe(void *arg, int status, const char *code, const char *message,
                           const char *request_id, struct byte_writer *body) {
  put_bytes(body, slice_str(message));
  put_bytes(body, SLICE_LIT("\n"));
}

struct http_handler admin_handler(struct worker *worker) {
  return (struct http_handler){admin_handle, admin_describe, worker};
}
