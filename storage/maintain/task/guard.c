/* guard.c: see guard.h. */
#include "storage/maintain/task/guard.h"

#include "storage/maintain/state/pools.h"
#include "storage/maintain/task/walk.h"
#include "storage/protocol/wire/work_local.h"

#define GUARD_WIDTH 32
#define GUARD_REST_MS 2000
#define GUARD_REST_FACTOR 10 /* times the duration of the last scan */

struct comparison {
  struct local_drive *local;
  enum erasure what;
  struct peer_work entry;
  bool has_data;
};

/* Returns ERR_NOT_FOUND unless the other drives show that the cluster loses nothing with a row. */
static _waits_ int guard_compare(void *job) {
  const struct comparison *c = job;
  const struct peer_work *e = &c->entry;
  struct object_layer *o = c->local->runner->o;
  const unsigned self = c->local->peer->drive;
  struct key_place place = object_layer_place(o, e->pool, &e->bucket, e->key);
  const struct slot_move *move = placement_move(o->placement, e->pool, place.partition);
  const bool has_slot = placement_slot_of(o->placement, e->pool, place.partition, self) >= 0;
  if (c->what == ERASE_MOVED_SLOTS && (has_slot || (move && move->former == self))) return 0;

  struct round looks = round_of(o, place.n);
  uint32_t chunks = 0;
  bool ended = false, known = false;
  round_ask_slots(&looks, &place, e, UINT32_MAX,
                  (struct peer_request){.verb = PEER_LOOK, .look = {work_target(e)}});
  for (unsigned i = 0; i < place.n; i++) {
    const struct peer_call *call = &looks.calls[i].call;
    struct peer_look look;
    if (call->reply.err < 0 || peer_look_get(reply_body(call), &look) < 0) continue;
    ended = ended || look.ended;
    known = known || look.bytes.len;
    if (look.has_chunk && !look.queued) chunks |= 1u << i;
  }
  round_free(&looks);
  /* A drive that rejoins keeps the chunk of each row that it gets back. */
  const bool survives =
      known && (has_slot || !c->has_data || object_layer_decodable(o, &place, chunks));
  return ended || survives ? 0 : ERR_NOT_FOUND;
}

static _waits_ bool guard_finds_all_elsewhere(struct local_drive *local, enum erasure what) {
  _cleanup_(bucket_pools_free) struct bucket_pools pools = {0};
  struct walk w = walk_of(local, WORK_LOCAL_ROWS, GUARD_WIDTH);
  const bool listed = bucket_pools_load(&pools, local->runner->o) == 0;
  do {
    for (struct peer_work e; walk_next(&w, &e);) {
      struct row row;
      if (w.result.failed || !e.row.len || row_decode(e.row, &e.bucket, e.key, &row) < 0 ||
          row.kind != ROW_PUT)
        continue;
      if (!listed || !bucket_pools_fill(&pools, &e) || e.pool >= pools.count) {
        w.result.failed++;
        continue;
      }
      struct comparison *job = xcalloc(1, sizeof *job);
      *job = (struct comparison){local, what, e, row_has_data(&row)};
      walk_spawn(&w, guard_compare, job);
    }
  } while (w.cursor_len && !w.result.failed);
  return w.err == 0 && !w.result.failed;
}

_waits_ bool guard_allows(struct local_drive *local, enum erasure what) {
  struct erase_guard *g = local->runner->options.guard;
  const struct object_layer *o = local->runner->o;
  const unsigned drive = local->peer->drive;
  if (!g) return true;
  bool allows = g->has_consent(g, drive);
  if (!allows && o->placement->drives[drive].status != PLACED_DESTROYED)
    allows = what == ERASE_MOVED_SLOTS || !g->any_trusted(g);
  const uint64_t began_ms = env_now_ms(o->env);
  if (!allows && began_ms < g->next_scan_ms[drive]) return false;
  if (!allows) allows = guard_finds_all_elsewhere(local, what);
  if (fiber_cancelled()) return false;
  const uint64_t now_ms = env_now_ms(o->env);
  g->next_scan_ms[drive] =
      allows ? 0 : now_ms + GUARD_REST_MS + GUARD_REST_FACTOR * (now_ms - began_ms);
  g->report(g, drive, !allows);
  return allows;
}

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
