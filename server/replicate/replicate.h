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
  struct config *pin;        /* for the `config` of each site */
  struct fiber_group fibers; /* the shippers and the verifications */
  struct watch watch;
  struct list verifications;
  struct fiber_group collector;
  uint64_t collect_due_ms, sets_hash;
  bool has_orphans; /* There are rows that no serving host may collect. */
  unsigned remote_count;
  struct shipper remotes[]; /* in the order of the configuration */
};

/* Makes a replicator for the remotes of `config`, and logs an error. `s3` has a board. */
_must_check_ int replicator_new(struct s3 *s3, const struct config *config,
                                struct replicator **ret_replicator);
/* s3->config must have the same remotes by now. The call can be repeated after an error. */
_must_check_ int replicator_start(struct replicator *r);
/* Ends all its fibers and empties the board. Calls that do not wait still work afterwards. */
_waits_ void replicator_stop(struct replicator *r);
/* Its fibers must have ended, and the loop must run once more. */
void replicator_free(struct replicator *r); /* NULL is allowed */
/* Returns NULL if the configuration has no such remote. */
struct site *replicator_site(struct replicator *r, const char *remote);

#endif
