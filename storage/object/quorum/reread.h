/* reread.h: tells a read without a verdict whether to try again or to run RESOLVE.
 *
 * RESOLVE's promises refuse the writes in flight, and those writes would decide the key anyway. A
 * read therefore resolves only a key that has stopped changing. Safety does not depend on this. */
#ifndef KOFN_STORAGE_OBJECT_QUORUM_REREAD_H
#define KOFN_STORAGE_OBJECT_QUORUM_REREAD_H

#include "storage/object/quorum/classify.h"

#define REREAD_PAUSE_MS 10  /* between two looks at a version that may be on its way */
#define REREAD_QUIET_MS 200 /* A key without a new row or promise for so long has no writer. */

/* Zero it to begin. */
struct reread {
  bool allowed; /* The read may try again, and the round does not count towards its limit. */
  struct version seen;
  struct version mark; /* the lowest one that the read has passed on, or zero */
  uint64_t began_ms, changed_ms;
};

/* Records a round that has ended without an answer, and sets `allowed`. */
void reread_note(struct reread *r, const struct object_layer *o, const struct key_place *place,
                 const struct classification *c);
/* Returns whether the verdict is a mark below all those that earlier rounds have passed on. A drive
 * may have missed any number of kills, so such a round neither waits nor counts. */
bool reread_is_next_mark(const struct reread *r, const struct classification *c);

/* Returns whether the row is so young that a drive may still be syncing its chunks. A write is
 * acknowledged without such a drive, and neither READ nor FETCH waits for its sync. */
bool reread_is_young(const struct object_layer *o, const struct row *row);
/* Returns the pause before the next look for such a chunk, after a wait of `waited_ms`. */
uint64_t reread_late_pause_ms(uint64_t waited_ms);

#endif
