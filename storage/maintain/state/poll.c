/* poll.c: see poll.h. A poll is freed when it is closed and no call is pending, for a local
 * drive that hangs keeps its call past any deadline. */
#include "storage/maintain/state/poll.h"

#include "config/base/sim_mutant.h"
#include "storage/protocol/layout.h"
#include "storage/protocol/slots.h"

#define POLL_MS 1000
#define POLL_AGAIN_MS 60 /* A COMMIT takes effect within 100 ms. */
#define POLL_GROUPS_MAX 64

static void poll_free(struct state_poll *c) {
  for (unsigned d = 0; d < c->map->drive_count; d++) peer_call_release(&c->drives[d].call);
  placement_free(c->placement);
  c->o->running--;
  free(c);
}

void state_poll_close(struct state_poll *c) {
  if (!c) return;
  c->closed = true;
  if (!c->pending) poll_free(c);
}

static void poll_heard(struct peer_call *call) {
  struct polled_drive *d = container_of(call, struct polled_drive, call);
  struct state_poll *c = d->poll;
  d->pending = false;
  c->pending--;
  if (c->over) {
    if (c->closed) state_poll_close(c);
    return;
  }
  d->heard = call->reply.err == 0 && peer_state_get(reply_body(call), &d->state) == 0;
  /* A drive that says it votes counts as silent while requests do not reach it. */
  if (!call->peer->local && !call->peer->up && d->state.vote_state == VOTE_STATE_VOTING)
    d->heard = false;
  if (!d->first_wall_ms) d->first_wall_ms = d->state.wall_ms;
  d->undecided =
      d->heard && d->state.undecided_ms <= d->first_wall_ms && !MUTANT(UNDECIDED_IS_WHOLE);
  if (!c->pending) fiber_cond_broadcast(&c->answered);
}

static void poll_ask(struct state_poll *c, unsigned drive) {
  struct polled_drive *d = &c->drives[drive];
  peer_call_release(&d->call);
  d->poll = c;
  d->heard = false;
  d->pending = true;
  c->pending++;
  d->call = (struct peer_call){.req = {.verb = PEER_STATE, .timeout_ms = c->o->peer_timeout_ms},
                               .done = poll_heard};
  d->call.req.state.wants_sizes = c->wants_sizes;
  peer_send(c->o->peers[drive], &d->call);
}

static bool drive_may_decide_soon(const struct polled_drive *d) {
  return d->heard && d->undecided && d->state.undecided_ms + POLL_MS > d->first_wall_ms;
}

static _waits_ void poll_await_decisions(struct state_poll *c, uint64_t deadline_ms) {
  while (!c->pending && env_now_ms(c->o->env) < deadline_ms) {
    unsigned d = 0;
    while (d < c->map->drive_count && !drive_may_decide_soon(&c->drives[d])) d++;
    if (d == c->map->drive_count) return;
    fiber_sleep(POLL_AGAIN_MS);
    for (; d < c->map->drive_count; d++)
      if (drive_may_decide_soon(&c->drives[d])) poll_ask(c, d);
    fiber_cond_wait(&c->answered, POLL_MS);
  }
}

_waits_ struct state_poll *state_poll_take(struct object_layer *o, enum state_poll_kind kind) {
  struct state_poll *c = xcalloc(1, sizeof *c + o->map->drive_count * sizeof *c->drives);
  const uint64_t deadline_ms = env_now_ms(o->env) + POLL_MS;
  *c = (struct state_poll){o, o->map, placement_hold(o->placement)};
  c->wants_sizes = kind == POLL_PATIENT;
  o->running++;
  for (unsigned d = 0; d < o->map->drive_count; d++) {
    const struct peer *peer = o->peers[d];
    if (peer->suspect && (peer->local || kind != POLL_PROBING)) continue;
    if (peer->local || ((peer->up || o->used[d]) && object_layer_level(o) >= LEVEL_REPAIR))
      poll_ask(c, d);
  }
  const bool shielded = fiber_shield(true);
  fiber_cond_wait(&c->answered, c->pending ? POLL_MS : 0);
  if (kind == POLL_PATIENT) poll_await_decisions(c, deadline_ms);
  fiber_shield(shielded);
  c->over = true;
  for (unsigned d = 0; d < c->map->drive_count; d++)
    if (c->drives[d].pending) peer_cancel(&c->drives[d].call);
  return c;
}

/* ---- what the answers say ---- */

static const char *drive_unknown(const struct polled_drive *d) {
  if (d->state.level < LEVEL_REPAIR) return "not every host is known to be upgraded";
  if (d->state.scrub.flags & SCRUB_OWED) return "a drive is being compared with its peers";
  return d->undecided ? "a write is undecided" : NULL;
}

/* What is queued for a removed pool belongs to deleted buckets, and is purged with them. */
static bool drive_has_queue(const struct state_poll *c, unsigned drive) {
  struct byte_reader r = byte_reader_of(c->drives[drive].state.tallies);
  for (struct heal_tally t; byte_reader_left(&r);)
    if (!heal_tally_next(&r, &t) || !placement_is_removed(c->placement, t.pool)) return true;
  return false;
}

