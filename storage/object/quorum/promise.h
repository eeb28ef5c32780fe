/* promise.h: the promise round of RESOLVE (docs/internals/protocol.md 6), with its retries.
 * Internal.
 *
 *   promise_start -> PROMISE(b) to all -> Q grants -> CLASSIFY -> done(0)
 *                      ^ NACK: higher b, jittered backoff, <= OBJECT_RESOLVE_TRIES
 *
 * Embedded in its owner, which sets o, place, key and done, may set seen, and zeroes the rest.
 * place and key outlive it. Each try is a gather of its own, so late replies of an earlier b are
 * never counted.
 */
#ifndef KOFN_STORAGE_OBJECT_QUORUM_PROMISE_H
#define KOFN_STORAGE_OBJECT_QUORUM_PROMISE_H

#include "storage/object/quorum/gather.h"

#define PROMISE_BACKOFF_MS 8 /* doubled with every try; the wait is a random part of it */

enum promise_state { PROMISE_IDLE, PROMISE_BACKOFF, PROMISE_ASKING, PROMISE_WAITING, PROMISE_DONE };

struct promise {
  struct object_layer *o;
  const struct key_place *place;
  struct slice key;
  /* Runs once, later, and may call promise_close. Success means that at least Q drives promised
   * `ver`. `base` then says what they hold (never VERDICT_TOO_FEW) and is valid until
   * promise_close.
   *
   * ERR_CONFLICT means that other gateways kept promising higher. With ERR_UNAVAILABLE,
   * base.dead_count may name rows that fill the replies and are provably not chosen. The other
   * errors are ERR_BUCKET_DELETING, ERR_UPLOAD_OVER and -ENOMEM. */
  void (*done)(struct promise *p, int err);
  bool thorough;       /* hears all drives that answer within OBJECT_SUSPECT_MS, not only Q */
  bool admits;         /* is for a client's write, and needs W drives */
  bool needs_all;      /* needs all N */
  struct latch *latch; /* is taken first; it stays the owner's */
  struct version seen; /* the promise goes above it; raised by every refusal */

  struct version ver;
  struct classification base;
  struct gather *gather;
  /* The rest is private to promise.c. */
  struct env_timer timer;
  unsigned tries;
  enum promise_state state;
  uint64_t granted_ms;
#ifdef KOFN_SIM_MUTANTS
  struct gather *stale; /* of the first try */
#endif
};

/* Starts the round. `rounds` counts the attempts lost so far and lengthens the first backoff; with
 * 0 it asks at once. */
void promise_start(struct promise *p, unsigned rounds);
/* Ends the round without calling `done`. It is safe in any state, also on a zeroed struct. */
void promise_close(struct promise *p);

#endif
