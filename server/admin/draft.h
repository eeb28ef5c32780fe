/* draft.h: a layout that is being planned, and the forecast of what it would bring. */
#ifndef KOFN_SERVER_ADMIN_DRAFT_H
#define KOFN_SERVER_ADMIN_DRAFT_H

#include "server/admin/health/health.h"
#include "server/admin/health/usage.h"

#define FILL_MAX 0.95 /* The slots of a pool differ a little. */

/* A layout that may follow the poll' own. */
struct draft {
  const struct state_poll *poll;
  const struct config *own; /* of this host */
  uint64_t bandwidth;
  const struct cluster_map *map;
  struct placement *next;
  const struct weight *weight;
  struct drive_facts *facts; /* of all drives; the forecast sets `absent` */
  /* The poll does not know the drives that are being added. */
  bool surveyed[MAP_DRIVES_MAX], on_system_disk[MAP_DRIVES_MAX];
  uint64_t free_bytes[MAP_DRIVES_MAX];
};

/* Says what a draft moves, survives and needs. It has "refusal" if the data would not fit. This
 * reads nothing but the draft, and may run on any thread. */
json_t *draft_forecast(const struct draft *d);

#endif
