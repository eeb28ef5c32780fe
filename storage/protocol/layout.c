/* layout.c: see layout.h.
 *
 *   format u8 | partitions u16 | number u32 | tranche u32 | members u32 + bytes
 *   drive count u16, struct placed_drive | pools open u8 | pool count u8
 *   each pool: N u8 | table | u8, target | u8, for each partition slot + 1 u8 and former u16
 *   only while the system pool changes its N: copies u8 | resize u8
 *
 * A removed pool has TARGET_REMOVED in place of its target. */
#include "storage/protocol/layout.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/cluster_members.h"
#include "config/partitions.h"

#define LAYOUT_FORMAT 1
#define TARGET_REMOVED 2

static size_t table_count(const struct placement *p, unsigned pool) {
  return (size_t)p->partitions * p->n[pool];
}

static void *copy_of(const void *from, size_t len, bool *failed) {
  void *to = from && len ? malloc(len) : nullptr;
  if (to) return memcpy(to, from, len);
  *failed = *failed || (from && len);
  return nullptr;
}

struct placement *layout_next(const struct placement *p) {
  struct placement *next = calloc(1, sizeof *next);
  bool failed = false;
  if (!next) return nullptr;
  memcpy(next, p, offsetof(struct placement, holds));
  next->number++;
  if (!next->pools_open) next->pools_open = p->pool_count;
  next->members = copy_of(p->members, p->members_len, &failed);
  for (unsigned i = 0; i < p->pool_count; i++) {
    next->slots[i] = copy_of(p->slots[i], table_count(p, i) * sizeof(uint16_t), &failed);
    next->target[i] = copy_of(p->target[i], table_count(p, i) * sizeof(uint16_t), &failed);
    next->moves[i] = copy_of(p->moves[i], p->partitions * sizeof(struct slot_move), &failed);
  }
  if (!failed) return next;
  placement_discard(next);
  return nullptr;
}

static bool drive_is_plain(const struct placed_drive *d) {
  return !d->size_mib && !d->left && !d->arriving && d->status == PLACED_IN;
}

static void table_put(struct byte_writer *w, const uint16_t *table, size_t count) {
  for (size_t i = 0; table && i < count; i++) put_u16(w, table[i]);
}

void layout_put(struct byte_writer *w, const struct placement *p) {
  uint16_t count = MAP_DRIVES_MAX;
  while (count > 0 && drive_is_plain(&p->drives[count - 1])) count--;
  put_u8(w, LAYOUT_FORMAT);
  put_u16(w, (uint16_t)p->partitions);
  put_u32(w, p->number);
  put_u32(w, p->tranche);
  put_u32(w, (uint32_t)p->members_len);
  put_bytes(w, slice_of(p->members, p->members_len));
  put_u16(w, count);
  for (const struct placed_drive *d = p->drives; d < p->drives + count; d++) {
    put_u32(w, d->size_mib);
    put_u32(w, d->left);
    put_u8(w, d->arriving);
    put_u8(w, d->status);
  }
  put_u8(w, (uint8_t)p->pools_open);
  put_u8(w, (uint8_t)p->pool_count);
  for (unsigned i = 0; i < p->pool_count; i++) {
    put_u8(w, (uint8_t)p->n[i]);
    table_put(w, p->slots[i], table_count(p, i));
    put_u8(w, placement_is_removed(p, i) ? TARGET_REMOVED : p->target[i] != nullptr);
    table_put(w, p->target[i], table_count(p, i));
    put_u8(w, p->moves[i] != nullptr);
    for (unsigned part = 0; p->moves[i] && part < p->partitions; part++) {
      const struct slot_move *m = &p->moves[i][part];
      put_u8(w, m->runs ? m->slot + 1 : 0);
      put_u16(w, m->former);
    }
  }
  if (!p->copies) return;
  put_u8(w, (uint8_t)p->copies);
  put_u8(w, (uint8_t)p->resize);
}

/* Reads a table in which no drive has a second slot, or another one than in `beside`. */
static int table_get(struct byte_reader *r, size_t count, unsigned n, const uint16_t *beside,
                     uint16_t **table) {
  uint16_t *t = *table = calloc(count, sizeof *t);
  if (!t) return -ENOMEM;
  for (size_t at = 0; at < count; at += n) {
    for (unsigned s = 0; s < n; s++) {
      uint16_t drive = t[at + s] = get_u16(r);
      if (r->failed || drive >= MAP_DRIVES_MAX) return ERR_CORRUPT;
      for (unsigned other = 0; other < n; other++)
        if ((other < s && t[at + other] == drive) ||
            (beside && other != s && beside[at + other] == drive))
          return ERR_CORRUPT;
    }
  }
  return 0;
}

