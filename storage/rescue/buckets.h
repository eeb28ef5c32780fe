/* buckets.h: the buckets that have rows on the drives, and their names. */
#ifndef KOFN_STORAGE_RESCUE_BUCKETS_H
#define KOFN_STORAGE_RESCUE_BUCKETS_H

#include "storage/rescue/drives.h"

#define RESCUE_BUCKETS_MAX (1u << 20)

/* A bucket without a name is deleted, or its register lies on other drives. It is called "_" and
 * its uuid in hex, which is no legal name. */
struct rescue_bucket {
  struct id128 uuid;
  char name[CONFIG_NAME_BYTES_MAX + 1];
};

struct rescue_buckets {
  struct rescue_bucket *all; /* ordered by uuid; the caller frees it even after an error */
  size_t count, cap;
};

_must_check_ int rescue_buckets_read(struct rescue_buckets *buckets, struct rescue_drives *drives);
/* Lists the buckets in which rescue_versions_walk_former may find more. */
_must_check_ int rescue_buckets_read_former(struct rescue_buckets *buckets,
                                            struct rescue_drives *drives);
/* Returns the bucket with this uuid, even if no index knows it. Its present instance may differ. */
struct rescue_bucket rescue_bucket_of(const struct rescue_buckets *buckets,
                                      const struct id128 *uuid);

#endif
