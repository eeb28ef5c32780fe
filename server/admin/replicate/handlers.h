/* handlers.h: the routes of replication (docs/reference/admin.md). */
#ifndef KOFN_SERVER_ADMIN_REPLICATE_HANDLERS_H
#define KOFN_SERVER_ADMIN_REPLICATE_HANDLERS_H

#include "server/admin/request/gate.h"

admin_route_fn admin_replication_status;                        /* status.c */
admin_route_fn admin_replication_add, admin_replication_remove; /* rules.c */
admin_route_fn admin_replication_resync;                        /* rules.c */
admin_route_fn admin_replication_verify, admin_replication_job; /* verify.c */

/* Returns the part of /admin/v1/status, which is null without remotes. */
json_t *admin_replication_summary(const struct worker *w);

/* ---- for the files of this folder ---- */

void replication_refuse(struct http_request *req, int status, json_t *words);
/* Answers a request whose bucket could not be looked up. */
void replication_refuse_bucket(struct http_request *req, int err, const char *bucket);
/* Reads the parameters `bucket` and, unless `ret_to` is NULL, `to`. Or it answers with a refusal
 * and returns false. */
bool replication_params(struct http_request *req, char bucket[CONFIG_NAME_BYTES_MAX + 1],
                        struct s3_replication_target *ret_to);
/* Reads a parameter that is true or false, and leaves *ret alone if it is absent. */
_must_check_ int replication_flag(const struct http_request *req, const char *name, bool *ret);
/* Makes a JSON string of a key, in which bytes that are not UTF-8 are escaped. */
json_t *replication_key(struct slice key);
/* Returns the enabled rules for a target as an array. `all` may be NULL. */
json_t *replication_rules(const struct s3_replication *all, const char *target);

#endif
