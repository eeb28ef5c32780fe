/* call_stats.h: how long the calls of one loop to one drive or host take, waiting included. */
#ifndef KOFN_STORAGE_NET_CALL_STATS_H
#define KOFN_STORAGE_NET_CALL_STATS_H

#include "config/base/histogram.h"
#include "storage/protocol/peer.h"

enum call_kind {
  CALL_READ,
  CALL_FETCH,
  CALL_STAGE,
  CALL_ACCEPT,
  CALL_LIST,
  CALL_OTHER,
  CALL_KINDS
};

struct call_stats {
  uint64_t running;
  struct histogram took[CALL_KINDS];
};

static inline void call_stats_begin(struct call_stats *s) {
  __atomic_store_n(&s->running, s->running + 1, __ATOMIC_RELAXED);
}

static inline enum call_kind call_kind_of(uint8_t verb) {
  switch (verb) {
    case PEER_READ:
      return CALL_READ;
    case PEER_FETCH:
      return CALL_FETCH;
    case PEER_STAGE:
      return CALL_STAGE;
    case PEER_ACCEPT:
      return CALL_ACCEPT;
    case PEER_LIST:
      return CALL_LIST;
    default:
      return CALL_OTHER;
  }
}

static inline void call_stats_end(struct call_stats *s, uint8_t verb, uint64_t duration_ns) {
  __atomic_store_n(&s->running, s->running - 1, __ATOMIC_RELAXED);
  histogram_note(&s->took[call_kind_of(verb)], duration_ns);
}

#endif
