/* handlers.h: the routes that export, plan and apply a catalog, and that record imports. */
#ifndef KOFN_SERVER_ADMIN_CATALOG_HANDLERS_H
#define KOFN_SERVER_ADMIN_CATALOG_HANDLERS_H

#include "server/admin/request/gate.h"

admin_handler_fn admin_catalog_export, admin_catalog_plan, admin_catalog_apply, admin_catalog_job;
admin_handler_fn admin_imports;

#endif
