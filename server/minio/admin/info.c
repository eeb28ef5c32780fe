/* info.c: `mc admin info` and `mc stat`: hosts, drives and what the buckets hold.
 *
 * mc knows pools of equal erasure sets, and kofn has neither. It therefore shows all drives as one
 * pool, in sets as wide as the default pool's stripe. */
#include "config/util/format.h"
#include "server/admin/health/health.h"
#include "server/admin/health/usage.h"
#include "server/minio/admin/handlers.h"

struct drive_counts {
  unsigned online, offline;
};

static bool host_online(const struct worker *w, const struct state_poll *poll, unsigned host) {
  for (unsigned d = 0; d < poll->map->drive_count; d++)
    if (poll->map->drives[d].host == host && poll->drives[d].heard) return true;
  return host == poll->map->self ||
         (w->peer_hosts[host] && peer_host_connected(w->peer_hosts[host]));
}

static json_t *drive_json(const struct state_poll *poll, unsigned d, struct drive_counts *counts) {
  static const struct peer_state unknown;
  const struct cluster_map *map = poll->map;
  const struct peer_state *heard = state_of(poll, d), *s = heard ? heard : &unknown;
  const int n = (int)map->pools[map->pool_default].n, at = (int)(counts->online + counts->offline);
  counts->online += heard != nullptr;
  counts->offline += heard == nullptr;
  return json_pack("{s:o, s:s, s:b, s:I, s:I, s:I, s:i, s:i, s:i}", "endpoint",
                   admin_text(map->drives[d].name), "state", heard ? "ok" : "offline", "healing",
                   heard && !state_poll_votes(poll, d), "totalspace", (json_int_t)s->total_bytes,
                   "usedspace", (json_int_t)(s->total_bytes - MIN(s->free_bytes, s->total_bytes)),
                   "availspace", (json_int_t)s->free_bytes, "pool_index", 0, "set_index", at / n,
                   "disk_index", at % n);
}

static json_t *host_json(const struct worker *w, const struct state_poll *poll, unsigned host,
                         struct drive_counts *counts) {
  const struct cluster_map *map = poll->map;
  json_t *drives = json_array();
  for (unsigned d = 0; d < map->drive_count; d++)
    if (map->drives[d].host == host && !map->drives[d].gone)
      json_array_append_new(drives, drive_json(poll, d, counts));
  json_t *out = json_pack("{s:s, s:s, s:i, s:o}", "endpoint", map->hosts[host].id, "state",
                          host_online(w, poll, host) ? "online" : "offline", "poolNumber", 1,
                          "drives", drives);
  if (host != map->self) {
    if (w->peer_hosts[host])
      json_object_set_new(out, "version",
                          admin_text(peer_host_release(w->peer_hosts[host])->version));
    return out;
  }
  const uint64_t now_ms = env_wall_ms(w->objects.env);
  const uint64_t up_ms = now_ms - MIN(w->host->started_wall_ms, now_ms);
  json_t *network = json_object();
  for (unsigned h = 0; h < map->host_count; h++)
    if (!map->hosts[h].gone)
      json_object_set_new(network, map->hosts[h].id,
                          json_string(host_online(w, poll, h) ? "online" : "offline"));
  json_object_set_new(out, "network", network);
  json_object_set_new(out, "version", json_string(KOFN_VERSION));
  json_object_set_new(out, "uptime", json_integer((json_int_t)(up_ms / 1000)));
  return out;
}

static json_t *cluster_json(const struct worker *w, const struct state_poll *poll) {
  const struct cluster_map *map = poll->map;
  const struct map_pool *pool = &map->pools[map->pool_default];
  struct drive_counts counts = {0, 0};
  char id[ID128_HEX_LEN + 1];
  json_t *hosts = json_array();
  for (unsigned h = 0; h < map->host_count; h++)
    if (!map->hosts[h].gone) json_array_append_new(hosts, host_json(w, poll, h, &counts));
  id128_hex(cluster_id(w->host->cluster), id);
  json_t *backend =
      json_pack("{s:s, s:i, s:i, s:i, s:[i], s:[i]}", "backendType", "Erasure", "onlineDisks",
                (int)counts.online, "offlineDisks", (int)counts.offline, "standardSCParity",
                pool->profile.m, "totalSets", (int)DIV_UP(counts.online + counts.offline, pool->n),
                "totalDrivesPerSet", (int)pool->n);
  return json_pack("{s:s, s:s, s:o, s:o}", "mode", "online", "deploymentID", id, "backend", backend,
                   "servers", hosts);
}

static json_t *figure_json(const char *name, uint64_t value, bool known) {
  return known ? json_pack("{s:I}", name, (json_int_t)value)
               : json_pack("{s:i, s:s}", name, 0, "error", "it cannot be counted now");
}

_waits_ bool madmin_info(struct madmin_call *call) {
  _cleanup_(use_report_freep) struct use_report *use = use_report_polled(call->worker, false);
  _cleanup_(state_poll_closep) struct state_poll *poll =
      state_poll_take(&call->worker->objects, POLL_QUICK);
  json_t *doc = cluster_json(call->worker, poll);
  const unsigned buckets = use ? use->catalogue->buckets : 0;
  struct usage sum = {0};
  bool known = use != nullptr;
  for (unsigned i = 0; i < buckets; i++) {
    usage_add(&sum, &use->of[i].used);
    known = known && use->of[i].known;
  }
  json_object_set_new(doc, "buckets", figure_json("count", buckets, use != nullptr));
  json_object_set_new(doc, "objects", figure_json("count", sum.objects, known));
  json_object_set_new(doc, "usage", figure_json("size", sum.bytes, known));
  return madmin_answer(call, doc);
}

_waits_ bool madmin_data_usage(struct madmin_call *call) {
  _cleanup_(use_report_freep) struct use_report *use = nullptr;
  const int err = use_report_read(&call->worker->objects, nullptr, nullptr, &use);
  if (err < 0) return madmin_fail(call, err);
  json_auto_t *buckets = json_object();
  struct usage sum = {0};
  for (unsigned i = 0; i < use->catalogue->buckets; i++) {
    const struct usage *used = &use->of[i].used;
    const char *name = use->catalogue->entries[i].name;
    if (!use->of[i].known)
      return madmin_refuse(call, MADMIN_UNAVAILABLE, "the bucket %s cannot be counted now", name);
    usage_add(&sum, used);
    json_object_set_new(
        buckets, name,
        json_pack("{s:I, s:I, s:I}", "size", (json_int_t)used->bytes, "objectsCount",
                  (json_int_t)used->objects, "versionsCount", (json_int_t)used->objects));
  }
  const struct words now = time_iso(env_wall_ms(call->worker->objects.env));
  return madmin_answer(
      call, json_pack("{s:s, s:I, s:I, s:i, s:O}", "lastUpdate", now.text, "objectsCount",
                      (json_int_t)sum.objects, "objectsTotalSize", (json_int_t)sum.bytes,
                      "bucketsCount", (int)use->catalogue->buckets, "bucketsUsageInfo", buckets));
}
