/* task.h: what the files of this folder share.
 *
 *   repair.c  decides what is due        round.c  some calls, waited for together
 *   heal.c, scrub.c, purge.c, sync.c,    walk.c   a page of WORK, its entries side by side
 *   shed.c and buckets.c are the tasks   pace.c   the budget
 *   mend.c    one place of one key       pools.c  the pool of a row
 *   mover.c   the next layout            relocate.c  buckets that change their pool
 *   names.c   the buckets, even without a quorum
 *
 * A task is a chain of callbacks. Once the repair stops, every call fails at once, and the chains
 * run to their ends. */
#ifndef KOFN_STORAGE_MAINTAIN_TASK_TASK_H
#define KOFN_STORAGE_MAINTAIN_TASK_TASK_H

#include "storage/maintain/state/names.h"
#include "storage/maintain/maintain.h"
#include "storage/protocol/slots.h"

static inline struct slice reply_body(const struct peer_call *call) {
  return call->reply.body ? slice_of(call->reply.body, call->reply.body_len) : SLICE_LIT("");
}

/* ---- round.c ---- */

struct round_call {
  struct peer_call call;
  struct round *round;
  bool pending;
};

struct round {
  struct repair *repair;
  struct list link; /* in the repair, while it waits */
  struct round_call *calls;
  unsigned count, pending;
  struct env_timer timer;
  void (*done)(void *arg);
  void *arg;
};

_must_check_ int round_open(struct round *rd, struct repair *r, unsigned count, void *arg);
/* Frees the calls and their replies. It is safe on a zeroed struct. */
void round_close(struct round *rd);
/* Sends call number i, in place of an earlier one. A silent drive is not asked. */
void round_ask(struct round *rd, unsigned i, struct peer *peer, const struct peer_request *req);
/* Sends `req` for a key to some of its slots, as the calls of the same numbers. */
void round_ask_slots(struct round *rd, const struct key_place *place, struct slice key,
                     uint32_t slots, struct peer_request req);
/* Calls `done` later, when all that was asked is answered. */
void round_wait(struct round *rd, void (*done)(void *arg));
/* Calls `done` after a pause, which the repair's stop cuts short. */
void round_sleep(struct round *rd, uint64_t ms, void (*done)(void *arg));
void round_cancel(struct round *rd);
static inline const struct peer_reply *round_reply(const struct round *rd, unsigned i) {
  return &rd->calls[i].call.reply;
}

/* ---- pace.c ---- */

/* Heal and scrub take a permit for each place that they work on, and another for a chunk file. */
enum permit { PERMIT_PLACE, PERMIT_FILE, PERMITS };

struct permit_wait {
  struct list link;
  void (*granted)(struct permit_wait *w);
};

struct pace {
  uint64_t bandwidth;
  unsigned held[PERMITS];
  struct list waiting[PERMITS];
  struct env_timer timer;
  uint64_t resume_us; /* no work starts before this */
  bool clients;       /* they keep the drives busy */
  uint64_t client_ops[MAP_DRIVES_MAX], window_ops, window_ms;
};

void pace_open(struct repair *r);
/* `granted` runs later. Its receiver calls pace_give. */
void pace_take(struct repair *r, enum permit kind, struct permit_wait *w);
void pace_give(struct repair *r, enum permit kind);
/* Counts bytes that were read, and returns how long to pause before reading more. */
uint64_t pace_spend(struct repair *r, uint64_t bytes);
void pace_heard(struct repair *r, unsigned drive, uint64_t client_ops);
void pace_set(struct repair *r, uint64_t bandwidth);

/* ---- pools.c ---- */

struct bucket_pools {
  struct object_layer *o;
  unsigned count; /* of the pools when it was loaded */
  struct byte_writer sorted;
  void (*done)(void *arg, int err);
  void *arg;
};
/* Returns false if the pool of a row follows without a list of the buckets. Otherwise `done` runs
 * later, when `p` knows every bucket that exists now. */
bool bucket_pools_load(struct bucket_pools *p, struct object_layer *o,
                       void (*done)(void *arg, int err), void *arg);
/* Goes on after a load has failed, with the buckets that were found without a quorum. It calls
 * `done` at once. */
void bucket_pools_take(struct bucket_pools *p, const struct bucket_names *names, int err);
/* Adds the home of a drive's bucket state, which a register may have lost. Returns false without
 * memory. */
bool bucket_pools_learn(struct bucket_pools *p, const struct peer_work *state);
/* Fills e->pool. Returns false for a row of a bucket that is gone, or newer than the list. */
bool bucket_pools_fill(const struct bucket_pools *p, struct peer_work *e);

/* ---- walk.c ---- */

/* One run of a task for one drive. The task's own struct begins with it. */
struct walk {
  struct own *own;
  enum task { TASK_SYNC, TASK_HEAL, TASK_SCRUB, TASK_PURGE, TASK_BUCKETS, TASK_MIRROR, TASKS } task;
  struct round round; /* has a call for each drive; free for the task between pages */

  /* The task sets these before walk_page. */
  struct peer *source;
  struct peer_request req;
  unsigned width; /* entries at a time; 0: as the pace permits */
  /* Returns true if it has started work, which ends with walk_entry_done. The entry's slices live
   * until then. */
  bool (*entry)(struct walk *w, struct peer_work *e);
  void (*page_done)(struct walk *w);

