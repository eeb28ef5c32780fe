/* status.c: what this host knows of the cluster, as JSON. Every figure is
 * counted, none is assumed: a drive is `up` when its host's connection stands and it answers. */

#include "codec/xor/blocks.h"
#include "config/cluster_spread.h"
#include "config/config.h"
#include "config/util/decimal.h"
#include "server/admin/handlers.h"
#include "server/admin/health/headline.h"
#include "server/admin/health/summary.h"
#include "server/admin/health/usage.h"
#include "server/admin/health/work.h"
#include "server/admin/lost/handlers.h"
#include "server/admin/replicate/handlers.h"
#include "server/host/clock_watch.h"
#include "server/host/reload.h"
#include "server/keys/keeper.h"
#include "storage/protocol/level.h"
#include "storage/protocol/survival.h"

static json_t *count_json(uint64_t count) {
  return json_integer((json_int_t)count);
}

static void status_drive_health(const struct health *p, const struct space *space, unsigned drive,
                                json_t *out) {
  const struct peer_state *s = &p->poll->drives[drive].state;
  const struct scrub_state *scrub = &s->scrub;
  if (!p->poll->drives[drive].heard) return;
  const uint64_t seconds = admin_scrub_seconds(p, space, drive);
  json_object_set_new(out, "full", json_boolean(s->full));
  json_object_set_new(out, "index_full", json_boolean(s->index_full));
  json_object_set_new(out, "free_bytes", count_json(s->free_bytes));
  json_object_set_new(out, "total_bytes", count_json(s->total_bytes));
  json_object_set_new(out, "purge_entries", count_json(s->purge_entries));
  json_object_set_new(
      out, "scrub",
      json_pack("{s:b, s:o, s:o, s:o, s:o, s:o, s:o}", "runs", (scrub->flags & SCRUB_RUNS) != 0,
                "rows_read", count_json(scrub->rows), "rows", count_json(MAX(s->rows, scrub->rows)),
                "findings", count_json(scrub->findings), "started_ms",
                count_json(scrub->started_ms), "finished_ms", count_json(scrub->finished_ms),
                "seconds_left", count_or_null(seconds > 0, seconds)));
}

static void status_pool_health(const struct worker *w, const struct health *p,
                               const struct pool_space *space, unsigned pool, json_t *out) {
  const struct map_pool *mp = &w->objects.map->pools[pool];
  const struct pool_health *h = &p->pools[pool];
  int writable = (int)h->writable;
  /* Every request also reads its bucket and its user. */
  const int records = p->pools[MAP_POOL_SYSTEM].reads_survive;
  json_t *by_spare = json_array();
  for (unsigned spare = 0; spare < mp->n - mp->d; spare++)
    json_array_append_new(by_spare, count_json(h->with_spare[spare]));
  json_object_set_new(out, "more_losses_reads", json_integer(MIN(h->reads_survive, records)));
  json_object_set_new(out, "more_losses_writes", json_integer(MIN(writable - (int)mp->w, records)));
  json_object_set_new(out, "not_known", json_string(h->unknown ? h->unknown : ""));
  json_object_set_new(out, "degraded_by_spare", by_spare);
  /* No queue lists what an offline drive already had, but keys spread evenly over partitions. */
  const uint64_t offline =
      (space->used.blobs * h->partitions_degraded + partition_count - 1) / partition_count;
  if (pool != MAP_POOL_SYSTEM)
    json_object_set_new(out, "with_chunk_offline",
                        count_or_null(space->counted || !h->partitions_degraded, offline));
  int64_t whole = admin_pool_whole(p, pool);
  json_object_set_new(out, "whole", whole < 0 ? json_null() : json_integer(whole));
  json_object_set_new(out, "unreadable", count_json(h->unreadable));
  json_object_set_new(out, "spare_of_others", json_integer(h->layout_spare));
  json_object_set_new(out, "spare_of_new", json_integer(writable - (int)mp->d));
}

/* Adds how many objects and parts lack a chunk, and how many bytes they have. Those whose size no
 * drive has reported count with the average size of the rest of their pool. */
