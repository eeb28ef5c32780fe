/* space.h: what the pools hold, and how many more bytes of objects they would take. */
#ifndef KOFN_SERVER_ADMIN_HEALTH_SPACE_H
#define KOFN_SERVER_ADMIN_HEALTH_SPACE_H

#include "server/admin/health/health.h"
#include "storage/protocol/usage.h"

struct space {
  struct pool_space {
    bool counted;    /* `used` is known */
    bool unmeasured; /* free_bytes leaves out a drive, so it is an upper bound */
    struct usage used;
    unsigned buckets;
    uint64_t free_bytes;       /* an estimate, if only this pool were written to */
  } pools[MAP_POOLS_MAX], all; /* `all` counts a drive once, also if several pools use it */
};

/* Runs as a fiber until the worker stops, and remembers the free space of every drive. */
_waits_ void space_watch(void *worker);
void space_count(struct cluster *cluster, const struct health *health, struct space *ret_space);
/* Adds usable_bytes, used_bytes, saved_bytes, free_bytes, objects and buckets. The first two count
 * objects as they are stored. What is not known is null. */
void space_describe(const struct health *health, const struct pool_space *s, json_t *out);

#endif
