/* removal.c: see removal.h. */
#include "storage/maintain/rebalance/removal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/cluster_members.h"
#include "storage/object/doc/layout.h"
#include "storage/object/object.h"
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

/* ---- closing and opening ---- */

static void removal_marked(void *arg, int err) {
  struct removal *r = arg;
  r->done(r, err == 0 ? r->verdict : REMOVAL_LATER);
}

/* Stores the present members with another state of the pools, and then gives the verdict. */
static void removal_mark(struct removal *r, enum pool_state state, enum removal_verdict verdict) {
  const struct state_poll *c = r->poll;
  struct cluster_map *map = cluster_map_new();
  struct placement *next = layout_next(c->placement);
  int err = map && next ? 0 : -ENOMEM;
  if (err == 0) {
    *map = *c->map;
    for (unsigned i = 0; i < map->pool_count; i++)
      if (removal_takes(r, i)) map->pools[i].state = (uint8_t)state;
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

/* ---- the feed: its entries outlast their buckets ---- */

static void removal_conclude(struct removal *r) {
  if (r->stores && removal_count(r, POOL_IN_USE))
    removal_mark(r, POOL_CLOSED, REMOVAL_LATER);
  else
    r->done(r, REMOVAL_SAFE);
}

static void removal_ask_feed(struct removal *r);

static void removal_feed_paged(struct peer_call *call) {
  struct removal *r = container_of(call, struct removal, call);
  struct byte_reader page = byte_reader_of(slice_of(call->reply.body, call->reply.body_len));
  struct peer_work e;
  int more = call->reply.err < 0 ? call->reply.err : 1;
  while (more > 0 && (more = peer_work_next(&page, &e)) > 0)
    if (e.missing != FEED_COPY_OF_GAP && removal_takes(r, e.pool)) break;
  const struct slice cursor = more == 0 ? peer_keys_cursor(&page) : (struct slice){0};
  r->cursor_len = cursor.len <= sizeof r->cursor ? cursor.len : 0;
  if (r->cursor_len) memcpy(r->cursor, cursor.data, cursor.len);
  peer_call_release(call);
  if (more > 0) {
    snprintf(r->why, sizeof r->why,
             "pool %s cannot be removed, because changes of its former buckets still wait for a "
             "webhook or a remote; let them arrive, or drop them with `kofn cluster apply --force`",
             r->poll->map->pools[e.pool].name);
    removal_give_up(r, REMOVAL_REFUSED);
    return;
  }
  if (!r->cursor_len) r->drive++;
  removal_ask_feed(r);
}

/* A drive that does not answer is passed over, since others have its entries too. */
static void removal_ask_feed(struct removal *r) {
  struct object_layer *o = r->poll->o;
  const unsigned count = r->poll->map->drive_count;
  while (r->drive < count && !state_poll_votes(r->poll, r->drive)) r->drive++;
  if (r->drive == count || r->force || object_layer_level(o) < LEVEL_HOLDERS) {
    removal_conclude(r);
    return;
  }
  r->call = (struct peer_call){.done = removal_feed_paged};
  r->call.req = (struct peer_request){
      .verb = PEER_WORK,
      .timeout_ms = o->peer_timeout_ms,
      .work = {
          .list = WORK_FEED, .limit = REMOVAL_PAGE, .cursor = slice_of(r->cursor, r->cursor_len)}};
  peer_send(o->peers[r->drive], &r->call);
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
  } else {
    r->drive = 0;
    r->cursor_len = 0;
    removal_ask_feed(r);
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

/* A tranche cannot be cancelled, so a pool whose slots are moving must stay until it has ended. */
static enum removal_verdict removal_judge_tranches(struct removal *r) {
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
  enum removal_verdict verdict = removal_judge_tranches(r);
  if (verdict == REMOVAL_SAFE) verdict = removal_judge_hosts(r);
  if (verdict == REMOVAL_SAFE)
    bucket_list_any(r->poll->o, (struct slice){0}, REMOVAL_PAGE, removal_listed, r);
  else if (verdict == REMOVAL_REFUSED)
    removal_give_up(r, verdict);
  else
    r->done(r, verdict);
}
