/* migrate.c: takes buckets through the phases of their move to another pool
 * (docs/internals/instances.md).
 *
 *   read the register -> tell the drives its states -> copy, or change the register -> rest
 *
 * The mover's host does this for each bucket that moves, and copies one at a time. Every change is
 * a compare-and-swap, and a new mover needs nothing but the register. */
#include "storage/maintain/migrate/migrate.h"

#include "config/base/invariant.h"
#include "config/base/log.h"
#include "config/util/backoff.h"
#include "storage/maintain/migrate/mirror.h"
#include "storage/maintain/rebalance/rebalance.h"
#include "storage/object/bucket/change.h"
#include "storage/object/bucket/move.h"
#include "storage/object/bucket/push.h"
#include "storage/object/quota/limits.h"
#include "storage/protocol/layout.h"

#define MIGRATE_REST_MS 1000
#define MIGRATE_HURRY_MS 50
/* After so long a pause, writes go on in the old instance, and the mover tries again later. */
#define MIGRATE_PAUSE_MS_MAX 5000
#define MIGRATE_RETRY_MS_FIRST 10000 /* from the start of one pause to that of the next */
#define MIGRATE_RETRY_MS_MAX 125000
#define MIGRATE_SEARCH_MS 300000 /* for an order that no drive has heard of */
#define MIGRATE_SEARCH_PAGE 1000
#define MIGRATE_BLOCKED_MAX 16 /* Each keeps its mirror, and tries again every second. */
#define MIGRATIONS_MAX (FIBERS_MAX / 2)

/* A run of this task lists the buckets, and starts a migration for each that moves. */
struct migrations {
  struct task task;
  struct list list;
  unsigned count;
  bool is_mover;
  bool stale;   /* a bucket may be missing from the list */
  bool settled; /* the buckets have been listed since this host became the mover */
  uint64_t changes, search_at_ms;
};

/* The move of one bucket, which has a fiber of its own. */
struct migration {
  struct migrations *all;
  struct runner *runner;
  struct bucket_row row;
  struct list link;
  struct mirror *mirror;
  uint64_t bandwidth; /* when the mirror's run began */
  uint64_t paused_ms; /* when this mover paused the writes, or 0 */
  uint64_t pause_at_ms, run_at_ms;
  unsigned failed_pauses;
  bool yields;        /* It is blocked, and lets other buckets go ahead. */
  bool all_know;      /* A drive that has missed the last push may still be FROZEN. */
  bool quota_follows; /* The owner's quota measures the present instance. */
};

static uint64_t migration_now(const struct migration *mig) {
  return env_now_ms(mig->runner->o->env);
}

/* While clients may write, the end of the mirror's run cuts the sleep short. */
static _waits_ void migration_sleep(struct migration *mig, uint64_t ms) {
  if (mig->mirror && !mig->paused_ms)
    fiber_cond_wait(&mig->mirror->run.member_ended, ms);
  else
    fiber_sleep(ms);
}

static _waits_ void migration_rest(struct migration *mig) {
  bool hurries = mig->paused_ms && migration_now(mig) - mig->paused_ms < MIGRATE_PAUSE_MS_MAX;
  migration_sleep(mig, hurries ? MIGRATE_HURRY_MS : MIGRATE_REST_MS);
}

/* Returns false while the mirror has yet to stop. */
static bool migration_let_go(struct migration *mig) {
  if (mig->mirror && mig->mirror->run.count) {
    fiber_group_cancel(&mig->mirror->run);
    return false;
  }
  mig->all->stale |= mig->mirror != nullptr; /* Another bucket may wait for it. */
  mirror_free(TAKE(mig->mirror));
  return true;
}

/* ---- changes of the register ---- */

/* Stores the phase and what it waits for, and then rests unless the phase has changed.
 * If `waits` is NULL, the move is queued. */
static _waits_ void migration_write(struct migration *mig, enum move_phase phase,
                                    const char *waits) {
  const struct runner *r = mig->runner;
  struct bucket_row next = mig->row;
  const bool stays = phase == mig->row.info.move.phase;
  if (phase == MOVE_SWITCHED && !stays) {
    INVARIANT(mig->row.info.move.phase == MOVE_PAUSED && mig->mirror->caught_up);
    next.info = bucket_other_instance(&mig->row.info);
  }
  next.info.move.phase = (uint8_t)phase;
  snprintf(next.move_waits, sizeof next.move_waits, "%s", waits ? waits : "");
  next.move_queued = !waits;
  const bool unchanged = stays && next.move_queued == mig->row.move_queued &&
                         strcmp(next.move_waits, mig->row.move_waits) == 0;
  if (unchanged || bucket_row_swap(r->o, &next, ROW_PUT) < 0 || stays) {
    migration_rest(mig);
  } else if (phase == MOVE_PAUSED) {
    mig->paused_ms = migration_now(mig);
  } else if (phase == MOVE_SWITCHED) {
    /* Reads that have just looked the old instance up get a moment to reach it. */
    fiber_sleep(r->options.bucket_grace_ms / 4);
  } else if (phase == MOVE_NONE) {
    log_info("move", "bucket %s is in pool %s", next.info.name,
             r->o->map->pools[next.info.pool].name);
  }
}

