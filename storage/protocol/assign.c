/* assign.c: see assign.h.
 *
 *   a quota for each drive -> keep what the caps allow -> fill the holes -> hand single slots from
 *   drives above their quota to drives below it -> do the rest along chains of drives
 *
 * Hosts lie within zones, so the sets of drives that the caps allow form a matroid. Two things
 * follow: a table exists for any quotas within the caps of all partitions, and a shortest chain
 * keeps the caps even if it passes through one partition twice. */
#include "storage/protocol/assign.h"

#include <limits.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "storage/protocol/layout.h"

#define NO_DRIVE UINT16_MAX
#define UNREACHED UINT_MAX

struct assign {
  const struct cluster_map *map;
  const struct map_pool *pool;
  struct caps caps;
  unsigned n, total;
  const uint16_t *now; /* NULL for a new pool */
  uint16_t *table;
  struct share {
    uint64_t weight; /* 0 unless the pool has the drive and keeps it */
    int quota, count, of_slot[MAP_SLOTS_MAX];
  } drives[MAP_DRIVES_MAX];
};

/* Counts slots by drive, host and zone. */
struct crowd {
  uint16_t drives[MAP_DRIVES_MAX];
  uint32_t hosts[MAP_HOSTS_MAX], zones[MAP_HOSTS_MAX];
};

static unsigned host_of(const struct assign *a, unsigned drive) {
  return a->map->drives[drive].host;
}

static unsigned zone_of(const struct assign *a, unsigned drive) {
  return a->map->hosts[host_of(a, drive)].zone_index;
}

static int surplus(const struct assign *a, unsigned drive) {
  return a->drives[drive].count - a->drives[drive].quota;
}

/* Returns N times the surplus that the drive has of one slot number. */
static int slot_surplus(const struct assign *a, unsigned drive, unsigned at) {
  return a->drives[drive].of_slot[at % a->n] * (int)a->n - a->drives[drive].quota;
}

static void slot_set(struct assign *a, unsigned at, unsigned drive) {
  if (a->table[at] != NO_DRIVE) {
    a->drives[a->table[at]].count--;
    a->drives[a->table[at]].of_slot[at % a->n]--;
  }
  a->table[at] = (uint16_t)drive;
  if (drive == NO_DRIVE) return;
  a->drives[drive].count++;
  a->drives[drive].of_slot[at % a->n]++;
}

static void crowd_add(const struct assign *a, struct crowd *c, unsigned drive) {
  c->drives[drive]++;
  c->hosts[host_of(a, drive)]++;
  c->zones[zone_of(a, drive)]++;
}

/* Counts the other slots of a slot's partition. */
static struct crowd crowd_beside(const struct assign *a, unsigned at) {
  struct crowd c = {0};
  for (unsigned first = at - at % a->n, i = first; i < first + a->n; i++)
    if (i != at && a->table[i] != NO_DRIVE) crowd_add(a, &c, a->table[i]);
  return c;
}

static bool crowd_admits(const struct assign *a, const struct crowd *c, unsigned drive,
                         unsigned partitions) {
  return c->drives[drive] < partitions && c->hosts[host_of(a, drive)] < a->caps.host * partitions &&
         c->zones[zone_of(a, drive)] < a->caps.zone * partitions;
}

/* Compares how full two drives would be with one slot more than they are said to have. */
static int64_t fuller(const struct share *x, int x_slots, const struct share *y, int y_slots) {
  return (int64_t)y->weight * (x_slots + 1) - (int64_t)x->weight * (y_slots + 1);
}

static struct assign *assign_open(const struct cluster_map *map, const struct map_pool *mp,
                                  const struct placement *p, unsigned pool, const uint16_t *from) {
  assert(mp->n > 0);
  const unsigned total = p->partitions * mp->n;
  struct assign *a = xcalloc(1, sizeof *a);
  uint16_t *table = xcalloc(total, sizeof *table);
  *a = (struct assign){map, mp, caps_of(map, mp), mp->n, total, p->slots[pool], table};
  memset(table, 0xff, total * sizeof *table);
  for (unsigned at = 0; from && at < total; at++) slot_set(a, at, from[at]);

  uint64_t sum = 0, known = 0;
  for (unsigned i = 0; i < mp->drive_count; i++) {
    sum += p->drives[mp->drives[i]].size_mib;
    known += p->drives[mp->drives[i]].size_mib > 0;
  }
  for (unsigned i = 0; i < mp->drive_count; i++) {
    const struct placed_drive *d = &p->drives[mp->drives[i]];
    if (d->status != PLACED_IN || map->drives[mp->drives[i]].removed) continue;
    a->drives[mp->drives[i]].weight = d->size_mib ? d->size_mib : known ? sum / known : 1;
  }
  return a;
}

