/* mirror.h: a bucket that is copied to another, its writers, and the check of the copy. */
#ifndef KOFN_TESTS_SITES_MIRROR_H
#define KOFN_TESTS_SITES_MIRROR_H

#include "tests/sites/client.h"

/* Only the target's own client writes this key. */
#define TARGET_OWN_KEY "own"
/* With HABIT_FOLDS_SLASHES, the foreign store takes this key for another one of the writers. */
#define FOLDED_KEY "x//y"

struct mirror {
  struct bucket source, target;
  const char *prefix;  /* of the keys that are to be copied */
  bool passes_deletes; /* A key that is deleted at the source must not be readable at the target. */
  bool passes_erases;  /* A version that is deleted by its id must go too. */
  bool folded_key_is_gone; /* All its versions have been removed from the source. */
  unsigned busy_keys;      /* a mask */
};

/* Makes both buckets, and writes a few objects. */
_waits_ void mirror_make(struct mirror *m);
/* Makes one random change at the source. */
_waits_ void mirror_change(struct mirror *m);
/* Changes the source for as long as there are faults. */
_waits_ void mirror_writers_start(struct mirror *m, struct fiber_group *writers);
/* Runs a command. If it succeeds, checks that the target has all that was acknowledged before it
 * began, and returns true. */
_waits_ bool mirror_command(struct mirror *m, uint64_t life_ms, const char *line);
/* Repeats that until it succeeds. */
_waits_ void mirror_command_must(struct mirror *m, const char *line);

#endif
