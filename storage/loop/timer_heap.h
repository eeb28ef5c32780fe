/* timer_heap.h: a pairing heap of armed env_timers, ordered by due_ms and then by time of arming.
 *
 * The heap is intrusive, so arming a timer cannot fail. Arming is O(1); firing or stopping is
 * amortised O(log n). It uses the timer's link (siblings), priv[0] (first child) and priv[1]
 * (sequence number). Source: Fredman, Sedgewick, Sleator, Tarjan 1986. */
#ifndef KOFN_STORAGE_LOOP_TIMER_HEAP_H
#define KOFN_STORAGE_LOOP_TIMER_HEAP_H

#include "storage/object/env.h"

struct timer_heap {
  struct env_timer *root; /* NULL: empty */
  uint64_t sequence;      /* of the next timer */
};

/* The caller sets t->due_ms first. `t` must not be in a heap. */
void timer_heap_add(struct timer_heap *h, struct env_timer *t);
/* `t` must be in the heap. */
void timer_heap_remove(struct timer_heap *h, struct env_timer *t);
static inline struct env_timer *timer_heap_first(const struct timer_heap *h) {
  return h->root;
}
static inline uint64_t timer_heap_sequence(const struct env_timer *t) {
  return (uint64_t)(uintptr_t)t->priv[1];
}

#endif
