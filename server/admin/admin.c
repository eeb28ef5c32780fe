/* admin.c: the routes of the admin port, and who may use each. */
#include "server/admin/admin.h"

#include "config/topology.h"
#include "server/admin/access/handlers.h"
#include "server/admin/bucket/handlers.h"
#include "server/admin/catalog/handlers.h"
#include "server/admin/handlers.h"
#include "server/admin/lost/handlers.h"
#include "server/admin/replicate/handlers.h"
#include "server/managed/version.h"

/* Tells the caller who it is and what it may do here, so that a client can offer just that. */
static struct admin_reply admin_me(struct worker *w, struct http_request *req,
                                   const struct s3_identity *key) {
  const struct operator_asks asks = {key, req, env_wall_ms(w->objects.env)};
  json_t *allowed = json_object(), *actions = json_array(), *value;
  const char *action;
  for (const struct admin_route *route = admin_routes; route->path; route++)
    if (route->action && (!key || admin_route_takes_key(route, &asks, nullptr)))
      json_object_set_new(allowed, route->action, json_true());
  for (const char *const *one = directory_actions; *one; one++)
    if (!key ||
        operator_judge(&asks, directory_action_for(key, *one), false, nullptr) == POLICY_ALLOW)
      json_object_set_new(allowed, *one, json_true());
  json_object_foreach(allowed, action, value) json_array_append_new(actions, json_string(action));
  json_decref(allowed);
  return admin_json(
      200,
      json_pack("{s:s, s:o, s:b, s:s*}", "user", key ? key->principal->name : S3_ROOT_NAME,
                "admin_actions", actions, "own_keys", key && directory_serves_own_keys(key),
                "dialect", key && key->principal->dialect == DIALECT_MINIO ? "minio" : nullptr));
}

