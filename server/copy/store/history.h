/* history.h: a bucket of a second kofn, seen as its source was at some time
 * (docs/internals/history.md).
 *
 * It has the source's versions, ids, tags and locks, and what clients have written at the second
 * site. It has no ACLs, and counts as versioned even if the source was not. */
#ifndef KOFN_SERVER_COPY_STORE_HISTORY_H
#define KOFN_SERVER_COPY_STORE_HISTORY_H

#include "server/copy/store/store.h"

/* The source of a copy is {&ops, the remote}. */
struct copy_history {
  struct copy_store_ops ops;
  uint64_t at_ms; /* What has arrived later, by the second site's clock, is left out. 0: now */

  /* The store sets these. Unless the bucket has `recorded` its source's history, the versions are
   * only selected by their dates, and have the tags and locks of their copies. */
  bool recorded;
  uint64_t late_ms; /* the last arrival of a version that is left out, but dated before `at_ms` */
  uint64_t later_replicas;   /* how many replicas its lists have left out for their arrival */
  bool has_client_deletions; /* Its lists have met a delete marker that is not a replica. */

  /* The caller may set it, to get what the second site's clients wrote up to a later time. */
  uint64_t clients_ms;
};

/* Their survey gives the store its `marks_imports`, `lists_history` and `at_ms`. */
struct copy_store_ops copy_history_ops(void);

#endif
