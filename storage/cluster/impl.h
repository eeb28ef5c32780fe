/* impl.h: private declarations shared by cluster.c, check.c, policy.c and bootstrap.c.
 *
 *   cluster_open:  cluster_check (read-only) -> first start? -> cluster_serve
 *   first start:   bootstrap (one host: cluster_format_own; several: INIT by the coordinator)
 *   cluster_serve: opens, compares, remembers durably, starts the lanes */
#ifndef KOFN_STORAGE_CLUSTER_IMPL_H
#define KOFN_STORAGE_CLUSTER_IMPL_H

#include "storage/cluster/cluster.h"
#include "storage/cluster/file_system.h"
#include "storage/cluster/state_dir.h"

/* The host that coordinates a first start and formats its own drives last. */
#define COORDINATOR_HOST 0
/* An initialised host includes this text whenever it refuses an empty one. */
#define INITIALISED_WORDS "was initialised before"

/* A CONTROL frame holds a u8 op and, for INIT, the cluster id and the map digest. The answer holds
 * a u8 "accepted" and, on refusal, a str16 message. */
#define CONTROL_INIT 1

struct own_drive {
  struct cluster *cluster;
  uint16_t drive; /* index in the map */
  enum drive_state state;
  struct drive_identity identity; /* FORMATTED */
  struct drive *open;             /* until its lanes own it */
  struct drive_lanes *lanes;
  const struct file_system_risk *risk; /* NULL if none is known */
  struct drive_error trouble;          /* set before the host serves; "" for a working drive */
};

struct cluster {
  const struct config *config;
  const struct cluster_map *map;
  char *canonical;
  uint8_t map_digest[SHA256_LEN];
  struct state_dir *dir;
  struct own_drive *own;
  unsigned own_count;
  bool share_disk;
  struct hello_policy policy;
  /* Handshakes read these concurrently, so change them only under the state's lock. */
  enum boot_state boot;
  struct id128 id;
  uint32_t epoch;
  uint8_t table_digest[SHA256_LEN];
  struct placement *placement;
};

static inline const char *own_path(const struct own_drive *o) {
  return o->cluster->map->drives[o->drive].path;
}
static inline const char *own_name(const struct own_drive *o) {
  return o->cluster->map->drives[o->drive].name;
}

/* check.c */

/* Probes this host's drives and compares them with each other, the config and the state, without
 * changing anything. Sets *ret_first_start if all are empty, or if some are empty because the first
 * start was interrupted. */
_must_check_ int cluster_check(struct cluster *c, bool *ret_first_start, struct drive_error *e);
/* Checks the membership, table, epoch and boot counter of a drive that is being opened. */
_must_check_ int cluster_check_open(struct own_drive *o, const struct drive *d,
                                    struct drive_error *e);
/* Writes at most `lines_max` lines that occur in only one of two membership texts. */
void canonical_difference(const char *theirs, const char *ours, const char *their_words,
                          unsigned lines_max, char *out, size_t cap);

/* cluster.c */

/* Formats this host's empty drives with the state's init_id and records the cluster. The call can
 * be repeated after an interruption. */
_must_check_ int cluster_format_own(struct cluster *c, struct drive_error *e);
/* Records durably that cluster `id` is being initialised. Call it before formatting any drive. */
_must_check_ int cluster_record_init(struct cluster *c, const struct id128 *id,
                                     struct drive_error *e);
/* Opens the drives, remembers their boot counters durably, starts their lanes. */
_must_check_ int cluster_serve(struct cluster *c, struct drive_error *e);

/* policy.c */
void cluster_policy_init(struct cluster *c);

/* Runs the first start of several hosts, and returns when this host's drives are formatted. */
_must_check_ int bootstrap_run(struct cluster *c, const int *stop, struct drive_error *e);

#endif
