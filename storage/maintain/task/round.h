/* round.h: sends the requests of maintenance to drives, and waits for all their replies.
 *
 * A drive that is down or silent is not asked, and counts as having replied ERR_PEER_DOWN. A local
 * drive is asked unless it hangs, because the work itself may be what makes it slow. In a cancelled
 * fiber every request fails at once. Unlike await_peers, a round copies no call and resumes its
 * fiber once, because a scrub has three rounds for each row. */
#ifndef KOFN_STORAGE_MAINTAIN_TASK_ROUND_H
#define KOFN_STORAGE_MAINTAIN_TASK_ROUND_H

#include "storage/maintain/task/task.h"

struct round_call {
  struct peer_call call;
  struct round *round; /* NULL unless the reply is outstanding */
};

/* One call for each slot or drive. A reply stays valid until its call is used again. */
struct round {
  struct object_layer *o;
  struct round_call *calls;
  unsigned count, pending;
  struct fiber_wait wait;
};

struct round round_of(struct object_layer *o, unsigned count);
void round_free(struct round *rd);
/* Sends call number i. The fiber must not wait for anything else before round_wait. */
void round_send(struct round *rd, unsigned i, struct peer *peer, const struct peer_request *req);
_waits_ void round_wait(struct round *rd);
/* Sends `req` for an entry to some of its slots, as the calls of the same numbers. */
_waits_ void round_ask_slots(struct round *rd, const struct key_place *place,
                             const struct peer_work *e, uint32_t slots, struct peer_request req);

/* Asks one drive, and returns its reply without a body. */
_waits_ struct peer_reply drive_ask(struct object_layer *o, struct peer *peer,
                                    const struct peer_request *req);
/* Sends MAINTAIN to a local drive. `epoch` names the tranche, or is 0. */
_waits_ struct peer_reply local_maintain(const struct local_drive *local, uint64_t epoch,
                                         struct maintain_request maintain);

#endif