bool state_poll_whole(const struct state_poll *c) {
  for (unsigned d = 0; d < c->map->drive_count; d++)
    if (c->o->used[d] &&
        (!state_poll_votes(c, d) || drive_unknown(&c->drives[d]) || drive_has_queue(c, d)))
      return false;
  return c->placement == c->o->placement && layout_slots_left(c->placement) == 0;
}

/* The entries of one partition that miss the same slots. Every holder that has such a row counts
 * it, so the highest count is taken and not the sum. */
struct group {
  struct heal_tally most, of_drive;
};

struct partition_count {
  const struct map_pool *pool;
  uint32_t away; /* slots whose chunks do not count */
  struct group groups[POLL_GROUPS_MAX];
  unsigned count;
  uint64_t group_bytes_max;
  struct pool_health *health;
};

static void group_report(struct partition_count *p, const struct heal_tally *t) {
  struct pool_health *h = p->health;
  int spare = (int)slots_count(slots_all(p->pool->n) & ~t->missing & ~p->away) - (int)p->pool->d;
  h->queued += (uint64_t)t->count * slots_count(t->missing);
  if (!t->has_data) return;
  h->reads_survive = MIN(h->reads_survive, spare);
  *(spare < 0 ? &h->unreadable : &h->with_spare[spare]) += t->count;
  if (spare < 0) return;
  h->parts += t->parts;
  h->sized += t->sized;
  h->sized_bytes += t->bytes;
  p->group_bytes_max = MAX(p->group_bytes_max, t->bytes);
}

static void group_add(struct partition_count *p, const struct heal_tally *t) {
  struct group *g = p->groups, *end = g + p->count;
  if (t->aside) p->health->aside += t->count;
  while (g < end && (g->most.missing != t->missing || g->most.has_data != t->has_data)) g++;
  if (g == end && p->count == POLL_GROUPS_MAX) {
    group_report(p, t); /* It may count twice, which errs on the safe side. */
    return;
  }
  if (g == end) p->groups[p->count++] = (struct group){.most = *t};
  g->of_drive.count += t->count;
  g->of_drive.parts += t->parts;
  g->of_drive.sized += t->sized;
  g->of_drive.bytes += t->bytes;
  g->most.count = MAX(g->most.count, g->of_drive.count);
  g->most.parts = MAX(g->most.parts, g->of_drive.parts);
  if (g->of_drive.sized <= g->most.sized) return;
  g->most.sized = g->of_drive.sized;
  g->most.bytes = g->of_drive.bytes;
}

/* Reads one drive's tallies up to the end of a partition. */
static void partition_read(struct partition_count *p, struct byte_reader *r, unsigned pool,
                           unsigned partition) {
  struct byte_reader next = *r;
  struct heal_tally t;
  for (unsigned i = 0; i < p->count; i++) p->groups[i].of_drive = (struct heal_tally){0};
  for (; heal_tally_next(&next, &t) && t.partition <= partition; *r = next)
    if (t.partition == partition && t.pool == pool) group_add(p, &t);
}

void state_poll_pool(const struct state_poll *c, unsigned pool, const bool up[MAP_DRIVES_MAX],
                     struct pool_health *h) {
  const struct map_pool *mp = &c->map->pools[pool];
  struct byte_reader tallies[MAP_DRIVES_MAX] = {0};
  struct partition_count p = {.pool = mp, .health = h};
  /* W may have been lower when an object was written, but never below the quorum that decides. */
  const unsigned quorum = object_layer_quorum(c->o, pool);
  int sure = (int)mp->n; /* what every object has to spare by that quorum alone */
  *h = (struct pool_health){.reads_survive = (int)mp->n, .layout_spare = (int)mp->n};
  for (unsigned d = 0; d < c->map->drive_count; d++)
    if (state_poll_votes(c, d)) tallies[d] = byte_reader_of(c->drives[d].state.tallies);
  for (unsigned partition = 0; partition < partition_count; partition++) {
    const uint16_t *drives = placement_slots(c->placement, pool, partition);
    unsigned unread = 0;
    p.count = 0;
    p.group_bytes_max = 0;
    p.away = placement_arriving(c->placement, pool, partition);
    for (unsigned s = 0; s < mp->n; s++) {
      const struct polled_drive *d = &c->drives[drives[s]];
      const unsigned checking = SCRUB_OWED | SCRUB_CHUNKS;
      if (!h->unknown && state_poll_votes(c, drives[s])) h->unknown = drive_unknown(d);
      if (!up[drives[s]])
        p.away |= 1u << s;
      else if (!state_poll_votes(c, drives[s]) && !h->unknown)
        h->unknown = "a drive has not answered";
      else
        unread += (d->state.scrub.flags & checking) == checking;
    }
    int there = (int)(mp->n - slots_count(p.away));
    h->layout_spare = MIN(h->layout_spare, there - (int)mp->d);
    h->reads_survive = MIN(h->reads_survive, there - (int)MAX(mp->d, mp->r));
    sure = MIN(sure, there - (int)(unread + mp->n - quorum + mp->d));
    for (unsigned s = 0; s < mp->n; s++) partition_read(&p, &tallies[drives[s]], pool, partition);
    for (unsigned i = 0; i < p.count; i++) group_report(&p, &p.groups[i].most);
    h->distinct_bytes += p.group_bytes_max;
  }
  if (h->unknown) h->reads_survive = MIN(h->reads_survive, MAX(sure, 0));
}
