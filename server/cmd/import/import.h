/* import.h: `kofn import`. */
#ifndef KOFN_SERVER_CMD_IMPORT_IMPORT_H
#define KOFN_SERVER_CMD_IMPORT_IMPORT_H

#include "server/cmd/cmd.h"
#include "server/cmd/import/ledger.h"

cmd_fn cmd_import;

/* Lets other code run an import and judge it. */
struct import_watch {
  /* Gets each finding and note in place of the report. `item` is as in the report's JSON. */
  void (*finding)(struct import_watch *watch, const char *finding, const json_t *item);
  /* Gets the text of the bar in place of the terminal. It may be NULL. */
  void (*progress)(struct import_watch *watch, const char *words);
  void (*bucket_ended)(struct import_watch *watch, const char *name);
  const struct copy_progress *whole; /* the source's versions and bytes, for the time left */
  unsigned volume_flags;             /* enum minio_open_flags */
  /* Only for --repair: opens the ledger that gets the results, also if the bucket is gone. */
  void (*repair_ledger_open)(struct import_watch *watch, const char *bucket, struct ledger *l);
};

/* Prints no verdict, and returns CMD_OK if the run has reached its end, whatever it has found. */
_must_check_ int import_watched(const struct cmd_args *a, struct import_watch *watch);
void import_finding_print(const char *finding, const json_t *item);

#endif
