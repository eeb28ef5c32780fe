/* forecast.c: says what a draft would move, how long that takes, and whether the data fits.
 *
 * Keys are hashed, so every slot of a pool is taken to hold the same number of bytes. */

#include "config/config.h"
#include "config/partitions.h"
#include "server/admin/draft.h"
#include "storage/protocol/survival.h"

#define HOST_BYTES_PER_S (100u << 20) /* assumed where the bandwidth has no lower limit */
#define MIB 0x1p20

struct forecast {
  const struct draft *draft;
  const struct cluster_map *now, *map;
  double slot_bytes[MAP_POOLS_MAX];
  struct load {
    unsigned before, after; /* slots outside the system pool */
    double bytes_before, bytes_after, bytes_in;
  } drives[MAP_DRIVES_MAX];
};

/* ---- bytes ---- */

/* Where the buckets cannot be counted, the slots of a drive share all that its file system
 * holds. That is an upper bound and no estimate, since other files may be there too. */
static void weigh_slots(struct forecast *f) {
  const struct placement *p = f->draft->next;
  for (unsigned pool = MAP_POOL_SYSTEM + 1; pool < f->now->pool_count; pool++)
    for (unsigned at = 0; at < partition_count * p->n[pool]; at++)
      f->drives[p->slots[pool][at]].before += !pool_is_removed(f->now, pool);
  for (unsigned pool = MAP_POOL_SYSTEM + 1; pool < f->now->pool_count; pool++) {
    if (pool_is_removed(f->map, pool)) continue;
    double sum = 0, count = 0;
    for (unsigned at = 0; at < partition_count * p->n[pool]; at++) {
      const struct peer_state *s = state_of(f->draft->poll, p->slots[pool][at]);
      if (!s) continue;
      sum += (double)(s->total_bytes - s->free_bytes) / f->drives[p->slots[pool][at]].before;
      count++;
    }
    f->slot_bytes[pool] =
        f->draft->weight->known ? f->draft->weight->slot_bytes[pool] : sum / MAX(count, 1);
  }
}

static void weigh_drives(struct forecast *f) {
  const struct placement *p = f->draft->next;
  for (unsigned pool = MAP_POOL_SYSTEM + 1; pool < p->pool_count; pool++) {
    if (pool_is_removed(f->map, pool)) continue;
    const uint16_t *target = p->target[pool] ? p->target[pool] : p->slots[pool];
    for (unsigned at = 0; at < partition_count * p->n[pool]; at++) {
      struct load *from = &f->drives[p->slots[pool][at]], *to = &f->drives[target[at]];
      from->bytes_before += f->slot_bytes[pool];
      to->after++;
      to->bytes_after += f->slot_bytes[pool];
      if (from != to) to->bytes_in += f->slot_bytes[pool];
    }
  }
}

/* Returns the reason why a drive cannot take what it would get, or NULL. */
static json_t *refusal_of(const struct forecast *f, unsigned drive) {
  const struct load *l = &f->drives[drive];
  const struct peer_state *s = state_of(f->draft->poll, drive);
  uint64_t reserve = f->draft->own->drive.reserve_bytes;
  double size = f->draft->next->drives[drive].size_mib * MIB, room = size * FILL_MAX;
  if (l->bytes_in == 0 || size == 0) return nullptr;
  double kept = MAX(reserve == UINT64_MAX ? 0 : (double)reserve, size - room);
  const uint32_t space = f->draft->facts[drive].disks.space;
  for (unsigned d = 0; space && d < f->map->drive_count; d++)
    if (d != drive && f->map->drives[d].host == f->map->drives[drive].host &&
        f->draft->facts[d].disks.space == space)
      kept += MAX(f->drives[d].bytes_after - f->drives[d].bytes_before, 0);
  if (f->draft->surveyed[drive])
    room = MIN(room, MAX((double)f->draft->free_bytes[drive] - kept, 0));
  if (s) {
    room = MIN(room, l->bytes_before + MAX((double)s->free_bytes - kept, 0));
    if (s->full || s->index_full)
      return admin_words("the data would not fit: %s would get more data, and %s is full",
                         f->map->drives[drive].name, s->full ? "it" : "its index");
  }
  if (l->bytes_after <= MAX(room, l->bytes_before)) return nullptr;
  if (!f->draft->weight->known)
    return admin_words(
        "the data may not fit on %s: the buckets cannot be counted now, and the used space of the "
        "file systems, taken as an estimate, is too large; bring drives back, or give --force",
        f->map->drives[drive].name);
  return admin_words(
      "the data would not fit: %s would hold about %.1f MiB, and has room for %.1f MiB; add drives "
      "or delete objects first",
      f->map->drives[drive].name, l->bytes_after / MIB, room / MIB);
}

