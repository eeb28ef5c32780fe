/* lease.h: decides which host delivers a queue, and moves the queue's cursor.
 *
 * Every host reads the cursor once a second. The host that it names rewrites it while events wait.
 * Another host takes over when it has seen events wait for LEASE_MS without such a sign of life.
 * An idle queue is never written. The lease only saves duplicates: two hosts that deliver at once
 * lose nothing, and each keeps the order. */
#ifndef KOFN_SERVER_NOTIFY_LEASE_H
#define KOFN_SERVER_NOTIFY_LEASE_H

#include "server/notify/queue.h"

#define LEASE_MS 4000

/* The owner zeroes this and sets `queue`. It must not free it while `pending`. */
struct lease {
  const struct queue *queue;
  struct queue_cursor cursor; /* as last read or written */
  bool known;                 /* It was read at least once. */
  bool pending;
  uint64_t changed_ms; /* when this host last found it changed */
  /* The rest is private. */
  struct queue_cursor proposed;
  char etag[ETAG_BYTES_MAX + 1];
  uint64_t read_ms, begins_ms, unwanted_ms, done_ms;
  bool wanted;
};

/* The owner calls this several times a second. `wanted` says that it wants to take or keep the
 * lease, and `done_ms` before which time it knows all entries to be delivered. */
void lease_tick(struct lease *l, bool wanted, uint64_t done_ms);
bool lease_held(const struct lease *l);

#endif
