/* handlers.h: the routes that make, change, check, remove and restore a bucket. */
#ifndef KOFN_SERVER_ADMIN_BUCKET_HANDLERS_H
#define KOFN_SERVER_ADMIN_BUCKET_HANDLERS_H

#include "server/admin/request/gate.h"

admin_handler_fn admin_bucket_make, admin_bucket_set, admin_bucket_remove; /* make.c */
admin_handler_fn admin_bucket_settings;                                    /* settings.c */
admin_keyed_handler_fn admin_bucket_access;                                /* access.c */
admin_keyed_handler_fn admin_bucket_space;                                 /* space.c */
admin_keyed_handler_fn admin_bucket_restore;                               /* restore.c */

/* Returns the reply for an error that the route has no message of its own for. */
static inline struct admin_reply admin_bucket_failure(int err) {
  if (err != ERR_NO_SUCH_BUCKET) return admin_error(503, err);
  return admin_message(404, "no such bucket; `kofn bucket list` names them");
}

#endif