static void assign_close(struct assign *a, struct placement *p, unsigned pool) {
  free(TAKE(p->target[pool]));
  if (!a->now)
    p->slots[pool] = a->table;
  else if (memcmp(a->now, a->table, a->total * sizeof *a->table) != 0)
    p->target[pool] = a->table;
  else
    free(a->table);
  free(a);
}

/* ---- a whole table ---- */

/* Each slot in turn goes to the drive that it fills least, and in a tie to one that has it now. */
static void set_quotas(struct assign *a) {
  struct crowd all = {0};
  for (unsigned given = 0; given < a->total; given++) {
    struct share *best = nullptr;
    for (unsigned i = 0; i < a->pool->drive_count; i++) {
      struct share *s = &a->drives[a->pool->drives[i]];
      int64_t more = best ? fuller(s, s->quota, best, best->quota) : -1;
      if (more > 0 || (more == 0 && s->count - s->quota <= best->count - best->quota)) continue;
      if (crowd_admits(a, &all, a->pool->drives[i], a->map->partitions)) best = s;
    }
    assert(best);
    best->quota++;
    crowd_add(a, &all, (unsigned)(best - a->drives));
  }
}

/* Empties one slot of a partition that must be emptied, and returns false if there is none. A
 * crowded host goes before a crowded zone, because it may be the cause of both. */
static bool evict_one(struct assign *a, unsigned first) {
  int64_t most = INT64_MIN;
  unsigned worst = first;
  for (unsigned at = first; at < first + a->n; at++) {
    unsigned drive = a->table[at];
    if (drive == NO_DRIVE) continue;
    struct crowd c = crowd_beside(a, at);
    bool unwanted = a->drives[drive].quota == 0;
    if (!unwanted && crowd_admits(a, &c, drive, 1)) continue;
    int64_t rank =
        4 * unwanted + 2 * (c.hosts[host_of(a, drive)] >= a->caps.host) + (surplus(a, drive) > 0);
    rank = (rank << 32) + slot_surplus(a, drive, at) + (int64_t)surplus(a, drive) * a->n;
    if (rank <= most) continue;
    most = rank;
    worst = at;
  }
  if (most > INT64_MIN) slot_set(a, worst, NO_DRIVE);
  return most > INT64_MIN;
}

/* Returns the drive that needs a slot most. Ties are scattered, so that a drive shares partitions
 * with many others and is rebuilt from all of them. */
static unsigned neediest(const struct assign *a, unsigned at) {
  struct crowd c = crowd_beside(a, at);
  int64_t least = INT64_MAX;
  unsigned best = NO_DRIVE;
  for (unsigned i = 0; i < a->pool->drive_count; i++) {
    unsigned drive = a->pool->drives[i];
    uint32_t scatter = (at + 1) * 0x9e3779b1u ^ (drive + 1) * 0x85ebca6bu;
    int64_t rank = (surplus(a, drive) >= 0 ? INT_MAX : 0) + (int64_t)slot_surplus(a, drive, at) +
                   surplus(a, drive);
    rank = rank * 65536 + (scatter * 0xc2b2ae35u >> 16);
    if (rank >= least || !crowd_admits(a, &c, drive, 1)) continue;
    least = rank;
    best = drive;
  }
  assert(best != NO_DRIVE);
  return best;
}

static bool slot_moves(const struct assign *a, unsigned at) {
  return !a->now || a->now[at] != a->table[at];
}

/* Hands one slot of a partition from a drive above its quota to one below it, if it can. */
static bool hand_over(struct assign *a, unsigned first) {
  int most = INT_MIN;
  unsigned best = first, taker = NO_DRIVE;
  for (unsigned at = first; at < first + a->n; at++) {
    if (surplus(a, a->table[at]) <= 0) continue;
    unsigned drive = neediest(a, at);
    int gain = slot_surplus(a, a->table[at], at) - slot_surplus(a, drive, at);
    if (surplus(a, drive) >= 0 || gain <= most) continue;
    most = gain;
    best = at;
    taker = drive;
  }
  if (taker != NO_DRIVE) slot_set(a, best, taker);
  return taker != NO_DRIVE;
}

/* A search from all drives above their quota. A reached drive would take the slot `takes`. */
struct chains {
  unsigned depth[MAP_DRIVES_MAX], takes[MAP_DRIVES_MAX];
  uint16_t open[MAP_DRIVES_MAX]; /* the drives that are not reached */
  unsigned open_count;
};

