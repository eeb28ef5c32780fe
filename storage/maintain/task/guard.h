/* guard.h: keeps a returning drive from erasing what no other drive has.
 *
 * Quorums make the rows of such a drive redundant, unless an operator has overruled them by
 * declaring it destroyed or by trusting a drive that has lost writes. Its rows are then compared
 * with those of the other drives first. A version whose deletion was purged looks like one that the
 * others have lost, so it keeps the drive waiting too. */
#ifndef KOFN_STORAGE_MAINTAIN_TASK_GUARD_H
#define KOFN_STORAGE_MAINTAIN_TASK_GUARD_H

#include "storage/maintain/task/task.h"

/* The host's side of the guard. */
struct erase_guard {
  /* Returns false only if no host has ever trusted a drive. */
  _waits_ bool (*any_trusted)(struct erase_guard *g);
  /* Returns true if an operator has given up the drive's data. */
  bool (*has_consent)(struct erase_guard *g, unsigned drive);
  void (*report)(struct erase_guard *g, unsigned drive, bool keeps);
  uint64_t next_scan_ms[MAP_DRIVES_MAX]; /* private */
};

enum erasure { ERASE_ALL_ROWS, ERASE_MOVED_SLOTS };
_waits_ bool guard_allows(struct local_drive *local, enum erasure what);

/* Returns true for a destroyed drive that is back, and has not evicted its old slots. It must stay
 * PLACED_DESTROYED until then, because nothing else tells its host that they moved without it. */
bool guard_holds_destroyed(const struct state_poll *c, const struct placement *p, unsigned drive);

#endif
