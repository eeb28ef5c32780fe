/* migrate.c: takes buckets through the phases of their move to another pool (docs/homes.md).
 *
 *   read the register -> tell the drives its states -> copy, or change the register -> rest
 *
 * The mover's host does this for each bucket that moves, and copies one at a time. Every change is
 * a compare-and-swap, and a new mover needs nothing but the register. */
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/log.h"
#include "config/base/sim_mutant.h"
#include "storage/object/bucket/move.h"
#include "storage/object/quota/limits.h"
#include "storage/maintain/migrate/mirror.h"
#include "storage/protocol/layout.h"

#define RELOCATE_REST_MS 1000
#define RELOCATE_HURRY_MS 50
#define RELOCATE_PAUSE_MS_MAX \
  5000 /* Then writes go on in the old home, and it tries again later. */
#define RELOCATE_BACKOFF_MS_MAX 120000u
#define RELOCATE_SEARCH_MS 300000 /* for an order that no drive has heard of */
#define RELOCATE_SEARCH_PAGE 1000

struct relocation {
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
  bool quota_follows; /* The owner's quota measures the present home. */
};

static void relocation_read(void *arg);

static uint64_t relocation_now(const struct relocation *l) {
  return env_now_ms(l->round.repair->o->env);
}

static void relocation_rest(struct relocation *l) {
  bool hurries = l->paused_ms && relocation_now(l) - l->paused_ms < RELOCATE_PAUSE_MS_MAX;
  round_sleep(&l->round, hurries ? RELOCATE_HURRY_MS : RELOCATE_REST_MS, relocation_read);
}

/* Returns false while the mirror has yet to stop. */
static bool relocation_let_go(struct relocation *l) {
  if (l->mirror && l->mirror->runs) {
    mirror_stop(l->mirror);
    return false;
  }
  l->round.repair->relocations.stale |= l->mirror != NULL; /* Another bucket may wait for it. */
  mirror_free(TAKE(l->mirror));
  return true;
}

static void relocation_end(void *arg) {
  struct relocation *l = arg;
  struct repair *r = l->round.repair;
  if (!relocation_let_go(l)) {
    l->round.done = relocation_end; /* relocation_mirrored calls it. */
    return;
  }
  list_remove(&l->link);
  placement_free(l->placement);
  round_close(&l->round);
  free(l);
  r->tasks--;
  r->relocations.stale = true;
  repair_wake(r);
}

static void relocation_mirrored(void *arg) {
  struct relocation *l = arg;
  if (l->round.done == relocation_end)
    round_wait(&l->round, relocation_end);
  else if (l->round.timer.armed && !l->paused_ms)
    round_cancel(&l->round);
}

/* ---- changes of the register ---- */

static void relocation_written(void *arg, const struct object_put_result *result) {
  struct relocation *l = arg;
  const struct repair *r = l->round.repair;
  const struct bucket_info *info = &l->write.row.info;
  if (result->err < 0 || info->move.phase == l->row.info.move.phase) {
    relocation_rest(l);
    return;
  }
  if (info->move.phase == MOVE_PAUSED) l->paused_ms = relocation_now(l);
  if (info->move.phase == MOVE_NONE)
    log_info("move", "bucket %s is in pool %s", info->name, r->o->map->pools[info->pool].name);
  /* Reads that have just looked the old home up get a moment to reach it. */
  round_sleep(&l->round, info->move.phase == MOVE_SWITCHED ? r->options.bucket_grace_ms / 4 : 0,
              relocation_read);
}

static void relocation_write(struct relocation *l, enum move_phase phase, const char *waits) {
  struct bucket_row *next = &l->write.row;
  bool stays = phase == l->row.info.move.phase;
  *next = l->row;
  if (phase == MOVE_SWITCHED && !stays) next->info = bucket_other_home(&l->row.info);
  next->info.move.phase = (uint8_t)phase;
  snprintf(next->move_waits, sizeof next->move_waits, "%s", waits);
  if ((stays && strcmp(waits, l->row.move_waits) == 0) ||
      bucket_write_start(l->round.repair->o, &l->write, ROW_PUT, l->row.etag, relocation_written,
                         l) < 0)
    relocation_rest(l);
}

