/* poll.h: asks every drive for its state, and says from the answers how safe the objects are.
 *
 * An acknowledged write stands in `undecided` on W drives until one transaction flags it and queues
 * the slots that it missed. The answers of R drives therefore account for every such write. */
#ifndef KOFN_STORAGE_MAINTAIN_STATE_POLL_H
#define KOFN_STORAGE_MAINTAIN_STATE_POLL_H

#include "storage/fiber/fiber.h"
#include "storage/object/layer.h"

static inline struct slice reply_body(const struct peer_call *call) {
  return call->reply.body ? slice_of(call->reply.body, call->reply.body_len) : SLICE_LIT("");
}

struct polled_drive {
  bool heard;
  bool undecided; /* a row that it had accepted when the poll began is still undecided */
  struct peer_state state;

  /* The rest is private to poll.c. */
  struct state_poll *poll;
  struct peer_call call;
  uint64_t first_wall_ms;
  bool pending;
};

struct state_poll {
  struct object_layer *o;
  /* These are of the moment when it began. */
  const struct cluster_map *map;
  const struct placement *placement;
  /* These are private to poll.c. */
  struct fiber_cond answered;
  unsigned pending;
  bool over, closed, wants_sizes;

  struct polled_drive drives[];
};

enum state_poll_kind {
  POLL_QUICK,
  POLL_PATIENT, /* asks again until the writes that were under way are decided; gets sizes */
  POLL_PROBING, /* asks suspect drives too, which stay suspect until they answer something */
};

/* Returns within two seconds, and ignores a cancellation. The caller closes the poll. Below
 * LEVEL_REPAIR it hears only the drives of this host. */
_waits_ struct state_poll *state_poll_take(struct object_layer *o, enum state_poll_kind kind);
void state_poll_close(struct state_poll *c);
static inline void state_poll_closep(struct state_poll **c) {
  state_poll_close(*c);
}

static inline bool state_poll_votes(const struct state_poll *c, unsigned drive) {
  return drive < c->map->drive_count && c->drives[drive].heard &&
         c->drives[drive].state.vote_state == VOTE_STATE_VOTING;
}

/* Returns true if the drive has no vote, but still has the rows from before its loss. */
static inline bool state_poll_restored(const struct state_poll *c, unsigned drive) {
  const struct polled_drive *d = &c->drives[drive];
  return d->heard && d->state.vote_state == VOTE_STATE_LOST && d->state.rows;
}

/* Returns true if a person has given up what the drive had (docs/internals/repair.md). */
static inline bool state_poll_written_off(const struct state_poll *c, unsigned drive) {
  const struct polled_drive *d = &c->drives[drive];
  if (state_poll_votes(c, drive) || state_poll_restored(c, drive)) return false;
  if (!d->heard && MUTANT(AWAY_IS_LOST)) return true;
  return (d->heard && (d->state.vote_state == VOTE_STATE_WRITTEN_OFF || MUTANT(LOSS_UNASKED))) ||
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
  /* Of those in `with_spare`: the parts, the ones of known size, and the sum of these sizes. */
  uint64_t parts, sized, sized_bytes;
  /* An object counts twice if its drives disagree on the slots that it misses. This part of
   * `sized_bytes` has no such duplicates. */
  uint64_t distinct_bytes;
  uint64_t queued; /* rows and chunks that drives lack */
  uint64_t aside;  /* those that their drive has tried in vain */
};

/* `up` says for each drive whether requests reach it. */
void state_poll_pool(const struct state_poll *c, unsigned pool, const bool up[MAP_DRIVES_MAX],
                     struct pool_health *ret);
/* Returns true if every drive votes and has all its rows and chunks, and no slot is to move. */
bool state_poll_whole(const struct state_poll *c);

#endif
