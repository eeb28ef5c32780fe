/* report.h: how far each target is, by what the watch has read last. */
#ifndef KOFN_SERVER_REPLICATE_REPORT_H
#define KOFN_SERVER_REPLICATE_REPORT_H

#include "server/replicate/replicate.h"

struct target_report {
  const struct watched *of;
  const struct s3_replication_target *to;
  const struct s3_progress *progress; /* never NULL */
  const char *error;                  /* why it is failing, or "" */
  const char *state;                  /* disabled, failing, comparing, copying or current */
  uint64_t through_ms;                /* All changes before it are copied, or will never be. */
  uint64_t lag_seconds, refused;
  bool stuck; /* The target denies more keys than can be named, so the comparison stays owed. */
};

/* A zeroed cursor begins at the first target. Returns false after the last. */
struct report_cursor {
  size_t bucket;
  unsigned target;
};
bool report_next(const struct replicator *r, struct report_cursor *at, struct target_report *ret);

/* Returns the record of a remote's catalog (catalog_copy.h). It is never NULL. */
const struct s3_progress *report_catalog(const struct replicator *r, unsigned remote);
/* Returns the whole seconds since a time of the wall clock, or 0 for the time 0. */
uint64_t report_age(const struct replicator *r, uint64_t wall_ms);

#endif
