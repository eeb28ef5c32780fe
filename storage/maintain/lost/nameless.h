/* nameless.h: finds the buckets that have objects on the drives, but no record. */
#ifndef KOFN_STORAGE_MAINTAIN_LOST_NAMELESS_H
#define KOFN_STORAGE_MAINTAIN_LOST_NAMELESS_H

#include "storage/maintain/state/names.h"
#include "storage/maintain/state/poll.h"

struct nameless_bucket {
  struct id128 uuid;
  char key[OBJECT_KEY_BYTES_MAX + 1]; /* one of its objects */
};

struct nameless_search {
  /* The caller fills these and zeroes the rest. */
  struct object_layer *o;
  const bool *votes; /* by drive: those to search */
  const struct bucket_names *known;
  struct id128 from;
  uint64_t until_ms; /* The search stops soon after this time. */
  void (*report)(void *arg, const struct nameless_bucket *bucket); /* in the order of the uuids */
  void *arg;

  bool more;
  struct id128 next; /* with `more`: where the next search begins */

  struct byte_writer found; /* private: struct nameless_bucket */
};

/* Searches the drives for uuids that `known` lacks. */
_waits_ int nameless_search(struct nameless_search *s);

#endif
