/* impl.h: private declarations shared by the files of this folder.
 *
 *   cluster_open:  knock -> members_open -> cluster_check (read-only)
 *                  -> first start, or gate? -> cluster_serve
 *   first start:   bootstrap (one host: cluster_format_own; several: INIT by the coordinator)
 *   cluster_serve: opens, compares, remembers durably, starts the lanes */
#ifndef KOFN_STORAGE_CLUSTER_IMPL_H
#define KOFN_STORAGE_CLUSTER_IMPL_H

#include <stdatomic.h>
#include <uv.h>

#include "config/base/next_step.h"
#include "storage/cluster/cluster.h"
#include "storage/cluster/file_system.h"
#include "storage/cluster/layout_file.h"
#include "storage/cluster/report.h"
#include "storage/cluster/serials.h"
#include "storage/cluster/state_dir.h"
#include "storage/net/runs.h"
#include "storage/protocol/level.h"
#include "storage/protocol/wire/work_report.h"

/* The host that coordinates a first start and formats its own drives last. */
#define COORDINATOR_HOST 0

/* A CONTROL frame holds a u8 op and, for INIT, the cluster id and the map digest. The answer holds
 * a u8 "accepted" and, on refusal, a str16 message and a u8 "permanent". */
#define CONTROL_INIT 1
#define CONTROL_DRIVE 2    /* struct drive_order */
#define CONTROL_LAYOUT 3   /* layouts_put, both ways */
#define CONTROL_SURVEY 4   /* survey.c */
#define CONTROL_IN_USE 5   /* The answer is a u32: cluster_layout_in_use. */
#define CONTROL_REPORT 6   /* report.h */
#define CONTROL_RUNS 7     /* The answer is that of runs_put_list. */
#define CONTROL_OBSERVE 8  /* report.h */
#define CONTROL_PONG 9     /* hello_put_pong, for a host that cannot send PING */
#define CONTROL_TRUSTED 10 /* report.h */
/* 11 is CONTROL_RENEW, which the connection answers itself (storage/net/handshake.h). */

#define ROLLBACK_VARIABLE "KOFN_ROLLBACK_TO"

#define OWN_FAILURES_MAX 3 /* in a day; then a drive waits for a person */

/* The lanes of one opening of a drive. */
struct own_run {
  struct drive_lanes *lanes;
  struct own_run *earlier;
};

/* Since when, by the monotonic clock, this process has known of a drive's latest order. */
struct order_watch {
  uint64_t ordered_ms, since_ms;
};

/* What own_look_for_disk has last seen. */
struct own_diagnosis {
  int index_err;        /* of following the link to its index_path */
  bool lacks_directory; /* of chunks */
  bool has_data;
  struct next_text chown;
};

/* The keeper's request that a drive begin a compare (clones.c). */
struct own_compare {
  _Atomic bool busy;     /* A lane owns the other members. */
  uint32_t asked, begun; /* runs_compare_number */
  struct drive_job job;
  struct peer_request req;
  struct peer_reply reply;
};

struct own_drive {
  struct cluster *cluster;
  uint16_t drive; /* index in the map */
  enum drive_state state;
  struct drive_identity identity; /* FORMATTED */
  struct drive *open;             /* until its lanes own it */
  struct own_run *runs;
  struct drive_lanes *_Atomic lanes; /* of the newest run */
  unsigned said_index_percent;       /* what the keeper has warned of */
  bool said_full;
  struct order_watch order_watch;
  _Atomic uint64_t index_limit_bytes;       /* its share of the address space, or 0 */
  uint8_t mount_depth;                      /* at its last opening */
  _Atomic uint32_t space, disk, index_disk; /* see struct drive_disks */
  _Atomic uint64_t chunk_bytes;             /* see struct drive_detail */
  _Atomic int disk_err; /* of a drive in trouble: -ENOENT or -EIO if its disk is not there, or 0 */
  const struct file_system_risk *_Atomic risk; /* NULL if none is known */
  struct {
    const struct drive_lanes *lanes;
    uint32_t number;
  } copy; /* of the layout in its directory */
  struct {
    uint64_t bytes_read, since_ms;
    bool released;
  } idle; /* the keeper's view of a drive that is gone */
  struct {
    uint64_t untrimmed_mib, due_ms;
  } compaction; /* the keeper's view of an index that cannot be trimmed */
  struct own_compare compare;
  atomic_bool keeps;         /* see cluster_drive_set_keeps */
  uint64_t committed_serial; /* Only the thread that commits uses it. */
  bool committed_votes;      /* likewise */