/* Reaches the drives that may take a slot. Returns one of them that is below its quota, or
 * NO_DRIVE. */
static unsigned chains_offer(const struct assign *a, struct chains *s, unsigned at) {
  struct crowd c = crowd_beside(a, at);
  for (unsigned i = s->open_count; i-- > 0;) {
    unsigned drive = s->open[i];
    if (!crowd_admits(a, &c, drive, 1)) continue;
    s->open[i] = s->open[--s->open_count];
    s->depth[drive] = s->depth[a->table[at]] + 1;
    s->takes[drive] = at;
    if (surplus(a, drive) < 0) return drive;
  }
  return NO_DRIVE;
}

/* Passes slots along a shortest chain from a drive above its quota to one below it. Only the first
 * `paid` links may use a slot that would not move anyway. Returns false if there is no such
 * chain. */
static bool pass_along(struct assign *a, unsigned paid) {
  struct chains s = {0};
  for (unsigned i = 0; i < a->pool->drive_count; i++) {
    if (surplus(a, a->pool->drives[i]) > 0) continue;
    s.depth[a->pool->drives[i]] = UNREACHED;
    s.open[s.open_count++] = a->pool->drives[i];
  }
  unsigned end = NO_DRIVE, open_before = UINT_MAX;
  for (unsigned depth = 0; end == NO_DRIVE && s.open_count < open_before; depth++) {
    open_before = s.open_count;
    for (unsigned at = 0; end == NO_DRIVE && at < a->total; at++)
      if (s.depth[a->table[at]] == depth && (depth < paid || slot_moves(a, at)))
        end = chains_offer(a, &s, at);
  }
  for (unsigned drive = end; drive != NO_DRIVE && s.depth[drive] > 0;) {
    unsigned giver = a->table[s.takes[drive]];
    slot_set(a, s.takes[drive], drive);
    drive = giver;
  }
  return end != NO_DRIVE;
}

/* A drive that has left a partition and come back to it gets its own slot again. */
static void keep_slot_numbers(struct assign *a) {
  for (unsigned at = 0; a->now && at < a->total; at++) {
    for (unsigned first = at - at % a->n, i = first; i < first + a->n; i++) {
      if (i == at || a->table[i] != a->now[at]) continue;
      slot_set(a, i, a->table[at]);
      slot_set(a, at, a->now[at]);
    }
  }
}

static void assign_pool(struct assign *a, bool first_start) {
  set_quotas(a);
  for (unsigned first = 0; first < a->total; first += a->n)
    while (evict_one(a, first)) continue;
  for (unsigned i = 0; i < a->total; i++) {
    /* The slot that chooses last has the least choice, so the slots take turns at that. */
    unsigned at = i - i % a->n + (i + i / a->n) % a->n;
    if (a->table[at] == NO_DRIVE) slot_set(a, at, neediest(a, at));
  }
  while (pass_along(a, 0)) continue;
  /* A round takes one slot of each partition, as a tranche does, which keeps the tranches few. */
  for (bool again = true; again;) {
    again = false;
    for (unsigned first = 0; first < a->total; first += a->n) again |= hand_over(a, first);
  }
  while (pass_along(a, 1)) continue;
  while (pass_along(a, UINT_MAX)) continue;
  keep_slot_numbers(a);
  if (first_start) return; /* Nothing moves, and that table must never change. */
  for (unsigned first = 0; a->now && first < a->total; first += a->n)
    layout_pair(a->map, a->now + first, a->table + first, a->n); /* A mover of 0.4.0 does not. */
}

static int assign_pools(const struct cluster_map *map, struct placement *next, bool first_start) {
  for (unsigned pool = 0; pool < map->pool_count; pool++) {
    if (pool_is_removed(map, pool)) next->pools_removed |= 1u << pool;
    if (pool_is_removed(map, pool) || (pool == MAP_POOL_SYSTEM && next->copies)) {
      free(TAKE(next->target[pool]));
      continue;
    }
    if (map->pools[pool].drive_count < map->pools[pool].n) return ERR_INVALID;
    struct assign *a = assign_open(map, &map->pools[pool], next, pool, next->slots[pool]);
    assign_pool(a, first_start);
    assign_close(a, next, pool);
    next->n[pool] = map->pools[pool].n;
  }
  next->pool_count = map->pool_count;
  for (unsigned drive = 0; drive < map->drive_count; drive++)
    if (next->drives[drive].status != PLACED_IN) assign_without(map, next, drive);
  return 0;
}

int assign_all(const struct cluster_map *map, struct placement *next) {
  return assign_pools(map, next, false);
}

