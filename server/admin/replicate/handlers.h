/* handlers.h: the routes of replication (docs/reference/admin.md). */
#ifndef KOFN_SERVER_ADMIN_REPLICATE_HANDLERS_H
#define KOFN_SERVER_ADMIN_REPLICATE_HANDLERS_H

#include "server/admin/request/gate.h"

admin_handler_fn admin_replication_status, admin_replication_failed;
admin_handler_fn admin_replication_add, admin_replication_remove, admin_replication_resync;
admin_handler_fn admin_replication_verify, admin_replication_job;
admin_handler_fn admin_backup_add, admin_backup_remove, admin_backup_resume;
admin_handler_fn admin_restore_record_get, admin_restore_record_set, admin_restore_whole;

/* Adds "replication" and "webhooks" to the document of /admin/v1/status, and lets their problems
 * decide a verdict that would otherwise be healthy. `refresh` reads the rules of all buckets
 * again, which costs too much for each scrape of the metrics. */
_waits_ void admin_status_add_deliveries(struct worker *w, bool refresh, json_t *status);

#endif