/* A row without a permission is closed: it is ADMIN_MANAGE. */
const struct admin_route admin_routes[] = {
    {HTTP_M_GET, "/health/live", admin_live, ADMIN_HEALTH},
    {HTTP_M_GET, "/health/ready", admin_ready, ADMIN_HEALTH},
    {HTTP_M_GET, "/metrics", admin_metrics, ADMIN_INSPECT, .action = "admin:Prometheus",
     .is_metrics = true},
    {HTTP_M_GET, "/admin/v1/status", admin_status, ADMIN_INSPECT, .action = "admin:ServerInfo"},
    {HTTP_M_GET, "/admin/v1/heal", admin_heal, ADMIN_INSPECT, .action = "admin:Heal"},
    {HTTP_M_GET, "/admin/v1/where", admin_where, ADMIN_INSPECT, .action = "admin:InspectData"},
    {HTTP_M_POST, "/admin/v1/scrub", admin_scrub, .action = "admin:Heal"},
    {HTTP_M_PUT, "/admin/v1/repair-bandwidth", admin_bandwidth, .action = "admin:Heal"},
    {HTTP_M_GET, "/admin/v1/drive", admin_drive_job, ADMIN_INSPECT, .action = "admin:Heal"},
    {HTTP_M_POST, "/admin/v1/drive", admin_drive_job, .action = "admin:Heal"},
    {HTTP_M_GET, "/admin/v1/replace", admin_replace, ADMIN_INSPECT, .action = "admin:Heal"},
    {HTTP_M_POST, "/admin/v1/replace", admin_replace, .action = "admin:Heal"},
    {HTTP_M_GET, "/admin/v1/cluster", admin_cluster, ADMIN_INSPECT, .action = "admin:ServerInfo"},
    {HTTP_M_POST, "/admin/v1/cluster/plan", admin_cluster_plan,
     .body_bytes_max = TOPOLOGY_BYTES_MAX, .action = "admin:ConfigUpdate"},
    {HTTP_M_POST, "/admin/v1/cluster/apply", admin_cluster_apply,
     .body_bytes_max = TOPOLOGY_BYTES_MAX, .action = "admin:ConfigUpdate"},
    {HTTP_M_GET, "/admin/v1/destroyed", admin_drive_destroyed, .action = "admin:Decommission"},
    {HTTP_M_POST, "/admin/v1/destroyed", admin_drive_destroyed, .action = "admin:Decommission"},
    {HTTP_M_GET, "/admin/v1/lost/accept", admin_lost_accept, ADMIN_INSPECT, .action = "admin:Heal"},
    {HTTP_M_POST, "/admin/v1/lost/accept", admin_lost_accept, .action = "admin:Decommission"},
    {HTTP_M_GET, "/admin/v1/lost", admin_lost, ADMIN_INSPECT, .action = "admin:Heal"},
    {HTTP_M_POST, "/admin/v1/lost", admin_lost, .action = "admin:Heal"},
    {HTTP_M_DELETE, "/admin/v1/lost", admin_lost, .action = "admin:Decommission"},
    {HTTP_M_PUT, "/admin/v1/xor-kernel", admin_kernel, .action = "admin:ConfigUpdate"},
    {HTTP_M_GET, "/admin/v1/log", admin_log, ADMIN_INSPECT, .action = "admin:ConsoleLog"},
    {HTTP_M_PUT, "/admin/v1/log", admin_log_change, .action = "admin:ConfigUpdate"},
    {HTTP_M_POST, "/admin/v1/reload", admin_reload, .action = "admin:ConfigUpdate"},
    {HTTP_M_GET, "/admin/v1/config", admin_config_get},
    {HTTP_M_PUT, "/admin/v1/config", admin_config_put, .body_bytes_max = VERSION_BYTES_MAX},
    {HTTP_M_POST, "/admin/v1/config/check", admin_config_check,
     .body_bytes_max = VERSION_BYTES_MAX},
    {HTTP_M_POST, "/admin/v1/config/follow", admin_config_follow},
    {HTTP_M_GET, "/admin/v1/encryption/count", admin_encryption_count,
     .action = "admin:ConfigUpdate"},
    {HTTP_M_POST, "/admin/v1/encryption/count", admin_encryption_count,
     .action = "admin:ConfigUpdate"},
    {HTTP_M_POST, "/admin/v1/encryption/move", admin_encryption_move,
     .action = "admin:ConfigUpdate"},
    {HTTP_M_GET, "/admin/v1/trace", admin_trace, .action = "admin:ServerTrace"},
    {HTTP_M_GET, "/admin/v1/history", admin_history, .action = "admin:ServerTrace"},
    {HTTP_M_GET, "/admin/v1/traffic", admin_traffic, ADMIN_INSPECT, .action = "admin:Prometheus"},
    {HTTP_M_GET, "/admin/v1/warnings", admin_warnings, .action = "admin:ConsoleLog"},
    {HTTP_M_GET, "/admin/v1/support", admin_support, .action = "admin:OBDInfo"},
    {HTTP_M_GET, "/admin/v1/buckets", admin_buckets, ADMIN_INSPECT,
     .action = "admin:DataUsageInfo"},
    {HTTP_M_POST, "/admin/v1/buckets", admin_bucket_make, .audits_itself = true,
     .action = "admin:ImportBucketMetadata"},
    {HTTP_M_DELETE, "/admin/v1/buckets", admin_bucket_remove,
     .action = "admin:ImportBucketMetadata"},
    {HTTP_M_PUT, "/admin/v1/buckets", admin_bucket_set},
    {HTTP_M_GET, "/admin/v1/buckets/settings", admin_bucket_settings,
     .action = "admin:ExportBucketMetadata"},
    {HTTP_M_GET, "/admin/v1/buckets/access", .run_keyed = admin_bucket_access,
     .action = "admin:InspectData"},
    {HTTP_M_GET, "/admin/v1/buckets/space", .run_keyed = admin_bucket_space,
     .action = "admin:InspectData"},
    {HTTP_M_POST, "/admin/v1/buckets/restore", .run_keyed = admin_bucket_restore,
     .action = "admin:StartBatchJob"},
    {HTTP_M_POST, "/admin/v1/buckets/restore/key", .run_keyed = admin_bucket_restore,
     .action = "admin:StartBatchJob"},
    {HTTP_M_POST, "/admin/v1/buckets/move", admin_buckets, .action = "admin:Rebalance"},
    {HTTP_M_GET, "/admin/v1/quota", admin_quota, ADMIN_INSPECT, .action = "admin:GetBucketQuota"},
    {HTTP_M_PUT, "/admin/v1/quota", admin_quota, .action = "admin:SetBucketQuota"},
    {HTTP_M_DELETE, "/admin/v1/quota", admin_quota, .action = "admin:SetBucketQuota"},
    {HTTP_M_GET, "/admin/v1/replication", admin_replication_status, ADMIN_INSPECT,
     .action = "admin:GetBucketTarget"},
    {HTTP_M_POST, "/admin/v1/replication", admin_replication_add,
     .action = "admin:SetBucketTarget"},
    {HTTP_M_DELETE, "/admin/v1/replication", admin_replication_remove,
     .action = "admin:SetBucketTarget"},
    {HTTP_M_POST, "/admin/v1/replication/all", admin_backup_add, .action = "admin:SetBucketTarget"},
    {HTTP_M_DELETE, "/admin/v1/replication/all", admin_backup_remove,
     .action = "admin:SetBucketTarget"},
    {HTTP_M_POST, "/admin/v1/replication/resync", admin_replication_resync,
     .action = "admin:SetBucketTarget"},
    {HTTP_M_POST, "/admin/v1/site/resume", admin_backup_resume, .action = "admin:SetBucketTarget"},
    {HTTP_M_GET, "/admin/v1/replication/failed", admin_replication_failed,
     .action = "admin:ReplicationDiff"},
    {HTTP_M_POST, "/admin/v1/replication/verify", admin_replication_verify,
     .action = "admin:ReplicationDiff"},
    {HTTP_M_GET, "/admin/v1/replication/verify", admin_replication_job,
     .action = "admin:ReplicationDiff"},
    {HTTP_M_POST, "/admin/v1/minio-files/removed", admin_minio_removed},
    {HTTP_M_GET, "/admin/v1/catalog", admin_catalog_export},
    {HTTP_M_POST, "/admin/v1/catalog/plan", admin_catalog_plan,
     .body_bytes_max = CATALOG_BYTES_MAX},
    {HTTP_M_POST, "/admin/v1/catalog/apply", admin_catalog_apply,
     .body_bytes_max = CATALOG_BYTES_MAX},
    {HTTP_M_GET, "/admin/v1/catalog/job", admin_catalog_job},
    {HTTP_M_POST, "/admin/v1/imports", admin_imports},
    {HTTP_M_PUT, "/admin/v1/imports", admin_imports},
    {HTTP_M_GET, "/admin/v1/site/restore", admin_restore_record_get},
    {HTTP_M_POST, "/admin/v1/site/restore", admin_restore_record_set},
    {HTTP_M_POST, "/admin/v1/site/restore/whole", admin_restore_whole},
    {HTTP_M_GET, "/admin/v1/users", .run_keyed = admin_users},
    {HTTP_M_POST, "/admin/v1/users", .run_keyed = admin_users},
    {HTTP_M_PUT, "/admin/v1/users", .run_keyed = admin_users},
    {HTTP_M_DELETE, "/admin/v1/users", .run_keyed = admin_users},
    {HTTP_M_GET, "/admin/v1/keys", .run_keyed = admin_keys},
    {HTTP_M_POST, "/admin/v1/keys", .run_keyed = admin_keys},
    {HTTP_M_PUT, "/admin/v1/keys", .run_keyed = admin_keys},
    {HTTP_M_DELETE, "/admin/v1/keys", .run_keyed = admin_keys},
    {HTTP_M_GET, "/admin/v1/groups", .run_keyed = admin_groups},
    {HTTP_M_POST, "/admin/v1/groups", .run_keyed = admin_groups},
    {HTTP_M_PUT, "/admin/v1/groups", .run_keyed = admin_groups},
    {HTTP_M_DELETE, "/admin/v1/groups", .run_keyed = admin_groups},
    {HTTP_M_GET, "/admin/v1/policies", .run_keyed = admin_policies},
    {HTTP_M_PUT, "/admin/v1/policies", .run_keyed = admin_policies,
     .body_bytes_max = ADMIN_POLICY_BODY_BYTES_MAX},
    {HTTP_M_DELETE, "/admin/v1/policies", .run_keyed = admin_policies},
    {HTTP_M_GET, "/admin/v1/explain", admin_explain, .action = "admin:GetPolicy"},
    {HTTP_M_GET, "/admin/v1/me", .run_keyed = admin_me},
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
  admin_handle_as(arg, req, nullptr);
}

static void admin_describe(void *arg, int status, const char *code, const char *message,
                           const char *request_id, struct byte_writer *body) {
  put_bytes(body, slice_str(message));
  put_bytes(body, SLICE_LIT("\n"));
}

struct http_handler admin_handler(struct worker *worker) {
  return (struct http_handler){admin_handle, admin_describe, worker};
}
