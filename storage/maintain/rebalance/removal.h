/* removal.h: finds out whether the pools that an apply leaves out are empty, and will stay so.
 *
 *   no bucket is there -> close the pools -> every host uses that -> still no bucket -> remove them
 *
 * Each change is a layout of its own, and the caller stores the last one by compare-and-swap on the
 * closed one. A gateway acknowledges no bucket in a pool that it knows to be closed, so the second
 * look finds every bucket that a client was told of. If it finds one, the pools open again. */
#ifndef KOFN_STORAGE_MAINTAIN_REBALANCE_REMOVAL_H
#define KOFN_STORAGE_MAINTAIN_REBALANCE_REMOVAL_H

#include "storage/maintain/state/poll.h"

#define REMOVAL_SILENT (-1)

enum removal_verdict {
  REMOVAL_SAFE,
  REMOVAL_LATER, /* The layout has changed or is about to, so the plan begins again. */
  REMOVAL_REFUSED,
  REMOVAL_UNSURE, /* The buckets cannot be listed. */
};

struct removal {
  const struct state_poll *poll;
  const struct cluster_map *wanted;
  bool stores; /* If it is false, nothing is changed. */
  bool force;  /* A person has said that silent hosts are stopped, and gives up open changes. */
  /* The layout that all loops of each host have adopted, or REMOVAL_SILENT. */
  int64_t layout_of[MAP_HOSTS_MAX];
  char why[512]; /* for any verdict but REMOVAL_SAFE */
};

/* Returns false if `layout_of` only has to say which hosts are silent. */
bool removal_needs_layouts(const struct removal *r);
/* Returns true if a pool is removed only because `force` takes this silent host for stopped. */
bool removal_passes(const struct removal *r, unsigned host);
/* The caller has set the members up to `layout_of`. A map that removes no pool is safe. */
_waits_ enum removal_verdict removal_check(struct removal *r);

#endif
