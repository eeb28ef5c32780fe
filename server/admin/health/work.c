/* work.c: see work.h. */
#include "server/admin/health/work.h"

#include "storage/protocol/slots.h"
#include "storage/protocol/wire/disk_order.h"

#define ESTIMATE_STALL_MS_MAX 10000

/* ---- work that stands still ---- */

/* Returns the host on which such work has stood still for longest. */
static unsigned slowest_host(const struct health *health, enum work_kind kind) {
  const struct host_report *hosts = health->reports->hosts;
  unsigned slowest = 0;
  for (unsigned h = 1; h < health->poll->map->host_count; h++)
    if (hosts[h].work.stalls[kind].ms > hosts[slowest].work.stalls[kind].ms) slowest = h;
  return slowest;
}

static const struct work_stall *stall_of_kind(const struct health *health, enum work_kind kind) {
  return &health->reports->hosts[slowest_host(health, kind)].work.stalls[kind];
}

/* Says since when and why such work stands still, or returns NULL if it does not. */
static json_t *admin_stall_words(const struct worker *w, const struct health *health,
                                 enum work_kind kind) {
  const struct work_stall *s = stall_of_kind(health, kind);
  if (s->ms < w->stalled_after_ms) return nullptr;
  return admin_words("the %s task has not advanced for %llu min%s%s%s", work_kind_name(kind),
                     (unsigned long long)s->ms / 60000, s->cause[0] ? " (" : "", s->cause,
                     s->cause[0] ? ")" : "");
}

json_t *admin_stalls(const struct worker *w, const struct health *health) {
  json_t *list = json_array();
  for (enum work_kind kind = 0; kind < WORK_KINDS; kind++) {
    json_t *words = admin_stall_words(w, health, kind);
    if (!words) continue;
    json_array_append_new(
        list, json_pack("{s:s, s:s, s:I, s:o}", "task", work_kind_name(kind), "host",
                        health->poll->map->hosts[slowest_host(health, kind)].id, "seconds",
                        (json_int_t)(stall_of_kind(health, kind)->ms / 1000), "warning", words));
  }
  return list;
}

static bool host_is_paused(const struct health *health, unsigned host) {
  const struct work_report *work = &health->reports->hosts[host].work;
  return work->heard && work->bandwidth == 0;
}

const char *admin_paused_host(const struct health *health) {
  for (unsigned h = 0; h < health->poll->map->host_count; h++)
    if (host_is_paused(health, h)) return health->poll->map->hosts[h].id;
  return nullptr;
}

json_t *admin_paused_hosts(const struct health *health) {
  json_t *list = json_array();
  for (unsigned h = 0; h < health->poll->map->host_count; h++)
    if (host_is_paused(health, h))
      json_array_append_new(list, json_string(health->poll->map->hosts[h].id));
  return list;
}

json_t *admin_heal_obstacle(const struct worker *w, const struct health *health) {
  const struct state_poll *c = health->poll;
  for (unsigned d = 0; health->aside && d < c->map->drive_count; d++) {
    const unsigned host = c->map->drives[d].host;
    const unsigned reason = health->reports->hosts[host].work.aside_reason;
    struct byte_reader r = byte_reader_of(c->drives[d].state.tallies);
    for (struct heal_tally t; reason && state_poll_votes(c, d) && heal_tally_next(&r, &t);)
      if (t.aside)
        return admin_words("host %s: %s", c->map->hosts[host].id, heal_reason_words(reason));
  }
  const char *paused = admin_paused_host(health);
  json_t *stall = admin_stall_words(w, health, KIND_HEAL);
  if (!stall && paused && health->queued && w->maintenance && runner_bandwidth(w->maintenance))
    return admin_words("host %s is paused until `kofn heal bandwidth auto`", paused);
  return stall;
}

/* ---- the time that is left ---- */

struct backlog {
  uint64_t entries, with_data, sized, sized_bytes;
};

static void backlog_add(struct backlog *to, struct backlog more) {
  to->entries += more.entries;
  to->with_data += more.with_data;
  to->sized += more.sized;
  to->sized_bytes += more.sized_bytes;
}

/* Reads one drive's tallies up to the end of a partition. Every holder counts an entry, so `most`
 * keeps the longest backlog of each slot. */
static void holder_read(struct byte_reader *r, unsigned pool, unsigned partition,
                        struct backlog most[MAP_SLOTS_MAX]) {
  struct backlog own[MAP_SLOTS_MAX] = {0};
  struct byte_reader next = *r;
  for (struct heal_tally t; heal_tally_next(&next, &t) && t.partition <= partition; *r = next) {
    if (t.partition != partition || t.pool != pool) continue;
    slots_foreach(s, t.missing & slots_all(MAP_SLOTS_MAX)) {
      backlog_add(&own[s], (struct backlog){t.count, t.has_data ? t.count : 0, t.sized, t.bytes});
      if (own[s].entries > most[s].entries) most[s] = own[s];
    }
  }
}