static int pool_get(struct byte_reader *r, struct placement *p, unsigned pool) {
  unsigned n = p->n[pool] = get_u8(r);
  if (n == 0 || n > MAP_SLOTS_MAX) return ERR_CORRUPT;
  int err = table_get(r, table_count(p, pool), n, nullptr, &p->slots[pool]);
  const uint8_t target = get_u8(r);
  if (target == TARGET_REMOVED)
    p->pools_removed |= 1u << pool;
  else if (err == 0 && target)
    err = table_get(r, table_count(p, pool), n, p->slots[pool], &p->target[pool]);
  if (err < 0 || !get_u8(r)) return err;
  p->moves[pool] = calloc(p->partitions, sizeof(struct slot_move));
  if (!p->moves[pool]) return -ENOMEM;
  for (unsigned part = 0; part < p->partitions; part++) {
    uint8_t slot = get_u8(r);
    uint16_t former = get_u16(r);
    if (slot > n || former >= MAP_DRIVES_MAX) return ERR_CORRUPT;
    if (slot) p->moves[pool][part] = (struct slot_move){true, slot - 1, former};
  }
  return 0;
}

/* A tranche that changes N does so in every partition, and moves no other pool. */
static int copies_get(struct byte_reader *r, struct placement *p) {
  const unsigned n = p->n[MAP_POOL_SYSTEM];
  p->copies = get_u8(r);
  p->resize = get_u8(r);
  bool ok = p->pool_count && p->copies && p->copies <= MAP_SLOTS_MAX && p->resize < RESIZES &&
            (p->resize ? n > 1 : p->copies != n);
  for (unsigned i = MAP_POOL_SYSTEM + 1; ok && p->resize && i < p->pool_count; i++)
    ok = !p->moves[i];
  for (unsigned part = 0; ok && p->resize && part < p->partitions; part++) {
    const struct slot_move *m = placement_move(p, MAP_POOL_SYSTEM, part);
    ok = m && m->former == placement_slots(p, MAP_POOL_SYSTEM, part)[n - 1] &&
         (p->resize == RESIZE_DROP || m->slot == n - 1);
  }
  return ok ? 0 : ERR_CORRUPT;
}

static int layout_read(struct byte_reader *r, struct placement *p) {
  bool failed = false;
  if (get_u8(r) != LAYOUT_FORMAT) return ERR_CORRUPT;
  p->epoch = PLACEMENT_EPOCH_FIRST;
  p->partitions = get_u16(r);
  p->number = get_u32(r);
  p->tranche = get_u32(r);
  struct slice members = get_bytes(r, get_u32(r));
  unsigned count = get_u16(r);
  if (r->failed || !partitions_valid(p->partitions) || count > MAP_DRIVES_MAX) return ERR_CORRUPT;
  p->members = copy_of(members.data, members.len, &failed);
  p->members_len = members.len;
  for (struct placed_drive *d = p->drives; d < p->drives + count; d++) {
    d->size_mib = get_u32(r);
    d->left = get_u32(r);
    d->arriving = get_u8(r);
    d->status = get_u8(r);
    if (d->status >= PLACED_STATUSES) return ERR_CORRUPT;
  }
  p->pools_open = get_u8(r);
  p->pool_count = get_u8(r);
  if (p->pool_count > MAP_POOLS_MAX || p->pools_open > p->pool_count) return ERR_CORRUPT;
  int err = failed ? -ENOMEM : 0;
  for (unsigned i = 0; err == 0 && i < p->pool_count; i++) err = pool_get(r, p, i);
  if (err == 0 && byte_reader_left(r)) err = copies_get(r, p);
  return err == 0 && (r->failed || byte_reader_left(r)) ? ERR_CORRUPT : err;
}

int layout_get(struct slice bytes, struct placement **ret_placement) {
  struct byte_reader r = byte_reader_of(bytes);
  struct placement *p = calloc(1, sizeof *p);
  int err = p ? layout_read(&r, p) : -ENOMEM;
  if (err < 0)
    placement_discard(p);
  else
    *ret_placement = p;
  return err;
}

