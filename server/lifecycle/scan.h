/* scan.h: one pass of the lifecycle task over one bucket. */
#ifndef KOFN_SERVER_LIFECYCLE_SCAN_H
#define KOFN_SERVER_LIFECYCLE_SCAN_H

#include "server/lifecycle/holds.h"
#include "server/s3/meta/changes.h"
#include "storage/fiber/fiber.h"

/* A job gets at most so many versions of its key. The pass itself deals with the earlier ones. */
#define SCAN_JOB_VERSIONS_MAX 64

struct scan_outcome {
  bool has_rules, deleted;
  bool skips_tags; /* The rules with tags have had their pass today. */
  int err;         /* the last failure of the drives */
};

struct scan {
  struct s3 *s3;
  uint64_t day_ms;
  struct bucket_info bucket;
  struct s3_settings *settings;
  struct scan_outcome *outcome; /* shared with the jobs */
  struct hold hold;             /* of a bucket that keeps history */
  struct fiber_group jobs;
  uint64_t jobs_started;
  uint8_t *registers; /* a filter that history.c allocates when it first needs it */
};

/* Reads the bucket and its rules again. Nothing may be deleted if it returns false. */
_waits_ bool scan_refresh(struct scan *s);
/* Runs a job for one key in the group `jobs`, with its own copies of the scan and of `arg`. */
_waits_ void scan_spawn(struct scan *s, void (*run)(struct scan *s, void *arg), const void *arg,
                        size_t arg_bytes);
/* These note the result of a read and of a deletion, and return it. */
int scan_note_read(const struct scan *s, int err);
int scan_note_deletion(const struct scan *s, const char *operation, struct slice key,
                       const struct object_version *version, int err);
struct s3_change expiry_of(const struct scan *s, struct slice key);

#endif
