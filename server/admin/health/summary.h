/* summary.h: the cluster at one glance: a verdict, what may still fail, the most pressing problem
 * and the steps against it (problem.c). Everything here needs a health that has its reports. */
#ifndef KOFN_SERVER_ADMIN_HEALTH_SUMMARY_H
#define KOFN_SERVER_ADMIN_HEALTH_SUMMARY_H

#include "server/admin/health/moves.h"
#include "server/admin/health/space.h"

json_t *admin_summary(const struct worker *w, const struct health *health, const struct moves *m,
                      const struct space *space);
/* Returns the advice for one drive, or NULL unless it is down and the cluster needs it. */
json_t *admin_drive_advice(const struct worker *w, const struct health *health,
                           const struct moves *m, unsigned drive);
/* Returns whether a host is out of reach, or has stopped answering with all its drives. */
bool admin_host_is_down(const struct worker *w, const struct health *health, unsigned host);
/* Says in a few words why a drive is down. */
json_t *admin_drive_reason(const struct worker *w, const struct health *health, unsigned drive);

#endif