static void relocation_say_waits(struct relocation *l) {
  bool whole = pool_votes(l->round.repair, l->row.info.move.pool);
  relocation_write(l, MOVE_COPYING, whole ? l->mirror->waits : "a drive of the new pool is away");
}

/* ---- the states on the drives ---- */

/* Every drive is told, because a drive that syncs copies the states of all buckets. */
static void relocation_push(struct relocation *l, const struct bucket_info *home,
                            enum bucket_state state, void (*done)(void *)) {
  const struct object_layer *o = l->round.repair->o;
  struct peer_request req = {.verb = PEER_BUCKET,
                             .pool = (uint8_t)home->pool,
                             .bucket = home->uuid,
                             .set_bucket.state = state,
                             .ver = l->row.ver};
  placement_free(l->placement);
  l->placement = placement_hold(o->placement);
  for (unsigned d = 0; d < l->round.count; d++) {
    req.epoch = object_layer_epoch(o, o->peers[d]);
    if (o->used[d]) round_ask(&l->round, d, o->peers[d], &req);
  }
  round_wait(&l->round, done);
}

/* Returns whether a deciding quorum of each partition has the state. */
static bool relocation_pushed(const struct relocation *l, unsigned pool, bool *ret_all) {
  bool have[MAP_DRIVES_MAX];
  *ret_all = true;
  layout_drives_used(l->placement, have);
  for (unsigned d = 0; d < MAP_DRIVES_MAX; d++)
    if (have[d] && (d >= l->round.count || round_reply(&l->round, d)->err < 0))
      *ret_all = have[d] = false;
  return placement_covered(l->placement, pool, have, object_layer_quorum(l->round.repair->o, pool));
}

/* Returns whether a drive has refused to take the home back to an earlier state. */
static bool relocation_is_outdated(const struct relocation *l) {
  for (unsigned d = 0; d < l->round.count; d++)
    if (l->round.repair->o->used[d] && round_reply(&l->round, d)->err == ERR_BUCKET_MOVING)
      return true;
  return false;
}

static void relocation_told_own(void *arg) {
  struct relocation *l = arg;
  enum move_phase phase = l->row.info.move.phase;
  bool all, has_quorum = relocation_pushed(l, l->row.info.pool, &all) && l->other_has_quorum;
  l->all_know = all && l->other_has_all;
  if (relocation_is_outdated(l)) {
    relocation_write(l, phase, MOVE_WAITS_MEND);
  } else if (phase == MOVE_CLEARING && l->all_know && l->quota_follows) {
    relocation_write(l, MOVE_NONE, "");
  } else if (phase == MOVE_CLEARING) {
    relocation_write(l, phase, "a drive that is away has yet to hear that the move is over");
  } else if (!has_quorum) {
    relocation_write(l, phase, "too few drives of the two pools answer");
  } else if (phase == MOVE_SWITCHED) {
    relocation_write(l, MOVE_CLEARING, "");
  } else if (!l->round.repair->pace.bandwidth && phase == MOVE_COPYING) {
    relocation_write(l, phase, "the bandwidth is 0; see `kofn heal bandwidth`");
  } else if (l->mirror && l->mirror->runs) {
    relocation_say_waits(l);
  } else if (l->mirror) {
    l->bandwidth = l->round.repair->pace.bandwidth;
    mirror_run(l->mirror, phase == MOVE_PAUSED ? &l->row.ver : NULL);
    relocation_rest(l);
  } else {
    relocation_write(l, phase,
                     l->all_know ? MOVE_WAITS_TURN : MOVE_WAITS_TURN ", and a drive is away");
  }
}

static void relocation_told_other(void *arg) {
  static const enum bucket_state states[] = {[MOVE_COPYING] = BUCKET_LEAVING,
                                             [MOVE_PAUSED] = BUCKET_FROZEN,
                                             [MOVE_SWITCHED] = BUCKET_ACTIVE,
                                             [MOVE_CLEARING] = BUCKET_ACTIVE};
  struct relocation *l = arg;
  const struct bucket_info *info = &l->row.info;
  l->other_has_quorum = relocation_pushed(l, info->move.pool, &l->other_has_all);
  if (relocation_is_outdated(l)) relocation_write(l, info->move.phase, MOVE_WAITS_MEND);
  /* The new home takes no write while the old one can still answer a read. */
  else if (info->move.phase == MOVE_SWITCHED && !l->other_has_quorum)
    relocation_write(l, MOVE_SWITCHED, "too few drives of the old pool answer");
  else
    relocation_push(l, info, states[info->move.phase], relocation_told_own);
}

