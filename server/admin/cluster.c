/* cluster.c: answers with the slots and the state of each drive, and the topology that runs. */
#include <stdio.h>
#include <stdlib.h>

#include "config/config.h"
#include "config/schema.h"
#include "server/admin/handlers.h"
#include "server/admin/health/moves.h"
#include "server/admin/health/usage.h"

/* ---- the topology that runs, as a file ---- */

static void print_quoted(FILE *f, const char *before, const char *text) {
  fprintf(f, "%s'", before);
  for (; *text; text++) fprintf(f, *text == '\'' ? "'%c" : "%c", *text);
  fputc('\'', f);
}

static void print_host(FILE *f, const struct moves *m, unsigned host) {
  const struct map_host *h = &m->map->hosts[host];
  unsigned count = 0;
  for (unsigned d = 0; d < m->map->drive_count; d++) {
    const struct map_drive *drive = &m->map->drives[d];
    if (drive->host != host || drive->removed) continue;
    if (count++ == 0)
      fprintf(f, "  - id: '%s'\n    address: '%s'\n    zone: '%s'\n    drives:\n", h->id,
              h->address, h->zone);
    const char *name = strchr(drive->name, '/');
    const struct peer_state *s = state_of(m->c, d);
    uint32_t mib = m->p->drives[d].size_mib;
    print_quoted(f, "      - {path: ", drive->path);
    if (strcmp(name, drive->path) != 0)
      print_quoted(f, ", name: ", name + value_is_name(name + 1, CONFIG_NAME_BYTES_MAX));
    if (mib && s && mib != s->total_bytes >> 20) fprintf(f, ", size: %uMiB", mib);
    fputs("}\n", f);
  }
}

static void print_pool(FILE *f, const struct cluster_map *map, const struct map_pool *p) {
  const bool all = p->drive_count == map->pools[MAP_POOL_SYSTEM].drive_count;
  fprintf(f, "  - {name: '%s', k: %u, m: %u, technique: %s, stripe_unit: %u, write_quorum: %u",
          p->name, p->profile.k, p->profile.m, technique_name(p->profile.technique),
          p->profile.unit_bytes, p->w);
  for (unsigned i = 0; !all && i < p->drive_count; i++)
    print_quoted(f, i ? ", " : ", drives: [", map->drives[p->drives[i]].name);
  fputs(all ? "}\n" : "]}\n", f);
}

static json_t *topology_json(const struct config *own, const struct moves *m) {
  _cleanup_free_ char *text = nullptr;
  size_t len = 0;
  FILE *f = alloc_checked(open_memstream(&text, &len));
  fprintf(f, "cluster: {name: '%s'", m->map->name);
  if (partition_count != PARTITIONS_USUAL) fprintf(f, ", partitions: %u", partition_count);
  fprintf(f, "%s}\ndefault_pool: '%s'\npools:\n",
          own->cluster.allow_unsafe_layout && !own->cluster.managed ? ", allow_unsafe_layout: true"
                                                                    : "",
          m->map->pools[m->map->pool_default].name);
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < m->map->pool_count; i++)
    if (!pool_is_removed(m->map, i)) print_pool(f, m->map, &m->map->pools[i]);
  fputs("hosts:\n", f);
  for (unsigned h = 0; h < m->map->host_count; h++) print_host(f, m, h);
  return fclose(f) == 0 ? json_string(text) : nullptr;
}

/* ---- where clients reach S3 ---- */

static bool is_loopback(const char *listen) {
  char hostname[256];
  uint16_t port;
  return config_parse_address(listen, hostname, &port) == 0 && value_is_loopback(hostname);
}

