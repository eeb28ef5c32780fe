/* poll.h: asks every drive for its state, and says from the answers how safe the objects are.
 *
 * An acknowledged write stands in `undecided` on W drives until one transaction flags it and queues
 * the slots that it missed. The answers of R drives therefore account for every such write. */
#ifndef KOFN_STORAGE_MAINTAIN_STATE_POLL_H
#define KOFN_STORAGE_MAINTAIN_STATE_POLL_H

#include "storage/object/layer.h"

struct census_drive {
  bool heard;
  bool undecided; /* a row that it had accepted when the census began is still undecided */
  struct peer_state state;

  /* The rest is private to census.c. */
  struct census *census;
  struct peer_call call;
  uint64_t first_wall_ms;
  bool pending;
};

typedef void (*census_cb)(void *arg, struct census *c);

struct census {
  struct object_layer *o;
  /* These are of the moment when it began. */
  const struct cluster_map *map;
  const struct placement *placement;
  /* These are private to census.c. */
  census_cb cb;
  void *arg;
  struct env_timer timer;
  uint64_t deadline_ms;
  unsigned pending;
  bool patient, closed;

  struct census_drive drives[];
};

enum census_kind {
  CENSUS_QUICK,
  CENSUS_PATIENT, /* asks again until the writes that were under way are decided */
  CENSUS_PROBING, /* asks suspect drives too, which stay suspect until they answer something */
};

/* cb runs once, later, within two seconds, and its receiver calls census_close. Below LEVEL_REPAIR
 * a census hears only the drives of this host. */
_must_check_ int census_start(struct object_layer *o, enum census_kind kind, census_cb cb,
                              void *arg);
void census_close(struct census *c);

static inline bool census_votes(const struct census *c, unsigned drive) {
  return drive < c->map->drive_count && c->drives[drive].heard &&
         c->drives[drive].state.standing == STANDING_VOTES;
}

/* Returns true if the drive has no vote, but still has the rows from before its loss. */
static inline bool census_restored(const struct census *c, unsigned drive) {
  const struct census_drive *d = &c->drives[drive];
  return d->heard && d->state.standing == STANDING_LOST && d->state.rows;
}

/* Returns true if a person has given up what the drive had (docs/repair.md). */
static inline bool census_written_off(const struct census *c, unsigned drive) {
  const struct census_drive *d = &c->drives[drive];
  if (census_votes(c, drive) || census_restored(c, drive)) return false;
  if (!d->heard && MUTANT(AWAY_IS_LOST)) return true;
  return (d->heard && (d->state.standing == STANDING_WRITTEN_OFF || MUTANT(LOSS_UNASKED))) ||
         c->placement->drives[drive].status == PLACED_DESTROYED;
}

struct pool_health {
  /* The least protected object can be read after the loss of so many more drives. With `unknown`
   * this is a lower bound. */
  int reads_survive;
  int layout_spare;    /* what an object has to spare that lacks no chunk on the drives in sight */
  const char *unknown; /* why the queues may not tell everything, or NULL */
  /* These count the objects and parts that lack a chunk, by the chunks that they have to spare. */
  uint64_t with_spare[MAP_SLOTS_MAX], unreadable;
  uint64_t queued; /* rows and chunks that drives lack */
  uint64_t aside;  /* those that their drive has tried in vain */
};

/* `up` says for each drive whether requests reach it. */
void census_pool(const struct census *c, unsigned pool, const bool up[MAP_DRIVES_MAX],
                 struct pool_health *ret);
/* Returns true if every drive votes and has all its rows and chunks, and no slot is to move. */
bool census_whole(const struct census *c);

#endif
