/* steps.h: the steps of a move (move.h), and the memory that its processes share. */
#ifndef KOFN_SERVER_MINIO_MOVE_STEPS_H
#define KOFN_SERVER_MINIO_MOVE_STEPS_H

#include "config/base/log.h"
#include "server/import/import.h"
#include "server/minio/move/move.h"

#define MOVE_PROGRESS_BYTES 256
#define MOVE_NAMED_MAX 100000 /* Beyond this, a later step may name a finding a second time. */
#define MOVE_LIST_BYTES (128u << 10)

/* What the steps have found that needs the operator's confirmation. Notes are not counted. */
struct move_findings {
  uint64_t count, hash;
  uint64_t early_count, early_hash; /* the same before the copy */
  uint64_t uncopied;                /* those that leave the only copy in MinIO's files */
  bool has_deletions;               /* MinIO no longer has something that kofn could delete. */
  bool has_unverified;
  bool drops_lock; /* A version that was never migrated would arrive without a disputed lock. */
  size_t named_count, list_count, list_len;
  uint64_t named[2 * MOVE_NAMED_MAX]; /* a hash table of all, with the notes */
  char list[MOVE_LIST_BYTES];         /* the first lines, each with a NUL */
};

struct move_shared {
  _Atomic bool host_ready;
  /* The writer fills the text that is not current, and then switches. */
  char progress[2][MOVE_PROGRESS_BYTES];
  _Atomic unsigned progress_at;
  uint64_t next_line_ms;
  struct copy_progress counted, to_copy; /* all of MinIO's versions, and those never migrated */
  struct move_findings findings;
  json_int_t uncopied_after_repair; /* for the record's `uncopied` */
};

struct attempt {
  struct move *move;
  struct move_shared *shared;
  struct move_record record;
  json_int_t began_ns;
  json_t *buckets_on_disk;                /* the set of those that have objects */
  uint64_t fingerprint;                   /* of all volumes together */
  char s3_address[32], admin_address[32]; /* of the private host */
  bool host_refused;                      /* It did not start, so the real one would not either. */
  struct move_facts facts;
  bool only_checks; /* It is `kofn minio check`. */
  int host_output;  /* The private host of a check writes to this file. */
};

static inline bool attempt_is_stopping(const struct attempt *a) {
  return __atomic_load_n(a->move->stop, __ATOMIC_SEQ_CST);
}

/* Each of these is the whole work of a child, and returns its exit status. */
typedef int step_fn(struct attempt *a);
step_fn placeholder_run; /* placeholder.c: answers on the host's ports, and holds requests */
step_fn count_run;       /* count.c: sets the counts, and names the versions that are unreadable */
step_fn transfer_plan;   /* transfer.c: names all else that is known without a copy */
step_fn transfer_run;    /* transfer.c: if that is accepted, copies, and concludes the record */
step_fn recheck_run;     /* recheck.c: repairs what 0.4.0 has misread; needs the private host */
step_fn recheck_finish;  /* recheck.c: adds the versions for which that repair needed a code */

/* move.c: maps a->shared. */
void attempt_share(struct attempt *a);
/* Puts the present hashes into the record, which is no longer concluded if a file has changed. */
void volumes_survey(struct attempt *a);
/* Stores the record with the import's state, and logs a failure. */
bool attempt_state_store(struct attempt *a);

/* children.c */
struct child {
  const char *name;
  pid_t pid;  /* 0: it has ended */
  int status; /* its exit status then */
};
struct child child_start(struct attempt *a, const char *name, step_fn *step);
int child_stop(struct child *c, int signal_number);
/* Waits for the end of a step. It is of no use without `host`, unless that is NULL. */
int step_wait(struct attempt *a, struct child c, struct child *host);
/* Runs the steps beside a private host until one fails. The array ends with NULL. */
int steps_run_with_host(struct attempt *a, step_fn *const steps[]);

/* findings.c: writes a line to the log, or to the output of `kofn minio check`. */
void move_say(const struct attempt *a, enum log_level level, const char *format, ...)
    _printf_(3, 4);
/* Both publish the progress for the placeholder, and say it from time to time. */
void move_count_show(const struct attempt *a, uint64_t versions);
void move_progress_show(const struct attempt *a, const char *lead,
                        const struct import_progress *progress);
/* Names a finding or a note of an import, unless an earlier step has. */
void findings_add(const struct attempt *a, const struct import_finding *item);
/* Marks the end of what is known before the copy. */
void findings_close_early(const struct attempt *a);
/* Gives the confirmation code, or "" if nothing needs one. */
void findings_code(const struct attempt *a, char ret_code[MOVE_CODE_LEN + 1]);
bool findings_permit_copy(const struct attempt *a);
/* Returns whether kofn may follow MinIO's deletions, and whether the operator has chosen that. */
bool findings_offer_deletion(const struct attempt *a);
bool findings_order_deletion(const struct attempt *a);

/* space.c */
struct drive_space {
  uint32_t device;
  double size, free; /* of its file system. The size is 0 for a drive that has failed. */
  double taken;      /* by what counts towards the copy already */
  /* The results for a file system stand in the first of its drives. */
  double needed, reserve, missing;
};
/* Fills in the results without I/O. `reserve_bytes` is drive.reserve_bytes. */
void space_estimate(const struct map_pool *pool, uint64_t reserve_bytes,
                    const struct copy_progress *to_copy, struct drive_space *drives,
                    unsigned count);
/* Measures the drives, and returns whether so much fits. If not, it says how much is missing. */
bool space_suffices(const struct attempt *a, const struct copy_progress *to_copy);

/* refusal.c: asks for the record's code, and puts the question into the record. */
void refusal_announce(struct attempt *a);
/* Stores that the data does not fit. */
void refusal_keep_space(struct attempt *a);
/* Returns whether the record has a refusal, and nothing has changed since. */
bool refusal_stands(const struct attempt *a);
/* Measures again for the counts that refusal_keep_space has stored. */
bool refusal_space_suffices(const struct attempt *a);
/* Logs the record's refusal again. */
void refusal_repeat(const struct attempt *a);

/* count.c: opens the volumes with MinIO's variables. It fails if a key is missing. */
_must_check_ int volumes_open_reader(const struct dirs *volumes, unsigned flags,
                                     struct minio_volume **ret_volume, struct config_error *e);
/* Returns whether a bucket has versions that were never migrated, or cannot be read. */
bool count_finds_news(const struct attempt *a, const char *bucket);

/* transfer.c: runs an import from the volumes, which it puts into the options. */
int volumes_import(const struct dirs *volumes, struct import_options options,
                   struct import_hooks *hooks, struct import_result *ret_result);
/* Prepares a child for imports, whose output goes to the log from then on. */
void transfer_child_prepare(const struct attempt *a);
/* Returns whether MinIO has not run on any volume since the record's stamps were taken. */
bool volumes_match_stamps(const struct dirs *volumes, const struct move_record *r);

#endif