static void status_heal_size(const struct health *p, const struct space *space, json_t *out) {
  uint64_t objects = 0, parts = 0, bytes = 0;
  bool known = true;
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < p->poll->map->pool_count; i++) {
    const struct pool_health *h = &p->pools[i];
    const struct usage *used = &space->pools[i].used;
    uint64_t count = 0;
    for (unsigned spare = 0; spare < MAP_SLOTS_MAX; spare++) count += h->with_spare[spare];
    objects += count;
    parts += h->parts;
    const uint64_t stored = usage_stored_bytes(used);
    uint64_t sum = h->sized_bytes;
    if (count > h->sized && stored > sum)
      sum += (uint64_t)((double)(stored - sum) * (double)(count - h->sized) /
                        (double)(MAX(count, used->blobs) - h->sized));
    /* The usage limits what duplicates add, but it is cached and may lack the latest writes. */
    bytes += space->pools[i].counted ? MIN(sum, MAX(stored, h->distinct_bytes)) : sum;
    known = known && (space->pools[i].counted || (count == h->sized && h->reads_survive >= 0));
  }
  json_object_set_new(out, "objects", count_json(objects));
  json_object_set_new(out, "parts", count_json(parts));
  json_object_set_new(out, "bytes_left", count_or_null(known, bytes));
}

static json_t *status_heal(const struct worker *w, const struct health *p) {
  const uint64_t bandwidth = w->maintenance ? runner_bandwidth(w->maintenance) : 0;
  const uint64_t seconds = admin_heal_seconds(p);
  json_t *left = count_or_null(seconds > 0, seconds);
  return json_pack("{s:b, s:o, s:o, s:f, s:o, s:o?, s:o}", "whole", p->whole, "queued",
                   count_json(p->queued), "set_aside", count_json(p->aside), "per_second",
                   (double)p->healed_per_hour / 3600, "seconds_left", left, "blocked",
                   admin_heal_obstacle(w, p), "bandwidth",
                   bandwidth == BANDWIDTH_AUTO ? json_string("auto") : count_json(bandwidth));
}

static const char *status_drive_state(const struct worker *w, const struct health *health,
                                      unsigned d) {
  const struct peer_state *s = state_of(health->poll, d);
  if (!health->up[d])
    return health->poll->placement->drives[d].status == PLACED_DESTROYED ? "destroyed" : "down";
  if (s && (s->full || s->index_full)) return "full";
  if (health->reports->drives[d].slow || admin_drive_suspect(w, d)) return "slow";
  return health->poll->map->drives[d].removed ? "draining" : "up";
}

static bool shares_disk(const struct health *health, unsigned drive) {
  const struct cluster_map *map = health->poll->map;
  for (unsigned d = 0; health->up[drive] && d < map->drive_count; d++)
    if (d != drive && !map->drives[d].gone &&
        drives_share_disk(map, health->reports->facts, d, drive))
      return true;
  return false;
}

static void status_drive_report(const struct worker *w, const struct health *health, unsigned d,
                                json_t *out) {
  const struct drive_report *r = &health->reports->drives[d];
  json_object_set_new(out, "state", json_string(status_drive_state(w, health, d)));
  json_object_set_new(out, "reason",
                      health->up[d] ? json_string("") : admin_drive_reason(w, health, d));
  const struct incarnation t = cluster_incarnation(w->host->cluster, d);
  json_object_set_new(out, "to_be_replaced", json_boolean(incarnation_is_ordered(&t)));
  if (!r->heard) return;
  if (r->new_path.len)
    json_object_set_new(out, "new_path",
                        admin_words("%.*s", (int)r->new_path.len, (const char *)r->new_path.data));
  if (r->medium != MEDIUM_UNKNOWN)
    json_object_set_new(out, "rotational", json_boolean(r->medium == MEDIUM_HARD_DISK));
  json_object_set_new(out, "shares_file_system", json_boolean(shares_disk(health, d)));
  if (health->up[d] && !w->local[d]) return;
  json_object_set_new(out, "trouble",
                      admin_words("%.*s", (int)r->trouble.len, (const char *)r->trouble.data));
}