  /* Once the host serves, the state's lock guards these. */
  struct drive_error trouble; /* "" for a drive in service */
  struct own_diagnosis diagnosis;
  struct {
    bool given;
    uint32_t left; /* of its placed_drive then; a consent does not cover slots that move later */
  } consent;
  /* What each host's last HELLO remembered of the drive, in case it opens later. */
  struct drive_serial heard_by[MAP_HOSTS_MAX];
  struct drive_error obstacle; /* why its directory cannot be formatted, or "" */
  struct {
    enum drive_action action;   /* DRIVE_ASK: none runs */
    enum drive_action next;     /* the order that waits for a check to end, or DRIVE_ASK */
    struct drive_error outcome; /* why the last one failed */
    int err;                    /* of the last check */
    uint64_t due_ms, pause_ms;  /* of the next check */
    uint64_t replace_due_ms;    /* of the next look for a new disk */
    char *losses;               /* what the last check has found lost in a damaged log, or NULL */
    atomic_bool irreplaceable;  /* as the last order to trust has said */
    pthread_t thread;
    bool joinable;
  } job;
};

struct kept_map {
  struct cluster_map *map;
  struct kept_map *earlier;
};

struct layouts {
  uv_mutex_t mutex; /* guards the next five; a holder takes no lock of the cluster */
  uv_cond_t wake;
  struct layout_file *newest; /* or NULL */
  void (*adopted)(void *arg);
  void *adopted_arg;
  bool stop;
  uint32_t stored;         /* the number in the state directory */
  _Atomic uint32_t copied; /* the number on some drive */
  _Atomic uint32_t in_use; /* the number that all loops have adopted */
  pthread_t threads[2];
  unsigned thread_count;
};

struct cluster {
  const struct config *config;
  unsigned drive_readers;
  const struct cluster_map *file, *first; /* of the configuration, and of the first start */
  /* Once the host serves, these three change under the state's lock, and only grow. */
  const struct cluster_map *_Atomic map;
  _Atomic unsigned own_count;
  const struct placement *placement;
  struct kept_map *maps;
  struct layouts layouts;
  char *canonical; /* of `first` */
  uint8_t map_digest[SHA256_LEN];
  /* The file's first membership by the rule for W of releases before 0.3.0. */
  struct {
    char *canonical;
    uint8_t digest[SHA256_LEN];
    bool met; /* This host is empty, and another one has shown that it holds. */
  } older;
  struct state_dir *dir;
  struct own_drive *own;       /* has room for MAP_DRIVES_MAX */
  atomic_bool is_beside_minio; /* One of this host's drives lies in a drive of a MinIO. */
  bool dry_run;                /* It locks and opens nothing, and asks no other host. */
  uint64_t started_ms;         /* monotonic */
  char *config_summary;        /* under the state's lock; may be NULL */
  struct work_report work;     /* under the state's lock */
  bool silent[MAP_DRIVES_MAX]; /* at the start, by the file's order of this host's drives */
  int (*observe_answer)(void *arg, struct byte_reader *request, struct byte_writer *reply);
  void *observe_arg;
  struct hello_policy policy;
  struct serials serials;
  struct runs runs;
  bool clone_logged[MAP_HOSTS_MAX];
  struct {
    pthread_t thread;
    uv_mutex_t mutex;
    uv_cond_t wake;
    bool runs, stop;
  } keeper;
  /* Handshakes read these concurrently, so change them only under the state's lock. */
  enum boot_state boot;
  bool gated; /* It waits in gate.c, and greets as a member without a drive in service. */
  uint8_t level_of[MAP_HOSTS_MAX]; /* the highest that each host's last HELLO has offered, or 0 */
  _Atomic unsigned level;
  uint32_t round_ms_of[MAP_HOSTS_MAX]; /* from each host's last HELLO, or 0 */
  _Atomic uint32_t round_ms;           /* the longest of them, for the drives */
  _Atomic uint64_t bandwidth;          /* the last order that any own drive has heard */
  struct id128 id;
  uint32_t epoch;
  uint8_t table_digest[SHA256_LEN];
  struct placement *table; /* of the first start */
  bool founder;            /* see cluster_first_sizes */
  uint64_t first_sizes[MAP_DRIVES_MAX];
};

