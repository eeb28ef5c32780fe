/* protection.h: decides how safe the objects are, and whether a host may stop.
 *
 *   evidence -> the state of each partition -> the figures of each pool -> the verdict
 *                                           -> what the stop of a host would break
 *
 * These are pure functions. The status, the console, the metrics, `kofn ready` and MinIO's
 * maintenance check all get their answers here. */
#ifndef KOFN_SERVER_ADMIN_HEALTH_PROTECTION_H
#define KOFN_SERVER_ADMIN_HEALTH_PROTECTION_H

#include "storage/protocol/outlook.h"

/* What one poll of the drives has shown. It borrows from that poll. */
struct evidence {
  const struct cluster_map *map;
  const struct placement *placement;
  unsigned quorums[MAP_POOLS_MAX]; /* Every acknowledged write has reached so many drives. */
  const struct drive_facts *facts; /* of all drives, or NULL if each counts as a disk */
  struct drive_evidence {
    bool up;    /* Requests reach it. */
    bool votes; /* It has answered, and is in service. */
    bool full;
    bool unverified;      /* It may have lost chunks that no queue lists yet. */
    const char *unknown;  /* why its queue may not tell everything, or NULL */
    struct slice tallies; /* of its heal queue */
  } drives[MAP_DRIVES_MAX];
};

struct pool_health {
  /* The least protected object can be read after the loss of so many more drives. With `unknown`
   * this is a lower bound. */
  int reads_survive;
  int layout_spare;  /* what an object has to spare that lacks no chunk on the drives in sight */
  unsigned writable; /* the drives of the worst partition that take new objects */
  unsigned partitions_degraded; /* those with a drive that is offline */
  const char *unknown;          /* why the queues may not tell everything, or NULL */
  /* These count the objects and parts that lack a chunk, by the chunks that they have to spare. */
  uint64_t with_spare[MAP_SLOTS_MAX], unreadable;
  /* Of those in `with_spare`: the parts, the ones of known size, and the sum of these sizes. */
  uint64_t parts, sized, sized_bytes;
  /* An object counts twice if its drives disagree on the slots that it misses. This part of
   * `sized_bytes` has no such duplicates. */
  uint64_t distinct_bytes;
  uint64_t queued; /* rows and chunks that drives lack */
  uint64_t aside;  /* those that their drive has tried in vain */
};

void protection_of_pool(const struct evidence *e, unsigned pool, struct pool_health *ret_health);
/* Returns the further losses that all pools survive. `pools` has the figures of each. */
struct survived protection_of_cluster(const struct evidence *e, const struct pool_health *pools);

/* The metric kofn_status has these values. */
enum status_verdict { STATUS_HEALTHY, STATUS_DEGRADED, STATUS_READ_ONLY, STATUS_UNAVAILABLE };
enum status_verdict protection_verdict(struct survived survived, bool has_problem);

/* These are ordered by severity. The first three allow the stop: if a pool needs the host even when
 * all is well, waiting would not help. */
enum stop_finding {
  STOP_SAFE,
  STOP_INTERRUPTS_WRITES,
  STOP_INTERRUPTS_READS,
  STOP_UNKNOWN,
  STOP_DRIVE_LACKS,
  STOP_DRIVE_SILENT,
  STOP_REBALANCING,
  STOP_DRIVE_FULL,
  STOP_DRIVE_OFFLINE,
};

struct stop_verdict {
  enum stop_finding finding;
  unsigned pool, drive;
  unsigned left, needed; /* drives or chunks of one partition, without the host */
};

/* Returns the most severe finding of all partitions.
 *
 * Under load, some write is always on its way to its last drive, so no single poll may find every
 * partition complete. `proven` therefore carries over to further polls of the same layout which
 * slots were found to be enough. It has an entry for each partition of each pool, 0 at first. */
struct stop_verdict protection_of_stop(const struct evidence *e, unsigned host, uint32_t *proven);

#endif
