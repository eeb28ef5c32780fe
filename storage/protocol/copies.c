/* copies.c: see copies.h. Each step chooses greedily, and assign.c evens the last table. */
#include "storage/protocol/copies.h"

#include "config/base/alloc.h"
#include "config/base/sim_mutant.h"
#include "storage/protocol/assign.h"
#include "storage/protocol/slots.h"

struct step {
  const struct cluster_map *map;
  const enum drive_part *parts;
  unsigned n;                    /* before the step */
  unsigned held[MAP_DRIVES_MAX]; /* slots of the pool, as far as the step has come */
};

static unsigned majority(unsigned n) {
  return n / 2 + 1;
}

static unsigned voters(const struct step *s, const uint16_t *slots, unsigned count) {
  unsigned found = 0;
  for (unsigned i = 0; i < count; i++) found += s->parts[slots[i]] != PART_NONE;
  return found;
}

/* Says how many of the slots the drive's zone has, then its host, and then how busy it is. */
static uint64_t crowding(const struct step *s, const uint16_t *slots, unsigned drive) {
  const struct cluster_map *map = s->map;
  const unsigned host = map->drives[drive].host;
  uint64_t rank = s->held[drive];
  for (unsigned i = 0; i < s->n; i++) {
    const unsigned its = map->drives[slots[i]].host;
    rank += (uint64_t)(map->hosts[its].zone_index == map->hosts[host].zone_index) << 40;
    rank += (uint64_t)(its == host) << 32;
  }
  return rank;
}

/* Fills the slot behind the partition's n. */
static bool partition_gain(struct step *s, uint16_t *slots, struct slot_move *ret_move) {
  const struct map_pool *pool = &s->map->pools[MAP_POOL_SYSTEM];
  uint64_t least = UINT64_MAX;
  for (const uint16_t *d = pool->drives; d < pool->drives + pool->drive_count; d++) {
    bool vacant = s->parts[*d] == PART_TAKES;
    for (unsigned i = 0; i < s->n; i++) vacant = vacant && slots[i] != *d;
    const uint64_t rank = vacant ? crowding(s, slots, *d) : UINT64_MAX;
    if (rank >= least) continue;
    least = rank;
    slots[s->n] = *d;
  }
  if (least == UINT64_MAX || voters(s, slots, s->n) < majority(s->n)) return false;
  s->held[slots[s->n]]++;
  *ret_move = (struct slot_move){true, (uint8_t)s->n, slots[s->n]};
  return true;
}

/* Puts the drive that is to leave into the last slot. An absent drive that has that slot stays in
 * it, because it would not learn that its chunks need another number. */
static bool partition_drop(struct step *s, uint16_t *slots, struct slot_move *ret_move) {
  const unsigned last = s->n - 1;
  unsigned worst = last;
  uint64_t most = 0;
  for (unsigned i = 0; i < s->n && s->parts[slots[last]] != PART_NONE; i++) {
    const uint64_t rank = (uint64_t)(s->parts[slots[i]] == PART_NONE) << 50 |
                          (uint64_t)s->map->drives[slots[i]].removed << 49 |
                          crowding(s, slots, slots[i]);
    if (rank < most) continue;
    most = rank;
    worst = i;
  }
  const uint16_t leaving = slots[worst];
  slots[worst] = slots[last];
  slots[last] = leaving;
  s->held[leaving]--;
  *ret_move = (struct slot_move){true, (uint8_t)worst, leaving};
  return voters(s, slots, s->n) >= majority(s->n) && voters(s, slots, last) >= majority(last);
}

void copies_aim(struct placement *next, unsigned copies) {
  next->copies = next->resize || copies != next->n[MAP_POOL_SYSTEM] ? copies : 0;
}

bool copies_begin(const struct cluster_map *map, struct placement *next,
                  const enum drive_part parts[MAP_DRIVES_MAX]) {
  const unsigned pool = MAP_POOL_SYSTEM;
  struct step s = {map, parts, next->n[pool]};
  const bool gains = next->copies > s.n;
  const size_t width = s.n + gains;
  _cleanup_free_ uint16_t *table = xcalloc(next->partitions * width, sizeof *table);
  _cleanup_free_ struct slot_move *moves = xcalloc(next->partitions, sizeof *moves);
  assert(next->copies && !next->moves[pool]);
  for (unsigned at = 0; at < next->partitions * s.n; at++) s.held[next->slots[pool][at]]++;
  for (unsigned part = 0; part < next->partitions; part++) {
    uint16_t *slots = table + part * width;
    memcpy(slots, placement_slots(next, pool, part), s.n * sizeof *slots);
    if (!(gains ? partition_gain : partition_drop)(&s, slots, &moves[part])) return false;
  }
  free(next->slots[pool]);
  free(TAKE(next->target[pool]));
  next->slots[pool] = TAKE(table);
  next->moves[pool] = TAKE(moves);
  next->n[pool] = (unsigned)width;
  next->resize = gains ? RESIZE_GAIN : RESIZE_DROP;
  for (unsigned part = 0; part < next->partitions; part++) {
    slots_foreach(i, placement_filling(next, pool, part)) {
      const unsigned drive = placement_slots(next, pool, part)[i];
      if (parts[drive] != PART_NONE) next->drives[drive].arriving = true;
    }
  }
  return true;
}

void copies_end(const struct cluster_map *map, struct placement *next) {
  const unsigned pool = MAP_POOL_SYSTEM;
  if (next->resize == RESIZE_DROP) {
    const size_t n = --next->n[pool];
    uint16_t *table = next->slots[pool];
    /* A leaving slot may have taken writes. Its drive must refuse them before it evicts. */
    if (!MUTANT(DROP_KEEPS_TRANCHE)) next->tranche++;
    for (unsigned part = 0; part < next->partitions; part++) {
      next->drives[next->moves[pool][part].former].left = next->tranche;
      memmove(table + part * n, table + part * (n + 1), n * sizeof *table);
    }
  }
  free(TAKE(next->moves[pool]));
  free(TAKE(next->target[pool]));
  next->resize = RESIZE_NONE;
  copies_aim(next, next->copies);
  assign_system(map, next);
}
