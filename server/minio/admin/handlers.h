/* handlers.h: the functions that the rows of routes.c name, by their files. */
#ifndef KOFN_SERVER_MINIO_ADMIN_HANDLERS_H
#define KOFN_SERVER_MINIO_ADMIN_HANDLERS_H

#include "server/minio/admin/ask.h"

#define MADMIN_NEVER "1970-01-01T00:00:00Z" /* the expiration of a key without an end */

/* info.c */
madmin_handler madmin_info, madmin_data_usage;
/* service.c */
madmin_handler madmin_service, madmin_trace;
/* quota.c */
madmin_handler madmin_quota_get, madmin_quota_set;
/* users.c */
madmin_handler madmin_user_add, madmin_user_list, madmin_user_info, madmin_user_status,
    madmin_user_remove;
/* groups.c */
madmin_handler madmin_group_members, madmin_group_list, madmin_group_info, madmin_group_status;
/* policies.c */
madmin_handler madmin_policy_add, madmin_policy_list, madmin_policy_info, madmin_policy_remove;
/* attach.c */
madmin_handler madmin_policy_attach, madmin_policy_detach, madmin_policy_set,
    madmin_policy_entities;
/* keys.c */
madmin_handler madmin_key_add, madmin_key_update, madmin_key_remove, madmin_key_list,
    madmin_key_list_bulk, madmin_key_info;

/* These stand in users.c. */

/* Enables or disables a user or group, as the parameter "status" says, and answers. */
_waits_ bool madmin_status_set(struct madmin_call *call, enum directory_kind kind,
                               const char *name);
const char *madmin_status_of(const json_t *entry);
/* MinIO knows root by its access key, and takes the caller for "" and for the caller's key. These
 * translate a user's name from MinIO's to ours, and back. */
const char *madmin_user_named(const struct madmin_call *call, const char *name);
const char *madmin_user_shown(const struct madmin_call *call, const char *name);
/* Returns whether a key, which may be NULL, is what MinIO calls a service account: a stored one
 * that is not named like its user. */
bool madmin_is_service_account(const json_t *key);

#endif
