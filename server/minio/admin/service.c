/* service.c: `mc admin service restart`.
 *
 * Init scripts restart MinIO to apply their settings. Every change that this API accepts is in
 * effect once it is answered, so the request succeeds and no host restarts. */
#include "config/base/log.h"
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
