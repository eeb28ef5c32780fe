/* admin.c: the routes of the admin port, and who may use each. */
#include "server/admin/admin.h"

#include "config/topology.h"
#include "server/admin/bucket/handlers.h"
#include "server/admin/handlers.h"

/* A row without a permission is closed: it is ADMIN_MANAGE. */
const struct admin_route admin_routes[] = {
    {HTTP_M_GET, "/health/live", admin_live, ADMIN_MONITOR},
    {HTTP_M_GET, "/health/ready", admin_ready, ADMIN_MONITOR},
    {HTTP_M_GET, "/metrics", admin_metrics, ADMIN_MONITOR},
    {HTTP_M_GET, "/admin/v1/status", admin_status, ADMIN_INSPECT},
    {HTTP_M_GET, "/admin/v1/heal", admin_heal, ADMIN_INSPECT},
    {HTTP_M_GET, "/admin/v1/where", admin_where, ADMIN_INSPECT},
    {HTTP_M_POST, "/admin/v1/scrub", admin_scrub},
    {HTTP_M_PUT, "/admin/v1/repair-bandwidth", admin_bandwidth},
    {HTTP_M_GET, "/admin/v1/drive", admin_drive_job, ADMIN_INSPECT},
    {HTTP_M_POST, "/admin/v1/drive", admin_drive_job},
    {HTTP_M_GET, "/admin/v1/replace", admin_replace, ADMIN_INSPECT},
    {HTTP_M_POST, "/admin/v1/replace", admin_replace},
    {HTTP_M_GET, "/admin/v1/cluster", admin_cluster, ADMIN_INSPECT},
    {HTTP_M_POST, "/admin/v1/cluster/plan", admin_cluster_plan,
     .body_bytes_max = TOPOLOGY_BYTES_MAX},
    {HTTP_M_POST, "/admin/v1/cluster/apply", admin_cluster_apply,
     .body_bytes_max = TOPOLOGY_BYTES_MAX},
    {HTTP_M_GET, "/admin/v1/destroyed", admin_drive_destroyed},
    {HTTP_M_POST, "/admin/v1/destroyed", admin_drive_destroyed},
    {HTTP_M_GET, "/admin/v1/lost/accept", admin_lost_accept, ADMIN_INSPECT},
    {HTTP_M_POST, "/admin/v1/lost/accept", admin_lost_accept},
    {HTTP_M_GET, "/admin/v1/lost", admin_lost, ADMIN_INSPECT},
    {HTTP_M_POST, "/admin/v1/lost", admin_lost},
    {HTTP_M_DELETE, "/admin/v1/lost", admin_lost},
    {HTTP_M_PUT, "/admin/v1/xor-kernel", admin_kernel, ADMIN_INSPECT},
    {HTTP_M_GET, "/admin/v1/log", admin_log, ADMIN_INSPECT},
    {HTTP_M_PUT, "/admin/v1/log", admin_log_change},
    {HTTP_M_GET, "/admin/v1/support", admin_support},
    {HTTP_M_GET, "/admin/v1/buckets", admin_buckets, ADMIN_INSPECT},
    {HTTP_M_POST, "/admin/v1/buckets", admin_bucket_make, .audits_itself = true},
    {HTTP_M_DELETE, "/admin/v1/buckets", admin_bucket_remove},
    {HTTP_M_POST, "/admin/v1/buckets/move", admin_buckets},
    {HTTP_M_GET, "/admin/v1/quota", admin_quota, ADMIN_INSPECT},
    {HTTP_M_PUT, "/admin/v1/quota", admin_quota},
    {HTTP_M_DELETE, "/admin/v1/quota", admin_quota},
    {HTTP_M_GET, "/admin/v1/users", admin_users},
    {HTTP_M_POST, "/admin/v1/users", admin_user_change, .audits_itself = true},
    {HTTP_M_PUT, "/admin/v1/users", admin_user_change, .audits_itself = true},
    {HTTP_M_DELETE, "/admin/v1/users", admin_user_change, .audits_itself = true},
    {HTTP_M_GET, "/admin/v1/keys", admin_keys},
    {HTTP_M_POST, "/admin/v1/keys", admin_key_change, .audits_itself = true},
    {HTTP_M_PUT, "/admin/v1/keys", admin_key_change, .audits_itself = true},
    {HTTP_M_DELETE, "/admin/v1/keys", admin_key_change, .audits_itself = true},
    {0},
};

void admin_handle_as(struct worker *w, struct http_request *req, const struct s3_identity *key) {
  bool path_known = false;
  for (const struct admin_route *route = admin_routes; route->path; route++) {
    if (!slice_eq(req->path, slice_str(route->path))) continue;
    path_known = true;
    bool head = req->method == HTTP_M_HEAD && route->method == HTTP_M_GET;
    if (req->method != route->method && !head) continue;
    if (key)
      admin_gate_as(w, req, key, route);
    else
      admin_gate(w, req, route);
    return;
  }
  admin_answer_words(req, path_known ? 405 : 404,
                     path_known ? "the method is not allowed here" : "no such page");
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
