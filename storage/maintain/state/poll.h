/* poll.h: asks every drive for its state.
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

/* Returns within two seconds, and ignores a cancellation. The caller closes the poll. */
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

/* Returns why the queue of a drive that has answered may not tell everything, or NULL. */
const char *polled_drive_unknown(const struct polled_drive *d);
/* Returns true if every drive votes and has all its rows and chunks, and no slot is to move. */
bool state_poll_whole(const struct state_poll *c);

#endif
