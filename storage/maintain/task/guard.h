/* guard.h: keeps a returning drive from erasing what no other drive has.
 *
 * The rows of such a drive are compared with those of the other drives first. A version that they
 * do not know was deleted and purged, unless an operator has ever overruled a quorum by trusting a
 * drive or by giving drives up. It may then be lost instead, so it keeps the drive waiting. */
#ifndef KOFN_STORAGE_MAINTAIN_TASK_GUARD_H
#define KOFN_STORAGE_MAINTAIN_TASK_GUARD_H

#include "storage/maintain/task/task.h"

enum overruled { OVERRULED_NEVER, OVERRULED_UNKNOWN, OVERRULED_ONCE };

/* The host's side of the guard. */
struct erase_guard {
  _waits_ enum overruled (*overruled)(struct erase_guard *g);
  /* Returns true if an operator has given up the drive's data. */
  bool (*has_consent)(struct erase_guard *g, unsigned drive);
  void (*report)(struct erase_guard *g, unsigned drive, bool keeps);

  /* Private to guard.c. After a restart the zeros make it check again. */
  struct guarded_drive {
    uint64_t next_scan_ms;
    uint64_t present_until_ms; /* until then, it may evict the slots of `tranche` unchecked */
    uint32_t tranche;
    bool keeps_rows, keeps_chunks, chunks_are_released;
  } drives[MAP_DRIVES_MAX];
};

enum erasure { ERASE_ALL_ROWS, ERASE_MOVED_SLOTS };
_waits_ bool guard_allows(struct local_drive *local, enum erasure what);
/* Called after each poll. A drive that hands its slots over in person needs no comparison. */
void guard_note_poll(const struct local_drive *local, const struct peer_state *state);

/* Called when a rejoin sets the drive's chunks aside. They are released if the guard has seen their
 * rows, or if an operator has accepted their loss. */
void guard_note_wipe(const struct local_drive *local, bool chunks_are_released);
/* Returns true if the chunks that no row has claimed since the rejoin must stay. */
_waits_ bool guard_keeps_chunks(const struct local_drive *local);

/* Returns true for a destroyed drive that is back, and has not evicted its old slots. It must stay
 * PLACED_DESTROYED until then, because nothing else tells its host that they moved without it. */
bool guard_holds_destroyed(const struct state_poll *c, const struct placement *p, unsigned drive);

#endif
