/* moves.h: how far a rebalance is, and what it waits for. Slots move in tranches, whose number
 * the answer gives as "wave". */
#ifndef KOFN_SERVER_ADMIN_HEALTH_MOVES_H
#define KOFN_SERVER_ADMIN_HEALTH_MOVES_H

#include "server/admin/health/space.h"

struct moves {
  const struct state_poll *c;
  const struct cluster_map *map;
  const struct placement *p;
  bool used[MAP_DRIVES_MAX];
  unsigned running;
  unsigned running_in[MAP_POOLS_MAX], waiting_in[MAP_POOLS_MAX]; /* slots, by pool */
  unsigned arriving; /* the running slots that do not have their rows yet */
  bool frozen;       /* too few drives of the layout's own record serve for it to change */
  bool abandons;     /* a slot is to move without its drive, which may yet return */
  uint64_t chunks;   /* that the running tranche has yet to bring */
  struct usage queued[MAP_POOLS_MAX], sized[MAP_POOLS_MAX]; /* those, and those of known size */
  struct moving_drive {
    unsigned slots, target; /* outside the system pool */
    unsigned kept;          /* its slots in all targets */
    unsigned gets;          /* in the running tranche */
    unsigned will_get;
    unsigned stuck; /* it is absent, and too few others serve to take these slots from it */
    uint64_t aside;
  } drives[MAP_DRIVES_MAX];
};

void admin_moves_count(struct moves *m, const struct state_poll *c);
json_t *admin_moves_json(const struct worker *w, const struct moves *m);
/* Returns the part of the running tranche's bytes, from 0 to 1, that has yet to arrive. */
double admin_moves_undone(const struct moves *m, const struct space *space);
/* Adds the estimates bytes_left and seconds_left, which are null if they are not known. */
void admin_moves_estimate(const struct moves *m, const struct health *health,
                          const struct space *space, json_t *out);

#endif
