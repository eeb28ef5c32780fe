/* queue.h: the events that a release without the feed has stored for one webhook.
 *
 * An entry is a document "WEBHOOK/TIME SEQUENCER KEY-HASH", in hex, and holds the body of the POST.
 * The entries of one key sort like its writes. Nothing adds to a queue, so it stays empty once a
 * pass has emptied it. */
#ifndef KOFN_SERVER_NOTIFY_QUEUE_H
#define KOFN_SERVER_NOTIFY_QUEUE_H

#include "storage/await/await.h"

/* The owner zeroes this and sets the first two members. */
struct queue {
  struct object_layer *o;
  const char *webhook;
  unsigned passes;         /* that have reached the end */
  uint64_t oldest_ms;      /* the time of the oldest entry that is known to wait, or 0 */
  struct byte_writer held; /* the hashes of the keys that the last such pass has left */
};
void queue_free(struct queue *q);

/* `err` is that of reading the body. Returns 1 if the event is done, 0 if it must be sent again, or
 * an error that ends the pass. */
typedef int queue_send_fn(void *arg, int err, struct slice body, uint64_t time_ms);
/* Makes one pass: sends the entries in order, and removes each before the next. An entry that stays
 * holds up only its key. `send` may wait. */
_waits_ int queue_drain(struct queue *q, queue_send_fn *send, void *arg);

static inline bool queue_is_empty(const struct queue *q) {
  return q->passes > 0 && q->held.len == 0;
}
/* Returns whether the last whole pass has left an event of this key. */
bool queue_holds(const struct queue *q, struct slice bucket, struct slice key);

#endif
