/* outlook.c: plays the moves of each partition in the order that the tranches will take. */
#include "storage/protocol/outlook.h"

#include <limits.h>
#include <stdlib.h>

#include "storage/protocol/copies.h"
#include "storage/protocol/slots.h"

/* Returns how many of the largest groups have at most `spare` members together. */
static int groups_within(const uint16_t *group_of, unsigned count, int spare) {
  uint8_t members[MAP_HOSTS_MAX] = {0};
  for (unsigned i = 0; i < count; i++) members[group_of[i]]++;
  int groups = 0;
  while (count > 0 && spare > 0) {
    uint8_t *largest = &members[group_of[0]];
    for (unsigned i = 1; i < count; i++)
      if (members[group_of[i]] > *largest) largest = &members[group_of[i]];
    spare -= *largest;
    *largest = 0;
    groups += spare >= 0;
  }
  return groups;
}

bool drives_share_disk(const struct cluster_map *map, const struct drive_facts *drives, unsigned a,
                       unsigned b) {
  const struct map_drive *one = &map->drives[a], *other = &map->drives[b];
  const struct drive_disks x = drives[a].disks, y = drives[b].disks;
  if (one->host != other->host) return false;
  return (one->index_disk && one->index_disk == other->index_disk) ||
         (x.data && (x.data == y.data || x.data == y.index)) ||
         (x.index && (x.index == y.data || x.index == y.index));
}

static void survived_lower(struct survived *s, const struct cluster_map *map,
                           const struct drive_facts *drives, const struct map_pool *pool,
                           const uint16_t *slots, uint32_t lost) {
  uint16_t left[MAP_SLOTS_MAX], disks[MAP_SLOTS_MAX], hosts[MAP_SLOTS_MAX], zones[MAP_SLOTS_MAX];
  unsigned count = 0;
  slots_foreach(i, slots_all(pool->n) & ~lost) {
    left[count] = slots[i];
    disks[count] = (uint16_t)count;
    for (unsigned j = 0; j < count; j++) { /* The drive joins all groups that it shares with. */
      const uint16_t group = disks[j];
      if (group == count || !drives_share_disk(map, drives, left[j], slots[i])) continue;
      for (unsigned k = 0; k < count; k++)
        if (disks[k] == group) disks[k] = (uint16_t)count;
    }
    hosts[count] = map->drives[slots[i]].host;
    zones[count] = map->hosts[hosts[count]].zone_index;
    count++;
  }
  struct losses *const losses[] = {&s->reads, &s->writes};
  const unsigned needed[] = {MAX(pool->d, pool->r), pool->w};
  for (size_t i = 0; i < ARRAY_LEN(losses); i++) {
    const int spare = (int)count - (int)needed[i];
    const struct losses here = {MIN(groups_within(disks, count, spare), spare),
                                groups_within(hosts, count, spare),
                                groups_within(zones, count, spare), spare};
    *losses[i] = losses_least(*losses[i], here);
  }
}

static uint32_t slots_absent(const uint16_t *slots, unsigned n, const struct drive_facts *drives) {
  uint32_t found = 0;
  for (unsigned s = 0; s < n; s++) found |= (uint32_t)drives[slots[s]].absent << s;
  return found;
}

/* Plays the moves, but no change of N. */
static struct outlook outlook_moves(const struct cluster_map *map, const struct map_pool *mp,
                                    const struct placement *p, unsigned pool,
                                    const struct drive_facts *drives) {
  const struct losses any = {INT_MAX, INT_MAX, INT_MAX, INT_MAX};
  const struct survived all = {any, any};
  const uint16_t *targets = p->target[pool] ? p->target[pool] : p->slots[pool];
  struct outlook o = {.before = all, .during = all, .after = all};
  for (unsigned part = 0; part < p->partitions; part++) {
    uint16_t slots[MAP_SLOTS_MAX], target[MAP_SLOTS_MAX];
    memcpy(target, targets + (size_t)part * mp->n, mp->n * sizeof *target);
    memcpy(slots, placement_slots(p, pool, part), mp->n * sizeof *slots);
    uint32_t lost = slots_absent(slots, mp->n, drives);
    survived_lower(&o.before, map, drives, mp, slots, lost);
    survived_lower(&o.during, map, drives, mp, slots, lost);
    for (int s; (s = layout_next_slot(map, slots, target, mp->n, lost)) >= 0; o.moves++) {
      survived_lower(&o.during, map, drives, mp, slots, lost | 1u << s);
      slots[s] = target[s];
      lost = slots_absent(slots, mp->n, drives);
    }
    survived_lower(&o.after, map, drives, mp, slots, lost);
  }
  return o;
}

