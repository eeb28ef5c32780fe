/* round.h: sends the requests of maintenance to drives, and waits for all their replies.
 *
 * A drive that is down or silent is not asked, and counts as having replied ERR_PEER_DOWN. In a
 * cancelled fiber every request fails at once. */
#ifndef KOFN_STORAGE_MAINTAIN_TASK_ROUND_H
#define KOFN_STORAGE_MAINTAIN_TASK_ROUND_H

#include "storage/maintain/task/task.h"

/* One call for each slot or drive. A reply stays valid until its call is used again. */
struct round {
  struct object_layer *o;
  struct peer_call *calls;
  unsigned count;
};

struct round round_of(struct object_layer *o, unsigned count);
void round_free(struct round *rd);
/* Prepares call number i for the next round_ask. */
void round_add(struct round *rd, unsigned i, struct peer *peer, const struct peer_request *req);
_waits_ void round_ask(struct round *rd);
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
