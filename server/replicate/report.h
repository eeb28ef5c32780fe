/* report.h: how far each target is, by what the watch has read last. */
#ifndef KOFN_SERVER_REPLICATE_REPORT_H
#define KOFN_SERVER_REPLICATE_REPORT_H

#include <jansson.h>

#include "server/replicate/replicate.h"

#define CLOCKS_MS 1000 /* through_ms stays this far before the oldest pending change. */

/* It is valid until the next wait. */
struct target_report {
  const struct watched *of; /* It has no settings until its backup rule is stored. */
  const struct s3_replication_target *to;
  const struct record *record;
  const struct watched_failures *failures;
  const char *error;   /* why it is failing, or "" */
  const char *state;   /* disabled, failing, pending, comparing, copying, incomplete or current */
  uint64_t through_ms; /* All changes before it are copied, or will never be. */
  /* When through_ms has reached this, all that is pending now is dealt with. It is in the future
   * if the clock of a host that took a change is ahead of ours. */
  uint64_t horizon_ms;
  /* The same, with the latest date that a change beyond the feed's window may have. */
  uint64_t sure_horizon_ms;
  uint64_t lag_seconds, refused;
  uint64_t refused_ms; /* when the remote last refused the bucket, or 0 */
  bool stuck;          /* The target denies so many keys that it counts as failing. */
  bool is_paused;      /* The gate lets it send nothing. */
  bool lacks_versions; /* A restore to the last recovery point would find some missing. */
};

/* A zeroed cursor begins at the first target. Returns false after the last. */
struct report_cursor {
  size_t bucket, pending;
  unsigned target;
};
bool report_next(const struct replicator *r, struct report_cursor *at, struct target_report *ret);
/* Corrects a report whose record may describe the store at the remote's former URL. */
void report_expect_scan(const struct replicator *r, struct target_report *t);
/* Refreshes the watch first. Returns ERR_NOT_FOUND unless the bucket is copied to that target. */
_waits_ int report_find(struct replicator *r, const char *bucket, const char *to,
                        struct target_report *ret);

/* Returns the record of a remote's catalog (catalog_copy.h). It is never NULL. */
const struct catalog_record *report_catalog(const struct replicator *r, unsigned remote);
/* Returns the record of a remote's last recovery point, or NULL if it gets none. */
const struct point_record *report_point(const struct replicator *r, unsigned remote);
/* Returns the age of the oldest change that this point lacks. So an idle site's point stays new. */
uint64_t report_point_age(const struct replicator *r, unsigned remote);
/* Describes it for the admin port, or returns NULL. */
json_t *report_point_json(const struct replicator *r, unsigned remote);
/* Returns the whole seconds since a time of the wall clock. Only the time 0 gives 0, because
 * that age means "up to date". */
uint64_t report_age(const struct replicator *r, uint64_t wall_ms);

/* Makes a JSON string in which bytes that are not UTF-8 are escaped. */
json_t *report_text(struct slice text);
/* Returns the enabled rules for a target as an array. `all` may be NULL. */
json_t *report_rules(const struct s3_replication *all, const char *target);

#endif