/* Adds a pool's backlog to the hosts that must heal it. Returns false if a drive cannot. One
 * that is only late for the poll still heals. */
static bool pool_read(const struct health *health, unsigned pool, struct backlog *of_host) {
  const struct state_poll *c = health->poll;
  struct byte_reader tallies[MAP_DRIVES_MAX] = {0};
  for (unsigned d = 0; d < c->map->drive_count; d++)
    if (state_poll_votes(c, d)) tallies[d] = byte_reader_of(c->drives[d].state.tallies);
  for (unsigned partition = 0; partition < partition_count; partition++) {
    const uint16_t *drives = placement_slots(c->placement, pool, partition);
    struct backlog most[MAP_SLOTS_MAX] = {0};
    for (unsigned s = 0; s < c->placement->n[pool]; s++)
      holder_read(&tallies[drives[s]], pool, partition, most);
    for (unsigned s = 0; s < c->placement->n[pool]; s++) {
      if (most[s].entries && !health->up[drives[s]]) return false;
      backlog_add(&of_host[c->map->drives[drives[s]].host], most[s]);
    }
  }
  return true;
}

uint64_t admin_heal_seconds(const struct health *health) {
  const struct state_poll *c = health->poll;
  struct backlog of_host[MAP_HOSTS_MAX] = {0};
  uint64_t longest = 0, estimated = 0, all = 0;
  /* A host reports no reason while it heals what it had set aside. */
  const bool mostly_aside = 2 * health->aside >= health->queued;
  if (!health->queued) return 0;
  for (unsigned pool = 0; pool < c->map->pool_count; pool++)
    if (!pool_is_removed(c->map, pool) && !pool_read(health, pool, of_host)) return 0;
  for (unsigned h = 0; h < c->map->host_count; h++) {
    const struct work_report *work = &health->reports->hosts[h].work;
    const struct backlog *b = &of_host[h];
    if (!b->entries) continue;
    if (mostly_aside && (!work->heard || work->aside_reason)) return 0;
    const double bytes = (double)b->sized_bytes * (double)b->with_data / (double)MAX(b->sized, 1u);
    const uint64_t seconds =
        work_report_seconds(work, (struct heal_amount){b->entries, .bytes = (uint64_t)bytes});
    all += b->entries;
    if (!seconds || work->stalls[KIND_HEAL].ms > ESTIMATE_STALL_MS_MAX) continue;
    estimated += b->entries;
    longest = MAX(longest, seconds);
  }
  return estimated >= all - all / 10 ? longest : 0; /* Under load, any host has a few entries. */
}

uint64_t admin_rebuild_seconds(const struct health *health, struct heal_amount amount) {
  double per_second = 0;
  for (unsigned h = 0; h < health->poll->map->host_count; h++) {
    const struct host_report *of = &health->reports->hosts[h];
    struct heal_amount later = amount; /* It comes after what the host has begun. */
    later.bytes += of->work.unfinished_bytes;
    const uint64_t seconds = work_report_seconds(&of->work, later);
    if (seconds) per_second += 1 / (double)seconds;
  }
  return per_second > 0 ? (uint64_t)MAX(1 / per_second, 1.0) : 0;
}

/* Estimates the bytes of a drive's chunks from its share of each pool. */
static uint64_t drive_chunk_bytes(const struct state_poll *c, const struct space *space,
                                  unsigned drive) {
  uint64_t bytes = 0;
  for (unsigned pool = MAP_POOL_SYSTEM + 1; pool < c->map->pool_count; pool++) {
    unsigned slots = 0;
    for (unsigned p = 0; !pool_is_removed(c->map, pool) && p < partition_count; p++)
      slots += placement_slot_of(c->placement, pool, p, drive) >= 0;
    if (!slots) continue;
    if (!space->pools[pool].counted) return WORK_BYTES_UNKNOWN;
    bytes += usage_stored_bytes(&space->pools[pool].used) / c->map->pools[pool].profile.k /
             partition_count * slots;
  }
  return bytes;
}

uint64_t admin_scrub_seconds(const struct health *health, const struct space *space,
                             unsigned drive) {
  const struct state_poll *c = health->poll;
  const struct host_report *host = &health->reports->hosts[c->map->drives[drive].host];
  const struct peer_state *state = &c->drives[drive].state;
  const struct scrub_state *s = &state->scrub;
  if (!c->drives[drive].heard || !(s->flags & SCRUB_RUNS) || !host->work.heard) return 0;
  if (host->work.stalls[KIND_SCRUB].ms > ESTIMATE_STALL_MS_MAX) return 0;
  const uint64_t rows_left = state->rows - MIN(state->rows, s->rows);
  return work_report_scrub_seconds(&host->work, drive, rows_left,
                                   drive_chunk_bytes(c, space, drive));
}