static _waits_ void migration_say_waits(struct migration *mig) {
  bool whole = pool_votes(mig->runner, mig->row.info.move.pool);
  migration_write(mig, MOVE_COPYING,
                  whole ? mig->mirror->waits : "a drive of the new pool is offline");
}

/* ---- the states on the drives ---- */

struct push_result {
  bool quorum;   /* A deciding quorum of each partition has the state. */
  bool all;      /* Every drive in use has it. */
  bool outdated; /* A drive has refused to take the instance back to an earlier state. */
};

/* Every drive is told, because a drive that syncs copies the states of all buckets. */
static _waits_ struct push_result migration_push(struct migration *mig,
                                                 const struct bucket_info *instance,
                                                 enum bucket_state state) {
  struct object_layer *o = mig->runner->o;
  const struct placement *placement = placement_hold(o->placement);
  _cleanup_(round_free) struct round rd = round_of(o, o->map->drive_count);
  struct peer_request req = {.verb = PEER_BUCKET,
                             .pool = (uint8_t)instance->pool,
                             .bucket = instance->uuid,
                             .set_bucket.state = state,
                             .ver = mig->row.ver};
  bool have[MAP_DRIVES_MAX];
  layout_drives_used(placement, have);
  for (unsigned d = 0; d < rd.count; d++) {
    req.epoch = object_layer_epoch(o, o->peers[d]);
    if (have[d]) round_send(&rd, d, o->peers[d], &req);
  }
  round_wait(&rd);

  struct push_result result = {.all = true};
  for (unsigned d = 0; d < rd.count; d++) {
    if (rd.calls[d].call.reply.err < 0) result.all = have[d] = false;
    result.outdated |= o->used[d] && rd.calls[d].call.reply.err == ERR_BUCKET_MOVING;
  }
  result.quorum = placement_covered(placement, req.pool, have, o->map->pools[req.pool].q);
  placement_free(placement);
  return result;
}

/* Tells the drives the states of both instances. Returns what the move has to wait for, or NULL. */
static _waits_ const char *migration_tell(struct migration *mig) {
  static const enum bucket_state states[] = {[MOVE_COPYING] = BUCKET_LEAVING,
                                             [MOVE_PAUSED] = BUCKET_FROZEN,
                                             [MOVE_SWITCHED] = BUCKET_ACTIVE,
                                             [MOVE_CLEARING] = BUCKET_ACTIVE};
  const enum move_phase phase = mig->row.info.move.phase;
  const bool copies = phase <= MOVE_PAUSED || MUTANT(OLD_INSTANCE_ANSWERS);
  const struct bucket_info instance = bucket_other_instance(&mig->row.info);
  struct push_result other = migration_push(mig, &instance, copies ? BUCKET_FILLING : BUCKET_MOVED);
  if (other.outdated) return MOVE_WAITS_MEND;
  /* The new instance takes no write while the old one can still answer a read. */
  if (phase == MOVE_SWITCHED && !other.quorum) return "too few drives of the old pool answer";

  const struct push_result own = migration_push(mig, &mig->row.info, states[phase]);
  mig->all_know = own.all && other.all;
  if (own.outdated) return MOVE_WAITS_MEND;
  if (phase != MOVE_CLEARING)
    return own.quorum && other.quorum ? nullptr : "too few drives of the two pools answer";
  if (mig->all_know && mig->quota_follows) return nullptr;
  return "an offline drive has yet to learn that the move has finished";
}

/* ---- the phases ---- */

static _waits_ void migration_tell_and_mirror(struct migration *mig) {
  const enum move_phase phase = mig->row.info.move.phase;
  const char *waits = migration_tell(mig);
  if (waits) {
    migration_write(mig, phase, waits);
  } else if (!mig->runner->pace.bandwidth && phase == MOVE_COPYING) {
    migration_write(mig, phase, "the bandwidth is 0; see `kofn heal bandwidth`");
  } else if (mig->mirror && mig->mirror->run.count) {
    migration_say_waits(mig);
  } else if (mig->mirror) {
    mig->bandwidth = mig->runner->pace.bandwidth;
    mirror_start(mig->mirror, phase == MOVE_PAUSED ? &mig->row.ver : nullptr);
    migration_rest(mig);
  } else {
    migration_write(
        mig, phase,
        mig->all_know ? nullptr : "it is queued behind other moves, and a drive is offline");
  }
}

