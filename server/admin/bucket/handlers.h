/* handlers.h: the routes that make, change, check, remove and restore a bucket. */
#ifndef KOFN_SERVER_ADMIN_BUCKET_HANDLERS_H
#define KOFN_SERVER_ADMIN_BUCKET_HANDLERS_H

#include "server/admin/request/gate.h"

#define DIALECT_LEVEL_WORDS                                                                       \
  "a bucket can have a dialect once every host has been seen to run this release; `kofn status` " \
  "shows the versions"

admin_route_fn admin_bucket_make, admin_bucket_remove; /* make.c */
admin_route_fn admin_bucket_set;                       /* dialect.c */
admin_keyed_fn admin_bucket_access;                    /* access.c */
admin_keyed_fn admin_bucket_restore;                   /* restore.c */

#endif
