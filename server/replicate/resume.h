/* resume.h: the two commands that make a cluster the writer of a backup, and the restore's pause.
 *
 *   survey: is the last writer's access key dead? -> the next generation -> full scans -> the gate
 *
 * The gate comes last, so each step can be repeated after a crash. */
#ifndef KOFN_SERVER_REPLICATE_RESUME_H
#define KOFN_SERVER_REPLICATE_RESUME_H

#include "server/replicate/replicate.h"
#include "server/replicate/writer.h"

enum last_key {
  LAST_KEY_DEAD,    /* or there is no other writer */
  LAST_KEY_SAME,    /* This cluster has it too. */
  LAST_KEY_ALIVE,   /* The store does not say that its id is unknown. */
  LAST_KEY_UNKNOWN, /* The writer has not stored it. */
};

/* The caller sets `site`, and zeroes the rest. After a failure, `call` says why. */
struct resume {
  struct site *site;
  struct remote_call call;

  struct site_gate gate;
  bool has_rules, has_backup_rules, has_backup; /* for this remote */
  struct generation last;                       /* of the backup */
  bool is_writer; /* That is this cluster's, or the gate allows all its rules. */

  /* Only resume_survey sets these. */
  struct generation next;
  uint64_t origin_ms;               /* the time of next's origin point, or 0 */
  char previous[ID128_HEX_LEN + 1]; /* the last writer, or "" */
  uint64_t previous_point_ms;       /* when its last recovery point arrived, or 0 */
  struct writer_key previous_key;
  enum last_key key;
  bool versioned;
  json_t *partial; /* the names of the backup's buckets that are not whole */
};
void resume_free(struct resume *r);

/* Only reads. It is enough for the first generation. */
_waits_ bool resume_read(struct resume *r);
/* Also finds out what another writer has left. */
_waits_ bool resume_survey(struct resume *r);
/* Opens the gate, for a backup if `has_backup`. A race with another cluster is a 409. */
_waits_ bool resume_perform(struct resume *r);

/* Pauses the remotes of a cluster that is being rebuilt: `all`, or those without a gate. */
_waits_ int resume_pause(struct s3 *s3, bool all);

#endif
