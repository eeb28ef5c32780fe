/* migrate.c: takes buckets through the phases of their move to another pool (docs/instances.md).
 *
 *   read the register -> tell the drives its states -> copy, or change the register -> rest
 *
 * The mover's host does this for each bucket that moves, and copies one at a time. Every change is
 * a compare-and-swap, and a new mover needs nothing but the register. */
#include "storage/maintain/migrate/migrate.h"

#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/log.h"
#include "config/base/sim_mutant.h"
#include "storage/maintain/migrate/mirror.h"
#include "storage/maintain/rebalance/rebalance.h"
#include "storage/object/bucket/move.h"
#include "storage/object/quota/limits.h"
#include "storage/protocol/layout.h"

#define MIGRATE_REST_MS 1000
#define MIGRATE_HURRY_MS 50
/* After so long a pause, writes go on in the old instance, and the mover tries again later. */
#define MIGRATE_PAUSE_MS_MAX 5000
#define MIGRATE_BACKOFF_MS_MAX 120000u
#define MIGRATE_SEARCH_MS 300000 /* for an order that no drive has heard of */
#define MIGRATE_SEARCH_PAGE 1000

/* A run of this task lists the buckets, and starts a migration for each that moves. */
struct migrations {
  struct task task;
  struct list list;
  struct local_drive *leader; /* the mover's drive, if it is on this host */
  bool stale;                 /* a bucket may be missing from the list */
  bool settled;               /* the buckets have been listed since this host became the mover */
  uint64_t changes, search_at_ms;
};

struct migration {
  struct migrations *all;
  struct task task, mirror_task;
  struct list link;
  struct round round; /* has a call for each drive */
  struct bucket_row row;
  struct bucket_write write;
  struct mirror *mirror;
  uint64_t bandwidth; /* when the mirror's run began */
  uint64_t paused_ms; /* when this mover paused the writes, or 0 */
  uint64_t pause_at_ms, backoff_ms, run_at_ms;
  const struct placement *placement; /* of the last push */
  bool other_has_quorum, other_has_all;
  bool all_know;      /* A drive that has missed the last push may still be FROZEN. */
  bool quota_follows; /* The owner's quota measures the present instance. */
};

static void migration_read(void *arg);

static uint64_t migration_now(const struct migration *mig) {
  return env_now_ms(mig->round.runner->o->env);
}

static void migration_rest(struct migration *mig) {
  bool hurries = mig->paused_ms && migration_now(mig) - mig->paused_ms < MIGRATE_PAUSE_MS_MAX;
  round_sleep(&mig->round, hurries ? MIGRATE_HURRY_MS : MIGRATE_REST_MS, migration_read);
}

/* Returns false while the mirror has yet to stop. */
static bool migration_let_go(struct migration *mig) {
  if (mig->mirror && mig->mirror->runs) {
    mirror_stop(mig->mirror);
    return false;
  }
  mig->all->stale |= mig->mirror != NULL; /* Another bucket may wait for it. */
  mirror_free(TAKE(mig->mirror));
  return true;
}

static void migration_end(void *arg) {
  struct migration *mig = arg;
  if (!migration_let_go(mig)) {
    mig->round.done = migration_end; /* migration_mirrored calls it. */
    return;
  }
  list_remove(&mig->link);
  placement_free(mig->placement);
  round_close(&mig->round);
  mig->all->stale = true;
  task_end(&mig->task, (struct task_result){.changed = 1}, 0);
  free(mig);
}

static void migration_mirrored(void *arg) {
  struct migration *mig = arg;
  if (mig->round.done == migration_end)
    round_wait(&mig->round, migration_end);
  else if (mig->round.timer.armed && !mig->paused_ms)
    round_cancel(&mig->round);
}

/* ---- changes of the register ---- */

static void migration_written(void *arg, const struct object_put_result *result) {
  struct migration *mig = arg;
  const struct runner *r = mig->round.runner;
  const struct bucket_info *info = &mig->write.row.info;
  if (result->err < 0 || info->move.phase == mig->row.info.move.phase) {
    migration_rest(mig);
    return;
  }
  if (info->move.phase == MOVE_PAUSED) mig->paused_ms = migration_now(mig);
  if (info->move.phase == MOVE_NONE)
    log_info("move", "bucket %s is in pool %s", info->name, r->o->map->pools[info->pool].name);
  /* Reads that have just looked the old instance up get a moment to reach it. */
  round_sleep(&mig->round, info->move.phase == MOVE_SWITCHED ? r->options.bucket_grace_ms / 4 : 0,
              migration_read);
}