/* A host that listens on all addresses is known by the name that its peers use. */
static json_t *s3_json(const struct config *s) {
  const char *listen = s->server.s3_tls_listen ? s->server.s3_tls_listen : s->server.s3_listen;
  const char *port = strrchr(listen, ':'), *named = listen;
  char hostname[256] = "";
  uint16_t number;
  if (config_parse_address(listen, hostname, &number) < 0 || !hostname[0] ||
      strcmp(hostname, "0.0.0.0") == 0 || strcmp(hostname, "::") == 0)
    named = config_self(s)->address;
  json_t *own = admin_words("%s://%.*s%s", s->server.tls_count ? "https" : "http",
                            (int)(strrchr(named, ':') - named), named, port);
  json_t *url =
      s->server.console_share_url ? admin_text(s->server.console_share_url) : json_incref(own);
  json_t *keys = json_array(), *webhooks = json_array(), *formats = json_object();
  for (unsigned i = 0; i < s->encryption.key_count; i++)
    json_array_append_new(keys, admin_text(s->encryption.keys[i].name));
  for (unsigned i = 0; i < s->webhook_count; i++) {
    json_array_append_new(webhooks, admin_text(s->webhooks[i].name));
    json_object_set_new(formats, s->webhooks[i].name, admin_text(s->webhooks[i].format));
  }
  return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:b, s:o, s:s, s:b, s:b, s:I}", "url", url,
                   "own_url", own, "region", admin_text(s->server.region), "encryption_keys", keys,
                   "webhooks", webhooks, "webhook_formats", formats, "encryption_automatic",
                   s3_sse_default_kind(s) != S3_SSE_NONE, "cors_origins",
                   admin_text(s->server.cors_origins ? s->server.cors_origins : ""), "dialect",
                   dialect_name(s->server.dialect), "acls", s->server.acls, "loopback_only",
                   is_loopback(listen) && is_loopback(s->server.s3_listen), "purge_after_ms",
                   (json_int_t)s->repair.purge_after_ms);
}

/* ---- the route ---- */

static const char *drive_state_name(const struct moves *m, unsigned d) {
  if (m->map->drives[d].removed && !m->used[d]) return "gone";
  if (m->p->drives[d].status == PLACED_DESTROYED) return "destroyed";
  if (!state_of(m->c, d)) return "away";
  if (!state_poll_votes(m->c, d)) return "joining";
  return m->map->drives[d].removed ? "draining" : "in service";
}

/* Adds the bytes that each of `drives` holds now and at the target. */
static void drives_weigh(const struct moves *m, const struct space *space, json_t *drives) {
  double now[MAP_DRIVES_MAX] = {0}, then[MAP_DRIVES_MAX] = {0};
  const double undone = admin_moves_undone(m, space);
  for (unsigned pool = MAP_POOL_SYSTEM + 1; pool < m->p->pool_count; pool++) {
    const uint16_t *slots = m->p->slots[pool], *target = m->p->target[pool];
    if (pool_is_removed(m->map, pool)) continue;
    const double bytes = weight_per_slot(m->c->o, pool, &space->pools[pool].used);
    for (unsigned at = 0; at < partition_count * m->p->n[pool]; at++) {
      now[slots[at]] += bytes;
      then[target ? target[at] : slots[at]] += bytes;
    }
    for (unsigned part = 0; part < partition_count; part++) {
      const struct slot_move *move = placement_move(m->p, pool, part);
      if (!move) continue;
      now[placement_slots(m->p, pool, part)[move->slot]] -= bytes * undone;
      now[move->former] += bytes * undone;
    }
  }
  for (unsigned d = 0; d < m->map->drive_count; d++) {
    json_t *drive = json_array_get(drives, d);
    json_object_set_new(drive, "bytes",
                        count_or_null(space->all.counted, (uint64_t)MAX(now[d], 0)));
    json_object_set_new(drive, "bytes_target",
                        count_or_null(space->all.counted, (uint64_t)then[d]));
  }
}

_waits_ struct admin_reply admin_cluster(struct worker *w, struct http_request *req) {
  const bool estimates = admin_param_is_true(req, "estimate");
  _cleanup_(health_freep) struct health *health =
      estimates ? admin_health_explain(w, POLL_PATIENT) : admin_health_query(w, POLL_QUICK);
  struct moves m;
  admin_moves_count(&m, health->poll);
  json_t *doc = admin_moves_json(w, &m), *drives = json_array();
  for (unsigned d = 0; d < m.map->drive_count; d++)
    json_array_append_new(
        drives, json_pack("{s:o, s:s, s:i, s:i}", "name", admin_text(m.map->drives[d].name),
                          "state", drive_state_name(&m, d), "slots", (int)m.drives[d].slots,
                          "target", (int)m.drives[d].target));
  if (health->use) {
    struct space space;
    space_count(w->host->cluster, health, &space);
    admin_moves_estimate(&m, health, &space, doc);
    drives_weigh(&m, &space, drives);
  }
  json_object_set_new(doc, "drives", drives);
  json_object_set_new(doc, "topology", topology_json(w->host->config, &m));
  json_object_set_new(doc, "s3", s3_json(w->config));
  const struct map_pool *usual = &m.map->pools[m.map->pool_default];
  if (cluster_is_beside_minio(w->host->cluster))
    json_object_set_new(doc, "beside_minio",
                        json_pack("{s:i, s:i}", "k", usual->profile.k, "m", usual->profile.m));
  return admin_json(200, doc);
}
