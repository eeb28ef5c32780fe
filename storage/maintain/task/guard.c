/* guard.c: see guard.h. */
#include "storage/maintain/task/guard.h"

#include "storage/await/await.h"
#include "storage/maintain/state/pools.h"
#include "storage/maintain/task/walk.h"
#include "storage/protocol/layout.h"
#include "storage/protocol/wire/work_local.h"

#define GUARD_WIDTH 32
#define GUARD_REST_MS 2000
#define GUARD_REST_FACTOR 10 /* times the duration of the last scan */
#define GUARD_PRESENT_MS 10000

struct scan {
  struct local_drive *local;
  enum erasure what;
  bool strict; /* A version that the other drives do not know may have been lost. */
  bool found;  /* It has failed for another reason than a drive that may come back. */
};

struct comparison {
  struct scan *scan;
  struct peer_work entry;
  bool has_data;
};

struct sighting {
  uint32_t silent, chunks; /* sets of slots */
  bool ended, known;
};

/* ---- one row ---- */

static _waits_ struct sighting guard_look(struct object_layer *o, struct key_place *place,
                                          const struct peer_work *e) {
  _cleanup_(round_free) struct round looks = round_of(o, place->n);
  struct sighting seen = {0};
  round_ask_slots(&looks, place, e, UINT32_MAX,
                  (struct peer_request){.verb = PEER_LOOK, .look = {work_target(e)}});
  for (unsigned i = 0; i < place->n; i++) {
    const struct peer_call *call = &looks.calls[i].call;
    struct peer_look look;
    if (call->reply.err < 0 || peer_look_get(reply_body(call), &look) < 0) {
      seen.silent |= 1u << i;
      continue;
    }
    seen.ended = seen.ended || look.ended;
    seen.known = seen.known || look.bytes.len;
    if (look.has_chunk && !look.queued) seen.chunks |= 1u << i;
  }
  return seen;
}

/* Returns the slots whose chunk the drive may have. No layout remembers its former slot. */
static _waits_ uint32_t guard_own_chunks(const struct comparison *c, unsigned n) {
  const struct local_drive *local = c->scan->local;
  const struct peer_work *e = &c->entry;
  uint32_t chunks = 0;
  for (unsigned i = 0; i < n; i++) {
    struct peer_look look;
    _cleanup_(peer_call_release) struct peer_call call = {
        {.verb = PEER_LOOK,
         .timeout_ms = local->runner->o->peer_timeout_ms,
         .pool = e->pool,
         .slot = (uint8_t)i,
         .bucket = e->bucket,
         .key = e->key,
         .ver = e->ver,
         .look = {work_target(e)}}};
    if (await_peer(local->peer, &call) < 0 || peer_look_get(reply_body(&call), &look) < 0 ||
        look.has_chunk)
      chunks |= 1u << i;
  }
  return chunks;
}

static _waits_ bool guard_is_spare(const struct comparison *c, struct key_place *place,
                                   const struct sighting *seen, bool has_slot) {
  struct object_layer *o = c->scan->local->runner->o;
  const bool has_quorum = place->n - slots_count(seen->silent) >= place->r;
  if (seen->ended) return true;
  if (!seen->known) return has_quorum && !c->scan->strict;
  /* A drive that rejoins keeps the chunk of each row that it gets back. */
  if (has_slot || !c->has_data || MUTANT(GUARD_IGNORES_CHUNKS)) return true;
  return object_layer_decodable(o, place, seen->chunks) ||
         !(guard_own_chunks(c, place->n) & ~seen->chunks);
}

/* Returns ERR_NOT_FOUND unless the other drives show that the cluster loses nothing with a row. */
static _waits_ int guard_compare(void *job) {
  const struct comparison *c = job;
  const struct peer_work *e = &c->entry;
  struct scan *scan = c->scan;
  struct object_layer *o = scan->local->runner->o;
  const unsigned self = scan->local->peer->drive;
  if (placement_is_removed(o->placement, e->pool)) return 0; /* It had no bucket left. */
  struct key_place place = object_layer_place(o, e->pool, &e->bucket, e->key);
  const struct slot_move *move = placement_move(o->placement, e->pool, place.partition);
  const bool has_slot = placement_slot_of(o->placement, e->pool, place.partition, self) >= 0;
  if (scan->what == ERASE_MOVED_SLOTS && (has_slot || (move && move->former == self))) return 0;

  const struct sighting seen = guard_look(o, &place, e);
  if (guard_is_spare(c, &place, &seen, has_slot)) return 0;
  slots_foreach(i, seen.silent) {
    const unsigned d = place.peers[i]->drive;
    if (d != self && o->placement->drives[d].status == PLACED_IN) return ERR_NOT_FOUND;
  }
  scan->found = true;
  return ERR_NOT_FOUND;
}

/* ---- all rows ---- */

static _waits_ bool guard_finds_all_elsewhere(struct scan *scan) {
  _cleanup_(bucket_pools_free) struct bucket_pools pools = {0};
  struct walk w = walk_of(scan->local, WORK_LOCAL_ROWS, GUARD_WIDTH);
  const bool listed = bucket_pools_load(&pools, scan->local->runner->o) == 0;
  do {
    for (struct peer_work e; walk_next(&w, &e);) {
      struct row row;
      if (w.result.failed || !e.row.len || row_decode(e.row, &e.bucket, e.key, &row) < 0 ||
          row.kind != ROW_PUT)
        continue;
      if (!listed || !bucket_pools_fill(&pools, &e) || e.pool >= pools.count) {
        w.result.failed += !listed || scan->strict;
        scan->found |= listed && scan->strict;
        continue;
      }
      struct comparison *job = xcalloc(1, sizeof *job);
      *job = (struct comparison){scan, e, row_has_data(&row)};
      walk_spawn(&w, guard_compare, job);
    }
  } while (w.cursor_len && !w.result.failed);
  return w.err == 0 && !w.result.failed;
}

