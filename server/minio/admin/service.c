/* service.c: `mc admin service restart`, and the answer to `mc admin trace`.
 *
 * Init scripts restart MinIO to apply their settings. Every change that this API accepts is in
 * effect once it is answered, so the request succeeds and no host restarts. */
#include "config/base/log.h"
#include "config/util/format.h"
#include "server/minio/admin/handlers.h"

bool madmin_service(struct madmin_call *call) {
  const char *action = madmin_param(call, "action");
  const bool dry_run = strcmp(madmin_param(call, "dry-run"), "true") == 0;
  if (strcmp(action, "restart") != 0)
    return madmin_refuse(
        call, MADMIN_NOT_IMPLEMENTED,
        "kofn does not offer `mc admin service %.32s`; use the host's service manager", action);
  if (!dry_run)
    log_info("admin", "`mc admin service restart` restarts no host: all changes are in effect");
  const struct cluster_map *map = call->worker->objects.map;
  return madmin_answer(call, json_pack("{s:s, s:b, s:[{s:s}]}", "action", action, "dryRun", dry_run,
                                       "results", "host", map->hosts[map->self].id));
}

/* mc discards the message of a refused trace. It therefore gets the advice as the only record, and
 * fails at the end of the stream. Releases with madmin-go 0.x would reconnect without a pause. */
_waits_ bool madmin_trace(struct madmin_call *call) {
  static const char advice[] = "kofn does not offer trace of MinIO's admin API; use `kofn trace`";
  const struct slice agent = http_header_find(call->op->req, "user-agent");
  if (!policy_like(SLICE_LIT("*madmin-go/* mc*"), agent) ||
      policy_like(SLICE_LIT("*madmin-go/0.*"), agent))
    return madmin_refuse(call, MADMIN_NOT_IMPLEMENTED, "%s", advice);
  const struct words now = time_iso(env_wall_ms(call->worker->objects.env));
  return madmin_answer(call, json_pack("{s:i, s:s, s:s, s:s}", "type", 1, "nodename", "kofn",
                                       "funcname", advice, "time", now.text));
}