static json_t *status_drive(struct worker *w, const struct health *health, const struct moves *m,
                            const struct space *space, unsigned d) {
  const struct cluster_map *map = w->objects.map;
  const struct peer *peer = w->objects.peers[d];
  struct drive_lanes *lanes = cluster_lanes(w->host->cluster, (uint16_t)d);
  json_t *out = json_pack("{s:o, s:b, s:b, s:b}", "name", admin_text(map->drives[d].name), "up",
                          (int)health->up[d], "suspect", (int)admin_drive_suspect(w, d), "local",
                          (int)peer->local);
  status_drive_health(health, space, d, out);
  status_drive_report(w, health, d, out);
  json_t *advice = admin_drive_advice(w, health, m, d);
  if (advice) json_object_set_new(out, "advice", advice);
  if (!out || map->drives[d].host != map->self) return out;
  json_object_set_new(out, "path", admin_text(map->drives[d].path));
  json_object_set_new(out, "filesystem_warning",
                      json_string(cluster_drive_risk(w->host->cluster, (uint16_t)d)));
  if (!lanes) return out;
  json_object_set_new(out, "slow", json_boolean(lanes_stall(lanes).slow));
  struct drive_stats s;
  drive_stats_get(lanes_drive(lanes), &s);
  json_object_set_new(out, "rows", json_integer((json_int_t)s.rows));
  json_object_set_new(out, "undecided", json_integer((json_int_t)s.undecided));
  json_object_set_new(out, "heal_entries", json_integer((json_int_t)s.heal_entries));
  json_object_set_new(out, "free_bytes", json_integer((json_int_t)s.free_bytes));
  json_object_set_new(out, "total_bytes", json_integer((json_int_t)s.total_bytes));
  json_object_set_new(out, "index_used_bytes", json_integer((json_int_t)s.index_used_bytes));
  json_object_set_new(out, "index_limit_bytes", json_integer((json_int_t)s.index_limit_bytes));
  json_object_set_new(out, "full", json_boolean(s.full));
  return out;
}

static json_t *status_host(struct worker *w, const struct health *health, const struct moves *m,
                           const struct space *space, const struct clocks *clocks, unsigned h) {
  const struct cluster_map *map = w->objects.map;
  const struct map_host *host = &map->hosts[h];
  bool self = h == map->self;
  json_t *drives = json_array();
  for (unsigned d = 0; d < map->drive_count; d++)
    if (map->drives[d].host == h && !map->drives[d].gone)
      json_array_append_new(drives, status_drive(w, health, m, space, d));
  json_t *out = json_pack(
      "{s:s, s:s, s:s, s:b, s:o, s:o}", "id", host->id, "zone", host->zone, "address",
      host->address, "connected", (int)(self || peer_host_connected(w->peer_hosts[h])), "trouble",
      admin_text(self ? "" : peer_host_trouble(w->peer_hosts[h])), "drives", drives);
  json_object_set_new(out, "state", json_string(admin_host_is_down(w, health, h) ? "down" : "up"));
  if (!self)
    json_object_set_new(out, "encrypted", json_boolean(peer_host_encrypted(w->peer_hosts[h])));
  const struct peer_release own = {KOFN_VERSION, LEVEL_COMPRESSION};
  const struct peer_release *runs = self ? &own : peer_host_release(w->peer_hosts[h]);
  if (runs->level) {
    json_object_set_new(out, "version", admin_text(runs->version));
    json_object_set_new(out, "level", json_integer(runs->level));
  }
  const uint64_t uptime_ms = health->reports->hosts[h].uptime_ms;
  json_object_set_new(out, "uptime_seconds", count_or_null(uptime_ms > 0, uptime_ms / 1000));
  int64_t offset_ms;
  if (clock_offset(clocks, map, h, &offset_ms)) {
    json_object_set_new(out, "clock_offset_ms", json_integer(offset_ms));
    json_object_set_new(out, "clock_warning",
                        admin_text(clock_offset_words(host->id, offset_ms).text));
  }
  return out;
}

/* Returns what the operator could do for the pool, or "". */
static json_t *status_advice(const struct object_layer *o, const struct map_pool *p) {
  if (p->state == POOL_CLOSED)
    return json_string(
        "this pool takes no buckets and no writes, because an apply has begun to remove it; if "
        "that "
        "was interrupted, run `kofn cluster apply FILE` again, with the pool or without");
  const unsigned lower = spread_write_quorum(o->map, p);
  if (lower == p->w) return json_string("");
  return admin_words(
      "writes would survive the loss of a host with `write_quorum: %u` in place of %u: give pool "
      "%s that line, and run `kofn cluster apply FILE`",
      lower, p->w, p->name);
}

