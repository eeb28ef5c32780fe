/* call.h: a request of the feed to one drive, which its sender may leave behind (internal).
 *
 * A local drive that hangs does not even answer a cancellation, so the call owns its bytes. */
#ifndef KOFN_STORAGE_OBJECT_FEED_CALL_H
#define KOFN_STORAGE_OBJECT_FEED_CALL_H

#include "storage/object/layer.h"

struct feed_call {
  struct peer_call call;
  struct object_layer *o;
  void (*done)(void *arg);
  void *arg;
  bool pending;
  uint8_t bytes[];
};

/* Sends a FEED_LIST or FEED_ACK, and sets its epoch and deadline. `done` runs once, later,
 * unless the call is closed before. */
struct feed_call *feed_call_start(struct object_layer *o, unsigned drive,
                                  const struct peer_request *req, void (*done)(void *arg),
                                  void *arg);
void feed_call_close(struct feed_call *c); /* NULL is allowed */

static inline bool feed_call_is_pending(const struct feed_call *c) {
  return c && c->pending;
}

#endif
