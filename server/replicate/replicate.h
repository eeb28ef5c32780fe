/* replicate.h: replication on one loop of a host (docs/use/replication.md).
 *
 *   a write -> the feed -> shipper.h -> target.h -> server/copy -> the remote
 *                 │                        │ what is not copied
 *                 └──> watch.h <─────── tracker.h
 *
 * Operators use rules.h, report.h and verify.h. The admin port's loop runs the replicator, so the
 * routes and metrics read this struct directly. */
#ifndef KOFN_SERVER_REPLICATE_REPLICATE_H
#define KOFN_SERVER_REPLICATE_REPLICATE_H

#include "server/replicate/shipper.h"

struct replicator {
  struct s3 *s3;
  struct watch watch;
  struct list verifications;
  struct fiber_group collector;
  uint64_t collect_due_ms, sets_hash;
  unsigned remote_count;
  struct shipper remotes[]; /* in the order of the configuration */
};

/* It runs until the loop's fibers are stopped. `s3` has a board. The caller frees the result when
 * those have ended, also after an error, and lets the loop run once more. */
_must_check_ int replicator_start(struct s3 *s3, struct replicator **ret_replicator);
void replicator_free(struct replicator *r); /* NULL is allowed */
/* Returns NULL if the configuration has no such remote. */
struct site *replicator_site(struct replicator *r, const char *remote);

#endif
