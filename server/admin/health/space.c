/* space.c: see space.h.
 *
 * Keys are hashed, so each drive gets a fixed part of every byte that is written to a pool. The
 * pool is full when the first of its drives is. An offline drive counts with its last known free
 * space, less the chunks that it will get when it returns. One that was never measured sets no
 * limit. The free space is then only an upper bound, and the usable space is unknown. */
#include "server/admin/health/space.h"

#include "server/admin/health/usage.h"

#define NO_LIMIT (-1.0)
#define WATCH_MS 30000
#define WATCH_FIRST_MS 1000 /* The interval doubles from here, while the other hosts start. */

/* Returns false unless both the drive and its host have answered. */
static bool room_measure(struct cluster *cluster, const struct health *health, unsigned drive,
                         uint64_t *ret_bytes) {
  const struct peer_state *s = state_of(health->poll, drive);
  const struct drive_report *r = health->reports ? &health->reports->drives[drive] : nullptr;
  if (!s || !s->total_bytes || !r || !r->heard) return false;
  if (r->fault != FAULT_NONE && r->fault != FAULT_SYNCING) return false;
  *ret_bytes = s->full || s->index_full ? 0 : r->room_bytes / r->sharers;
  cluster_room_remember(cluster, &health->poll->map->drives[drive], *ret_bytes);
  return true;
}

_waits_ void space_watch(void *worker) {
  struct worker *w = worker;
  for (unsigned ms = WATCH_FIRST_MS; fiber_sleep(ms) == 0; ms = MIN(2 * ms, WATCH_MS)) {
    _cleanup_(health_freep) struct health *health = admin_health_explain(w, POLL_QUICK);
    uint64_t bytes;
    for (unsigned d = 0; d < health->poll->map->drive_count; d++)
      room_measure(w->host->cluster, health, d, &bytes);
  }
}

static double room_of(struct cluster *cluster, const struct health *health, unsigned drive) {
  const struct peer_state *s = state_of(health->poll, drive);
  uint64_t bytes;
  if (room_measure(cluster, health, drive, &bytes)) return (double)bytes;
  if (s && (s->full || s->index_full)) return 0;
  if (cluster_room_recall(cluster, &health->poll->map->drives[drive], &bytes)) return (double)bytes;
  return s && s->total_bytes ? (double)s->free_bytes : NO_LIMIT;
}

/* Takes the pool's pending repairs from the offline drives, assuming that they are spread evenly
 * over the partitions of those drives. */
static void take_missed(const struct health *health, unsigned pool, double *room) {
  const struct placement *p = health->poll->placement;
  const struct cluster_map *map = health->poll->map;
  unsigned slots[MAP_DRIVES_MAX] = {0}, degraded = 0;
  for (unsigned partition = 0; partition < partition_count; partition++) {
    bool lacks = false;
    for (unsigned slot = 0; slot < p->n[pool]; slot++) {
      const unsigned d = p->slots[pool][partition * p->n[pool] + slot];
      if (state_of(health->poll, d)) continue;
      slots[d]++;
      lacks = true;
    }
    degraded += lacks;
  }
  if (degraded == 0) return;
  const double slot_bytes =
      (double)health->pools[pool].distinct_bytes / degraded / map->pools[pool].profile.k;
  for (unsigned d = 0; d < map->drive_count; d++)
    if (room[d] >= 0) room[d] = MAX(room[d] - slots[d] * slot_bytes, 0);
}

/* Adds the bytes that fit into a pool to `s`, and takes what they would need from `room`. */
static void pool_fill(const struct state_poll *c, unsigned pool, double *room,
                      struct pool_space *s) {
  const struct placement *p = c->placement;
  double part[MAP_DRIVES_MAX] = {0}, fits = NO_LIMIT;
  for (unsigned at = 0; at < partition_count * p->n[pool]; at++)
    part[p->slots[pool][at]] += 1.0 / partition_count / c->map->pools[pool].profile.k;
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    if (part[d] <= 0) continue;
    if (room[d] < 0)
      s->unmeasured = true;
    else if (fits < 0 || room[d] / part[d] < fits)
      fits = room[d] / part[d];
  }
  fits = MAX(fits, 0);
  for (unsigned d = 0; d < c->map->drive_count; d++)
    if (room[d] >= 0) room[d] = MAX(room[d] - fits * part[d], 0);
  s->free_bytes += (uint64_t)fits;
}

static void count_free(struct cluster *cluster, const struct health *health, struct space *s) {
  const struct cluster_map *map = health->poll->map;
  double now[MAP_DRIVES_MAX] = {0}, room[MAP_DRIVES_MAX], left[MAP_DRIVES_MAX];
  for (unsigned d = 0; d < map->drive_count; d++) now[d] = room_of(cluster, health, d);
  for (unsigned pool = MAP_POOL_SYSTEM + 1; pool < map->pool_count; pool++)
    if (!pool_is_removed(map, pool)) take_missed(health, pool, now);
  memcpy(left, now, sizeof left);
  for (unsigned i = 0; i < map->pool_count; i++) {
    const unsigned pool =
        (map->pool_default + i) % map->pool_count; /* The default pool is first. */
    if (pool == MAP_POOL_SYSTEM || pool_is_removed(map, pool)) continue;
    memcpy(room, now, sizeof room);
    pool_fill(health->poll, pool, room, &s->pools[pool]);
    pool_fill(health->poll, pool, left, &s->all);
  }
}

static void count_bucket(struct pool_space *s, const struct measured *b) {
  s->buckets++;
  s->counted = s->counted && b->known;
  usage_add(&s->used, &b->used);
}

void space_count(struct cluster *cluster, const struct health *health, struct space *s) {
  const struct use_report *use = health->use;
  *s = (struct space){.all.counted = use != nullptr};
  for (unsigned i = 0; i < MAP_POOLS_MAX; i++) s->pools[i].counted = use != nullptr;
  for (unsigned i = 0; use && i < use->catalogue->buckets; i++) {
    count_bucket(&s->all, &use->of[i]);
    if (use->of[i].pool < MAP_POOLS_MAX) count_bucket(&s->pools[use->of[i].pool], &use->of[i]);
  }
  count_free(cluster, health, s);
}

void space_describe(const struct health *health, const struct pool_space *s, json_t *out) {
  json_object_set_new(
      out, "usable_bytes",
      count_or_null(s->counted && !s->unmeasured, usage_stored_bytes(&s->used) + s->free_bytes));
  json_object_set_new(out, "used_bytes", count_or_null(s->counted, usage_stored_bytes(&s->used)));
  json_object_set_new(out, "saved_bytes", count_or_null(s->counted, s->used.saved));
  json_object_set_new(out, "free_bytes", json_integer((json_int_t)s->free_bytes));
  json_object_set_new(out, "objects", count_or_null(s->counted, s->used.objects));
  json_object_set_new(out, "buckets", count_or_null(health->use != nullptr, s->buckets));
}
