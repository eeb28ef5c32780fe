/* removal.c: see removal.h. */
#include "storage/maintain/rebalance/removal.h"

#include "config/cluster_members.h"
#include "storage/await/iter.h"
#include "storage/await/layout.h"
#include "storage/protocol/feed/entry.h"

#define REMOVAL_PAGE 1000

static bool removal_takes(const struct removal *r, unsigned pool) {
  const struct cluster_map *now = r->poll->map;
  return pool < now->pool_count && pool_is_removed(r->wanted, pool) && !pool_is_removed(now, pool);
}

/* Counts the pools to remove that are in this state now. */
static unsigned removal_count(const struct removal *r, enum pool_state state) {
  const struct cluster_map *now = r->poll->map;
  unsigned count = 0;
  for (unsigned i = 0; i < now->pool_count; i++)
    count += removal_takes(r, i) && now->pools[i].state == state;
  return count;
}

/* Stores the present members with another state of the pools. */
static _waits_ int removal_mark(const struct removal *r, enum pool_state state) {
  const struct state_poll *c = r->poll;
  struct placement *next = layout_next(c->placement);
  if (!next) return -ENOMEM;
  struct cluster_map *map = cluster_map_new();
  *map = *c->map;
  for (unsigned i = 0; i < map->pool_count; i++)
    if (removal_takes(r, i)) map->pools[i].state = (uint8_t)state;
  free(TAKE(next->members));
  int err = cluster_map_encode(map, &next->members, &next->members_len);
  if (err == 0) err = await_layout_change(c->o, next);
  placement_free(next);
  cluster_map_free(map);
  return err;
}

/* ---- the feed: its entries outlast their buckets ---- */

/* Returns a pool to remove of which the drive's feed has an entry, or -1. A drive that does not
 * answer is passed over, since others have its entries too. */
static _waits_ int removal_find_in_feed(const struct removal *r, unsigned drive) {
  struct object_layer *o = r->poll->o;
  uint8_t cursor[WORK_CURSOR_BYTES_MAX];
  struct peer_request req = {.verb = PEER_WORK,
                             .timeout_ms = o->peer_timeout_ms,
                             .work = {.list = WORK_FEED, .limit = REMOVAL_PAGE}};
  for (;;) {
    _cleanup_(peer_call_release) struct peer_call call = {req};
    if (await_peer(o->peers[drive], &call) < 0) return -1;
    struct byte_reader page = byte_reader_of(reply_body(&call));
    int more;
    for (struct peer_work e; (more = peer_work_next(&page, &e)) > 0;)
      if (e.missing != FEED_COPY_OF_GAP && removal_takes(r, e.pool)) return e.pool;
    const struct slice next = peer_keys_cursor(&page);
    if (more < 0 || next.len == 0 || next.len > sizeof cursor) return -1;
    req.work.cursor = slice_of(memcpy(cursor, next.data, next.len), next.len);
  }
}

static _waits_ enum removal_verdict removal_judge_feed(struct removal *r) {
  if (r->force) return REMOVAL_SAFE;
  for (unsigned d = 0; d < r->poll->map->drive_count; d++) {
    const int pool = state_poll_votes(r->poll, d) ? removal_find_in_feed(r, d) : -1;
    if (pool < 0) continue;
    snprintf(r->why, sizeof r->why,
             "pool %s cannot be removed, because changes of its former buckets still wait for a "
             "webhook or a remote; let them arrive, or drop them with `kofn cluster apply --force`",
             r->poll->map->pools[pool].name);
    return REMOVAL_REFUSED;
  }
  return fiber_cancelled() ? REMOVAL_UNSURE : REMOVAL_SAFE;
}

/* ---- the buckets ---- */

static bool bucket_is_in_the_way(struct removal *r, const struct bucket_info *b) {
  const struct map_pool *pools = r->poll->o->map->pools;
  const bool moves = b->move.phase != MOVE_NONE;
  if (moves && (removal_takes(r, b->pool) || removal_takes(r, b->move.pool)))
    snprintf(r->why, sizeof r->why,
             "pool %s cannot be removed, because the move of bucket %s uses it; `kofn bucket "
             "status` shows its progress",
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

static _waits_ enum removal_verdict removal_judge_buckets(struct removal *r) {
  _cleanup_(iter_free) struct iter it = {r->poll->o, .page_items = REMOVAL_PAGE,
                                         .with_deleting = true};
  for (const struct bucket_info *b; (b = iter_next_bucket(&it));)
    if (bucket_is_in_the_way(r, b)) return REMOVAL_REFUSED;
  if (it.err == 0) return REMOVAL_SAFE;
  snprintf(r->why, sizeof r->why, "no pool can be removed while the buckets cannot be listed: %s",
           err_words(it.err));
  return REMOVAL_UNSURE;
}

/* ---- the hosts and the slots ---- */

bool removal_needs_layouts(const struct removal *r) {
  return r->stores && removal_count(r, POOL_CLOSED) && !removal_count(r, POOL_IN_USE);
}

bool removal_passes(const struct removal *r, unsigned host) {
  return r->force && r->layout_of[host] == REMOVAL_SILENT && !r->poll->map->hosts[host].gone &&
         (removal_count(r, POOL_IN_USE) || removal_count(r, POOL_CLOSED));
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

/* A tranche cannot be cancelled, so a pool whose slots are moving must stay until it has ended. */
static enum removal_verdict removal_judge_tranches(struct removal *r) {
  const struct state_poll *c = r->poll;
  for (unsigned i = 0; i < c->map->pool_count; i++) {
    if (!removal_takes(r, i) || !c->placement->moves[i]) continue;
    snprintf(r->why, sizeof r->why,
             "pool %s cannot be removed while its data moves; `kofn cluster status --wait` waits "
             "for the moves",
             c->map->pools[i].name);
    return REMOVAL_REFUSED;
  }
  return REMOVAL_SAFE;
}

_waits_ enum removal_verdict removal_check(struct removal *r) {
  if (!removal_count(r, POOL_IN_USE) && !removal_count(r, POOL_CLOSED)) return REMOVAL_SAFE;
  snprintf(r->why, sizeof r->why,
           "the removal of a pool is not confirmed; `kofn status` says whether it has to be "
           "applied again");
  enum removal_verdict verdict = removal_judge_tranches(r);
  if (verdict == REMOVAL_SAFE) verdict = removal_judge_hosts(r);
  if (verdict == REMOVAL_SAFE) verdict = removal_judge_buckets(r);
  if (verdict == REMOVAL_SAFE) verdict = removal_judge_feed(r);
  if (!r->stores || verdict == REMOVAL_LATER) return verdict;
  if (verdict == REMOVAL_SAFE && removal_count(r, POOL_IN_USE)) {
    removal_mark(r, POOL_CLOSED);
    return REMOVAL_LATER;
  }
  /* An apply that fails leaves no pool closed. */
  const bool reopens = verdict != REMOVAL_SAFE && removal_count(r, POOL_CLOSED);
  return reopens && removal_mark(r, POOL_IN_USE) < 0 ? REMOVAL_LATER : verdict;
}
