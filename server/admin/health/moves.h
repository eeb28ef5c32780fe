/* moves.h: how far a rebalance is, and what it waits for. Slots move in batches, which the layout
 * calls waves. */
#ifndef KOFN_SERVER_ADMIN_HEALTH_MOVES_H
#define KOFN_SERVER_ADMIN_HEALTH_MOVES_H

#include "server/admin/health/health.h"

struct moves {
  const struct state_poll *c;
  const struct cluster_map *map;
  const struct placement *p;
  bool used[MAP_DRIVES_MAX];
  unsigned running;
  bool frozen;     /* too few drives of the layout's own record serve for it to change */
  bool abandons;   /* a slot is to move without its drive, which may yet return */
  uint64_t chunks; /* that the running batch has yet to bring */
  struct moving_drive {
    unsigned slots, target; /* outside the system pool */
    unsigned kept;          /* its slots in all targets */
    unsigned gets;          /* in the running batch */
    unsigned will_get;
    unsigned stuck; /* it is absent, and too few others serve to take these slots from it */
    uint64_t aside;
  } drives[MAP_DRIVES_MAX];
};

void admin_moves_count(struct moves *m, const struct state_poll *c);
json_t *admin_moves_json(const struct worker *w, const struct moves *m);
/* Does both. */
json_t *admin_moves_status(const struct worker *w, const struct state_poll *c);

#endif