static _waits_ void migration_clear(struct migration *mig) {
  const enum move_phase phase = mig->row.info.move.phase;
  const enum move_phase next = phase == MOVE_SWITCHED ? MOVE_CLEARING : MOVE_NONE;
  if (!mig->quota_follows) {
    struct fiber_wait wait = FIBER_WAIT(nullptr);
    int err = limits_change_start(mig->runner->o, mig->row.info.owner, nullptr, fiber_done, &wait);
    err = fiber_await(&wait, err);
    mig->quota_follows = err == 0 || err == ERR_TOO_LARGE;
  }
  const char *waits = migration_tell(mig);
  migration_write(mig, waits ? phase : next, waits ? waits : "");
}

/* A copy that an earlier mover has begun goes before those that wait for their turn. */
static bool migration_has_turn(const struct migration *mig) {
  list_foreach(it, &mig->all->list) {
    const struct migration *other = container_of(it, struct migration, link);
    bool begun = other->row.info.move.phase <= MOVE_PAUSED && !other->row.move_queued;
    if (!other->yields && (other->mirror || (begun && mig->row.move_queued))) return false;
  }
  return true;
}

static void migration_yield_if_blocked(struct migration *mig) {
  unsigned others = 0;
  const bool yielded = mig->yields;
  mig->yields = false;
  if (!mig->mirror || !mig->mirror->blocked) return;
  list_foreach(it, &mig->all->list) others += container_of(it, struct migration, link)->yields;
  mig->yields = others < MIGRATE_BLOCKED_MAX;
  mig->all->stale |= mig->yields && !yielded;
}

/* Returns false if the bucket has to wait for its turn. */
static _waits_ bool migration_copy(struct migration *mig) {
  struct runner *r = mig->runner;
  const uint64_t now = migration_now(mig);
  if (!mig->mirror && migration_has_turn(mig)) mig->mirror = mirror_new(r, &mig->row.info);
  struct mirror *m = mig->mirror;
  migration_yield_if_blocked(mig);
  if (!m && mig->row.move_queued) return false;
  if (mig->paused_ms) { /* The pause has failed, and the drives must hear of its end at once. */
    const uint64_t period_ms =
        backoff_ms(MIGRATE_RETRY_MS_FIRST, MIGRATE_RETRY_MS_MAX, mig->failed_pauses++);
    mig->pause_at_ms = now + period_ms - MIGRATE_PAUSE_MS_MAX;
    mig->paused_ms = mig->run_at_ms = 0;
    mig->all_know = false;
  }
  /* Restart the copy when the bandwidth changes, since its imports sleep by the old one. */
  if (m && m->run.count && r->pace.bandwidth != mig->bandwidth) fiber_group_cancel(&m->run);
  /* A copy that lacks a drive would give up protection that the old instance has. */
  bool whole = pool_votes(r, mig->row.info.move.pool);
  mig->quota_follows = false;
  if (m && m->caught_up && whole && now >= mig->pause_at_ms) {
    m->caught_up = false;
    migration_write(mig, MOVE_PAUSED, "");
  } else if (m && ((m->run.count && mig->all_know) || now < mig->run_at_ms)) {
    migration_say_waits(mig);
  } else {
    mig->run_at_ms = now + MIGRATE_REST_MS;
    migration_tell_and_mirror(mig);
  }
  return true;
}

/* Gateways get a while to hear of the pause. What they write later, the drives refuse. */
static _waits_ void migration_finish(struct migration *mig) {
  struct mirror *m = mig->mirror;
  uint64_t paused_for = migration_now(mig) - mig->paused_ms;
  bool late = !m || !mig->paused_ms || paused_for >= MIGRATE_PAUSE_MS_MAX;
  if (m && m->caught_up && version_cmp(&m->frozen, &mig->row.ver) == 0) {
    migration_write(mig, MOVE_SWITCHED, "");
  } else if (m && m->run.count) {
    if (late) fiber_group_cancel(&m->run);
    migration_sleep(mig, MIGRATE_HURRY_MS);
  } else if (late) {
    migration_write(mig, MOVE_COPYING, "");
  } else if (paused_for < mig->runner->options.bucket_grace_ms) {
    mirror_start(m, nullptr);
    migration_rest(mig);
  } else {
    migration_tell_and_mirror(mig);
  }
}