/* level.c */
/* Returns the highest level that this host agrees to. */
unsigned level_offered(const struct state *s);
void level_review(struct cluster *c, struct state *s, unsigned reached_elsewhere);

static inline const char *own_path(const struct own_drive *o) {
  return o->cluster->map->drives[o->drive].path;
}
static inline const char *own_name(const struct own_drive *o) {
  return o->cluster->map->drives[o->drive].name;
}
static inline const char *own_first_name(const struct own_drive *o) {
  return drive_first_name(&o->cluster->map->drives[o->drive]);
}
static inline bool own_is_gone(const struct own_drive *o) {
  return o->cluster->map->drives[o->drive].gone;
}
/* Returns true if a plan has added the drive, and no disk has served in its place since. */
static inline bool own_is_joining(const struct own_drive *o, struct incarnation t) {
  return t.admission < o->cluster->map->drives[o->drive].admission;
}
static inline const char *self_first_id(const struct cluster *c) {
  return host_first_id(&c->map->hosts[c->map->self]);
}

/* members.c */

_must_check_ int members_open(struct cluster *c);
void members_close(struct cluster *c);
/* Starts over with the newest layout's members, before the host serves. Returns ERR_NOT_FOUND if
 * there are none, or if this host is not among them. */
_must_check_ int members_settle(struct cluster *c);
/* Starts over with the membership `older`, before the host serves. */
_must_check_ int members_settle_older(struct cluster *c);
/* Goes on with a newer layout while the host serves. */
_must_check_ int members_adopt(struct cluster *c, const struct placement *p);
bool members_differ(const struct cluster *c, const struct placement *p);
/* Returns the address that the file gives a host of `map`, or "". */
const char *members_file_address(const struct cluster *c, const struct cluster_map *map,
                                 unsigned host);

/* layouts.c */

/* Takes ownership of `f`, and returns true if it is the newest now. */
bool layouts_offer(struct cluster *c, struct layout_file *f);
/* Appends the newest layout's number and, if it is the higher one, its file. */
void layouts_put(struct cluster *c, uint32_t their_number, struct byte_writer *w);
/* Reads that, and returns the number. */
uint32_t layouts_take(struct cluster *c, struct byte_reader *r);
/* Blocks until the state directory has `f`, which may be NULL. It logs a failure. */
_must_check_ int layouts_store(struct cluster *c, const struct layout_file *f);
_must_check_ int layouts_start(struct cluster *c);
void layouts_stop(struct cluster *c);
/* The keeper's jobs take the mutex too, so they must have ended. */
void layouts_close(struct cluster *c);

/* clones.c */

void clones_init(struct cluster *c);
/* Requests a compare if the drive's boot cannot have followed the one that this host remembers. */
void clones_check_boot(struct cluster *c, const struct state_drive *known,
                       const struct hello_drive *d);
/* Has the drives begin the compares that are due. Only the keeper calls it. */
void clones_tick(struct cluster *c);

/* ---- report.c: the operator's bandwidth ---- */

