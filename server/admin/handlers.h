/* handlers.h: the functions that the rows of admin.c name, by their files. */
#ifndef KOFN_SERVER_ADMIN_HANDLERS_H
#define KOFN_SERVER_ADMIN_HANDLERS_H

#include "server/admin/health/health.h"
#include "server/admin/request/gate.h"

#define ALL_DRIVES MAP_DRIVES_MAX

admin_handler_fn admin_live, admin_ready, admin_metrics;                           /* monitor.c */
admin_handler_fn admin_status, admin_minio_removed;                                /* status.c */
admin_handler_fn admin_heal;                                                       /* heal.c */
admin_handler_fn admin_where;                                                      /* where.c */
admin_handler_fn admin_scrub, admin_bandwidth, admin_lost_accept, admin_drive_job; /* drives.c */
admin_handler_fn admin_replace;                                                    /* replace.c */
admin_handler_fn admin_cluster;                                                    /* cluster.c */
admin_handler_fn admin_cluster_plan, admin_cluster_apply, admin_drive_destroyed;   /* plan.c */
admin_handler_fn admin_kernel;                                                     /* kernel.c */
admin_handler_fn admin_log, admin_log_change, admin_support;                       /* logs.c */
admin_handler_fn admin_trace, admin_history;                                       /* trace.c */
admin_handler_fn admin_traffic, admin_warnings;                                    /* recent.c */
admin_handler_fn admin_reload;                                                     /* reload.c */
admin_handler_fn admin_encryption_count, admin_encryption_move; /* encryption.c */
admin_handler_fn admin_buckets;                                 /* buckets.c */
admin_handler_fn admin_quota;                                   /* quota.c */
admin_handler_fn admin_config_get, admin_config_put;            /* config.c */
admin_handler_fn admin_config_check, admin_config_follow;       /* config.c */

/* Returns the document of the status. Only POLL_PATIENT counts what the buckets hold. */
_waits_ json_t *admin_status_json(struct worker *w, enum state_poll_kind kind);
/* Returns whether the latest status was healthy. It waits only briefly for a new one. */
_waits_ bool admin_status_is_healthy(struct worker *w);

/* Returns NULL, or in words why the host lacks a quorum. */
json_t *admin_quorum_obstacle(const struct worker *w, bool for_write);
/* Returns true while the host is not ready because clients would miss what its start makes. */
bool admin_is_starting(const struct worker *w);

/* Returns the member `configuration` of the status. `health` needs its reports. */
json_t *admin_configuration(const struct worker *w, const struct health *health);

/* Answers like a GET of admin_quota, but only about the key's own user and buckets. */
admin_keyed_handler_fn admin_quota_own;

/* Finds the drive that ?drive= names, or ALL_DRIVES without that parameter. */
struct admin_reply admin_drive_param(struct worker *w, const struct http_request *req,
                                     unsigned *ret_drive);

#endif
