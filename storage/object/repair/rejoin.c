/* rejoin.c: brings back a drive that has lost something, as a new member in its own slots
 * (docs/repair.md).
 *
 *   INSTALL opens an epoch at the others -> the gateways hear of it -> INSTALL retires the older ones
 *     -> the drive forgets its rows -> it copies those of the others -> it votes
 *
 * A sleeping gateway may still count a vote of the drive's former life. Once R others refuse its
 * epochs, that round can never reach W. Every step needs R others in each of the drive's partitions,
 * and a run that loses them begins again. The steps stand here from the last to the first. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "config/base/sim_mutant.h"
#include "storage/object/repair/impl.h"

#define REJOIN_RETRY_MS 1000
#define REJOIN_WIDTH 256

struct rejoin {
  struct walk walk;
  struct bucket_pools pools;
  bool sources[MAP_DRIVES_MAX]; /* the drives that have taken part in every step */
  unsigned source;
  struct version highest;
  uint8_t partitions[PARTITION_COUNT];
};

struct copy {
  struct peer_call call;
  struct walk *walk;
};

/* Returns whether the sources are enough, and notes the partitions to copy. */
static bool rejoin_is_covered(struct rejoin *j) {
  const struct own *own = j->walk.own;
  const struct object_layer *o = own->repair->o;
  memset(j->partitions, WORK_NO_SLOT, sizeof j->partitions);
  for (unsigned pool = 0; pool < o->map->pool_count; pool++) {
    const struct map_pool *mp = &o->map->pools[pool];
    for (unsigned p = 0; p < PARTITION_COUNT; p++) {
      const uint16_t *drives = placement_slots(o->placement, pool, p);
      unsigned count = 0;
      if (own_slot(own, pool, p) == WORK_NO_SLOT) continue;
      for (unsigned s = 0; s < mp->n; s++) count += j->sources[drives[s]];
      if (count < mp->r) return false;
      j->partitions[p] = 0;
    }
  }
  return true;
}

static void rejoin_end(struct rejoin *j, const char *why) {
  const struct own *own = j->walk.own;
  if (why && !own->repair->stopping)
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, NULL, "heal",
                "%s cannot copy what it has lost yet: %s", own->name, why);
  byte_writer_free(&j->pools.sorted);
  j->walk.changed = !why;
  walk_end(&j->walk, why ? REJOIN_RETRY_MS : 0);
}

/* These return true if the run goes on, and end it otherwise. */
static bool rejoin_has_sources(struct rejoin *j) {
  if (rejoin_is_covered(j)) return true;
  rejoin_end(j, heal_reason_words(HEAL_FEW_DRIVES));
  return false;
}

static bool rejoin_was_tended(struct rejoin *j) {
  int err = round_reply(&j->walk.round, 0)->err;
  if (err < 0) rejoin_end(j, err_words(err));
  return err >= 0;
}

static void rejoin_joined(void *arg) {
  struct rejoin *j = arg;
  if (!rejoin_was_tended(j)) return;
  log_info("heal", "%s has all rows and votes again; its chunks follow", j->walk.own->name);
  rejoin_end(j, NULL);
}

/* ---- copying ---- */

static void copy_done(struct peer_call *call) {
  struct copy *c = container_of(call, struct copy, call);
  struct walk *w = c->walk;
  /* A drive that has a version's mark needs no row of it. */
  int err = call->reply.err == ERR_CONFLICT ? 0 : call->reply.err;
  peer_call_release(call);
  free(c);
  walk_entry_done(w, err);
}

static bool copy_entry(struct walk *w, struct peer_work *e) {
  struct rejoin *j = container_of(w, struct rejoin, walk);
  struct peer_request req = {.verb = PEER_REPAIR,
                             .mode = REPAIR_BUCKET,
                             .bucket = e->bucket,
                             .key = e->key,
                             .ver = e->ver,
                             .row = e->row,
                             .missing = e->missing,
                             .limit = e->bucket_state};
  if (e->place != PLACE_BUCKET) {
    struct key_place place;
    int slot = bucket_pools_fill(&j->pools, e) ? walk_place(w, e, &place) : ERR_NOT_FOUND;
    if (slot < 0 || (!e->chosen && MUTANT(SYNC_FLAGS_ONLY))) return false;
    /* A drive that cannot read a row does not count, but its other rows are still worth having. */
    if (!e->row.len) j->sources[w->source->drive] = false;
    if (!e->row.len) return false;
    req.mode = e->chosen ? REPAIR_COPY : REPAIR_DOUBT;
    req.pool = e->pool;
    req.partition = (uint16_t)place.partition;
    req.slot = (uint8_t)slot;
  }
  struct copy *c = malloc(sizeof *c);
  w->failed += !c;
  if (!c) return false;
  *c = (struct copy){.call = {.req = req, .done = copy_done}, .walk = w};
  peer_send(w->own->peer, &c->call);
  return true;
}

