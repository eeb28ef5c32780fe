/* space.c: see space.h.
 *
 * Keys are hashed, so each drive gets a fixed part of every byte that is written to a pool. The
 * pool is full when the first of its drives is. A drive that does not answer sets no limit. */
#include "server/admin/health/space.h"

#include "server/admin/health/usage.h"

#define NO_LIMIT (-1.0)

static double room_of(const struct health *health, unsigned drive) {
  const struct peer_state *s = state_of(health->poll, drive);
  const struct drive_report *r = health->reports ? &health->reports->drives[drive] : NULL;
  if (!s || !s->total_bytes) return NO_LIMIT;
  if (s->full || s->index_full) return 0;
  return r && r->heard ? (double)r->room_bytes / r->sharers : (double)s->free_bytes;
}

/* Returns the bytes that fit into a pool, and takes what they would need from `room`. */
static uint64_t pool_fill(const struct state_poll *c, unsigned pool, double *room) {
  const struct placement *p = c->placement;
  double part[MAP_DRIVES_MAX] = {0}, fits = NO_LIMIT;
  for (unsigned at = 0; at < partition_count * p->n[pool]; at++)
    part[p->slots[pool][at]] += 1.0 / partition_count / c->map->pools[pool].profile.k;
  for (unsigned d = 0; d < c->map->drive_count; d++)
    if (part[d] > 0 && room[d] >= 0 && (fits < 0 || room[d] / part[d] < fits))
      fits = room[d] / part[d];
  fits = MAX(fits, 0);
  for (unsigned d = 0; d < c->map->drive_count; d++)
    if (room[d] >= 0) room[d] = MAX(room[d] - fits * part[d], 0);
  return (uint64_t)fits;
}

static void count_free(const struct health *health, struct space *s) {
  const struct cluster_map *map = health->poll->map;
  double room[MAP_DRIVES_MAX] = {0}, left[MAP_DRIVES_MAX] = {0};
  for (unsigned d = 0; d < map->drive_count; d++) left[d] = room_of(health, d);
  for (unsigned i = 0; i < map->pool_count; i++) {
    const unsigned pool =
        (map->pool_default + i) % map->pool_count; /* The default pool is first. */
    if (pool == MAP_POOL_SYSTEM || pool_is_removed(map, pool)) continue;
    for (unsigned d = 0; d < map->drive_count; d++) room[d] = room_of(health, d);
    s->pools[pool].free_bytes = pool_fill(health->poll, pool, room);
    s->all.free_bytes += pool_fill(health->poll, pool, left);
  }
}

static void count_bucket(struct pool_space *s, const struct measured *b) {
  s->buckets++;
  s->counted = s->counted && b->known;
  usage_add(&s->used, &b->used);
}

void space_count(const struct health *health, struct space *s) {
  const struct use_report *use = health->use;
  *s = (struct space){.all.counted = use != NULL};
  for (unsigned i = 0; i < MAP_POOLS_MAX; i++) s->pools[i].counted = use != NULL;
  for (unsigned i = 0; use && i < use->catalogue->buckets; i++) {
    count_bucket(&s->all, &use->of[i]);
    if (use->of[i].pool < MAP_POOLS_MAX) count_bucket(&s->pools[use->of[i].pool], &use->of[i]);
  }
  count_free(health, s);
}

void space_describe(const struct health *health, const struct pool_space *s, json_t *out) {
  json_object_set_new(out, "usable_bytes",
                      count_or_null(s->counted, s->used.bytes + s->free_bytes));
  json_object_set_new(out, "used_bytes", count_or_null(s->counted, s->used.bytes));
  json_object_set_new(out, "free_bytes", json_integer((json_int_t)s->free_bytes));
  json_object_set_new(out, "objects", count_or_null(s->counted, s->used.objects));
  json_object_set_new(out, "buckets", count_or_null(health->use != NULL, s->buckets));
}