static json_t *status_pool(struct worker *w, const struct health *health, unsigned i) {
  const struct map_pool *p = &w->objects.map->pools[i];
  char words[SURVIVAL_WORDS_BYTES_MAX];
  int up = (int)admin_pool_up(w, i);
  survival_describe(w->objects.map, w->objects.placement, i, health->reports->facts, words);
  return json_pack("{s:s, s:s, s:i, s:i, s:i, s:i, s:i, s:i, s:s, s:b}", "name", p->name,
                   "technique", technique_name(p->profile.technique), "k", p->profile.k, "m",
                   p->profile.m, "stripe_unit", (int)p->profile.unit_bytes, "write_quorum",
                   (int)p->w, "read_quorum", (int)p->r, "drives_in_sight_worst", up,

                   "whole_layout", words, "system", (int)(i == MAP_POOL_SYSTEM));
}

static json_t *status_certificates(struct worker *w) {
  const struct config *config = w->host->config;
  json_t *list = json_array();
  for (unsigned i = 0; i < config->server.tls_count; i++) {
    const struct tls_cert_state s = admin_certificate(w, i);
    json_t *one =
        json_pack("{s:o, s:s, s:I, s:o, s:o}", "file", admin_text(config->server.tls[i].cert_file),
                  "not_after", s.not_after, "days_left", (json_int_t)s.days_left, "warning",
                  admin_text(s.warning), "refusal", admin_text(s.refusal));
    json_array_append_new(list, one);
  }
  return list;
}

/* Returns null while the buckets cannot be listed. */
static json_t *status_bucket_moves(const struct cluster_map *map, const struct use_report *use) {
  json_t *list = use ? json_array() : json_null();
  for (unsigned i = 0; use && i < use->catalogue->buckets; i++) {
    const struct catalogue_entry *e = &use->catalogue->entries[i];
    const unsigned target = e->move.phase <= MOVE_PAUSED ? e->move.pool : e->pool;
    if (e->move.phase != MOVE_NONE)
      json_array_append_new(
          list, json_pack("{s:o, s:o, s:s, s:s}", "name", admin_text(e->name), "bytes",
                          count_or_null(use->of[i].known, usage_stored_bytes(&use->of[i].used)),
                          "pool", map->pools[e->pool].name, "target", map->pools[target].name));
  }
  return list;
}

static void status_tasks_add(json_t *list, const struct list *tasks) {
  list_foreach(it, tasks) {
    const struct task *t = container_of(it, struct task, link);
    const struct object_layer *o = t->runner->o;
    const uint64_t running_ms = t->running ? env_now_ms(o->env) - t->began_ms : 0;
    json_array_append_new(
        list,
        json_pack("{s:s, s:o?, s:b, s:o, s:o, s:o, s:o, s:s?}", "name", t->type->name, "drive",
                  t->local ? admin_text(o->map->drives[t->local->peer->drive].name) : nullptr,
                  "running", t->running, "running_seconds", count_json(running_ms / 1000), "runs",
                  count_json(t->runs_ended), "changed", count_json(t->last.changed), "failed",
                  count_json(t->last.failed), "error", t->last.error));
  }
}

/* Lists the background tasks of this host, each with the result of its last run. */
static json_t *status_tasks(const struct runner *r) {
  json_t *list = json_array();
  for (unsigned i = 0; r && i < r->local_count; i++) status_tasks_add(list, &r->local[i]->tasks);
  if (r) status_tasks_add(list, &r->tasks);
  return list;
}

static void status_work(struct worker *w, const struct health *health, const struct space *space,
                        const struct moves *m, json_t *doc) {
  json_t *heal = status_heal(w, health), *moves = admin_moves_json(w, m);
  status_heal_size(health, space, heal);
  json_object_set_new(heal, "paused_hosts", admin_paused_hosts(health));
  admin_moves_estimate(m, health, space, moves);
  json_object_set_new(doc, "summary", admin_summary(w, health, m, space));
  json_object_set_new(doc, "heal", heal);
  json_object_set_new(doc, "moves", moves);
  json_object_set_new(doc, "bucket_moves", status_bucket_moves(m->map, health->use));
  json_object_set_new(doc, "stalled", admin_stalls(w, health));
  json_object_set_new(doc, "tasks", status_tasks(w->maintenance));
}