static void rejoin_copy_next(struct walk *w) {
  struct rejoin *j = container_of(w, struct rejoin, walk);
  const struct object_layer *o = w->own->repair->o;
  if (w->failed) {
    rejoin_end(j, "it could not store a row");
    return;
  }
  if (w->err < 0) j->sources[w->source->drive] = false;
  if (!w->cursor_len) {
    while (j->source < o->map->drive_count && !j->sources[j->source]) j->source++;
    if (j->source == o->map->drive_count) {
      if (rejoin_has_sources(j))
        walk_tend(w, (struct peer_request){.mode = TEND_JOIN, .ver = j->highest}, rejoin_joined);
      return;
    }
    w->source = o->peers[j->source++];
  }
  walk_page(w);
}

static void rejoin_wiped(void *arg) {
  struct rejoin *j = arg;
  struct walk *w = &j->walk;
  if (!rejoin_was_tended(j)) return;
  log_info("heal", "%s is copying its rows from its peers", w->own->name);
  w->req.mode = WORK_ALL;
  w->req.prefix = slice_of(j->partitions, sizeof j->partitions);
  w->width = REJOIN_WIDTH;
  w->entry = copy_entry;
  w->page_done = rejoin_copy_next;
  rejoin_copy_next(w);
}

static void rejoin_loaded(void *arg, int err) {
  struct rejoin *j = arg;
  if (err < 0)
    rejoin_end(j, "the buckets cannot be listed");
  else
    walk_tend(&j->walk, (struct peer_request){.mode = TEND_WIPE}, rejoin_wiped);
}

/* ---- the epoch ---- */

static bool rejoin_installed(struct rejoin *j) {
  for (unsigned d = 0; d < j->walk.round.count; d++)
    j->sources[d] = j->sources[d] && round_reply(&j->walk.round, d)->err == 0;
  return rejoin_has_sources(j);
}

/* Sends each source the epoch that it has answered with, which is 0 at first. */
static void rejoin_install(struct rejoin *j, void (*done)(void *)) {
  struct round *rd = &j->walk.round;
  for (unsigned d = 0; d < rd->count; d++) {
    struct peer_request req = {.verb = PEER_INSTALL,
                               .epoch = (uint32_t)round_reply(rd, d)->ver.nonce};
    if (j->sources[d]) round_ask(rd, d, rd->repair->o->peers[d], &req);
  }
  round_wait(rd, done);
}

static void rejoin_retired(void *arg) {
  struct rejoin *j = arg;
  struct round *rd = &j->walk.round;
  if (!rejoin_installed(j)) return;
  for (unsigned d = 0; d < rd->count; d++)
    if (j->sources[d]) version_raise(&j->highest, &round_reply(rd, d)->ver);
  if (!bucket_pools_load(&j->pools, rd->repair->o, rejoin_loaded, j)) rejoin_loaded(j, 0);
}

static void rejoin_retire(void *arg) {
  rejoin_install(arg, rejoin_retired);
}

static void rejoin_opened(void *arg) {
  struct rejoin *j = arg;
  if (rejoin_installed(j))
    round_sleep(&j->walk.round, j->walk.round.repair->options.epoch_grace_ms, rejoin_retire);
}

static void rejoin_levelled(void *arg) {
  if (rejoin_was_tended(arg)) rejoin_end(arg, NULL);
}

void rejoin_consider(struct own *own, const struct peer_state *state) {
  struct rejoin *j = walk_new(own, TASK_REJOIN, sizeof *j);
  if (!j) return;
  if (state->level < LEVEL_REPAIR) {
    walk_tend(&j->walk, (struct peer_request){.mode = TEND_LEVEL}, rejoin_levelled);
    return;
  }
  for (unsigned d = 0; d < j->walk.round.count; d++)
    j->sources[d] = census_votes(own->repair->census, d);
  if (rejoin_has_sources(j)) rejoin_install(j, rejoin_opened);
}