static void guard_report(struct erase_guard *g, unsigned drive) {
  g->report(g, drive, g->drives[drive].keeps_rows || g->drives[drive].keeps_chunks);
}

void guard_note_poll(const struct local_drive *local, const struct peer_state *state) {
  const struct runner *r = local->runner;
  const struct placement *p = r->o->placement;
  const unsigned self = local->peer->drive;
  if (!r->options.guard || state->evicted < p->drives[self].left) return;
  struct guarded_drive *kept = &r->options.guard->drives[self];
  bool present = tranche_is_running(p) && p->drives[self].status == PLACED_IN;
  for (unsigned d = 0; present && d < r->o->map->drive_count; d++)
    present = state_poll_votes(r->poll, d) || !r->o->used[d] || p->drives[d].status != PLACED_IN;
  kept->present_until_ms = present ? env_now_ms(r->o->env) + GUARD_PRESENT_MS : 0;
  kept->tranche = p->tranche;
  kept->keeps_rows = false; /* It votes, and has nothing to evict. */
}

_waits_ bool guard_allows(struct local_drive *local, enum erasure what) {
  struct erase_guard *g = local->runner->options.guard;
  const struct object_layer *o = local->runner->o;
  const unsigned drive = local->peer->drive;
  if (!g) return true;
  struct guarded_drive *kept = &g->drives[drive];
  const struct placed_drive placed = o->placement->drives[drive];
  const bool destroyed = placed.status == PLACED_DESTROYED, evicts = what == ERASE_MOVED_SLOTS;
  const bool was_present =
      MUTANT(GUARD_SPARES_OFFLINE) ||
      (placed.left == kept->tranche && env_now_ms(o->env) < kept->present_until_ms);
  struct scan scan = {local, what};
  bool allows = g->has_consent(g, drive) || (evicts && was_present && !destroyed);
  if (!allows) scan.strict = destroyed || g->overruled(g) != OVERRULED_NEVER;
  if (!evicts && (!scan.strict || MUTANT(GUARD_SPARES_RESTORED))) allows = true;
  const uint64_t began_ms = env_now_ms(o->env);
  if (!allows && began_ms < kept->next_scan_ms) return false;
  if (!allows) allows = guard_finds_all_elsewhere(&scan);
  if (fiber_cancelled()) return false;
  const uint64_t now_ms = env_now_ms(o->env);
  const uint64_t rest_ms = scan.found ? GUARD_REST_FACTOR * (now_ms - began_ms) : 0;
  kept->next_scan_ms = allows ? 0 : now_ms + GUARD_REST_MS + rest_ms;
  kept->keeps_rows = !allows && (scan.found || destroyed || !evicts);
  guard_report(g, drive);
  return allows;
}

/* ---- chunks without rows ---- */

void guard_note_wipe(const struct local_drive *local, bool chunks_are_released) {
  struct erase_guard *g = local->runner->options.guard;
  if (!g) return;
  g->drives[local->peer->drive] =
      (struct guarded_drive){.chunks_are_released = chunks_are_released};
}

static _waits_ int aside_find(const struct local_drive *local) {
  const struct peer_request req = {.verb = PEER_WORK,
                                   .work = {.list = WORK_LOCAL_ASIDE, .limit = 1}};
  return drive_ask(local->runner->o, local->peer, &req).err;
}

_waits_ bool guard_keeps_chunks(const struct local_drive *local) {
  struct erase_guard *g = local->runner->options.guard;
  const unsigned drive = local->peer->drive;
  if (!g || MUTANT(GUARD_DROPS_UNCLAIMED)) return false;
  struct guarded_drive *kept = &g->drives[drive];
  enum overruled overruled = OVERRULED_NEVER;
  const bool released = kept->chunks_are_released || g->has_consent(g, drive);
  const int err = released ? ERR_NO_CHUNK : aside_find(local);
  if (err < 0 && err != ERR_NO_CHUNK) return true;
  if (err == 0) overruled = kept->keeps_chunks ? OVERRULED_ONCE : g->overruled(g);
  kept->keeps_chunks = overruled == OVERRULED_ONCE;
  guard_report(g, drive);
  return overruled != OVERRULED_NEVER;
}

/* ---- the status of a destroyed drive ---- */

static bool has_moving_slot(const struct placement *p, unsigned drive) {
  for (unsigned pool = 0; pool < p->pool_count && !p->resize; pool++)
    for (unsigned part = 0; p->moves[pool] && part < partition_count; part++)
      if (p->moves[pool][part].runs && p->moves[pool][part].former == drive) return true;
  return false;
}

bool guard_holds_destroyed(const struct state_poll *c, const struct placement *p, unsigned drive) {
  return p->drives[drive].status == PLACED_DESTROYED && state_poll_votes(c, drive) &&
         (c->drives[drive].state.evicted < p->drives[drive].left || has_moving_slot(p, drive));
}
