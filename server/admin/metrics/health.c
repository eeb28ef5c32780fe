/* health.c: the metrics of how safe the objects are, of what buckets hold, and of moves. */
#include <stdio.h>

#include "server/admin/health/moves.h"
#include "server/admin/health/usage.h"
#include "server/admin/metrics/metrics.h"

static void metrics_entries(const struct use_report *use, bool users, struct byte_writer *out) {
  static const char *const rows[][3] = {
      {"kofn_bucket_used_bytes", "kofn_user_used_bytes", "Bytes of all versions and parts"},
      {"kofn_bucket_objects", "kofn_user_objects", "Versions of objects, and open uploads"},
      {"kofn_bucket_quota_bytes", "kofn_user_quota_bytes", "The quota of bytes, if one is set"},
      {"kofn_bucket_quota_objects", "kofn_user_quota_objects",
       "The quota of objects, if one is set"},
      {"kofn_bucket_saved_bytes", "kofn_user_saved_bytes", "Used bytes that compression saves"},
  };
  const struct catalogue *c = use ? use->catalogue : nullptr;
  for (size_t r = 0; r < ARRAY_LEN(rows); r++) {
    metric_head(out, rows[r][users], "gauge", rows[r][2]);
    for (unsigned i = 0; c && i < c->count; i++) {
      const struct catalogue_entry *e = &c->entries[i];
      const struct measured *m = &use->of[i];
      const uint64_t values[] = {m->known ? m->used.bytes : QUOTA_NONE,
                                 m->known ? m->used.objects + m->used.uploads : QUOTA_NONE,
                                 e->most.of[QUOTA_BYTES], e->most.of[QUOTA_OBJECTS],
                                 m->known ? m->used.saved : QUOTA_NONE};
      if (users != (i >= c->buckets) || values[r] == QUOTA_NONE) continue;
      /* The buckets and the quota of a removed user stay, and a new user may have that name. */
      metric_labelled(out, rows[r][users],
                      users ? LABELS("user", e->name, "id", e->owner) : LABELS("bucket", e->name),
                      values[r]);
    }
  }
}

static void metrics_usage(const struct worker *w, const struct health *p, struct byte_writer *out) {
  const struct cluster_map *map = w->objects.map;
  metric_head(out, "kofn_pool_objects_whole", "gauge", "Objects and parts that lack no chunk");
  for (unsigned i = 0; i < map->pool_count; i++) {
    int64_t whole = admin_pool_whole(p, i);
    if (whole >= 0 && !pool_is_removed(map, i))
      metric_sample(out, "kofn_pool_objects_whole", "pool", map->pools[i].name, (uint64_t)whole);
  }
  metrics_entries(p->use, false, out);
  metrics_entries(p->use, true, out);
}

static void metrics_pools(const struct worker *w, const struct health *p, struct byte_writer *out) {
  static const char *const rows[][2] = {
      {"kofn_pool_reads_survive", "Chunks that the least protected object has to spare"},
      {"kofn_pool_protection_known", "1 unless kofn_pool_reads_survive is only a lower bound"},
      {"kofn_pool_objects_unreadable", "Queued objects and parts with too few reachable chunks"},
      {"kofn_pool_new_object_spare",
       "Redundant chunks that a new object gets, given the full drives"},
      {"kofn_heal_queued", "Metadata records and chunks that are waiting to be healed"},
      {"kofn_heal_set_aside", "Metadata records and chunks that cannot be healed now"},
  };
  const struct cluster_map *map = w->objects.map;
  uint64_t values[MAP_POOLS_MAX][ARRAY_LEN(rows)] = {{0}};
  const char *degraded = "kofn_pool_objects_degraded";
  metric_head(out, degraded, "gauge",
              "Objects and parts that lack a chunk, by remaining redundancy");
  for (unsigned i = 0; i < map->pool_count; i++) {
    if (pool_is_removed(map, i)) continue;
    const struct pool_health *h = &p->pools[i];
    unsigned writable = h->writable, d = map->pools[i].d;
    const uint64_t of_pool[] = {(uint64_t)MAX(h->reads_survive, 0), !h->unknown, h->unreadable,
                                writable - MIN(writable, d),        h->queued,   h->aside};
    memcpy(values[i], of_pool, sizeof values[i]);
    for (unsigned spare = 0; spare < map->pools[i].n - d; spare++) {
      char text[12];
      snprintf(text, sizeof text, "%u", spare);
      metric_labelled(out, degraded, LABELS("pool", map->pools[i].name, "spare", text),
                      h->with_spare[spare]);
    }
  }
  for (size_t r = 0; r < ARRAY_LEN(rows); r++) {
    metric_head(out, rows[r][0], "gauge", rows[r][1]);
    for (unsigned i = 0; i < map->pool_count; i++)
      if (!pool_is_removed(map, i))
        metric_sample(out, rows[r][0], "pool", map->pools[i].name, values[i][r]);
  }
}

