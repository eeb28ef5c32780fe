/* queue.h: the events that wait for one webhook, as objects of the system pool.
 *
 * Hosts add to it only below LEVEL_HOLDERS, where there is no feed and older hosts may deliver.
 *
 * An entry is named "webhook/TIME SEQUENCER KEY-HASH", and its bytes are the body of the POST. The
 * time is that of the sequencer, so the entries of one key sort like its writes.
 *
 * A sender must not list from the start each time, because delivered entries leave tombstones. But
 * a slow gateway could add an entry behind the sender's position. The queue's cursor, a register,
 * prevents that without trusting a clock:
 *
 *   sender:  raises `closed` -> lists -> may pass all that lies before `closed`
 *   gateway: reads `closed` -> writes an entry after it -> reads it again -> overtaken? once more
 *
 * So the sender's list finds the entry, or the gateway finds that it was overtaken. */
#ifndef KOFN_SERVER_NOTIFY_QUEUE_H
#define KOFN_SERVER_NOTIFY_QUEUE_H

#include "storage/await/await.h"
#include "storage/object/feed/lease.h"

/* A new entry stands at least this far after `closed`, so that it is seldom overtaken. */
#define QUEUE_MARGIN_MS 5000
/* The sender keeps `closed` this far in the past. */
#define QUEUE_OPEN_MS (QUEUE_MARGIN_MS + CONFIG_WEBHOOK_DELAY_MS_MAX)

struct queue {
  struct object_layer *o;
  const char *webhook;
};

/* The name of an entry. Numbers are big-endian, so that bytes compare like names. */
struct queue_place {
  uint8_t time_ms[8];
  struct id128 sequencer;
  uint8_t key_hash[8];
};
static_assert(sizeof(struct queue_place) == 32, "a place has no padding");

static inline int queue_place_cmp(const struct queue_place *a, const struct queue_place *b) {
  return memcmp(a, b, sizeof *a);
}

/* Returns the place before all entries of this time. */
static inline struct queue_place queue_place_at(uint64_t time_ms) {
  struct queue_place place = {0};
  store_be64(place.time_ms, time_ms);
  return place;
}

void queue_place_key(struct queue_place *place, struct slice bucket, struct slice key);

/* The cursor is the queue's lease in this set, with these marks. */
extern const struct id128 queue_cursors;
enum {
  QUEUE_CLOSED, /* Gateways add no entry before this time any more. */
  QUEUE_DONE,   /* All entries before this time are delivered. */
};

/* If one of the calls with a callback returns 0, that runs exactly once, later. */

/* Returns once the event is durable. The caller sets the sequencer and the key of `place`. */
_waits_ int queue_add(const struct queue *q, struct queue_place place, struct slice event);
/* Lists entries strictly after `from`. */
_must_check_ int queue_list(const struct queue *q, const struct queue_place *from, unsigned limit,
                            object_list_cb cb, void *arg);
/* Parses a listed name, or returns ERR_INVALID. */
_must_check_ int queue_place_parse(const struct queue *q, struct slice name,
                                   struct queue_place *ret_place);
_waits_ int queue_read(const struct queue *q, const struct queue_place *place,
                       struct doc_copy *ret_event);
_must_check_ int queue_remove(const struct queue *q, const struct queue_place *place,
                              object_put_cb cb, void *arg);

#endif
