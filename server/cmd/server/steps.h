/* steps.h: the steps of a move (move.h), and the memory that its processes share. */
#ifndef KOFN_SERVER_CMD_SERVER_STEPS_H
#define KOFN_SERVER_CMD_SERVER_STEPS_H

#include "server/cmd/import/import.h"
#include "server/cmd/server/move.h"

#define MOVE_PROGRESS_BYTES 256

struct move_shared {
  _Atomic bool host_ready;
  /* The writer fills the text that is not current, and then switches. */
  char progress[2][MOVE_PROGRESS_BYTES];
  _Atomic unsigned progress_at;
  struct copy_progress counted;
};

struct attempt {
  struct move *move;
  struct move_shared *shared;
  struct move_record record;
  json_t *buckets_on_disk;                /* the set of those that have objects */
  uint64_t fingerprint;                   /* of all volumes together */
  char s3_address[32], admin_address[32]; /* of the private host */
  bool host_refused;                      /* It did not start, so the real one would not either. */
};

/* Each of these is the whole work of a child, and returns its exit status. */
typedef int step_fn(struct attempt *a);
step_fn placeholder_run; /* placeholder.c: answers on the host's ports, and holds requests */
step_fn transfer_count;  /* transfer.c: sets shared->counted */
step_fn transfer_run;    /* transfer.c: imports, verifies, and stores the concluded record */
step_fn recheck_run;     /* recheck.c: repairs what 0.4.0 has misread; needs the private host */

/* transfer.c: turns a child's output into lines of the log, and sets the import's variables. */
void transfer_child_prepare(const struct attempt *a);
/* transfer.c: runs an import with the options `args` from the volumes that have MinIO's files. */
int volumes_import(const struct dirs *volumes, struct cmd_args args, struct import_watch *watch);
/* Returns whether MinIO has not run on any volume since the record's stamps were taken. */
bool volumes_match_stamps(const struct dirs *volumes, const struct move_record *r);
/* Returns whether a finding of the import means that something could not be read or written. */
bool finding_is_failure(const char *finding);

/* space.c: returns whether what is left to copy fits, and logs how much is missing if not. */
bool space_suffices(const struct attempt *a);

#endif
