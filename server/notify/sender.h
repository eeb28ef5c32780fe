/* sender.h: the background task that delivers the events of one webhook.
 *
 * One loop of every host runs it, and the host that holds the lease sends. All calls come from that
 * loop. */
#ifndef KOFN_SERVER_NOTIFY_SENDER_H
#define KOFN_SERVER_NOTIFY_SENDER_H

#include "config/base/config_types.h"
#include "storage/object/layer.h"

struct sender_stats {
  uint64_t delivered, failures; /* POSTs of this host */
  uint64_t dropped;             /* events beyond drop_after */
  uint64_t sending;             /* 1 if this host holds the lease */
  uint64_t oldest_s;            /* then the age of the oldest waiting event, or else 0 */
};

struct sender;
/* The sender frees itself after fibers_stop. */
_must_check_ int sender_start(struct object_layer *o, const struct config *config,
                              const struct config_webhook *hook, struct sender **ret_sender);
struct sender_stats sender_stats(const struct sender *s);
/* Takes no more events, and gives running POSTs a second. Returns whether they have all ended. */
bool sender_pause(struct sender *s);
/* Returns whether the sender was paused. It then frees itself. */
bool sender_close_if_paused(struct sender *s);

#endif