/* `bandwidth` is the member of a cluster. */
void bandwidth_save(_Atomic uint64_t *bandwidth);
/* The caller holds the state's lock. */
void bandwidth_restore(struct cluster *c, struct state *s);

/* survey.c */
_must_check_ int survey_answer(struct cluster *c, struct byte_reader *r, struct byte_writer *reply);

/* knock.c */

#define KNOCK_PATIENCE_S 10

/* Writes to each formatted drive on a thread of its own, and sets silent[i] if drive i has not
 * finished KNOCK_PATIENCE_S after the first one. Drives that are all slow are therefore awaited.
 * An error counts as an answer. The thread of a silent drive stays until its disk answers. */
void knock_drives(const struct config_host *self, bool *silent);

/* check.c */

/* Probes this host's drives and compares them with each other, the config and the state, without
 * changing anything. Sets *ret_first_start if all are empty, or if some are empty because the first
 * start was interrupted. */
_must_check_ int cluster_check(struct cluster *c, bool *ret_first_start, struct drive_error *e);
/* Checks the membership, table, epoch and boot counter of a drive that is being opened. */
_must_check_ int cluster_check_open(struct own_drive *o, struct drive *d, struct drive_error *e);
/* Checks that a directory is still, or again, the drive that it should be. */
_must_check_ int cluster_check_again(struct own_drive *o, struct drive_error *e);
/* Checks that a new drive may be formatted on the directory's file system. */
_must_check_ int cluster_check_file_system(const struct cluster *c, const char *path,
                                           struct drive_error *e);
int own_say_empty(const struct own_drive *o, struct drive_error *e);
/* Writes at most `lines_max` lines that occur in only one of two membership texts. */
void canonical_difference(const char *theirs, const char *ours, const char *their_words,
                          unsigned lines_max, char *out, size_t cap);

/* cluster.c */

/* Writes the names and the membership into the state, whose lock the caller holds. */
void cluster_name_state(const struct cluster *c, struct state *s);
/* `term` is 0 at the first start. A drive with another one has no vote yet. */
_must_check_ int cluster_format_drive(struct own_drive *o, const struct id128 *cluster_id,
                                      uint64_t term, struct slice table, struct drive_error *e);
/* Formats this host's empty drives with the state's init_id and records the cluster. The call can
 * be repeated after an interruption. */
_must_check_ int cluster_format_own(struct cluster *c, struct drive_error *e);
/* Records durably that cluster `id` is being initialised. Call it before formatting any drive. */
_must_check_ int cluster_record_init(struct cluster *c, const struct id128 *id,
                                     struct drive_error *e);
/* Builds the first slot table again, and returns false if it cannot be that of `o`. */
bool table_without_index(struct cluster *c, const struct own_drive *o);

/* own.c: own_open -> own_remember -> state_save -> own_serve */

/* Returns NULL if the index lies on the drive. */
const char *own_index_path(const struct own_drive *o);
struct drive_options own_options(struct own_drive *o);
/* Sets o->open. *ret_conflict says that an error is an operator's mistake and not the drive's. */
_must_check_ int own_open(struct own_drive *o, struct drive_options opt, bool *ret_conflict,
                          struct drive_error *e);
_must_check_ int own_remember(struct own_drive *o, struct state *s);
_must_check_ int own_serve(struct own_drive *o, struct drive_error *e);
void own_close(struct own_drive *o);
/* Records a drive's failure in the state directory, so that it survives a restart. */
void own_record_failed(struct own_drive *o, const char *why, bool denied);
/* Sets the trouble of a drive that has failed. The caller holds the state's lock. */
void own_say_failed(struct own_drive *o, const struct state_drive *known);
/* Returns true if the start must not touch the drive, because its disk does not answer. */
bool own_is_silent(const struct own_drive *o);
void own_say_lost(const struct own_drive *o);
void own_say_joining(struct own_drive *o);
void own_say_gone(struct own_drive *o);
/* Returns NULL for a drive of another host. */
struct own_drive *own_find(const struct cluster *c, unsigned drive);

