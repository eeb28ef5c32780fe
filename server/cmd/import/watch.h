/* watch.h: the import as the move from MinIO calls it until that uses server/import/import.h. */
#ifndef KOFN_SERVER_CMD_IMPORT_WATCH_H
#define KOFN_SERVER_CMD_IMPORT_WATCH_H

#include "server/cmd/cmd.h"
#include "server/import/import.h"

struct import_watch {
  void (*finding)(struct import_watch *watch, const char *finding, const json_t *item);
  void (*progress)(struct import_watch *watch, const char *words);
  void (*bucket_ended)(struct import_watch *watch, const char *name);
  const struct copy_progress *whole;
  unsigned volume_flags;
  bool has_served;
  void (*repair_ledger_open)(struct import_watch *watch, const char *bucket, struct ledger *l);
  bool repairs_disputed;
  enum import_scope scope;
  void (*bucket_began)(struct import_watch *watch, const char *name);
  void (*arrived)(struct import_watch *watch, const struct copy_candidate *version);
  bool (*had_arrived)(struct import_watch *watch, const struct copy_candidate *version);
  bool (*screen)(struct import_watch *watch, struct copy_finding *finding);
  bool has_undeleted, is_complete;
  struct import_hooks hooks;
};

_must_check_ int import_watched(const struct cmd_args *a, struct import_watch *watch);
void import_item_print(const char *finding, const json_t *item);
void import_notices_watch(struct minio_volume *volume, struct import_watch *watch);

#endif