/* Lowers `s` to what the system pool survives in a tranche that changes its N. */
static void survived_in_resize(struct survived *s, const struct cluster_map *map,
                               const struct placement *p, const struct drive_facts *drives) {
  struct map_pool mp = map->pools[MAP_POOL_SYSTEM];
  pool_set_copies(&mp, p->n[MAP_POOL_SYSTEM]);
  struct survived with = *s;
  for (unsigned part = 0; part < p->partitions; part++) {
    const uint16_t *slots = placement_slots(p, MAP_POOL_SYSTEM, part);
    const uint32_t lost = slots_absent(slots, mp.n, drives);
    survived_lower(&with, map, drives, &mp, slots, lost);
    survived_lower(s, map, drives, &mp, slots, lost | 1u << (mp.n - 1));
  }
  if (mp.n % 2 == 0) s->writes = with.writes;
}

struct outlook outlook_of(const struct cluster_map *map, const struct placement *p, unsigned pool,
                          const struct drive_facts drives[MAP_DRIVES_MAX]) {
  struct map_pool mp = map->pools[pool];
  struct outlook o = outlook_moves(map, &mp, p, pool, drives);
  struct placement *then = pool == MAP_POOL_SYSTEM && p->copies ? layout_next(p) : nullptr;
  if (!then) return o;
  enum drive_part parts[MAP_DRIVES_MAX];
  for (unsigned d = 0; d < MAP_DRIVES_MAX; d++)
    parts[d] = drives[d].absent ? PART_NONE : PART_TAKES;
  if (!then->resize) free(TAKE(then->moves[pool]));
  while (then->resize || (then->copies && copies_begin(map, then, parts))) {
    survived_in_resize(&o.during, map, then, drives);
    o.moves += p->partitions;
    copies_end(map, then);
  }
  pool_set_copies(&mp, then->n[pool]);
  const struct outlook rest = outlook_moves(map, &mp, then, pool, drives);
  o.moves += rest.moves - (p->resize ? p->partitions : 0);
  o.during.reads = losses_least(o.during.reads, rest.during.reads);
  o.during.writes = losses_least(o.during.writes, rest.during.writes);
  o.after = rest.after;
  placement_free(then);
  return o;
}

struct survived outlook_now(const struct cluster_map *map, const struct placement *p, unsigned pool,
                            const struct drive_facts drives[MAP_DRIVES_MAX]) {
  return outlook_moves(map, &map->pools[pool], p, pool, drives).before;
}

double outlook_excess(const struct cluster_map *map, const struct placement *p, unsigned pool) {
  const struct map_pool *mp = &map->pools[pool];
  const uint16_t *target = p->target[pool] ? p->target[pool] : p->slots[pool];
  unsigned counts[MAP_DRIVES_MAX] = {0}, total = p->partitions * mp->n, known = 0;
  double sum = 0, fullest = 0;
  for (unsigned at = 0; at < total; at++) counts[target[at]]++;
  for (const uint16_t *d = mp->drives; d < mp->drives + mp->drive_count; d++) {
    sum += p->drives[*d].size_mib;
    known += p->drives[*d].size_mib > 0;
  }
  for (const uint16_t *d = mp->drives; d < mp->drives + mp->drive_count; d++) {
    double size = p->drives[*d].size_mib;
    fullest = MAX(fullest, counts[*d] * (size > 0 ? sum / known / size : 1));
  }
  return 100 * (fullest * mp->drive_count / total - 1);
}