static void migration_write(struct migration *mig, enum move_phase phase, const char *waits) {
  struct bucket_row *next = &mig->write.row;
  bool stays = phase == mig->row.info.move.phase;
  *next = mig->row;
  if (phase == MOVE_SWITCHED && !stays) next->info = bucket_other_instance(&mig->row.info);
  next->info.move.phase = (uint8_t)phase;
  snprintf(next->move_waits, sizeof next->move_waits, "%s", waits);
  if ((stays && strcmp(waits, mig->row.move_waits) == 0) ||
      bucket_write_start(mig->round.runner->o, &mig->write, ROW_PUT, mig->row.etag,
                         migration_written, mig) < 0)
    migration_rest(mig);
}

static void migration_say_waits(struct migration *mig) {
  bool whole = pool_votes(mig->round.runner, mig->row.info.move.pool);
  migration_write(mig, MOVE_COPYING,
                  whole ? mig->mirror->waits : "a drive of the new pool is away");
}

/* ---- the states on the drives ---- */

/* Every drive is told, because a drive that syncs copies the states of all buckets. */
static void migration_push(struct migration *mig, const struct bucket_info *instance,
                           enum bucket_state state, void (*done)(void *)) {
  const struct object_layer *o = mig->round.runner->o;
  struct peer_request req = {.verb = PEER_BUCKET,
                             .pool = (uint8_t)instance->pool,
                             .bucket = instance->uuid,
                             .set_bucket.state = state,
                             .ver = mig->row.ver};
  placement_free(mig->placement);
  mig->placement = placement_hold(o->placement);
  for (unsigned d = 0; d < mig->round.count; d++) {
    req.epoch = object_layer_epoch(o, o->peers[d]);
    if (o->used[d]) round_ask(&mig->round, d, o->peers[d], &req);
  }
  round_wait(&mig->round, done);
}

/* Returns whether a deciding quorum of each partition has the state. */
static bool migration_pushed(const struct migration *mig, unsigned pool, bool *ret_all) {
  bool have[MAP_DRIVES_MAX];
  *ret_all = true;
  layout_drives_used(mig->placement, have);
  for (unsigned d = 0; d < MAP_DRIVES_MAX; d++)
    if (have[d] && (d >= mig->round.count || round_reply(&mig->round, d)->err < 0))
      *ret_all = have[d] = false;
  return placement_covered(mig->placement, pool, have,
                           object_layer_quorum(mig->round.runner->o, pool));
}

/* Returns whether a drive has refused to take the instance back to an earlier state. */
static bool migration_is_outdated(const struct migration *mig) {
  for (unsigned d = 0; d < mig->round.count; d++)
    if (mig->round.runner->o->used[d] && round_reply(&mig->round, d)->err == ERR_BUCKET_MOVING)
      return true;
  return false;
}

static void migration_told_own(void *arg) {
  struct migration *mig = arg;
  enum move_phase phase = mig->row.info.move.phase;
  bool all, has_quorum = migration_pushed(mig, mig->row.info.pool, &all) && mig->other_has_quorum;
  mig->all_know = all && mig->other_has_all;
  if (migration_is_outdated(mig)) {
    migration_write(mig, phase, MOVE_WAITS_MEND);
  } else if (phase == MOVE_CLEARING && mig->all_know && mig->quota_follows) {
    migration_write(mig, MOVE_NONE, "");
  } else if (phase == MOVE_CLEARING) {
    migration_write(mig, phase, "a drive that is away has yet to hear that the move is over");
  } else if (!has_quorum) {
    migration_write(mig, phase, "too few drives of the two pools answer");
  } else if (phase == MOVE_SWITCHED) {
    migration_write(mig, MOVE_CLEARING, "");
  } else if (!mig->round.runner->pace.bandwidth && phase == MOVE_COPYING) {
    migration_write(mig, phase, "the bandwidth is 0; see `kofn heal bandwidth`");
  } else if (mig->mirror && mig->mirror->runs) {
    migration_say_waits(mig);
  } else if (mig->mirror) {
    mig->bandwidth = mig->round.runner->pace.bandwidth;
    mirror_run(mig->mirror, phase == MOVE_PAUSED ? &mig->row.ver : NULL);
    migration_rest(mig);
  } else {
    migration_write(mig, phase,
                    mig->all_know ? MOVE_WAITS_TURN : MOVE_WAITS_TURN ", and a drive is away");
  }
}

static void migration_told_other(void *arg) {
  static const enum bucket_state states[] = {[MOVE_COPYING] = BUCKET_LEAVING,
                                             [MOVE_PAUSED] = BUCKET_FROZEN,
                                             [MOVE_SWITCHED] = BUCKET_ACTIVE,
                                             [MOVE_CLEARING] = BUCKET_ACTIVE};
  struct migration *mig = arg;
  const struct bucket_info *info = &mig->row.info;
  mig->other_has_quorum = migration_pushed(mig, info->move.pool, &mig->other_has_all);
  if (migration_is_outdated(mig)) migration_write(mig, info->move.phase, MOVE_WAITS_MEND);
  /* The new instance takes no write while the old one can still answer a read. */
  else if (info->move.phase == MOVE_SWITCHED && !mig->other_has_quorum)
    migration_write(mig, MOVE_SWITCHED, "too few drives of the old pool answer");
  else
    migration_push(mig, info, states[info->move.phase], migration_told_own);
}