int layout_members(const struct placement *p, struct cluster_map **ret_map) {
  if (!p->pool_count) return ERR_CORRUPT;
  int err = cluster_map_decode(slice_of(p->members, p->members_len), ret_map);
  if (err == 0) pool_set_copies(&(*ret_map)->pools[MAP_POOL_SYSTEM], p->n[MAP_POOL_SYSTEM]);
  return err;
}

void layout_drives_used(const struct placement *p, bool ret_used[MAP_DRIVES_MAX]) {
  memset(ret_used, 0, MAP_DRIVES_MAX * sizeof *ret_used);
  for (unsigned i = 0; i < p->pool_count; i++) {
    if (placement_is_removed(p, i)) continue;
    const uint16_t *target = p->target[i] ? p->target[i] : p->slots[i];
    for (size_t s = 0; s < table_count(p, i); s++)
      ret_used[p->slots[i][s]] = ret_used[target[s]] = true;
    for (unsigned part = 0; p->moves[i] && part < p->partitions; part++)
      if (p->moves[i][part].runs) ret_used[p->moves[i][part].former] = true;
  }
}

bool layout_fits(const struct placement *p, const struct cluster_map *map) {
  bool used[MAP_DRIVES_MAX],
      fits = p->partitions == map->partitions && p->pool_count == map->pool_count;
  layout_drives_used(p, used);
  for (unsigned i = 0; fits && i < p->pool_count; i++)
    fits = p->n[i] == map->pools[i].n && placement_is_removed(p, i) == pool_is_removed(map, i);
  for (unsigned d = map->drive_count; fits && d < MAP_DRIVES_MAX; d++) fits = !used[d];
  for (unsigned i = 0; fits && i < p->pool_count; i++)
    for (size_t s = 0; fits && placement_is_removed(p, i) && s < table_count(p, i); s++)
      fits = p->slots[i][s] < map->drive_count && !p->moves[i];
  return fits;
}

unsigned layout_slots_left(const struct placement *p) {
  const unsigned n = p->n[MAP_POOL_SYSTEM] - (p->resize == RESIZE_DROP);
  unsigned left = p->copies ? p->partitions * (MAX(p->copies, n) - MIN(p->copies, n)) : 0;
  for (unsigned i = 0; i < p->pool_count; i++) {
    left += placement_is_opening(p, i);
    for (size_t s = 0; p->target[i] && s < table_count(p, i); s++)
      left += p->slots[i][s] != p->target[i][s];
    for (unsigned part = 0; p->moves[i] && part < p->partitions; part++)
      left += p->moves[i][part].runs;
  }
  return left;
}

static unsigned host_of(const struct cluster_map *map, unsigned drive) {
  return map->drives[drive].host;
}

static unsigned zone_of(const struct cluster_map *map, unsigned drive) {
  return map->hosts[host_of(map, drive)].zone_index;
}

static void pair_within(const struct cluster_map *map, const uint16_t *slots, uint16_t *target,
                        unsigned n, unsigned (*domain)(const struct cluster_map *, unsigned)) {
  for (unsigned s = 0; s < n; s++) {
    const unsigned own = domain(map, slots[s]);
    for (unsigned i = 0; i < n && domain(map, target[s]) != own; i++) {
      const uint16_t drive = target[i];
      if (domain(map, drive) != own || domain(map, slots[i]) == own) continue;
      target[i] = target[s];
      target[s] = drive;
    }
  }
}

void layout_pair(const struct cluster_map *map, const uint16_t *slots, uint16_t *target,
                 unsigned n) {
  pair_within(map, slots, target, n, host_of);
  pair_within(map, slots, target, n, zone_of);
}

int layout_next_slot(const struct cluster_map *map, const uint16_t *slots, uint16_t *target,
                     unsigned n, uint32_t first) {
  layout_pair(map, slots, target, n);
  int best = ERR_NOT_FOUND;
  unsigned least = UINT_MAX;
  for (unsigned s = 0; s < n; s++) {
    if (slots[s] == target[s]) continue;
    unsigned host = map->drives[target[s]].host, cost = first >> s & 1 ? 0 : 1u << 16;
    for (unsigned other = 0; other < n; other++) {
      unsigned its = map->drives[slots[other]].host;
      if (other != s)
        cost += (its == host ? 1u << 8 : 0) +
                (map->hosts[its].zone_index == map->hosts[host].zone_index);
    }
    if (cost >= least) continue;
    least = cost;
    best = (int)s;
  }
  return best;
}
