/* oneway.h: sends COMMIT, HEALED, DISCARD, DROP and hints, whose replies the sender need not await.
 *
 * A message owns its memory, so the operation that sent it may end first. */
#ifndef KOFN_STORAGE_OBJECT_QUORUM_ONEWAY_H
#define KOFN_STORAGE_OBJECT_QUORUM_ONEWAY_H

#include "storage/object/layer.h"

/* Sends `what` to those of the slots `to` whose drive is up, each with its place and a copy of the
 * key. Returns how many were sent. `done` (may be NULL) runs once all have answered, whatever they
 * said; never when 0 is returned. */
unsigned oneway_send(struct object_layer *o, const struct key_place *place, struct slice key,
                     const struct peer_request *what, uint32_t to, void (*done)(void *arg),
                     void *arg);

#endif