static void migration_tell(struct migration *mig) {
  bool copies = mig->row.info.move.phase <= MOVE_PAUSED || MUTANT(OLD_INSTANCE_ANSWERS);
  const struct bucket_info other = bucket_other_instance(&mig->row.info);
  migration_push(mig, &other, copies ? BUCKET_FILLING : BUCKET_MOVED, migration_told_other);
}

/* ---- the phases ---- */

static void migration_counted(void *arg, int err) {
  struct migration *mig = arg;
  mig->quota_follows = err == 0 || err == ERR_TOO_LARGE;
  migration_tell(mig);
}

static void migration_clear(struct migration *mig) {
  if (mig->quota_follows || limits_change_start(mig->round.runner->o, mig->row.info.owner, NULL,
                                                migration_counted, mig) < 0)
    migration_tell(mig);
}

static bool migration_is_queued(const struct migration *mig) {
  return strcmp(mig->row.move_waits, MOVE_WAITS_TURN) == 0;
}

/* A copy that an earlier mover has begun goes before those that wait for their turn. */
static bool migration_has_turn(const struct migration *mig) {
  list_foreach(it, &mig->all->list) {
    const struct migration *other = container_of(it, struct migration, link);
    bool begun = other->row.info.move.phase <= MOVE_PAUSED && !migration_is_queued(other);
    if (other->mirror || (begun && migration_is_queued(mig))) return false;
  }
  return true;
}

static void migration_copy(struct migration *mig) {
  struct runner *r = mig->round.runner;
  uint64_t now = migration_now(mig);
  if (!mig->mirror && migration_has_turn(mig)) {
    mig->mirror_task = (struct task){&task_migrate, r, mig->all->leader};
    mig->mirror = mirror_new(&mig->mirror_task, &mig->row.info, migration_mirrored, mig);
  }
  struct mirror *m = mig->mirror;
  if (!m && migration_is_queued(mig)) {
    migration_end(mig);
    return;
  }
  if (mig->paused_ms) { /* The pause has failed, and the drives must hear of its end at once. */
    mig->backoff_ms = MIN(2 * mig->backoff_ms + MIGRATE_PAUSE_MS_MAX, MIGRATE_BACKOFF_MS_MAX);
    mig->pause_at_ms = now + mig->backoff_ms;
    mig->paused_ms = mig->run_at_ms = 0;
    mig->all_know = false;
  }
  /* Restart the copy when the bandwidth changes, since its imports sleep by the old one. */
  if (m && m->runs && r->pace.bandwidth != mig->bandwidth) mirror_stop(m);
  /* A copy that lacks a drive would give up protection that the old instance has. */
  bool whole = pool_votes(r, mig->row.info.move.pool);
  mig->quota_follows = false;
  if (m && m->caught_up && whole && now >= mig->pause_at_ms) {
    m->caught_up = false;
    migration_write(mig, MOVE_PAUSED, "");
  } else if (m && ((m->runs && mig->all_know) || now < mig->run_at_ms)) {
    migration_say_waits(mig);
  } else {
    mig->run_at_ms = now + MIGRATE_REST_MS;
    migration_tell(mig);
  }
}

/* Gateways get a while to hear of the pause. What they write later, the drives refuse. */
static void migration_finish(struct migration *mig) {
  struct mirror *m = mig->mirror;
  uint64_t paused_for = migration_now(mig) - mig->paused_ms;
  bool late = !m || !mig->paused_ms || paused_for >= MIGRATE_PAUSE_MS_MAX;
  if (m && m->caught_up && version_cmp(&m->frozen, &mig->row.ver) == 0) {
    migration_write(mig, MOVE_SWITCHED, "");
  } else if (m && m->runs) {
    if (late) mirror_stop(m);
    round_sleep(&mig->round, MIGRATE_HURRY_MS, migration_read);
  } else if (late) {
    migration_write(mig, MOVE_COPYING, "");
  } else if (paused_for < mig->round.runner->options.bucket_grace_ms) {
    mirror_run(m, NULL);
    migration_rest(mig);
  } else {
    migration_tell(mig);
  }
}