static void relocation_tell(struct relocation *l) {
  bool copies = l->row.info.move.phase <= MOVE_PAUSED || MUTANT(OLD_HOME_ANSWERS);
  const struct bucket_info other = bucket_other_home(&l->row.info);
  relocation_push(l, &other, copies ? BUCKET_FILLING : BUCKET_MOVED, relocation_told_other);
}

/* ---- the phases ---- */

static void relocation_counted(void *arg, int err) {
  struct relocation *l = arg;
  l->quota_follows = err == 0 || err == ERR_TOO_LARGE;
  relocation_tell(l);
}

static void relocation_clear(struct relocation *l) {
  if (l->quota_follows ||
      limits_change_start(l->round.repair->o, l->row.info.owner, NULL, relocation_counted, l) < 0)
    relocation_tell(l);
}

static bool relocation_is_queued(const struct relocation *l) {
  return strcmp(l->row.move_waits, MOVE_WAITS_TURN) == 0;
}

/* A copy that an earlier mover has begun goes before those that wait for their turn. */
static bool relocation_has_turn(const struct relocation *l) {
  list_foreach(it, &l->round.repair->relocations.all) {
    const struct relocation *other = container_of(it, struct relocation, link);
    bool begun = other->row.info.move.phase <= MOVE_PAUSED && !relocation_is_queued(other);
    if (other->mirror || (begun && relocation_is_queued(l))) return false;
  }
  return true;
}

static void relocation_copy(struct relocation *l) {
  struct repair *r = l->round.repair;
  uint64_t now = relocation_now(l);
  if (!l->mirror && relocation_has_turn(l))
    l->mirror = mirror_new(r->relocations.leader, &l->row.info, relocation_mirrored, l);
  struct mirror *m = l->mirror;
  if (!m && relocation_is_queued(l)) {
    relocation_end(l);
    return;
  }
  if (l->paused_ms) { /* The pause has failed, and the drives must hear of its end at once. */
    l->backoff_ms = MIN(2 * l->backoff_ms + RELOCATE_PAUSE_MS_MAX, RELOCATE_BACKOFF_MS_MAX);
    l->pause_at_ms = now + l->backoff_ms;
    l->paused_ms = l->run_at_ms = 0;
    l->all_know = false;
  }
  /* Its imports sleep for as long as the former bandwidth asked. */
  if (m && m->runs && r->pace.bandwidth != l->bandwidth) mirror_stop(m);
  /* A copy that lacks a drive would give up protection that the old home has. */
  bool whole = pool_votes(r, l->row.info.move.pool);
  l->quota_follows = false;
  if (m && m->caught_up && whole && now >= l->pause_at_ms) {
    m->caught_up = false;
    relocation_write(l, MOVE_PAUSED, "");
  } else if (m && ((m->runs && l->all_know) || now < l->run_at_ms)) {
    relocation_say_waits(l);
  } else {
    l->run_at_ms = now + RELOCATE_REST_MS;
    relocation_tell(l);
  }
}

/* Gateways get a while to hear of the pause. What they write later, the drives refuse. */
static void relocation_finish(struct relocation *l) {
  struct mirror *m = l->mirror;
  uint64_t paused_for = relocation_now(l) - l->paused_ms;
  bool late = !m || !l->paused_ms || paused_for >= RELOCATE_PAUSE_MS_MAX;
  if (m && m->caught_up && version_cmp(&m->frozen, &l->row.ver) == 0) {
    relocation_write(l, MOVE_SWITCHED, "");
  } else if (m && m->runs) {
    if (late) mirror_stop(m);
    round_sleep(&l->round, RELOCATE_HURRY_MS, relocation_read);
  } else if (late) {
    relocation_write(l, MOVE_COPYING, "");
  } else if (paused_for < l->round.repair->options.bucket_grace_ms) {
    mirror_run(m, NULL);
    relocation_rest(l);
  } else {
    relocation_tell(l);
  }
}

