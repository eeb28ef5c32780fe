/* classify.h: decides whether a version is chosen (docs/internals/protocol.md 5). It does no
 * I/O. */
#ifndef KOFN_STORAGE_OBJECT_QUORUM_CLASSIFY_H
#define KOFN_STORAGE_OBJECT_QUORUM_CLASSIFY_H

#include "storage/object/layer.h"

enum verdict {
  VERDICT_TOO_FEW, /* fewer than R repliers: nothing may be said */
  VERDICT_ABSENT,  /* no version is or may be chosen */
  VERDICT_CHOSEN,  /* `row` is chosen */
  /* `row` may be chosen, or is the mark of a version that is being killed. It must reach Q drives
   * before the caller answers. */
  VERDICT_UNDETERMINED,
};

/* What the drives with thinned replies have said when they were asked for one version's mark. */
struct mark_probe {
  struct id128 op_id;
  uint32_t asked, marked, unmarked; /* slots */
};

/* The replies about one key, by slot. replied[i] is false if the drive was silent or could not read
 * its rows. */
struct key_replies {
  bool by_op; /* they are about one version, and name all its places */
  /* A drive that has not promised this version may still accept a row, so its "no such row" does
   * not count. The replies of the promise round itself need no such version. */
  struct version under;
  /* The rows of a witness, which is no replier, or NULL. See key_place_is_witness. */
  const struct peer_rows *witness;
  /* The reader has brought this mark to Q drives before the round, or it is zero. */
  struct id128 settled_mark;
  /* A walk goes on below a probed version only if a reply ends there, so it needs few probes. */
  unsigned probe_count;
  struct mark_probe probes[MAP_SLOTS_MAX];
  bool replied[MAP_SLOTS_MAX];
  struct peer_rows rows[MAP_SLOTS_MAX];
};

struct classification {
  enum verdict verdict;
  struct row row;     /* CHOSEN, UNDETERMINED: borrowed from the replies; confirmed if one is */
  struct slice bytes; /* its encoding */
  uint32_t acked;     /* slots that hold the row: votes */
  uint32_t confirmed; /* those of them whose row is confirmed */
  uint32_t doubted;   /* slots that hold it and may have voted for it */
  uint32_t flagged;   /* slots with its C flag */
  uint32_t healthy;   /* slots whose chunk of it is whole: decodability only */
  unsigned replies;
  struct version seen; /* highest row, promise or floor in sight */
  unsigned buried;     /* versions above it that are killed for good */
  /* These slots hold an undecided "null" version below a killed one whose mark they lack. Only that
   * mark can decide it. */
  uint32_t untold;
  struct id128 untold_of;
  /* TOO_FEW: the thinned replies of these slots may have left out the mark of this version. */
  uint32_t unsaid;
  struct id128 unsaid_of;
  unsigned dead_count; /* newer versions that are provably not chosen */
  struct version dead[PEER_ROWS_MAX];
};

/* Classifies a key, or one version if the replies are of a READ with `by_op`. `replies` must
 * outlive the result. If the walk would pass the end of a reply with `more`, or needs a probe
 * that has not been answered, the verdict is TOO_FEW. */
void classify(const struct key_place *place, const struct key_replies *replies,
              struct classification *ret);
/* Returns the index of the version's probe, or probe_count if it has none. */
unsigned key_replies_find_probe(const struct key_replies *replies, const struct id128 *op_id);

#endif
