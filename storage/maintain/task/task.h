/* task.h: the one way to run maintenance: what is due, how fast it goes, and how it went.
 *
 *   poll all drives -> start a run of each task that is due -> pause
 *
 * One loop of each host has a runner. A task has one run at a time, in a fiber of its own. */
#ifndef KOFN_STORAGE_MAINTAIN_TASK_TASK_H
#define KOFN_STORAGE_MAINTAIN_TASK_TASK_H

#include "storage/await/iter.h"
#include "storage/maintain/state/poll.h"
#include "storage/maintain/task/progress.h"
#include "storage/maintain/task/share.h"

struct local_drive {
  struct runner *runner;
  struct peer *peer;
  const char *name;
  struct list tasks;
  uint64_t healed; /* counts the rows and chunks that its heal has stored */
};

/* Returns the drive's slot in a partition, or WORK_NO_SLOT if it has none or that is leaving. */
unsigned local_slot(const struct local_drive *local, unsigned pool, unsigned partition);
bool tranche_is_running(const struct placement *p);

/* ---- tasks ---- */

struct task_result {
  uint64_t changed, failed; /* rows, or whatever else the task works on */
  const char *error;        /* the last one, or NULL */
  /* The next run starts after this pause, and at once if it is 0 and something has changed. */
  uint64_t rest_ms;
};

static inline struct task_result task_result_of(int err) {
  return (struct task_result){.failed = err < 0, .error = err < 0 ? err_words(err) : nullptr};
}

struct task {
  const struct task_type *type;
  struct runner *runner;
  struct local_drive *local; /* NULL for a task of the host */
  struct list link;
  bool running;
  uint64_t began_ms, rests_until_ms, runs_ended;
  struct task_result last; /* of the last run that has ended */
  struct standstill standstill;
};

struct task_type {
  const char *name;
  enum task_scope {
    TASK_OF_VOTER, /* Each local drive has one, which runs only while the drive votes. */
    TASK_OF_DRIVE, /* It also runs while the drive has no vote. */
    TASK_OF_HOST,  /* The host has one, whose is_due sees every poll, even while it runs. */
  } scope;
  bool exclusive; /* Such tasks of one drive wait for each other's runs and rests. */
  bool backs_off; /* After a run that has changed nothing, it rests longer than it ran. */
  /* What lasts from run to run stands in a zeroed struct of this size that begins with the task. */
  size_t size, size_per_partition;
  /* `state` is the local drive's, or NULL for a task of the host. Nothing happens between these two
   * calls. Both `state` and the runner's poll are stale once the run has waited. */
  bool (*is_due)(struct task *t, const struct peer_state *state);
  _waits_ struct task_result (*run)(struct task *t, const struct peer_state *state);
  void (*open)(struct task *t), (*close)(struct task *t); /* These may be NULL. */
  /* If this is set, a task that does not advance is reported as such work. It returns 0 while there
   * is nothing to do, and otherwise a number that changes with each advance. */
  uint64_t (*position)(const struct task *t, const struct peer_state *state);
  enum work_kind work;
};

/* Returns the drive's task of this type. */
struct task *task_of(const struct local_drive *local, const struct task_type *type);

/* ---- the runner ---- */

struct runner_options {
  uint64_t bandwidth; /* bytes a second for heal and scrub, BANDWIDTH_AUTO, or 0 to pause both */
  uint64_t scrub_every_ms; /* 0: only when asked or owed */
  /* Gateways get this long to hear of a new epoch. One that has not fails a request and learns. */
  uint64_t epoch_grace_ms;
  uint64_t tranche_grace_ms; /* the same for a tranche, which hosts tell each other at once */
  uint64_t bucket_grace_ms;  /* the same for the pause of a bucket, which gateways cache */
  uint64_t tranche_rows;     /* about what a tranche gives a drive; more if the giver is large */
  uint64_t replace_after_ms; /* 0: the slots of an absent drive stay */
  /* NULL unless this process has founded the cluster. Then it has the bytes that the file gives for
   * each drive, or 0, and outlives the runner. */
  const uint64_t *first_sizes;
  struct erase_guard *guard; /* see guard.h; it may be NULL, and outlives the runner */
};

struct runner {
  struct object_layer *o;
  struct runner_options options;
  struct state_poll *poll; /* the latest */
  struct pace pace;
  struct share share;
  struct progress progress;
  struct fiber_group runs; /* The runner outlives these. */
  struct list row_heals;   /* those under way, of all tasks */
  unsigned local_count;
  struct local_drive *local[MAP_DRIVES_MAX];
  uint64_t tranche_seen_ms; /* when a poll first showed the present tranche */

  /* The rest is private to task.c. */
  const struct task_type *const *types;
  struct list tasks; /* of the host */
  struct fiber_cond wakeup;
  bool woken;
  uint64_t tick_ms;
  unsigned drives_seen; /* of the map */
  uint32_t layout_seen, tranche_seen;
};

/* `types` ends with NULL and outlives the runner. The tasks are considered in its order. The runner
 * frees itself after fibers_stop, so its owner must forget it then. */
_must_check_ int runner_start(struct object_layer *o, const struct runner_options *options,
                              const struct task_type *const *types, struct runner **ret_runner);
/* Polls the drives now, because something has changed. */
void runner_wake(struct runner *r);
/* Returns the bandwidth that holds now. */
uint64_t runner_bandwidth(const struct runner *r);

#endif