/* Acts on the register that was just read. Returns false to end the migration. */
static _waits_ bool migration_step(struct migration *mig) {
  const struct runner *r = mig->runner;
  enum move_phase phase = mig->row.info.move.phase;
  /* An apply may have missed an order that was given while it closed the other pool. */
  const uint8_t state = r->o->map->pools[mig->row.info.move.pool].state;
  struct id128 other = bucket_other_instance(&mig->row.info).uuid;
  bool outdated = mig->mirror && (phase > MOVE_PAUSED || !id128_eq(&other, &mig->mirror->to.uuid));
  if ((outdated && !migration_let_go(mig)) || r->poll->map != r->o->map)
    migration_rest(mig);
  else if (phase <= MOVE_PAUSED && state == POOL_REMOVED)
    migration_write(mig, MOVE_CLEARING, "");
  else if (phase == MOVE_COPYING && state == POOL_CLOSED)
    migration_write(mig, phase, "the new pool is being removed; see `kofn status`");
  else if (phase == MOVE_COPYING)
    return migration_copy(mig);
  else if (phase == MOVE_PAUSED)
    migration_finish(mig);
  else
    migration_clear(mig);
  return true;
}

/* `arg` is copied. A cluster that has gained drives gets a new migration, with a mirror to fit. */
static _waits_ void migration_run(void *arg) {
  struct migration mig = *(struct migration *)arg;
  struct object_layer *o = mig.runner->o;
  const unsigned drive_count = o->map->drive_count;
  list_push_back(&mig.all->list, &mig.link);
  mig.all->count++;
  while (!fiber_cancelled()) {
    const int err = bucket_row_read(o, mig.row.info.name, &mig.row);
    if (err == 0 && mig.row.revived) bucket_revive(o, &mig.row);
    if (err == ERR_NO_SUCH_BUCKET || mig.row.info.move.phase == MOVE_NONE) break;
    if (fiber_cancelled() || !mig.all->is_mover || drive_count != o->map->drive_count) break;
    if (err < 0)
      migration_rest(&mig);
    else if (!migration_step(&mig))
      break;
  }
  while (!migration_let_go(&mig)) fiber_join(&mig.mirror->run);
  list_remove(&mig.link);
  mig.all->count--;
  mig.all->stale = true;
  runner_wake(mig.runner);
}

/* ---- which buckets move ---- */

/* A bucket that has yet to be copied waits while another one is. A new mover still reads each, and
 * tells the drives of one that is not queued, which the last mover may have left FROZEN. */
static int migration_start(struct migrations *all, const struct bucket_info *bucket) {
  struct runner *r = all->task.runner;
  list_foreach(it, &all->list) {
    const struct bucket_info *other = &container_of(it, struct migration, link)->row.info;
    if (strcmp(other->name, bucket->name) == 0) return 0;
    if (container_of(it, struct migration, link)->yields) continue;
    if (bucket->move.phase == MOVE_COPYING && other->move.phase <= MOVE_PAUSED && all->settled)
      return 0;
  }
  struct migration mig = {all, r, {*bucket}};
  return fiber_start(r->o->env, &r->runs, "migration", migration_run, &mig);
}

static bool migrate_is_due(struct task *task, const struct peer_state *unused) {
  struct migrations *all = container_of(task, struct migrations, task);
  const struct runner *r = task->runner;
  const struct state_poll *c = r->poll;
  uint64_t now = env_now_ms(r->o->env), changes = 0;
  const struct peer *first = mover_drive(r);
  if (c->map->pool_count <= 2) return false;
  all->is_mover = first && first->local;
  for (unsigned d = 0; d < c->map->drive_count; d++)
    if (c->drives[d].heard) changes += c->drives[d].state.instance_changes;
  all->stale |= !all->is_mover || changes != all->changes || now >= all->search_at_ms;
  all->changes = changes;
  if (!all->is_mover) all->settled = false;
  return all->is_mover && all->stale;
}

static _waits_ struct task_result migrate_run(struct task *task, const struct peer_state *unused) {
  struct migrations *all = container_of(task, struct migrations, task);
  struct object_layer *o = task->runner->o;
  _cleanup_(iter_free) struct iter it = {o, .page_items = MIGRATE_SEARCH_PAGE,
                                         .with_deleting = true};
  all->stale = false;
  all->search_at_ms = task->began_ms + MIGRATE_SEARCH_MS;
  for (const struct bucket_info *b; (b = iter_next_bucket(&it));) {
    while (all->count == MIGRATIONS_MAX && fiber_sleep(MIGRATE_HURRY_MS) == 0) continue;
    if (b->move.phase != MOVE_NONE) it.err = migration_start(all, b);
  }
  all->stale |= it.err < 0;
  all->settled |= it.err == 0;
  return task_result_of(it.err);
}

static void migrate_open(struct task *task) {
  list_init(&container_of(task, struct migrations, task)->list);
}

const struct task_type task_migrate = {.name = "migrate",
                                       .scope = TASK_OF_HOST,
                                       .size = sizeof(struct migrations),
                                       .open = migrate_open,
                                       .is_due = migrate_is_due,
                                       .run = migrate_run};
