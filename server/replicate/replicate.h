/* replicate.h: replication on one loop of a host (docs/use/replication.md).
 *
 *   a write -> the feed -> shipper.h -> target.h -> server/copy -> the remote
 *                 │                        │             ^── local.h: the host's own S3 service
 *                 └──> watch.h <── records ┘
 *
 * The admin port's loop runs it, so the routes and metrics read this struct directly. */
#ifndef KOFN_SERVER_REPLICATE_REPLICATE_H
#define KOFN_SERVER_REPLICATE_REPLICATE_H

#include "server/replicate/catalog_copy.h"
#include "server/replicate/shipper.h"

/* Work of an operator that uses a site. The replicator does not end while one is in its list. */
struct replicator_guest {
  struct list link;
  void (*cancel)(struct replicator_guest *guest); /* may run more than once, and may leave */
};

struct replicator {
  struct s3 s3;
  struct watch watch;
  struct list guests;
  struct env_timer turn;
  bool stopping;
  unsigned remote_count;
  struct replicator_remote {
    struct shipper shipper;
    struct catalog_copy catalog;
  } remotes[]; /* in the order of the configuration */
};

/* `s3` is the loop's, and has a board. After an error the caller still calls replicator_stop. */
_must_check_ int replicator_start(struct env_uv *env, const struct s3 *s3,
                                  struct catalog_jobs *jobs, struct replicator **ret_replicator);
/* It counts in o->running until it has freed itself. NULL is allowed. */
void replicator_stop(struct replicator *r);
/* Returns NULL if the configuration has no such remote. */
struct site *replicator_site(struct replicator *r, const char *remote);

#endif
