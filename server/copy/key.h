/* key.h: how the walk starts the job of a key whose versions it has listed. */
#ifndef KOFN_SERVER_COPY_KEY_H
#define KOFN_SERVER_COPY_KEY_H

#include "server/copy/state.h"

/* What the walk has found of a key on one side. */
struct listed {
  struct list versions; /* It is empty if they are more than a history's window. */
  uint64_t count, bytes;
};

/* Takes over the versions, unless it fails. Besides the errors of copy_cb, `cb` may get
 * ERR_PEER_DOWN: a store has stopped answering. */
_must_check_ int key_start(struct copy *copy, struct slice key, struct listed listed[2], copy_cb cb,
                           void *arg);

#endif
