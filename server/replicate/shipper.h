/* shipper.h: the consumer of the feed for one remote.
 *
 *   feed_take -> the bucket's rules -> target_apply for each of its targets there -> feed_done
 *
 * Every host has one, and the host that serves the feed works: it alone has targets (target.h), so
 * the remote's limits hold for the whole cluster. */
#ifndef KOFN_SERVER_REPLICATE_SHIPPER_H
#define KOFN_SERVER_REPLICATE_SHIPPER_H

#include "server/replicate/backup.h"
#include "server/replicate/catalog_copy.h"
#include "server/replicate/recorder.h"

/* The caller fills in `site`, and zeroes the rest. */
struct shipper {
  struct site site;
  struct catalog_copy catalog;
  struct enroller enroller;
  struct recorder recorder;
  bool serves;
  bool knows_plan;   /* The site's has_points is no longer just its initial value. */
  bool point_marked; /* The record of the recovery point shows that it lacks a change. */
  struct {
    uint64_t until_ms; /* the date when this host began to serve */
    unsigned left;     /* of the changes that its predecessor may have been copying */
  } inherited;
  struct list targets;
  struct fiber_group changes;
  struct fiber_cond wake;
  uint64_t online_ms; /* when this host last had no offline target */
  /* The remote does not answer this host, which therefore neither renews the lease nor asks for it.
   * Once that holds for all hosts, the last one keeps the lease, and the drives can rest. */
  bool cut_off;
  struct {
    struct fiber_group fiber;
    struct s3_replication_target to;
    uint64_t due_ms;
    size_t turn;
  } probe; /* of a host that is cut off, and no longer serves */
};

/* It runs until its fiber in `group` is cancelled. */
_must_check_ int shipper_start(struct shipper *s, struct fiber_group *group);
/* Opens and closes targets by the rules that the watch has just read, and enrolls new buckets. */
void shipper_follow(struct shipper *s, const struct watch *w);

#endif
