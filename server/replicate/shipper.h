/* shipper.h: the consumer of the feed for one remote.
 *
 *   feed_take -> the bucket's rules -> a task for each of its targets there, in turn -> feed_done
 *
 * Every host has one, and the host that serves the feed works: it alone has targets (target.h), so
 * the remote's limits hold for the whole cluster. */
#ifndef KOFN_SERVER_REPLICATE_SHIPPER_H
#define KOFN_SERVER_REPLICATE_SHIPPER_H

#include "server/replicate/target.h"
#include "server/replicate/watch.h"

struct shipper {
  /* The caller fills in these two, and zeroes the rest. */
  struct site site;
  const struct s3 *clients; /* what this loop serves besides */

  const struct watch *watch;
  struct list targets;
  struct env_timer turn;
  unsigned job_count, removals;
  bool serves, stopping;
  uint64_t tidied_ms, away_since_ms, started_ms, pause_ms;
};

_must_check_ int shipper_start(struct shipper *s, const struct watch *watch);
/* Opens and closes targets by the rules that the watch has just read, and drops stale records. */
void shipper_follow(struct shipper *s);
/* Returns false while work is pending. It is safe on a shipper that has not started. */
bool shipper_stop(struct shipper *s);

#endif
