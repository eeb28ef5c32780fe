/* round.h: sends requests to some drives, and waits for all their replies.
 *
 * Tasks wait and sleep only in rounds, so that a runner that stops can wake them all. */
#ifndef KOFN_STORAGE_MAINTAIN_TASK_ROUND_H
#define KOFN_STORAGE_MAINTAIN_TASK_ROUND_H

#include "storage/maintain/task/task.h"

struct round_call {
  struct peer_call call;
  struct round *round;
  bool pending;
};

struct round {
  struct runner *runner;
  struct list link; /* in the runner, while it waits */
  struct round_call *calls;
  unsigned count, pending;
  struct env_timer timer;
  void (*done)(void *arg);
  void *arg;
};

_must_check_ int round_open(struct round *rd, struct runner *r, unsigned count, void *arg);
/* Frees the calls and their replies. It is safe on a zeroed struct. */
void round_close(struct round *rd);
/* Sends call number i, in place of an earlier one. A silent drive is not asked. */
void round_ask(struct round *rd, unsigned i, struct peer *peer, const struct peer_request *req);
/* Sends `req` for a key to some of its slots, as the calls of the same numbers. */
void round_ask_slots(struct round *rd, const struct key_place *place, struct slice key,
                     uint32_t slots, struct peer_request req);
/* Calls `done` later, when all that was asked is answered. */
void round_wait(struct round *rd, void (*done)(void *arg));
/* Calls `done` after a pause, which the runner's stop cuts short. */
void round_sleep(struct round *rd, uint64_t ms, void (*done)(void *arg));
void round_cancel(struct round *rd);
static inline const struct peer_reply *round_reply(const struct round *rd, unsigned i) {
  return &rd->calls[i].call.reply;
}

#endif
