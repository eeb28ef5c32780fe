/* handlers.h: the routes of replication (docs/reference/admin.md). */
#ifndef KOFN_SERVER_ADMIN_REPLICATE_HANDLERS_H
#define KOFN_SERVER_ADMIN_REPLICATE_HANDLERS_H

#include "server/admin/request/gate.h"

admin_handler_fn admin_replication_status, admin_replication_failed;
admin_handler_fn admin_replication_add, admin_replication_remove, admin_replication_resync;
admin_handler_fn admin_replication_verify, admin_replication_job;

/* Returns the part of /admin/v1/status, which is null without remotes. */
json_t *admin_replication_summary(const struct worker *w);

#endif