  uint8_t cursor[WATCH_CURSOR_BYTES_MAX];
  size_t cursor_len;        /* 0 before the first page and after the last */
  int err;                  /* of the last page itself */
  unsigned entries;         /* in the last page */
  uint64_t changed, failed; /* entries, since the task began */

  /* The rest is private to walk.c. */
  struct byte_reader page;
  struct permit_wait permit;
  unsigned running;
  bool read_out, waits;
  uint64_t began_ms;
};

/* Allocates `size` zeroed bytes that begin with the walk, or returns NULL. */
void *walk_new(struct own *own, enum task task, size_t size);
/* Frees the task. It may run again after `rest_ms`, or later if it took long and changed
 * nothing. */
void walk_end(struct walk *w, uint64_t rest_ms);
/* Works through the page at the cursor. */
void walk_page(struct walk *w);
/* `result` is an error, 1 if the work has changed something, or 0. */
void walk_entry_done(struct walk *w, int result);
/* Sends REPAIR for an entry to the walk's own drive. It works as walk.entry does. */
bool walk_repair(struct walk *w, const struct peer_work *e, struct peer_request req);
/* Sends TEND to the walk's own drive, as call 0, and waits. `epoch` names the wave. */
void walk_tend_wave(struct walk *w, uint64_t epoch, struct maintain_request maintain,
                    void (*done)(void *walk));
static inline void walk_tend(struct walk *w, struct maintain_request maintain,
                             void (*done)(void *walk)) {
  walk_tend_wave(w, 0, maintain, done);
}
/* Finds the entry's drives. Returns the slot of the walk's own drive, or ERR_NOT_FOUND. */
int walk_place(const struct walk *w, const struct peer_work *e, struct key_place *ret_place);

/* ---- mover.c ---- */

struct mover {
  bool busy, confirmed;
  uint32_t wave;
  /* Each mask has a bit for each pool. The array lies behind struct repair. */
  struct mover_partition {
    uint16_t settled; /* its move of that wave has had all its chunks */
    uint16_t lacking; /* during a step: it lacks some now */
    uint16_t stuck;   /* during a step: it has a chunk that cannot be healed */
  } * partitions;
  uint64_t absent_ms[MAP_DRIVES_MAX]; /* since when, or 0 */
  bool said_away[MAP_DRIVES_MAX];
};
void mover_consider(struct repair *r);
/* Returns whether every drive with a slot in the pool votes. */
bool pool_votes(const struct repair *r, unsigned pool);
/* Returns the first drive that votes, whose host is the mover, or NULL. */
const struct peer *mover_drive(const struct repair *r);

/* ---- relocate.c ---- */

struct relocations {
  struct list all;
  struct own *leader;   /* the mover's drive, if it is on this host */
  bool stale, searches; /* a bucket may be missing from `all`, and the buckets are being listed */
  bool settled;         /* they have been listed since this host became the mover */
  uint64_t changes, search_at_ms;
};
void relocations_consider(struct repair *r);

/* ---- repair.c ---- */

/* A drive of this host. */
struct own {
  struct repair *repair;
  struct peer *peer;
  const char *name;
  bool runs[TASKS];
  uint64_t rests_until_ms[TASKS];
  struct {
    uint64_t added, heard; /* what the census said when the last pass began */
    uint64_t retry_ms, retry_pause_ms;
    bool met_undecided; /* an entry has had to wait for a write to be decided */
  } heal;
  uint32_t wave_awaited; /* the gateways have had their time to hear of this wave */
  uint32_t wave_spoiled; /* the former drive of this wave has an unreadable row */
  struct bucket_pools scrub_pools;
  uint64_t scrub_number; /* of the scrub that they were loaded for */
  bool purge_idle;       /* the last pass found nothing that is this drive's turn */
};

struct repair {
  struct object_layer *o;
  struct repair_options options;
  struct census *census;
  struct pace pace;
  struct list rounds, mends;
  struct env_timer tick;
  uint64_t tick_ms;
  unsigned tasks;
  bool counting, woken, stopping;
  void (*stopped)(void *arg);
  void *stopped_arg;
  unsigned own_count;
  struct own *own[MAP_DRIVES_MAX];
  unsigned drives_seen; /* of the map */
  uint32_t layout_seen, wave_seen;
  uint64_t wave_seen_ms;
  struct mover mover;
  struct relocations relocations;
};

/* Returns the drive's slot in a partition, or WORK_NO_SLOT if it has none or that is leaving. */
unsigned own_slot(const struct own *own, unsigned pool, unsigned partition);

/* ---- the tasks: each starts a run if one is due ---- */

void sync_consider(struct own *own, const struct peer_state *state);
void shed_start(struct own *own);
void heal_consider(struct own *own, const struct peer_state *state);
void scrub_consider(struct own *own, const struct peer_state *state);
void purge_consider(struct own *own, const struct peer_state *state);
void buckets_consider(struct own *own, const struct peer_state *state);

/* ---- mend.c ---- */

enum mend_role {
  MEND_ROW,   /* another drive's queue names this one; a chunk file is left to MEND_CHUNK */
  MEND_CHUNK, /* its own queue does */
  MEND_SCRUB, /* the scrub has come to this row, with these SCRUB_ flags */
};
/* Works as walk.entry does. */
bool mend_start(struct walk *w, const struct peer_work *e, enum mend_role role,
                unsigned scrub_flags);
void mends_cancel(struct repair *r);

#endif
