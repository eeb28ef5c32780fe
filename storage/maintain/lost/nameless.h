/* nameless.h: finds the buckets that have objects on the drives, but no record. */
#ifndef KOFN_STORAGE_MAINTAIN_LOST_NAMELESS_H
#define KOFN_STORAGE_MAINTAIN_LOST_NAMELESS_H

#include "storage/maintain/state/names.h"
#include "storage/maintain/state/poll.h"

struct nameless_bucket {
  struct id128 uuid;
  char key[OBJECT_KEY_BYTES_MAX + 1]; /* one of its objects */
};

struct nameless_result {
  int err;
  const struct nameless_bucket *buckets; /* by uuid */
  size_t count;
  bool more;
  struct id128 next; /* with `more`: where the next search begins */
};

typedef void (*nameless_cb)(void *arg, const struct nameless_result *result);

/* Searches the drives that vote for uuids that `known` lacks, from `from` on, and stops soon after
 * `until_ms`. If this returns 0, cb runs once, later. `poll` and `known` must live until then. */
_must_check_ int nameless_search_start(const struct state_poll *poll,
                                       const struct bucket_names *known, const struct id128 *from,
                                       uint64_t until_ms, nameless_cb cb, void *arg);

#endif
