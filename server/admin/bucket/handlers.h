/* handlers.h: the routes that make, remove and restore a bucket. */
#ifndef KOFN_SERVER_ADMIN_BUCKET_HANDLERS_H
#define KOFN_SERVER_ADMIN_BUCKET_HANDLERS_H

#include "server/admin/request/gate.h"

admin_route_fn admin_bucket_make, admin_bucket_remove; /* make.c */
admin_route_fn admin_bucket_restore;                   /* restore.c */

#endif
