/* removal.c: see removal.h. */
#include "storage/maintain/rebalance/removal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/cluster_members.h"
#include "storage/object/doc/layout.h"
#include "storage/object/object.h"

#define REMOVAL_PAGE 1000

static bool removal_takes(const struct removal *r, unsigned pool) {
  const struct cluster_map *now = r->poll->map;
  return pool < now->pool_count && pool_is_removed(r->wanted, pool) && !pool_is_removed(now, pool);
}

/* Counts the pools to remove that have this standing now. */
static unsigned removal_count(const struct removal *r, enum pool_standing standing) {
  const struct cluster_map *now = r->poll->map;
  unsigned count = 0;
  for (unsigned i = 0; i < now->pool_count; i++)
    count += removal_takes(r, i) && now->pools[i].standing == standing;
  return count;
}

/* ---- closing and opening ---- */

static void removal_marked(void *arg, int err) {
  struct removal *r = arg;
  r->done(r, err == 0 ? r->verdict : REMOVAL_LATER);
}

/* Stores the present members with another standing of the pools, and then gives the verdict. */
static void removal_mark(struct removal *r, enum pool_standing standing,
                         enum removal_verdict verdict) {
  const struct state_poll *c = r->poll;
  struct cluster_map *map = cluster_map_new();
  struct placement *next = layout_next(c->placement);
  int err = map && next ? 0 : -ENOMEM;
  if (err == 0) {
    *map = *c->map;
    for (unsigned i = 0; i < map->pool_count; i++)
      if (removal_takes(r, i)) map->pools[i].standing = (uint8_t)standing;
    free(TAKE(next->members));
    err = cluster_map_encode(map, &next->members, &next->members_len);
  }
  r->verdict = verdict;
  if (err == 0) err = layout_change_start(c->o, next, removal_marked, r);
  placement_free(next);
  cluster_map_free(map);
  if (err < 0) r->done(r, REMOVAL_LATER);
}

/* Gives a verdict that ends the apply, and leaves no pool closed. */
static void removal_give_up(struct removal *r, enum removal_verdict verdict) {
  if (r->stores && removal_count(r, POOL_CLOSED))
    removal_mark(r, POOL_IN_USE, verdict);
  else
    r->done(r, verdict);
}

/* ---- the buckets ---- */

static bool bucket_is_in_the_way(struct removal *r, const struct bucket_info *b) {
  const struct map_pool *pools = r->poll->o->map->pools;
  const bool moves = b->move.phase != MOVE_NONE;
  if (moves && (removal_takes(r, b->pool) || removal_takes(r, b->move.pool)))
    snprintf(r->why, sizeof r->why,
             "pool %s cannot be removed, because the move of bucket %s uses it; `kofn bucket "
             "status` says how far that is",
             pools[removal_takes(r, b->pool) ? b->pool : b->move.pool].name, b->name);
  else if (removal_takes(r, b->pool))
    snprintf(r->why, sizeof r->why,
             "pool %s cannot be removed, because it has bucket %s; delete its buckets, or move "
             "them as in `kofn bucket move %s POOL`; `kofn bucket move --all POOL` moves every "
             "bucket of the cluster",
             pools[b->pool].name, b->name, b->name);
  else
    return false;
  return true;
}

static void removal_listed(void *arg, int err, const struct bucket_info *buckets, unsigned count,
                           bool truncated) {
  struct removal *r = arg;
  bool used = false;
  for (unsigned i = 0; !used && i < count; i++) used = bucket_is_in_the_way(r, &buckets[i]);
  if (err < 0) {
    snprintf(r->why, sizeof r->why, "no pool can be removed while the buckets cannot be listed: %s",
             err_words(err));
    removal_give_up(r, REMOVAL_UNSURE);
  } else if (used) {
    removal_give_up(r, REMOVAL_REFUSED);
  } else if (truncated && count > 0) {
    bucket_list_any(r->poll->o, slice_str(buckets[count - 1].name), REMOVAL_PAGE, removal_listed,
                    r);
  } else if (r->stores && removal_count(r, POOL_IN_USE)) {
    removal_mark(r, POOL_CLOSED, REMOVAL_LATER);
  } else {
    r->done(r, REMOVAL_SAFE);
  }
}

/* ---- the hosts and the slots ---- */

bool removal_needs_layouts(const struct removal *r) {
  return r->stores && removal_count(r, POOL_CLOSED) && !removal_count(r, POOL_IN_USE);
}

static enum removal_verdict removal_judge_hosts(struct removal *r) {
  const struct state_poll *c = r->poll;
  const bool closed = removal_needs_layouts(r);
  enum removal_verdict verdict = REMOVAL_SAFE;
  for (unsigned h = 0; h < c->map->host_count; h++) {
    if (c->map->hosts[h].gone) continue;
    const bool answers = r->layout_of[h] != REMOVAL_SILENT;
    if (answers ? !closed || r->layout_of[h] >= c->placement->number : r->force) continue;
    snprintf(r->why, sizeof r->why,
             answers ? "host %s has yet to adopt the layout that closes the pool; see its log, and "
                       "apply again"
                     : "host %s does not answer, and could still make buckets in a pool that is "
                       "removed; bring it back, or stop it and use `kofn cluster apply --force`",
             c->map->hosts[h].id);
    if (!answers) return REMOVAL_REFUSED;
    verdict = REMOVAL_LATER;
  }
  return verdict;
}

/* A wave cannot be cancelled, so a pool whose slots are moving must stay until it has ended. */
static enum removal_verdict removal_judge_waves(struct removal *r) {
  const struct state_poll *c = r->poll;
  for (unsigned i = 0; i < c->map->pool_count; i++) {
    if (!removal_takes(r, i) || !c->placement->moves[i]) continue;
    snprintf(r->why, sizeof r->why,
             "pool %s cannot be removed while its data moves; `kofn cluster status --wait` waits "
             "for them",
             c->map->pools[i].name);
    return REMOVAL_REFUSED;
  }
  return REMOVAL_SAFE;
}

void removal_start(struct removal *r) {
  if (!removal_count(r, POOL_IN_USE) && !removal_count(r, POOL_CLOSED)) {
    r->done(r, REMOVAL_SAFE);
    return;
  }
  snprintf(r->why, sizeof r->why,
           "the removal of a pool is not confirmed; `kofn status` says whether it has to be "
           "applied again");
  enum removal_verdict verdict = removal_judge_waves(r);
  if (verdict == REMOVAL_SAFE) verdict = removal_judge_hosts(r);
  if (verdict == REMOVAL_SAFE)
    bucket_list_any(r->poll->o, (struct slice){0}, REMOVAL_PAGE, removal_listed, r);
  else if (verdict == REMOVAL_REFUSED)
    removal_give_up(r, verdict);
  else
    r->done(r, verdict);
}