_waits_ json_t *admin_status_json(struct worker *w, enum state_poll_kind kind) {
  _cleanup_(health_freep) struct health *health = admin_health_explain(w, kind);
  const struct cluster_map *map = w->objects.map;
  char id[ID128_HEX_LEN + 1];
  id128_hex(cluster_id(w->host->cluster), id);
  struct clocks clocks;
  wall_clock_get(&clocks);
  struct space space;
  space_count(w->host->cluster, health, &space);
  struct moves m;
  admin_moves_count(&m, health->poll);
  json_t *hosts = json_array(), *pools = json_array();
  for (unsigned h = 0; h < map->host_count; h++)
    if (!map->hosts[h].gone)
      json_array_append_new(hosts, status_host(w, health, &m, &space, &clocks, h));
  for (unsigned i = 0; i < map->pool_count; i++) {
    if (pool_is_removed(map, i)) continue;
    json_t *pool = status_pool(w, health, i);
    status_pool_health(w, health, &space.pools[i], i, pool);
    if (i != MAP_POOL_SYSTEM) space_describe(health, &space.pools[i], pool);
    json_object_set_new(pool, "advice", status_advice(&w->objects, &map->pools[i]));
    json_array_append_new(pools, pool);
  }
  bool shares = false;
  for (unsigned d = 0; d < map->drive_count; d++)
    shares = shares || (map->drives[d].host == map->self && shares_disk(health, d));
  json_t *doc = json_pack(
      "{s:s, s:s, s:s, s:s, s:i, s:s, s:s, s:b, s:o, s:o}", "version", KOFN_VERSION, "cluster",
      map->name, "cluster_id", id, "host", map->hosts[map->self].id, "epoch",
      (int)w->objects.placement->epoch, "xor_kernel", xor_kernel_name(), "xor_kernel_large",
      xor_kernel_large_name(), "drives_share_disk", shares, "hosts", hosts, "pools", pools);
  json_object_set_new(doc, "certificates", status_certificates(w));
  json_object_set_new(doc, "configuration", admin_configuration(w, health));
  const struct clock_spread spread = clock_spread_of(&clocks, map);
  json_object_set_new(doc, "clocks_apart_ms", json_integer((json_int_t)spread.apart_ms));
  json_object_set_new(doc, "clocks_behind_ms", json_integer((json_int_t)spread.behind_ms));
  json_object_set_new(doc, "clock_doubt", json_string(clock_doubt_words(&clocks.verdict).text));
  json_object_set_new(doc, "removed", json_boolean(map->hosts[map->self].gone));
  json_object_set_new(doc, "level", json_integer(*w->objects.level));
  if (w->host->fronts.minio_files)
    json_object_set_new(doc, "minio_files", json_deep_copy(w->host->fronts.minio_files));
  json_object_set_new(json_object_get(doc, "minio_files"), "changed",
                      json_boolean(*w->host->fronts.minio_changed));
  status_work(w, health, &space, &m, doc);
  json_object_set_new(doc, "undecided", admin_undecided_json(w, health->poll));
  admin_status_add_deliveries(w, kind == POLL_PATIENT, doc);
  json_object_set_new(json_object_get(doc, "summary"), "tolerance",
                      json_string(headline_tolerance(doc).text));
  json_object_set_new(doc, "warnings", headline_warnings(doc));
  return doc;
}

_waits_ struct admin_reply admin_status(struct worker *w, struct http_request *req) {
  key_keeper_await_first_check(reload_key_keeper(w->host));
  return admin_json(200, admin_status_json(w, POLL_PATIENT));
}

struct admin_reply admin_minio_removed(struct worker *w, struct http_request *req) {
  char text[24];
  uint64_t bytes = 0;
  if (admin_param_text(req, "bytes", text, sizeof text) != ERR_NOT_FOUND &&
      (!parse_decimal(slice_str(text), &bytes) || bytes > INT64_MAX))
    return admin_message(400, "`bytes` is the size of the files that are left, as a number");
  json_t *files = w->host->fronts.minio_files;
  if (bytes == 0 || !files) {
    w->host->fronts.minio_files = nullptr;
    return admin_message(200, "the status no longer shows MinIO's files");
  }
  json_object_set_new(files, "bytes", count_json(bytes));
  json_object_set_new(files, "all_copied", json_false());
  return admin_message(200, "the status shows what is left of MinIO's files");
}