/* ---- the document ---- */

static bool is_member(const struct cluster_map *map, unsigned drive) {
  return drive < map->drive_count && !map->drives[drive].removed;
}

static void note_change(json_t *list, const char *what, const char *of, const char *was,
                        const char *is) {
  if (strcmp(was, is) != 0)
    json_array_append_new(list,
                          admin_words("the %s of %s changes from %s to %s", what, of, was, is));
}

static json_t *changes_json(const struct cluster_map *now, const struct cluster_map *map,
                            unsigned copies) {
  json_t *list = json_array();
  for (unsigned h = 0; h < now->host_count; h++) {
    const struct map_host *was = &now->hosts[h], *is = &map->hosts[h];
    note_change(list, "name", "a host", was->id, is->id);
    note_change(list, "address", is->id, was->address, is->address);
    note_change(list, "zone", is->id, was->zone, is->zone);
  }
  for (unsigned d = 0; d < map->drive_count; d++)
    if (is_member(now, d) != is_member(map, d))
      json_array_append_new(list, admin_words("drive %s is %s", map->drives[d].name,
                                              is_member(map, d) ? "added" : "removed"));
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < now->pool_count; i++)
    if (pool_is_removed(map, i) && !pool_is_removed(now, i))
      json_array_append_new(list, admin_words("pool %s is removed", map->pools[i].name));
    else if (now->pools[i].w != map->pools[i].w)
      json_array_append_new(
          list, admin_words("the write_quorum of pool %s changes from %u to %u", map->pools[i].name,
                            now->pools[i].w, map->pools[i].w));
  for (unsigned i = now->pool_count; i < map->pool_count; i++)
    json_array_append_new(list, admin_words("pool %s is added", map->pools[i].name));
  note_change(list, "default pool", map->name, now->pools[now->pool_default].name,
              map->pools[map->pool_default].name);
  if (copies && copies != now->pools[MAP_POOL_SYSTEM].n)
    json_array_append_new(
        list, admin_words("the number of copies of bucket and user metadata changes from %u to %u",
                          now->pools[MAP_POOL_SYSTEM].n, copies));
  return list;
}

static json_t *warnings_json(const struct draft *d) {
  json_t *list = json_array();
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < d->map->pool_count; i++) {
    if (pool_is_removed(d->map, i)) continue;
    const struct map_pool *mp = &d->map->pools[i];
    double each = (double)partition_count * mp->n / mp->drive_count,
           excess = outlook_excess(d->map, d->next, i);
    if (each * EVEN_PERCENT >= 100 || excess <= EVEN_PERCENT) continue;
    json_array_append_new(
        list,
        admin_words("the fullest drive of pool %s ends %.1f %% above its share: data moves in "
                    "pieces, and %u partitions give a drive only %.1f of them on average. "
                    "cluster.partitions is fixed at the first start",
                    mp->name, excess, partition_count, each));
  }
  return list;
}

static json_t *survived_json(struct survived s) {
  return json_pack("{s:{s:i, s:i, s:i}, s:{s:i, s:i, s:i}}", "reads", "drives", s.reads.drives,
                   "hosts", s.reads.hosts, "zones", s.reads.zones, "writes", "drives",
                   s.writes.drives, "hosts", s.writes.hosts, "zones", s.writes.zones);
}

