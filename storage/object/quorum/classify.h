/* classify.h: is a version chosen? Counting only (PROTOCOL.md 5). Pure. */
#ifndef KOFN_STORAGE_OBJECT_QUORUM_CLASSIFY_H
#define KOFN_STORAGE_OBJECT_QUORUM_CLASSIFY_H

#include "storage/object/layer.h"

enum verdict {
  VERDICT_TOO_FEW,      /* fewer than R repliers: nothing may be said */
  VERDICT_ABSENT,       /* no version is or may be chosen */
  VERDICT_CHOSEN,       /* `row` is chosen */
  VERDICT_UNDETERMINED, /* `row` might be chosen, or is the mark of a version that is being killed:
                           it has to stand on W drives before anything is said */
};

/* What drives said of one key; by slot. replied[i] false: no reply (or it could not read its rows).
 */
struct key_replies {
  bool by_op; /* they are about one version, and name all its places */
  /* "Provably not chosen" is to last: a drive that has not promised this may accept a row yet. Not
   * needed where the replies are of the promise round itself. */
  struct version under;
  bool replied[MAP_SLOTS_MAX];
  struct peer_rows rows[MAP_SLOTS_MAX];
};

struct classification {
  enum verdict verdict;
  struct row row;     /* CHOSEN, UNDETERMINED: borrowed from the replies */
  struct slice bytes; /* its encoding */
  uint32_t acked;     /* slots that hold the row: votes */
  uint32_t flagged;   /* slots with its C flag */
  uint32_t healthy;   /* slots whose chunk of it is whole: decodability only */
  unsigned replies;
  struct version seen; /* highest row, promise or floor in sight */
  unsigned buried;     /* versions above it that are killed for good */
  /* Slots that still have to decide a "null" version older than one that was killed, and do not
   * know of that one's mark: nothing else would decide it. */
  uint32_t untold;
  struct id128 untold_of;
  unsigned dead_count; /* newer versions that are provably not chosen */
  struct version dead[PEER_ROWS_MAX];
};

/* With replies that are all of one version, or of the "null" version (PEER_BY_OP), it speaks of
 * that version. `replies` must outlive the result. A reply with `more` never lets the verdict be
 * ABSENT or skip past its end: TOO_FEW then. */
void classify(const struct key_place *place, const struct key_replies *replies,
              struct classification *ret);

#endif
