/* removal.h: the state of `kofn minio remove`. removable.c decides which keys go, and remove.c
 * acts.
 *
 * The decision lies in two sets of paths, which are ledgers in DIR/.kofn/removal. `removable`
 * outlasts a kill, because a key that is half removed can no longer be judged. */
#ifndef KOFN_SERVER_MINIO_MOVE_REMOVAL_H
#define KOFN_SERVER_MINIO_MOVE_REMOVAL_H

#include "server/minio/move/remove.h"
#include "server/minio/move/state.h"
#include "server/minio/move/steps.h"

struct removal {
  const struct removal_options *options;
  struct dirs volumes;
  struct move_record record;
  bool resumes; /* An earlier run has retired a volume. */
  json_int_t began_ns;
  struct path dir;
  struct minio_volume *reader;
  json_t *on_disk; /* the set of the directories that have objects */

  struct ledger
      removable; /* the directory of a key, and with a slash each of its data directories */
  struct ledger this_run; /* what the comparison has found, and the keys that stay */
  json_t *judged;         /* the set of the buckets of which every key has been seen */
  struct removal_tally tally;
};

/* Compares, fills the sets, and reports what stays. Returns an exit status, after a message. */
_must_check_ int removal_judge(struct removal *r);

static inline void path_mark(struct ledger *set, enum ledger_mark mark, const char *path) {
  ledger_mark(set, mark, &(struct copy_candidate){slice_str(path)});
}

static inline bool set_has(struct ledger *set, enum ledger_mark mark, struct slice path) {
  return ledger_is_marked(set, mark, &(struct copy_candidate){path});
}

#endif