static struct outlook pool_outlook(const struct forecast *f, unsigned pool) {
  struct outlook o = outlook_of(f->map, f->draft->next, pool, f->draft->facts);
  if (pool < f->now->pool_count) /* The draft may have other zones. */
    o.before = outlook_now(f->now, f->draft->poll->placement, pool, f->draft->facts);
  return o;
}

static json_t *pool_json(const struct forecast *f, unsigned pool) {
  const struct map_pool *mp = &f->map->pools[pool];
  const struct outlook system = pool_outlook(f, MAP_POOL_SYSTEM);
  struct outlook o = pool_outlook(f, pool);
  o.before = survival_with_system(o.before, system.before);
  o.during = survival_with_system(o.during, system.during);
  o.after = survival_with_system(o.after, system.after);
  const unsigned copies = pool == MAP_POOL_SYSTEM ? f->draft->next->copies : 0;
  const unsigned n = copies ? copies : mp->n;
  return json_pack("{s:s, s:b, s:i, s:i, s:i, s:i, s:I, s:o, s:o, s:o}", "name", mp->name, "system",
                   pool == MAP_POOL_SYSTEM, "k", mp->profile.k, "m", (int)n - mp->profile.k,
                   "slots", (int)(partition_count * MAX(n, mp->n)), "moves", (int)o.moves, "bytes",
                   (json_int_t)(o.moves * f->slot_bytes[pool]), "before", survived_json(o.before),
                   "during", survived_json(o.during), "after", survived_json(o.after));
}

static json_t *drive_json(const struct forecast *f, unsigned drive) {
  const struct load *l = &f->drives[drive];
  const struct placed_drive *placed = &f->draft->next->drives[drive];
  return json_pack("{s:o, s:b, s:b, s:I, s:i, s:i, s:I, s:I, s:b}", "name",
                   admin_text(f->map->drives[drive].name), "absent", f->draft->facts[drive].absent,
                   "destroyed", placed->status == PLACED_DESTROYED, "size",
                   (json_int_t)placed->size_mib << 20, "slots_before", (int)l->before,
                   "slots_after", (int)l->after, "bytes_before", (json_int_t)l->bytes_before,
                   "bytes_after", (json_int_t)l->bytes_after, "system_disk",
                   f->draft->on_system_disk[drive]);
}

json_t *draft_forecast(const struct draft *d) {
  struct forecast f = {d, d->poll->map, d->map};
  json_t *pools = json_array(), *drives = json_array(), *refusal = nullptr;
  double of_host[MAP_HOSTS_MAX] = {0}, bytes = 0, most = 0;
  uint64_t rate = MIN(d->bandwidth, HOST_BYTES_PER_S);
  weigh_slots(&f);
  weigh_drives(&f);
  bool used[MAP_DRIVES_MAX];
  layout_drives_used(d->poll->placement, used);
  for (unsigned i = 0; i < f.map->drive_count; i++) {
    d->facts[i].absent = used[i] && !state_of(d->poll, i);
    if (used[i] || is_member(f.map, i)) json_array_append_new(drives, drive_json(&f, i));
    if (!refusal) refusal = refusal_of(&f, i);
    bytes += f.drives[i].bytes_in;
    of_host[f.map->drives[i].host] += f.drives[i].bytes_in;
    most = MAX(most, of_host[f.map->drives[i].host]);
  }
  for (unsigned i = 0; i < f.map->pool_count; i++)
    if (!pool_is_removed(f.map, i)) json_array_append_new(pools, pool_json(&f, i));
  return json_pack("{s:b, s:o, s:o, s:o, s:b, s:i, s:I, s:I, s:I, s:o, s:o*}", "counted",
                   d->weight->known, "changes", changes_json(f.now, f.map, d->next->copies),
                   "pools", pools, "drives", drives, "has_zones",
                   f.map->zone_count < f.map->host_count, "moves", (int)layout_slots_left(d->next),
                   "bytes", (json_int_t)bytes, "bytes_per_second", (json_int_t)rate, "seconds",
                   rate ? (json_int_t)(most / (double)rate) + 1 : 0, "warnings", warnings_json(d),
                   "refusal", refusal);
}