static void relocation_step(void *arg, int err, const struct bucket_row *row) {
  struct relocation *l = arg;
  const struct repair *r = l->round.repair;
  if (err == 0) l->row = *row;
  enum move_phase phase = l->row.info.move.phase;
  /* An apply may have missed an order that was given while it closed the other pool. */
  const uint8_t standing = r->o->map->pools[l->row.info.move.pool].standing;
  struct id128 other = bucket_other_home(&l->row.info).uuid;
  bool outdated = l->mirror && (phase > MOVE_PAUSED || !id128_eq(&other, &l->mirror->to.uuid));
  if (err == ERR_NO_SUCH_BUCKET || phase == MOVE_NONE || r->stopping || !r->relocations.leader ||
      l->round.count != r->o->map->drive_count)
    relocation_end(l);
  else if (err < 0 || (outdated && !relocation_let_go(l)) || r->census->map != r->o->map)
    relocation_rest(l);
  else if (phase <= MOVE_PAUSED && standing == POOL_REMOVED)
    relocation_write(l, MOVE_CLEARING, "");
  else if (phase == MOVE_COPYING && standing == POOL_CLOSED)
    relocation_write(l, phase, "an apply has closed the new pool; see `kofn status`");
  else if (phase == MOVE_COPYING)
    relocation_copy(l);
  else if (phase == MOVE_PAUSED)
    relocation_finish(l);
  else
    relocation_clear(l);
}

static void relocation_read(void *arg) {
  struct relocation *l = arg;
  struct repair *r = l->round.repair;
  if (r->stopping || bucket_move_read(r->o, slice_str(l->row.info.name), relocation_step, l) < 0)
    relocation_end(l);
}

/* ---- which buckets move ---- */

/* A bucket that has yet to be copied waits while another one is. A new mover still reads each, and
 * tells the drives of one without MOVE_WAITS_TURN, which the last mover may have left FROZEN. */
static void relocation_start(struct repair *r, const struct bucket_info *bucket) {
  list_foreach(it, &r->relocations.all) {
    const struct bucket_info *other = &container_of(it, struct relocation, link)->row.info;
    if (strcmp(other->name, bucket->name) == 0) return;
    if (bucket->move.phase == MOVE_COPYING && other->move.phase <= MOVE_PAUSED &&
        r->relocations.settled)
      return;
  }
  struct relocation *l = calloc(1, sizeof *l);
  if (!l || round_open(&l->round, r, r->o->map->drive_count, l) < 0) {
    free(l);
    return;
  }
  l->row.info = *bucket;
  list_push_back(&r->relocations.all, &l->link);
  r->tasks++;
  round_wait(&l->round, relocation_read);
}

static void relocations_listed(void *arg, int err, const struct bucket_info *buckets,
                               unsigned count, bool truncated) {
  struct repair *r = arg;
  for (unsigned i = 0; i < count; i++)
    if (buckets[i].move.phase != MOVE_NONE) relocation_start(r, &buckets[i]);
  if (truncated && count > 0 && !r->stopping) {
    bucket_list_any(r->o, slice_str(buckets[count - 1].name), RELOCATE_SEARCH_PAGE,
                    relocations_listed, r);
    return;
  }
  r->relocations.stale |= err < 0;
  r->relocations.settled |= err == 0;
  r->relocations.searches = false;
  r->tasks--;
  if (r->stopping) repair_wake(r);
}

void relocations_consider(struct repair *r) {
  struct relocations *all = &r->relocations;
  const struct census *c = r->census;
  uint64_t now = env_now_ms(r->o->env), changes = 0;
  const struct peer *first = mover_drive(r);
  if (c->map->pool_count <= 2) return;
  all->leader = NULL;
  for (unsigned i = 0; i < r->own_count; i++)
    if (r->own[i]->peer == first) all->leader = r->own[i];
  for (unsigned d = 0; d < c->map->drive_count; d++)
    if (c->drives[d].heard) changes += c->drives[d].state.home_changes;
  all->stale |= !all->leader || changes != all->changes || now >= all->search_at_ms;
  all->changes = changes;
  if (!all->leader) all->settled = false;
  if (!all->leader || !all->stale || all->searches) return;
  all->stale = false;
  all->searches = true;
  all->search_at_ms = now + RELOCATE_SEARCH_MS;
  r->tasks++;
  bucket_list_any(r->o, (struct slice){0}, RELOCATE_SEARCH_PAGE, relocations_listed, r);
}