static void migration_step(void *arg, int err, const struct bucket_row *row) {
  struct migration *mig = arg;
  const struct runner *r = mig->round.runner;
  if (err == 0) mig->row = *row;
  enum move_phase phase = mig->row.info.move.phase;
  /* An apply may have missed an order that was given while it closed the other pool. */
  const uint8_t state = r->o->map->pools[mig->row.info.move.pool].state;
  struct id128 other = bucket_other_instance(&mig->row.info).uuid;
  bool outdated = mig->mirror && (phase > MOVE_PAUSED || !id128_eq(&other, &mig->mirror->to.uuid));
  if (err == ERR_NO_SUCH_BUCKET || phase == MOVE_NONE || r->stopping || !mig->all->leader ||
      mig->round.count != r->o->map->drive_count)
    migration_end(mig);
  else if (err < 0 || (outdated && !migration_let_go(mig)) || r->poll->map != r->o->map)
    migration_rest(mig);
  else if (phase <= MOVE_PAUSED && state == POOL_REMOVED)
    migration_write(mig, MOVE_CLEARING, "");
  else if (phase == MOVE_COPYING && state == POOL_CLOSED)
    migration_write(mig, phase, "an apply has closed the new pool; see `kofn status`");
  else if (phase == MOVE_COPYING)
    migration_copy(mig);
  else if (phase == MOVE_PAUSED)
    migration_finish(mig);
  else
    migration_clear(mig);
}

static void migration_read(void *arg) {
  struct migration *mig = arg;
  struct runner *r = mig->round.runner;
  if (r->stopping || bucket_move_read(r->o, slice_str(mig->row.info.name), migration_step, mig) < 0)
    migration_end(mig);
}

/* ---- which buckets move ---- */

/* A bucket that has yet to be copied waits while another one is. A new mover still reads each, and
 * tells the drives of one without MOVE_WAITS_TURN, which the last mover may have left FROZEN. */
static void migration_start(struct migrations *all, const struct bucket_info *bucket) {
  struct runner *r = all->task.runner;
  list_foreach(it, &all->list) {
    const struct bucket_info *other = &container_of(it, struct migration, link)->row.info;
    if (strcmp(other->name, bucket->name) == 0) return;
    if (bucket->move.phase == MOVE_COPYING && other->move.phase <= MOVE_PAUSED && all->settled)
      return;
  }
  struct migration *mig = calloc(1, sizeof *mig);
  if (!mig || round_open(&mig->round, r, r->o->map->drive_count, mig) < 0) {
    free(mig);
    return;
  }
  mig->row.info = *bucket;
  mig->all = all;
  mig->task = (struct task){&task_migrate, r};
  list_push_back(&all->list, &mig->link);
  task_begin(&mig->task);
  round_wait(&mig->round, migration_read);
}

static void migrations_listed(void *arg, int err, const struct bucket_info *buckets, unsigned count,
                              bool truncated) {
  struct migrations *all = arg;
  const struct runner *r = all->task.runner;
  for (unsigned i = 0; i < count; i++)
    if (buckets[i].move.phase != MOVE_NONE) migration_start(all, &buckets[i]);
  if (truncated && count > 0 && !r->stopping) {
    bucket_list_any(r->o, slice_str(buckets[count - 1].name), MIGRATE_SEARCH_PAGE,
                    migrations_listed, all);
    return;
  }
  all->stale |= err < 0;
  all->settled |= err == 0;
  task_end(&all->task, (struct task_result){0, err < 0, err < 0 ? err_words(err) : NULL}, 0);
}

static void migrate_consider(struct task *task, const struct peer_state *unused) {
  struct migrations *all = container_of(task, struct migrations, task);
  const struct runner *r = task->runner;
  const struct state_poll *c = r->poll;
  uint64_t now = env_now_ms(r->o->env), changes = 0;
  const struct peer *first = mover_drive(r);
  if (c->map->pool_count <= 2) return;
  all->leader = NULL;
  for (unsigned i = 0; i < r->local_count; i++)
    if (r->local[i]->peer == first) all->leader = r->local[i];
  for (unsigned d = 0; d < c->map->drive_count; d++)
    if (c->drives[d].heard) changes += c->drives[d].state.instance_changes;
  all->stale |= !all->leader || changes != all->changes || now >= all->search_at_ms;
  all->changes = changes;
  if (!all->leader) all->settled = false;
  if (!all->leader || !all->stale || task->running) return;
  all->stale = false;
  all->search_at_ms = now + MIGRATE_SEARCH_MS;
  task_begin(task);
  bucket_list_any(r->o, (struct slice){0}, MIGRATE_SEARCH_PAGE, migrations_listed, all);
}

static void migrate_open(struct task *task) {
  list_init(&container_of(task, struct migrations, task)->list);
}

const struct task_type task_migrate = {.name = "migrate",
                                       .scope = TASK_OF_HOST,
                                       .size = sizeof(struct migrations),
                                       .open = migrate_open,
                                       .consider = migrate_consider};
