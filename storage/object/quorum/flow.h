/* flow.h: says how many windows a long transfer should keep in flight.
 *
 * A transfer that waits for each window pays the way to the drives once for every MiB. It therefore
 * works ahead by twice as many windows as pass during the quickest round trip that it has seen.
 * That number doubles while the delay is the limit, and stays when the line or the client is. Many
 * transfers fill a line by themselves, so a loop's windows in flight have a common limit. */
#ifndef KOFN_STORAGE_OBJECT_QUORUM_FLOW_H
#define KOFN_STORAGE_OBJECT_QUORUM_FLOW_H

#include "storage/object/layer.h"

#define FLOW_AHEAD_MAX 6
#define FLOW_LOOP_BYTES_MAX (8u << 20)
#define FLOW_SLOW_MS 500 /* A client is slow if it needs longer from one window to the next. */

/* Zero it to begin. */
struct flow {
  uint64_t delay_ms;    /* the quickest round trip of a window */
  uint64_t slowest_ms;  /* the longest one */
  uint64_t interval_ms; /* from one window to the next, smoothed */
  uint64_t passed_ms;   /* when the last one passed */
  unsigned trips, passes;
  uint32_t sources; /* the slots of a GET's last window that needed no hedge */
  unsigned ahead;   /* windows that the readers of a GET have ahead, together */
  uint64_t room;    /* If not 0, a GET's client takes only so many stripes now. */
};

/* Notes how long the drives took for a window. */
void flow_trip(struct flow *p, uint64_t took_ms);
/* Notes that the transfer has gone on to its next window. */
void flow_pass(struct flow *p, uint64_t now_ms);
/* Does the same for a GET, and notes the window's sources unless they are 0. */
void flow_pass_read(struct flow *p, uint64_t now_ms, uint32_t sources);
/* Returns whether a transfer that is `ahead` windows ahead may take a buffer for one more. Some
 * buffers always stay for those that need theirs, so working ahead blocks no other. */
bool flow_allows(const struct flow *p, struct object_layer *o, const struct key_place *place,
                 unsigned ahead, size_t buffer_bytes);
/* Does the same for a GET, whose client can keep the buffer for long. */
bool flow_allows_read(const struct flow *p, struct object_layer *o, const struct key_place *place,
                      size_t buffer_bytes);
/* Returns how many of the `left` stripes a reader's next window gets. `p` may be NULL. */
unsigned flow_window_stripes(const struct flow *p, const struct profile *profile, uint64_t left);

static inline bool flow_is_slow(const struct flow *p, uint64_t now_ms) {
  return p && p->passes && now_ms - p->passed_ms > FLOW_SLOW_MS;
}

/* Count the units of a FETCH or STAGE while it is under way. The first returns their bytes. */
size_t flow_call_begin(struct object_layer *o, const struct peer_request *req);
void flow_call_end(struct object_layer *o, size_t bytes);

#endif
