/* restore.h: brings users, settings and objects back from a second site into a running cluster.
 *
 *   options -> restore_perform -+-> hooks: each finding, change and bucket
 *                               +-> result: the totals
 *
 * A restore only reads the backup. It shares the copier and the report with server/import. */
#ifndef KOFN_SERVER_RESTORE_RESTORE_H
#define KOFN_SERVER_RESTORE_RESTORE_H

#include "config/base/config_types.h"
#include "server/import/import.h"

/* These mean what the options of `kofn site restore` mean. Each pointer may be NULL. */
struct restore_options {
  struct import_options import; /* the two stores, the buckets, and the flags that both have */
  const struct config *config;  /* Its remote with the URL of `from` supplies the keys. */
  const char *at;               /* as it was typed */
  uint64_t at_ms;               /* 0: the latest state */
  const char *key_file, *catalog, *prefix, *new_secrets;
  bool latest;
};

struct restore_result {
  struct import_result import; /* the findings, the total and the error */
  /* The caller owns it. As far as the run has come, it has "catalog" or else the "catalogs" to
   * choose from, "point_ms", the counts of a "repair", and the remotes that are "paused". */
  json_t *facts;
};

/* Runs a restore on an event loop of its own, and catches SIGINT and SIGTERM. It returns an exit
 * status, always fills `result`, and prints why it ends early. */
_must_check_ int restore_perform(const struct restore_options *options, struct import_hooks *hooks,
                                 struct restore_result *result);

#endif
