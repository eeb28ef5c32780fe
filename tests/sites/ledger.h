/* ledger.h: what clients have written to each cluster of story_resume.c, and so what a restore of
 * that cluster's backup may give.
 *
 * A restore must give a snapshot that the backup is known to have, with any of the changes that
 * were made to the same cluster after it. A change to another cluster must never show. */
#ifndef KOFN_TESTS_SITES_LEDGER_H
#define KOFN_TESTS_SITES_LEDGER_H

#include "tests/sites/client.h"

#define LEDGER_BUCKETS 2
#define LEDGER_KEYS 3
#define LEDGER_CHANGES_MAX 128

/* Objects are known by the number of the change that wrote them. The first is 1. */
struct contents {
  unsigned cluster;                              /* a number that the story gives */
  uint64_t read_ms;                              /* when the reading began */
  unsigned current[LEDGER_BUCKETS][LEDGER_KEYS]; /* 0: none */
  bool has[LEDGER_CHANGES_MAX];                  /* as a version of the bucket with versioning */
};

extern const char *const ledger_buckets[LEDGER_BUCKETS];

_waits_ void ledger_buckets_make(enum site site);
/* Writes or deletes a key, or deletes a version. Returns whether that was acknowledged. */
_waits_ bool ledger_change(enum site site, unsigned cluster);
_waits_ struct contents ledger_read(enum site site, unsigned cluster);

struct leeway {
  uint64_t until_ms;   /* Changes that began later must not show. */
  bool lacks_versions; /* The backup keeps only current objects. */
  bool adds_versions;  /* The restore may bring any other noncurrent versions along. */
};
/* Fails the run, with these words, unless a restore of `wanted` may give `got`. */
void ledger_check(const struct contents *got, const struct contents *wanted, struct leeway leeway,
                  const char *what);

#endif