/* A host reports the part of the status's figure that its own drives would store. That part stays
 * within its usable bytes, and does not grow when another host goes offline. */
static void metrics_free(const struct worker *w, const struct health *p, struct byte_writer *out) {
  const struct cluster_map *map = w->objects.map;
  const char *name = "kofn_capacity_usable_free_bytes";
  struct space space;
  space_count(w->host->cluster, p, &space);
  metric_head(out, name, "gauge", "The part of the usable bytes that clients can still write");
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < map->pool_count; i++) {
    const struct map_pool *pool = &map->pools[i];
    const unsigned slots = partition_count * pool->n;
    unsigned own = 0;
    if (pool_is_removed(map, i)) continue;
    for (unsigned at = 0; at < slots; at++) {
      const unsigned d = p->poll->placement->slots[i][at];
      own += p->up[d] && map->drives[d].host == map->self;
    }
    const bool writes = own > 0 && p->pools[i].writable >= pool->w;
    metric_sample(out, name, "pool", pool->name,
                  writes ? space.pools[i].free_bytes / slots * own : 0);
  }
}

void admin_verdict_metric(const struct health *p, bool healthy, struct byte_writer *out) {
  /* `healthy` can be as old as the previous scrape, so this scrape's poll overrules it. */
  for (unsigned d = 0; d < p->poll->map->drive_count; d++)
    if (p->poll->o->used[d] && (!p->up[d] || p->evidence.drives[d].full)) healthy = false;
  metric_single(out, "kofn_status", "gauge",
                "The verdict of the status: 0 healthy, 1 degraded, 2 read-only, 3 data unavailable",
                protection_verdict(protection_of_cluster(&p->evidence, p->pools), !healthy));
}

void admin_health_metrics(const struct worker *w, const struct health *p, struct byte_writer *out) {
  static const char *const rows[][2] = {
      {"kofn_drive_full", "1 while a drive of this host, or its index, takes no new objects"},
      {"kofn_scrub_running", "1 while the drive is being scrubbed"},
      {"kofn_scrub_rows", "Metadata records that the drive's latest scrub has read"},
      {"kofn_scrub_findings", "Records that the drive's latest scrub found in need of repair"},
      {"kofn_scrub_finished_timestamp_seconds", "When the drive's last scrub finished, or 0"},
  };
  const struct cluster_map *map = w->objects.map;
  metrics_pools(w, p, out);
  metrics_usage(w, p, out);
  metrics_free(w, p, out);
  metric_single(out, "kofn_heal_whole", "gauge",
                "1 when every drive has all its metadata and chunks", p->whole);
  metric_head(out, "kofn_task_stalled_seconds", "gauge",
              "How long background work that is due on this host has not advanced");
  for (enum work_kind kind = 0; kind < WORK_KINDS; kind++)
    metric_sample(out, "kofn_task_stalled_seconds", "task", work_kind_name(kind),
                  w->work.stalls[kind].ms / 1000);
  for (size_t r = 0; r < ARRAY_LEN(rows); r++) {
    metric_head(out, rows[r][0], "gauge", rows[r][1]);
    for (unsigned d = 0; d < map->drive_count; d++) {
      const struct peer_state *s = &p->poll->drives[d].state;
      const uint64_t values[] = {s->full || s->index_full, (s->scrub.flags & SCRUB_RUNS) != 0,
                                 s->scrub.rows, s->scrub.findings, s->scrub.finished_ms / 1000};
      if (w->local[d] && !map->drives[d].gone && p->poll->drives[d].heard)
        metric_sample(out, rows[r][0], "drive", map->drives[d].name, values[r]);
    }
  }
}

void admin_moves_metrics(const struct worker *w, const struct state_poll *c,
                         struct byte_writer *out) {
  static const char *const rows[][3] = {
      {"layout", "kofn_layout_number", "Version of the cluster layout that this host has"},
      {"slots_left", "kofn_move_slots_left", "Partition shares that are moving or waiting to move"},
      {"slots_without_vote", "kofn_move_slots_without_vote",
       "Partition shares whose metadata is being copied"},
      {"chunks_left", "kofn_move_chunks_left",
       "Chunks that the current rebalancing step has yet to copy"},
      {"waits", "kofn_move_waits", "Obstacles that block rebalancing"},
      {"warnings", "kofn_move_warnings", "Rebalancing warnings that need the operator's attention"},
  };
  struct moves m;
  admin_moves_count(&m, c);
  json_auto_t *doc = admin_moves_json(w, &m);
  for (size_t i = 0; doc && i < ARRAY_LEN(rows); i++) {
    const json_t *v = json_object_get(doc, rows[i][0]);
    metric_single(out, rows[i][1], "gauge", rows[i][2],
                  json_is_array(v) ? json_array_size(v) : (uint64_t)json_integer_value(v));
  }
}
