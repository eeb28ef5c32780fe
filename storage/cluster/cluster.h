/* cluster.h: this process as a cluster member: its state directory, its drives, the first start and
 * the contents of its HELLO.
 *
 * cluster_open compares the drives, the state directory and the config before it changes anything.
 * A refusal names the difference and leaves everything as it was. The slot table is computed once,
 * at the first start, and stored on every drive with its digest and epoch 1; only the stored table
 * counts. See docs/internals/protocol.md 10 for membership and boot counters. */
#ifndef KOFN_STORAGE_CLUSTER_CLUSTER_H
#define KOFN_STORAGE_CLUSTER_CLUSTER_H

#include "storage/drive/lanes.h"
#include "storage/fiber/fiber.h"
#include "storage/net/hello.h"
#include "storage/protocol/outlook.h"
#include "storage/protocol/placement.h"

struct cluster;
struct clone_sighting;
struct peer_host;

/* Locks the state directory, creating it if needed, then probes and opens this host's drives. Fails
 * with ERR_CONFIG or ERR_BUSY and a message. After success, cluster_ready says whether the drives
 * are open, or the first start or the gate of an upgrade (gate.c) is still ahead. */
_must_check_ int cluster_open(const struct config *s, const struct cluster_map *map,
                              unsigned drive_readers, struct cluster **ret_cluster,
                              struct drive_error *ret_error);
bool cluster_ready(const struct cluster *c);

/* Runs the first start or the gate, and blocks until this host's drives are open, then returns 0.
 * It listens on the peer port unless the map has a single host, waits for all hosts, and formats
 * when every drive of the map is empty. It logs the missing hosts periodically. A signal handler
 * may set *stop atomically to end the wait with ERR_SHUTDOWN. */
_must_check_ int cluster_first_start(struct cluster *c, const int *stop,
                                     struct drive_error *ret_error);

/* Returns the table of the first start. */
const struct placement *cluster_placement(const struct cluster *c);
/* Returns the size that the file gives each drive of the map, or 0; but NULL unless this process
 * has made a first start with the even table. */
const uint64_t *cluster_first_sizes(const struct cluster *c);
/* Returns the newest map, which may differ from the file's. Every map lives until cluster_close. */
const struct cluster_map *cluster_members(const struct cluster *c);
/* Returns the newest stored layout, held for the caller, with its map. */
const struct placement *cluster_layout(struct cluster *c, const struct cluster_map **ret_map);
/* Takes the bytes of a chosen layout without blocking. Returns true if it is new to this host. */
bool cluster_offer_layout(struct cluster *c, struct slice layout);
/* Calls `adopted` now, and on another thread whenever cluster_layout has a newer result. It must
 * not call the cluster. NULL ends the calls. */
void cluster_watch(struct cluster *c, void (*adopted)(void *arg), void *arg);
/* The number of the newest layout that every loop of this host has adopted. */
uint32_t cluster_layout_in_use(const struct cluster *c);
void cluster_set_layout_in_use(struct cluster *c, uint32_t number);
/* Returns the CONTROL request that asks another host for it, as a u32. */
struct slice cluster_layout_in_use_request(void);

struct hello_policy *cluster_policy(struct cluster *c);
/* The cluster's level, which only rises. Any thread may read it until cluster_close. */
const _Atomic unsigned *cluster_level(const struct cluster *c);
/* True from a host's first start at CLUSTER_LEVEL until it calls cluster_upgrade_done, across
 * restarts. A host that joins a running cluster has nothing pending. */
bool cluster_upgrade_is_pending(struct cluster *c);
void cluster_upgrade_done(struct cluster *c);
/* Returns a drive's newest lanes, or NULL if it belongs to another host or has not been open. A
 * drive that is opened again gets new ones. The old ones stay valid, as those of a failed drive. */
struct drive_lanes *cluster_lanes(struct cluster *c, uint16_t drive);
/* Returns where a drive of this host was opened, without asking the disk. */
struct drive_disks cluster_drive_disks(struct cluster *c, uint16_t drive);
/* Returns why a drive of this host does not vote, or "". The text lasts until the thread's next
 * call. */
const char *cluster_drive_trouble(struct cluster *c, uint16_t drive);
/* Names the risky file system that a drive of this host is on (file_system.h), or returns "". */
const char *cluster_drive_risk(const struct cluster *c, uint16_t drive);
bool cluster_is_beside_minio(const struct cluster *c);
const struct id128 *cluster_id(const struct cluster *c);
/* Returns true if two machines run as that host (storage/net/runs.h). */
bool cluster_find_clone(struct cluster *c, unsigned host, struct clone_sighting *ret_clone);
/* What an operator asks of a drive. DRIVE_ASK only asks how the last job has gone. */
enum drive_action {
  DRIVE_ASK,
  DRIVE_CHECK,
  DRIVE_REBUILD,
  DRIVE_TRUST,
  DRIVE_COMPACT,
  DRIVE_ACTIONS,
  DRIVE_REPLACE, /* Only the keeper starts these two. */
  DRIVE_RELEASE,
};
/* The CONTROL request for the drive's host, and its answer. */
struct drive_order {
  uint8_t bytes[5];
};
struct drive_job_state {
  bool runs, votes;
  struct drive_error failure;
  struct slice losses; /* the report about a damaged log, borrowed from the reply; or empty */
};
/* `irreplaceable` goes with DRIVE_TRUST; see struct drive_options. */
struct drive_order drive_order_of(uint16_t drive, enum drive_action action, bool irreplaceable);
_must_check_ int drive_job_state_get(struct slice reply, struct drive_job_state *ret_state);

/* Sends a CONTROL request to `peer`, or to this host if that is NULL, and appends the answer. */
_waits_ int cluster_control(struct cluster *c, struct peer_host *peer, struct slice request,
                            uint32_t timeout_ms, struct byte_writer *reply);
/* A peer_control_cb that completes a struct fiber_wait whose result is a struct byte_writer. */
void await_control_done(void *wait, int err, struct slice reply);

/* An order for drives of one host. */
struct replacement {
  uint16_t drives[MAP_DRIVES_MAX];
  unsigned drive_count;
  enum replace_order order;
  char address[MOVE_ADDRESS_BYTES_MAX + 1]; /* of the new machine, or "" */
};
/* Records the order, and blocks until the state directory has synced it. */
_must_check_ int cluster_replace(struct cluster *c, const struct replacement *r,
                                 struct drive_error *ret_error);
struct incarnation cluster_incarnation(struct cluster *c, unsigned drive);
/* Returns true if there is an order that is neither used, cancelled nor expired. */
bool incarnation_is_ordered(const struct incarnation *t);

/* Stops the lanes, marks a clean shutdown, unlocks. */
void cluster_close(struct cluster *c);

#endif
