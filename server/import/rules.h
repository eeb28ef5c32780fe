/* rules.h: the decisions of an import that need no I/O. merge.h has those about settings. */
#ifndef KOFN_SERVER_IMPORT_RULES_H
#define KOFN_SERVER_IMPORT_RULES_H

#include "server/import/import.h"

/* Returns why the options cannot be used together, or NULL. */
const char *import_options_conflict(const struct import_options *o);
/* Returns the exit status of a run that has reached its end. */
int import_exit_status(const struct import_options *o, const struct import_result *result);
/* Returns whether a finding is about the source's configuration, and not about one bucket. */
bool import_finding_is_of_server(const struct import_finding *f);
/* Returns whether a setting that is left out is a finding or a note. */
enum import_finding_kind import_left_kind(const struct import_options *o,
                                          const struct import_finding *f, bool is_minor);
/* `summary` is that of kofn's status. */
struct import_space import_space_judge(const json_t *summary, long long needed_bytes);

/* One bucket of a move on MinIO's own disks. The bytes are in terms of kofn's free space. */
struct import_step {
  const char *bucket;
  long long needed_bytes, freed_bytes; /* by its copy, and by its removal from MinIO */
};
/* Sorts the steps into the order that needs the least free space, and returns that space. */
long long import_steps_sort(struct import_step *steps, size_t count);

/* Returns whether --delete must ask before it erases `gone` of the imported keys of a bucket, or
 * of a top-level folder. */
bool import_deletion_is_drastic(uint64_t keys, uint64_t gone, bool of_folder);
/* Returns whether a change of a catalog's plan could undo a revocation, or expire objects. */
bool import_change_may_grant_or_expire(const json_t *change);

/* What a run knows of a bucket whose ledger is missing or has missed a run. */
struct import_gap {
  uint64_t now_ms, purge_after_ms;
  uint64_t created_ms;   /* of kofn's bucket */
  uint64_t restored_ms;  /* It came from a backup then, without tombstones; or 0. */
  uint64_t new_after_ms; /* No earlier run has copied a newer version. */
  bool has_caught_up;    /* A whole walk has marked the versions that kofn lacked. */
};
enum import_absence {
  IMPORT_IS_NEW,        /* No earlier run has seen the version. */
  IMPORT_COUNTS_AS_NEW, /* Only its date says so. */
  IMPORT_IS_GUARDED,    /* If a client has deleted it, kofn still knows that, and refuses it. */
  IMPORT_IS_HELD_BACK,
};
/* Judges a version that kofn and the ledger lack. `is_marked` stands for LEDGER_UNKNOWN. */
enum import_absence import_absence_judge(const struct import_gap *gap, uint64_t time_ms,
                                         bool is_marked);

#endif
