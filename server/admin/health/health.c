/* health.c: see health.h. Each request asks the drives anew.
 *
 *   the state of every drive, and the hosts' reports -> what the buckets hold
 *     -> the figures of each pool */
#include "server/admin/health/health.h"

#include "server/admin/health/usage.h"
#include "storage/net/frame.h"

#define REPORT_MS 1000 /* as long as the poll of the drives, which runs at the same time */

/* ---- the hosts' reports ---- */

static struct reports *reports_request(struct worker *w) {
  struct reports *r = xcalloc(1, sizeof *r);
  for (unsigned h = 0; h < w->objects.map->host_count; h++) {
    struct host_report *of = &r->hosts[h];
    of->bytes.max = FRAME_CONTROL_BYTES_MAX;
    of->wait = FIBER_WAIT(&of->bytes);
    if (w->peer_hosts[h] && peer_host_connected(w->peer_hosts[h]))
      peer_host_control(w->peer_hosts[h], drive_reports_request(), REPORT_MS, await_control_done,
                        &of->wait);
    else
      fiber_done(&of->wait, ERR_PEER_DOWN);
  }
  return r;
}

static void report_parse(struct reports *r, const struct cluster_map *map, unsigned host, int err) {
  struct host_report *of = &r->hosts[host];
  uint16_t drive;
  of->answers = err != ERR_TIMEOUT && err != ERR_PEER_DOWN;
  if (!of->bytes.len || of->bytes.failed) return;
  struct byte_reader reader = byte_reader_of(slice_of(of->bytes.data, of->bytes.len));
  for (struct drive_report report; drive_report_next(&reader, &drive, &report);)
    if (drive < map->drive_count && map->drives[drive].host == host) r->drives[drive] = report;
  of->exhausted_fd_limit = get_u64(&reader);
  of->config_summary = get_str16(&reader);
  of->uptime_ms = get_u64(&reader);
  for (struct drive_detail detail; drive_detail_next(&reader, &drive, &detail);)
    if (drive < map->drive_count && map->drives[drive].host == host)
      r->drives[drive].detail = detail;
  for (unsigned left = get_u16(&reader); left > 0; left--) {
    drive = get_u16(&reader);
    const uint8_t medium = get_u8(&reader);
    if (!reader.failed && drive < map->drive_count && map->drives[drive].host == host)
      r->drives[drive].medium = medium;
  }
  of->state_unsaved = get_u8(&reader) != 0;
  of->work = work_report_get(&reader);
  while ((drive = get_u16(&reader)) != UINT16_MAX && !reader.failed) {
    const struct slice path = get_str16(&reader);
    if (drive < map->drive_count && map->drives[drive].host == host)
      r->drives[drive].new_path = path;
  }
  while (byte_reader_left(&reader) && !reader.failed) {
    drive = get_u16(&reader);
    const struct drive_disks disks = drive_disks_get(&reader);
    if (drive < map->drive_count && map->drives[drive].host == host) r->facts[drive].disks = disks;
  }
}

/* ---- the query ---- */

void health_freep(struct health **health) {
  struct health *p = *health;
  if (!p) return;
  for (unsigned h = 0; p->reports && h < MAP_HOSTS_MAX; h++)
    byte_writer_free(&p->reports->hosts[h].bytes);
  free(p->reports);
  use_report_freep(&p->use);
  state_poll_close(p->poll);
  free(p);
}

void admin_evidence(const struct worker *w, const struct state_poll *c, struct evidence *e) {
  const unsigned verifying = SCRUB_OWED | SCRUB_CHUNKS;
  *e = (struct evidence){c->map, c->placement};
  /* W may have been lower when an object was written, but never below the quorum that decides. */
  for (unsigned i = 0; i < c->map->pool_count; i++) e->quorums[i] = c->o->map->pools[i].q;
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    const struct polled_drive *polled = &c->drives[d];
    struct drive_evidence *of = &e->drives[d];
    of->up = admin_drive_up(w, d);
    of->full = polled->heard && (polled->state.full || polled->state.index_full);
    of->unverified = (polled->state.scrub.flags & verifying) == verifying;
    of->votes = state_poll_votes(c, d);
    of->unknown = of->votes ? polled_drive_unknown(polled) : nullptr;
    of->tallies = of->votes ? polled->state.tallies : SLICE_LIT("");
  }
}

static void health_count(const struct worker *w, struct health *p) {
  const struct state_poll *c = p->poll;
  admin_evidence(w, c, &p->evidence);
  p->whole = state_poll_whole(c);
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    p->up[d] = p->evidence.drives[d].up;
    p->whole = p->whole && (p->up[d] || !c->o->used[d]);
    if (state_poll_votes(c, d)) p->healed_per_hour += c->drives[d].state.healed_per_hour;
  }
  for (unsigned i = 0; i < c->map->pool_count; i++) {
    if (pool_is_removed(c->map, i)) continue;
    protection_of_pool(&p->evidence, i, &p->pools[i]);
    p->queued += p->pools[i].queued;
    p->aside += p->pools[i].aside;
  }
}

static _waits_ struct health *health_query(struct worker *w, enum state_poll_kind kind,
                                           bool with_reports) {
  for (;;) {
    const struct cluster_map *map = w->objects.map;
    _cleanup_(health_freep) struct health *p = xcalloc(1, sizeof *p);
    if (with_reports) p->reports = reports_request(w);
    p->poll = state_poll_take(&w->objects, kind);
    for (unsigned h = 0; with_reports && h < map->host_count; h++)
      report_parse(p->reports, map, h, fiber_await(&p->reports->hosts[h].wait, 0));
    if (kind == POLL_PATIENT) p->use = use_report_polled(w, !state_poll_whole(p->poll));
    if (map != w->objects.map) continue; /* Callers look up every drive and pool of the new map. */
    health_count(w, p);
    return TAKE(p);
  }
}

_waits_ struct health *admin_health_query(struct worker *w, enum state_poll_kind kind) {
  return health_query(w, kind, false);
}

/* This host reports last, so that its report is as fresh as its other figures. */
_waits_ struct health *admin_health_explain(struct worker *w, enum state_poll_kind kind) {
  struct health *p = health_query(w, kind, true);
  const struct cluster_map *map = p->poll->map;
  const int err = cluster_control(w->host->cluster, nullptr, drive_reports_request(), REPORT_MS,
                                  &p->reports->hosts[map->self].bytes);
  report_parse(p->reports, map, map->self, err);
  p->evidence.facts = p->reports->facts;
  p->stranded = admin_stranded_count(p->poll);
  return p;
}

int64_t admin_pool_whole(const struct health *p, unsigned pool) {
  const struct pool_health *h = &p->pools[pool];
  uint64_t all = 0, degraded = h->unreadable;
  const struct map_pool *mp = &p->poll->map->pools[pool];
  bool away = h->layout_spare < (int)(mp->n - mp->d); /* That drive may have lost its chunks. */
  if (!p->use || h->unknown || away || pool == MAP_POOL_SYSTEM) return -1;
  for (unsigned i = 0; i < p->use->catalogue->buckets; i++) {
    const struct measured *b = &p->use->of[i];
    if (b->pool == pool && !b->known) return -1;
    if (b->pool == pool) all += b->used.blobs;
  }
  for (size_t spare = 0; spare < ARRAY_LEN(h->with_spare); spare++)
    degraded += h->with_spare[spare];
  return (int64_t)(all - MIN(all, degraded));
}
