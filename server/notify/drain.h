/* drain.h: reads the queue of one webhook (queue.h), for its sender.
 *
 * One loop of every host runs it, and the host that holds the queue's lease gets its events. */
#ifndef KOFN_SERVER_NOTIFY_DRAIN_H
#define KOFN_SERVER_NOTIFY_DRAIN_H

#include "server/notify/queue.h"

struct drain;
struct drain_entry;

/* `ready` says that drain_take may have something new. */
struct drain *drain_open(struct object_layer *o, const struct config_webhook *hook,
                         void (*ready)(void *arg), void *arg);
/* These work like their namesakes in storage/object/feed/feed.h. */
void drain_close(struct drain *d);
struct drain_entry *drain_take(struct drain *d);
void drain_done(struct drain_entry *e);
void drain_retry(struct drain_entry *e, uint64_t pause_ms);
void drain_yield(struct drain *d, bool yields);
bool drain_serves(const struct drain *d);
/* Returns whether entries may wait for another host. Only that host learns which of them are done,
 * so it has to serve the feed too. */
bool drain_is_elsewhere(const struct drain *d);

/* Reads the body of the POST. ERR_NO_SUCH_KEY means that it was delivered since it was listed. */
_waits_ int drain_read(const struct drain_entry *e, struct doc_copy *ret_body);
uint64_t drain_time_ms(const struct drain_entry *e);
unsigned drain_failures(const struct drain_entry *e);
/* Returns whether the queue may have an event of this key, which the feed's must wait for. */
bool drain_holds(const struct drain *d, struct slice bucket, struct slice key);
/* Returns the time of the oldest event that this host knows of, or UINT64_MAX. */
uint64_t drain_oldest_ms(const struct drain *d);

#endif