int assign_first(const struct cluster_map *map, struct placement **ret_table) {
  struct placement *p = nullptr;
  int err = placement_build(map, &p);
  if (err == 0) err = assign_pools(map, p, true);
  if (err < 0) {
    placement_discard(p);
    return err;
  }
  for (unsigned pool = 0; pool < p->pool_count; pool++) {
    if (!p->target[pool]) continue;
    free(p->slots[pool]);
    p->slots[pool] = TAKE(p->target[pool]);
  }
  *ret_table = p;
  return 0;
}

/* ---- the slots of one drive ---- */

/* Returns the drive that exceeds the caps least, then one that has the slot still, then the
 * emptiest; or NO_DRIVE. `needed` slots are to survive the loss of a host. */
static unsigned stand_in(const struct assign *a, unsigned at, unsigned needed) {
  struct crowd c = crowd_beside(a, at);
  unsigned host_max = MAX(a->n - needed, c.hosts[host_of(a, a->table[at])] + 1u);
  for (unsigned first = at - at % a->n, i = first; i < first + a->n; i++) {
    host_max = MAX(host_max, c.hosts[host_of(a, a->table[i])]);
    if (i != at) c.drives[a->now[i]]++; /* It would have to change its slot. */
  }
  unsigned best = NO_DRIVE, least = UINT_MAX;
  for (unsigned i = 0; i < a->pool->drive_count; i++) {
    unsigned drive = a->pool->drives[i], on_host = c.hosts[host_of(a, drive)] + 1u;
    const struct share *s = &a->drives[drive];
    if (!s->weight || c.drives[drive] || on_host > host_max) continue;
    unsigned rank = MAX(c.zones[zone_of(a, drive)] + 1u, a->caps.zone) << 16 |
                    MAX(on_host, a->caps.host) << 8 | (drive != a->now[at]);
    if (rank > least) continue;
    if (rank == least && fuller(s, s->count, &a->drives[best], a->drives[best].count) >= 0)
      continue;
    least = rank;
    best = drive;
  }
  return best;
}

static int pool_without(const struct cluster_map *map, const struct map_pool *mp,
                        struct placement *next, unsigned pool, unsigned drive) {
  int redirected = 0;
  if (mp->drive_count < mp->n) return 0;
  struct assign *a =
      assign_open(map, mp, next, pool, next->target[pool] ? next->target[pool] : next->slots[pool]);
  a->drives[drive].weight = 0;
  /* A host that got a quorum of its own would keep it after an abandoned drive has returned. */
  const unsigned needed =
      next->drives[drive].status == PLACED_DESTROYED ? mp->d : MAX(mp->d, mp->r);
  for (unsigned at = 0; at < a->total; at++) {
    unsigned other = a->table[at] == drive ? stand_in(a, at, needed) : NO_DRIVE;
    if (other != NO_DRIVE) slot_set(a, at, other);
    redirected += other != NO_DRIVE;
  }
  assign_close(a, next, pool);
  return redirected;
}

int assign_without(const struct cluster_map *map, struct placement *next, unsigned drive) {
  int redirected = 0;
  for (unsigned pool = 0; pool < next->pool_count; pool++)
    redirected += pool_without(map, &map->pools[pool], next, pool, drive);
  return redirected;
}

int assign_abandon(const struct cluster_map *map, struct placement *next, unsigned drive,
                   const bool *votes) {
  bool avoided[MAP_DRIVES_MAX] = {0};
  next->drives[drive].status = PLACED_OUT;
  for (unsigned d = 0; d < map->drive_count; d++) {
    avoided[d] = !votes[d] && next->drives[d].status == PLACED_IN &&
                 map->drives[d].host == map->drives[drive].host;
    if (avoided[d]) next->drives[d].status = PLACED_OUT;
  }
  const int redirected = assign_without(map, next, drive);
  for (unsigned d = 0; d < map->drive_count; d++)
    if (avoided[d]) next->drives[d].status = PLACED_IN;
  return redirected;
}

void assign_system(const struct cluster_map *map, struct placement *next) {
  const unsigned pool = MAP_POOL_SYSTEM;
  struct map_pool mp = map->pools[pool];
  pool_set_copies(&mp, next->n[pool]);
  if (!next->copies && mp.drive_count >= mp.n) {
    struct assign *a = assign_open(map, &mp, next, pool, next->slots[pool]);
    assign_pool(a, false);
    assign_close(a, next, pool);
  }
  for (unsigned drive = 0; drive < map->drive_count; drive++)
    if (next->drives[drive].status != PLACED_IN) pool_without(map, &mp, next, pool, drive);
}
