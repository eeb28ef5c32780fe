/* protection.c: see protection.h. */
#include "server/admin/health/protection.h"

#include <limits.h>

#include "config/cluster_spread.h"
#include "storage/protocol/maintain.h"
#include "storage/protocol/slots.h"

#define GROUPS_MAX 64

/* The entries of one partition that miss the same slots. Every holder that has such a row counts
 * it, so the highest count is taken and not the sum. */
struct group {
  struct heal_tally most, of_drive;
};

/* A cursor over the partitions of one pool, in ascending order. */
struct partition {
  const struct evidence *evidence;
  unsigned pool;
  const struct map_pool *code;
  struct byte_reader tallies[MAP_DRIVES_MAX];
  struct pool_health health; /* of the partitions so far */

  unsigned index;
  const uint16_t *drives;
  uint32_t offline, silent, full, unverified, unknown; /* slots, by the state of their drives */
  uint32_t away;                                       /* slots whose chunks do not count */
  uint32_t ungrouped; /* slots that are missed by entries beyond GROUPS_MAX */
  struct group groups[GROUPS_MAX];
  unsigned count;
  uint64_t group_bytes_max;
};

/* ---- the state of a partition ---- */

static void group_report(struct partition *p, const struct heal_tally *t) {
  struct pool_health *h = &p->health;
  int spare = (int)slots_count(slots_all(p->code->n) & ~t->missing & ~p->away) - (int)p->code->d;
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

static void group_add(struct partition *p, const struct heal_tally *t) {
  struct group *g = p->groups, *end = g + p->count;
  if (t->aside) p->health.aside += t->count;
  while (g < end && (g->most.missing != t->missing || g->most.has_data != t->has_data)) g++;
  if (g == end && p->count == GROUPS_MAX) {
    group_report(p, t); /* It may count twice, which errs on the safe side. */
    if (t->has_data) p->ungrouped |= t->missing;
    return;
  }
  if (g == end) p->groups[p->count++] = (struct group){.most = *t};
  g->most.aside = g->most.aside || t->aside;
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
static void groups_read(struct partition *p, struct byte_reader *r) {
  struct byte_reader next = *r;
  struct heal_tally t;
  for (unsigned i = 0; i < p->count; i++) p->groups[i].of_drive = (struct heal_tally){0};
  for (; heal_tally_next(&next, &t) && t.partition <= p->index; *r = next)
    if (t.partition == p->index && t.pool == p->pool) group_add(p, &t);
}

static void partition_begin(struct partition *p, const struct evidence *e, unsigned pool) {
  const unsigned n = e->map->pools[pool].n;
  *p = (struct partition){
      .evidence = e,
      .pool = pool,
      .code = &e->map->pools[pool],
      .health = {.reads_survive = (int)n, .layout_spare = (int)n, .writable = n}};
  for (unsigned d = 0; d < e->map->drive_count; d++)
    p->tallies[d] = byte_reader_of(e->drives[d].tallies);
}

static void partition_read(struct partition *p, unsigned index) {
  const struct evidence *e = p->evidence;
  p->index = index;
  p->drives = placement_slots(e->placement, p->pool, index);
  p->offline = p->silent = p->full = p->unverified = p->unknown = p->ungrouped = 0;
  p->count = 0;
  p->group_bytes_max = 0;
  for (unsigned s = 0; s < p->code->n; s++) {
    const struct drive_evidence *d = &e->drives[p->drives[s]];
    const bool silent = d->up && !d->votes;
    if (!d->up) p->offline |= 1u << s;
    if (silent) p->silent |= 1u << s;
    if (d->full) p->full |= 1u << s;
    if (d->up && d->unverified) p->unverified |= 1u << s;
    if (d->unknown) p->unknown |= 1u << s;
    if (!p->health.unknown) p->health.unknown = silent ? "a drive has not answered" : d->unknown;
  }
  p->away = p->offline | placement_arriving(e->placement, p->pool, index);
  for (unsigned s = 0; s < p->code->n; s++) groups_read(p, &p->tallies[p->drives[s]]);
}

/* Returns how many slots an acknowledged write may have missed. */
static unsigned partition_missed_max(const struct partition *p) {
  return p->code->n - p->evidence->quorums[p->pool];
}

/* Returns those of `slots` that a rebalance may take out of service. The next tranche can begin at
 * any moment, and moves one slot of a partition, but never to an offline or full drive. */
static uint32_t partition_moving(const struct partition *p, uint32_t slots) {
  const struct placement *layout = p->evidence->placement;
  const uint32_t running = slots & (placement_moving(layout, p->pool, p->index) |
                                    placement_arriving(layout, p->pool, p->index));
  if (running) return running;
  const uint16_t *target = layout->target[p->pool];
  uint32_t pending = 0;
  bool can_begin = p->pool == MAP_POOL_SYSTEM && layout->copies;
  if (can_begin) pending = slots;
  for (unsigned s = 0; target && s < p->code->n; s++) {
    const unsigned to = target[p->index * p->code->n + s];
    if (to == p->drives[s]) continue;
    pending |= 1u << s;
    can_begin = can_begin || (p->evidence->drives[to].up && !p->evidence->drives[to].full);
  }
  pending &= slots & ~p->offline;
  return can_begin ? pending & -pending : 0;
}

/* ---- pools and the cluster ---- */

static void pool_count(const struct evidence *e, unsigned pool, bool without_moving,
                       struct pool_health *ret_health) {
  struct partition p;
  partition_begin(&p, e, pool);
  const struct map_pool *mp = p.code;
  struct pool_health *h = &p.health;
  int sure = (int)mp->n; /* what every object has to spare by its quorum alone */
  for (unsigned index = 0; index < e->placement->partitions; index++) {
    partition_read(&p, index);
    if (without_moving) p.away |= partition_moving(&p, slots_all(mp->n));
    const int there = (int)(mp->n - slots_count(p.away));
    h->layout_spare = MIN(h->layout_spare, there - (int)mp->d);
    h->reads_survive = MIN(h->reads_survive, there - (int)MAX(mp->d, mp->r));
    h->writable = MIN(h->writable, mp->n - slots_count(p.away | p.full));
    h->partitions_degraded += p.offline != 0;
    sure = MIN(sure, there - (int)(slots_count(p.unverified) + partition_missed_max(&p) + mp->d));
    for (unsigned i = 0; i < p.count; i++) group_report(&p, &p.groups[i].most);
    h->distinct_bytes += p.group_bytes_max;
  }
  if (h->unknown) h->reads_survive = MIN(h->reads_survive, MAX(sure, 0));
  if (!placement_is_open(e->placement, pool)) h->writable = 0;
  *ret_health = *h;
}

void protection_of_pool(const struct evidence *e, unsigned pool, struct pool_health *ret_health) {
  pool_count(e, pool, false, ret_health);
}

/* Returns what one pool survives now, without the pool system that its requests need too. */
static struct survived pool_survives(const struct evidence *e, const struct pool_health *h,
                                     unsigned pool) {
  const struct map_pool *mp = &e->map->pools[pool];
  struct drive_facts drives[MAP_DRIVES_MAX] = {};
  if (e->facts) memcpy(drives, e->facts, sizeof drives);
  for (unsigned d = 0; d < MAP_DRIVES_MAX; d++) drives[d].absent = !e->drives[d].up;
  struct survived s = outlook_now(e->map, e->placement, pool, drives);
  /* A rebalance uses up spare drives, but begins no step that would itself cause an outage. */
  struct pool_health moving = *h;
  if (layout_slots_left(e->placement) > 0) pool_count(e, pool, true, &moving);
  const int spare[] = {MIN(h->reads_survive, MAX(moving.reads_survive, 0)),
                       (int)MIN(h->writable, MAX(moving.writable, mp->w)) - (int)mp->w};
  /* The layout knows nothing of missing chunks and full drives. Where those take some of what it
   * has to spare, they are taken to be on other hosts than the ones that fail next. */
  struct losses *const of_layout[] = {&s.reads, &s.writes};
  for (size_t i = 0; i < ARRAY_LEN(spare); i++) {
    struct losses *l = of_layout[i];
    if (spare[i] >= l->chunks) continue;
    l->drives = MIN(MAX(l->drives - (l->chunks - spare[i]), 0), spare[i]);
    while (l->hosts > 0 && (int)spread_lost_max(e->map, mp, (unsigned)l->hosts) > spare[i])
      l->hosts--;
  }
  return s;
}

struct survived protection_of_cluster(const struct evidence *e, const struct pool_health *pools) {
  struct survived all = {{INT_MAX, INT_MAX, 0}, {INT_MAX, INT_MAX, 0}};
  for (unsigned pool = 0; pool < e->map->pool_count; pool++) {
    if (!placement_is_open(e->placement, pool)) continue;
    const struct survived s = pool_survives(e, &pools[pool], pool);
    all.reads = losses_least(all.reads, s.reads);
    all.writes = losses_least(all.writes, pool == MAP_POOL_SYSTEM ? s.reads : s.writes);
  }
  return all;
}

enum status_verdict protection_verdict(struct survived survived, bool has_problem) {
  if (survived.reads.drives < 0) return STATUS_UNAVAILABLE;
  if (survived.writes.drives < 0) return STATUS_READ_ONLY;
  return has_problem ? STATUS_DEGRADED : STATUS_HEALTHY;
}

/* ---- the stop of a host ---- */

/* The verdict names the drive of the first slot in `blamed`, which must not be empty. */
static struct stop_verdict stop_found(const struct partition *p, enum stop_finding finding,
                                      uint32_t blamed, unsigned left, unsigned needed) {
  return (struct stop_verdict){finding, p->pool, p->drives[__builtin_ctz(blamed)], left, needed};
}

/* Returns true if the host still serves a slot that has left it, or is about to get one. */
static bool stop_joins_move(const struct partition *p, unsigned host) {
  const struct evidence *e = p->evidence;
  const struct slot_move *move = placement_move(e->placement, p->pool, p->index);
  const uint16_t *target = e->placement->target[p->pool];
  for (unsigned s = 0; target && s < p->code->n; s++) {
    const unsigned d = target[p->index * p->code->n + s];
    if (e->drives[d].up && e->map->drives[d].host == host) return true;
  }
  return move && placement_moving(e->placement, p->pool, p->index) && e->drives[move->former].up &&
         e->map->drives[move->former].host == host;
}

/* Checks that the slots of other hosts make the quorums. W is at least R and k. */
static struct stop_verdict stop_check_quorums(const struct partition *p, uint32_t others,
                                              uint32_t moving) {
  const unsigned w = p->code->w;
  /* Space matters only if writes could work. A full drive still takes the system pool's rows. */
  const bool needs_room = p->pool != MAP_POOL_SYSTEM && slots_count(others) >= w &&
                          p->code->n - slots_count(p->full) >= w;
  const struct {
    enum stop_finding finding;
    uint32_t slots;
  } causes[] = {{STOP_DRIVE_OFFLINE, p->offline},
                {STOP_DRIVE_FULL, needs_room ? p->full : 0},
                {STOP_REBALANCING, moving},
                {STOP_DRIVE_SILENT, p->silent}};
  uint32_t left = others;
  for (size_t i = 0; i < ARRAY_LEN(causes); i++) {
    const uint32_t lost = left & causes[i].slots;
    left &= ~lost;
    if (lost && slots_count(left) < w)
      return stop_found(p, causes[i].finding, lost, slots_count(left), w);
  }
  return (struct stop_verdict){STOP_SAFE};
}

/* Checks that the slots `left` have enough chunks of every object. */
static struct stop_verdict stop_check_chunks(const struct partition *p, uint32_t left) {
  const unsigned d = p->code->d;
  for (unsigned i = 0; i < p->count; i++) {
    const struct heal_tally *t = &p->groups[i].most;
    /* An object that is lost already would forbid every stop, permanently. */
    const bool lost = t->aside && slots_count(slots_all(p->code->n) & ~t->missing) < d;
    const uint32_t missing = left & (p->ungrouped | (t->has_data && !lost ? t->missing : 0));
    const unsigned chunks = slots_count(left & ~missing);
    if (missing && chunks < d) return stop_found(p, STOP_DRIVE_LACKS, missing, chunks, d);
  }
  const unsigned verified = slots_count(left & ~p->unverified),
                 sure = verified - MIN(verified, partition_missed_max(p));
  if (p->unknown && slots_count(left) >= d && sure < d)
    return stop_found(p, STOP_UNKNOWN, p->unknown, sure, d);
  return (struct stop_verdict){STOP_SAFE};
}

static struct stop_verdict stop_check(const struct partition *p, unsigned host, uint32_t *proven) {
  const struct evidence *e = p->evidence;
  uint32_t own = 0;
  for (unsigned s = 0; s < p->code->n; s++)
    if (e->map->drives[p->drives[s]].host == host) own |= 1u << s;
  if (!(own & ~p->offline) && !stop_joins_move(p, host)) return (struct stop_verdict){STOP_SAFE};

  const uint32_t others = slots_all(p->code->n) & ~own, moving = partition_moving(p, others),
                 left = others & ~(p->offline | p->silent | moving);
  struct stop_verdict v = stop_check_quorums(p, others, moving);
  if (v.finding == STOP_SAFE && (!*proven || *proven & ~left)) v = stop_check_chunks(p, left);
  if (v.finding != STOP_SAFE) return v;
  *proven = left;
  const unsigned count = slots_count(others), reads = MAX(p->code->d, p->code->r);
  if (count < reads) return stop_found(p, STOP_INTERRUPTS_READS, own, count, reads);
  if (count < p->code->w) return stop_found(p, STOP_INTERRUPTS_WRITES, own, count, p->code->w);
  return v;
}

struct stop_verdict protection_of_stop(const struct evidence *e, unsigned host, uint32_t *proven) {
  const unsigned partitions = e->placement->partitions;
  struct stop_verdict worst = {STOP_SAFE};
  struct partition p;
  /* The system pool comes last, so that a tie names a pool that the operator has configured. */
  for (unsigned pool = e->map->pool_count; pool-- > 0;) {
    if (!placement_is_open(e->placement, pool)) continue;
    partition_begin(&p, e, pool);
    for (unsigned index = 0; index < partitions; index++) {
      partition_read(&p, index);
      const struct stop_verdict v = stop_check(&p, host, &proven[pool * partitions + index]);
      if (v.finding > worst.finding) worst = v;
    }
  }
  return worst;
}
