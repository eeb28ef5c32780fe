/* import.h: `kofn import`. */
#ifndef KOFN_SERVER_CMD_IMPORT_IMPORT_H
#define KOFN_SERVER_CMD_IMPORT_IMPORT_H

#include "server/cmd/cmd.h"
#include "server/import/ledger.h"

cmd_fn cmd_import;

/* Lets other code run an import and judge it. It keeps its own ledger, if it needs one. */
struct import_watch {
  /* Gets each finding and note in place of the report. `item` is as in the report's JSON. */
  void (*finding)(struct import_watch *watch, const char *finding, const json_t *item);
  /* Each of the other hooks may be NULL. This one gets the text of the bar. */
  void (*progress)(struct import_watch *watch, const char *words);
  void (*bucket_ended)(struct import_watch *watch, const char *name);
  const struct copy_progress *whole; /* the source's versions and bytes, for the time left */
  unsigned volume_flags;             /* enum minio_open_flags */
  bool has_served; /* The host has had clients, so the server's settings are only notes. */
  /* Only for --repair: opens the ledger that gets the results, also if the bucket is gone. */
  void (*repair_ledger_open)(struct import_watch *watch, const char *bucket, struct ledger *l);
  /* A repair adds no version that would lack a disputed lock. With this, it handles only those. */
  bool repairs_disputed;

  /* A plan changes nothing. It has the findings that are known without a copy, and ends each bucket
   * that an import would walk. */
  enum import_scope { IMPORT_ALL, IMPORT_PLAN_SETTINGS, IMPORT_PLAN_ALL } scope;
  void (*bucket_began)(struct import_watch *watch, const char *name);
  /* These two are the hooks of struct copy, for the bucket that has begun. */
  void (*arrived)(struct import_watch *watch, const struct copy_candidate *version);
  bool (*had_arrived)(struct import_watch *watch, const struct copy_candidate *version);
  /* Sees a finding of that bucket first, and may change it. Returns false to drop it. */
  bool (*screen)(struct import_watch *watch, struct copy_finding *finding);

  bool has_undeleted; /* A result: --delete would remove a user, key, group or policy. */
  bool is_complete;   /* A result of --repair: every version on the drives has been migrated. */
};

/* Prints no verdict, and returns CMD_OK if the run has reached its end, whatever it has found. */
_must_check_ int import_watched(const struct cmd_args *a, struct import_watch *watch);
void import_finding_print(const char *finding, const json_t *item);
/* Gives a volume's notices to the watch, as an import would. */
struct minio_volume;
void import_notices_watch(struct minio_volume *volume, struct import_watch *watch);

#endif