/* keeper.c */

#define OWN_LOG_DAMAGED (-ENOTRECOVERABLE) /* of a check: an operator must trust the drive */
_must_check_ int keeper_start(struct cluster *c);
void keeper_wake(struct cluster *c);
_must_check_ int cluster_thread_start(pthread_t *thread, void *(*main)(void *), void *arg);
_must_check_ int trusted_answer(const struct cluster *c, struct byte_writer *reply);
/* Waits for the jobs that run. */
void keeper_stop(struct cluster *c);
/* Sets the time of a drive's next check. The caller holds the state's lock. */
void keeper_postpone(struct own_drive *o, uint64_t pause_ms);
void keeper_command(struct own_drive *o, enum drive_action action, struct drive_job_state *ret);

/* incarnations.c and replace.c. A caller that passes the state holds its lock. */

/* Returns true if all drives of the host are to be replaced or to join. */
bool incarnations_order_host(const struct incarnation *incarnations, const struct cluster_map *map,
                             unsigned host);
/* Raises a drive's term to at least `term`, and shows it to the connections. */
void incarnation_raise(struct cluster *c, struct state *s, unsigned drive, uint64_t term);
/* Withdraws an order that has outlasted its day because its date is ahead. Returns true if so. */
bool incarnation_expire_order(struct incarnation *t, struct order_watch *watch, uint64_t now_ms);
void incarnations_tell(const struct cluster *c, const struct state *s, struct hello *out);
/* Takes only the terms, orders and admissions, and not the addresses. */
void incarnations_take_orders(struct cluster *c, struct state *s, const struct hello *remote);
/* When this returns, no drive of this host votes that the remote one knows to be replaced. */
void incarnations_take(struct cluster *c, struct state *s, const struct hello *remote);

int own_say_replaced(const struct own_drive *o, struct drive_error *e);
/* Takes `d` out of service if a newer disk has its place. */
void own_dismiss_replaced(struct own_drive *o, const struct state *s, struct drive *d);
bool replace_is_wanted(const struct own_drive *o, struct state *s);
/* These two use the disk, so only a job calls them. */
bool replace_finds_disk(struct own_drive *o);
_must_check_ int replace_format(struct own_drive *o, struct drive_error *e);
/* Makes this empty host one of the member's cluster. The keeper formats its drives later. */
_must_check_ int replace_join(struct cluster *c, const struct hello *member, struct drive_error *e);

/* diagnose.c */

/* Sets o->disk_err and o->diagnosis. It takes the state's lock. */
void own_look_for_disk(struct own_drive *o);
/* Returns about how many bytes the chunks of o->open have, or CHUNK_BYTES_UNKNOWN. */
uint64_t own_measure_chunks(const struct own_drive *o);

/* report.c */
_must_check_ int reports_answer(struct cluster *c, struct byte_writer *reply);

/* policy.c */
void cluster_policy_init(struct cluster *c);
/* Sets c->round_ms. The caller holds the state's lock. */
void cluster_bound_rounds(struct cluster *c);

/* gate.c */

/* Sets c->gated if the host must wait for the others. It fails if the operator keeps a way back. */
_must_check_ int gate_check(struct cluster *c, void (*warn)(const char *words),
                            struct drive_error *e);
/* `peers` has the connections by host, and NULL for this one and those that are gone. */
bool gate_opens(const struct cluster *c, struct peer_host *const *peers, bool says_why);

/* bootstrap.c */

/* Runs the first start of several hosts, and returns when this host's drives are formatted.
 * A gated host returns when the gate opens.
 * -EAGAIN means that a member has sent a layout with other members, or that `older` was met. */
_must_check_ int bootstrap_run(struct cluster *c, const int *stop, struct drive_error *e);
/* Asks the file's hosts for their layout, for a few seconds at most. */
void bootstrap_ask(struct cluster *c);

#endif
