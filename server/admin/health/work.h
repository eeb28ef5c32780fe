/* work.h: whether the background work of the cluster advances, and how long it will take.
 * Everything here needs a health that has its reports. */
#ifndef KOFN_SERVER_ADMIN_HEALTH_WORK_H
#define KOFN_SERVER_ADMIN_HEALTH_WORK_H

#include "server/admin/health/space.h"

/* Returns the status's list `stalled`. */
json_t *admin_stalls(const struct worker *w, const struct health *health);
/* Returns a host whose repairs are paused, or NULL. It may have missed the command to resume. */
const char *admin_paused_host(const struct health *health);
json_t *admin_paused_hosts(const struct health *health);
/* Returns why some of the heal cannot go on, or NULL. */
json_t *admin_heal_obstacle(const struct worker *w, const struct health *health);
/* Returns the time until the last host has healed what it can, or 0 if that is not known. */
uint64_t admin_heal_seconds(const struct health *health);
/* Returns the time in which all hosts together rebuild so much, or 0 if that is not known. */
uint64_t admin_rebuild_seconds(const struct health *health, struct heal_amount amount);
/* Returns the time until a drive's scrub ends, or 0 if none runs or that is not known. */
uint64_t admin_scrub_seconds(const struct health *health, const struct space *space,
                             unsigned drive);

#endif
