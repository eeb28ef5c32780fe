/* gather.h: READ or PROMISE of one key at its slots, until the caller has enough.
 *
 * One gather is one round: its replies can never mix with those of another
 * (docs/internals/protocol.md 4). The caller looks at `replies` in `step`, asks more slots, or
 * closes. Late replies are absorbed here.
 *
 *   start -> step (after each reply, failure, hedge) -> gather_ask_more | gather_close
 */
#ifndef KOFN_STORAGE_OBJECT_QUORUM_GATHER_H
#define KOFN_STORAGE_OBJECT_QUORUM_GATHER_H

#include "storage/object/quorum/classify.h"
#include "storage/object/quorum/latch.h"

#define GATHER_HEDGE_MS 20 /* a READ silent for this long: ask the spares too */

struct gather;
struct gather_call;
typedef void (*gather_step)(void *arg, struct gather *g);

struct gather_args {
  const struct key_place *place; /* copied */
  struct slice key;              /* copied */
  enum peer_verb verb;           /* PEER_READ or PEER_PROMISE */
  struct version ver;            /* PROMISE, or READ with `beneath` */
  uint32_t ask;                  /* slots asked at once; not 0 */
  uint32_t spare;                /* asked by itself: one after each failure, all after hedge_ms */
  uint32_t hedge_ms;             /* 0: no hedge */
  uint32_t want_inline;          /* slots that are asked for their inline chunk */
  bool by_op;            /* READ: only of the version op_id; a zero one: the "null" version */
  bool by_name, beneath; /* with by_op, as in struct read_request */
  struct id128 op_id;
  struct latch *latch;  /* a shared one that the READs try; it lives until gather_stop */
  bool newest_only;     /* The caller needs no verdict, so the replies may be short. */
  struct id128 data_id; /* READ: unless it is zero, the replies tell `has_chunk` */
  gather_step step;
  void *arg;
};

/* The caller may only read this struct. Its masks are of slots, and asked = pending | replied |
 * nacked | failed. A slot that has replied is pending again while it is probed for a mark. */
struct gather {
  struct object_layer *o;
  struct key_place place;
  struct slice key;
  uint32_t asked, pending, replied;
  uint32_t nacked; /* ERR_PROMISED, ERR_FLOOR, ERR_CLOCK: nack_ver is the highest they name */
  uint32_t failed; /* everything else: err[] */
  uint32_t spare;  /* not asked yet */
  struct version nack_ver;
  int err[MAP_SLOTS_MAX]; /* 0, or why the slot is no replier */
  struct key_replies *replies;
  /* The rest is private to gather.c. */
  struct gather_args args;
  struct env_timer hedge;
  unsigned holds;
  uint64_t began_ms;
  bool stopped, closed;
  struct gather_call *calls; /* by slot */
  uint8_t key_bytes[];
};

/* Starts a round. `step` runs later, at least once, until gather_close. After -ENOMEM nothing has
 * started. */
_must_check_ int gather_start(struct object_layer *o, const struct gather_args *args,
                              struct gather **ret_gather);
/* Asks those slots of `slots` that were not asked yet; the rest is ignored. */
void gather_ask_more(struct gather *g, uint32_t slots);
/* Nothing is pending and no spare is left: no reply will come any more. */
static inline bool gather_done(const struct gather *g) {
  return g->pending == 0 && g->spare == 0;
}
/* Returns the slots whose replies are worth waiting for. */
static inline uint32_t gather_expects(const struct gather *g) {
  return (g->pending | g->spare) & key_place_awake(&g->place);
}
/* Returns whether a READ by name must be repeated by the op_id of the row that it has found. Any
 * drive without that row may have its mark, and need not know the mark's name. */
bool gather_needs_op_id(const struct gather *g, const struct classification *c);
/* Returns whether the undetermined row answers the read once it has been rolled forward. A mark
 * does not, and a read of one named version has no stream of writes to escape. */
bool gather_forward_answers(const struct gather *g, const struct classification *c);
/* Returns whether the undetermined row cannot be decoded, nor the key resolved, without the drives
 * that have yet to reply. */
bool gather_awaits_chunks(const struct gather *g, const struct classification *c);
/* Stops asking and calling `step`. The replies stay until the close. */
void gather_stop(struct gather *g);
/* Frees the replies and cancels pending calls, though a PROMISE may still take effect. It may be
 * called inside `step`, and with NULL. */
void gather_close(struct gather *g);

/* Picks the `count` slots of `among` that should answer first: those that are up, then slow,
 * suspect and down ones, each in slot order. */
uint32_t gather_pick(const struct key_place *place, unsigned count, uint32_t among);

#endif
