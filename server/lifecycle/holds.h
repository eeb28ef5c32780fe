/* holds.h: the backups whose expiry waits, because an unattended restore of release 0.5.0 has
 * placed a hold (docs/internals/points.md). */
#ifndef KOFN_SERVER_LIFECYCLE_HOLDS_H
#define KOFN_SERVER_LIFECYCLE_HOLDS_H

#include <jansson.h>

#include "server/s3/history/history.h"

/* The hold on all buckets of one user of `kofn site prepare`. */
struct hold {
  uint64_t placed_ms;   /* What had arrived by then stays. */
  uint64_t released_ms; /* A rule's days count from then at the earliest. */
  uint64_t read_ms;     /* A later deletion may belong to a hold that this does not show. */
};

/* What one round has read. The caller zeroes it first. */
struct holds {
  json_t *by_owner;
  uint64_t read_ms;
  int err;
};
void holds_free(struct holds *holds);

/* The first call reads the holds of all users. Nothing of that user may expire after an error. */
_must_check_ _waits_ int hold_find(struct holds *holds, struct object_layer *o, const char *owner,
                                   struct hold *ret);

#endif
