/* handlers.h: the admin routes about users, keys, groups and policies. */
#ifndef KOFN_SERVER_ADMIN_ACCESS_HANDLERS_H
#define KOFN_SERVER_ADMIN_ACCESS_HANDLERS_H

#include "server/admin/request/gate.h"
#include "server/identity/directory/directory.h"

/* A policy may come with much white space. */
#define ADMIN_POLICY_BODY_BYTES_MAX (4 * POLICY_BYTES_MAX)

admin_keyed_handler_fn admin_users, admin_keys, admin_groups, admin_policies; /* routes.c */
admin_handler_fn admin_explain;                                               /* explain.c */

#endif
