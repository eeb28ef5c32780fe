/* stop.c: gathers the evidence on whether this host may stop, and puts the verdict into words.
 *
 * Every poll begins after the question, so an approval covers all writes that were acknowledged by
 * then. For later writes, a stopping host waits by itself (server/host/handover.c). */
#include "server/admin/health/health.h"
#include "server/host/restart.h"

#define SETTLE_MS 2000 /* for writes that are still on their way to their last drive */
#define AGAIN_MS 100

static json_t *stop_words(const struct evidence *e, struct stop_verdict v) {
  static const char *const causes[] = {[STOP_DRIVE_LACKS] = "has yet to heal",
                                       [STOP_DRIVE_SILENT] = "has not answered",
                                       [STOP_REBALANCING] = "is being rebalanced",
                                       [STOP_DRIVE_FULL] = "is full",
                                       [STOP_DRIVE_OFFLINE] = "is offline"};
  const char *pool = e->map->pools[v.pool].name, *drive = e->map->drives[v.drive].name;
  if (v.finding == STOP_SAFE) return nullptr;
  if (v.finding <= STOP_INTERRUPTS_READS)
    return admin_words("pool %s always needs this host, so its %s fail until the host is back",
                       pool, v.finding == STOP_INTERRUPTS_READS ? "reads and writes" : "writes");
  if (v.finding == STOP_UNKNOWN)
    return admin_words("pool %s: some objects may need this host, because %s (drive %s)", pool,
                       e->drives[v.drive].unknown, drive);
  return admin_words("pool %s: drive %s %s; without this host %u drives are left, %u are needed",
                     pool, drive, causes[v.finding], v.left, v.needed);
}

static bool has_other_hosts(const struct cluster_map *map) {
  for (unsigned h = 0; h < map->host_count; h++)
    if (h != map->self && !map->hosts[h].gone) return true;
  return false;
}

static _waits_ enum stop_answer drives_check(struct worker *w, json_t **ret_words) {
  struct object_layer *o = &w->objects;
  const struct cluster_map *map = o->map;
  const uint32_t layout = o->placement->number;
  const uint64_t deadline_ms = env_now_ms(o->env) + SETTLE_MS;
  _cleanup_free_ struct evidence *e = xcalloc(1, sizeof *e);
  _cleanup_free_ uint32_t *proven =
      xcalloc((size_t)map->pool_count * o->placement->partitions, sizeof *proven);
  for (;;) {
    _cleanup_(state_poll_closep) struct state_poll *poll = state_poll_take(o, POLL_PATIENT);
    if (o->map != map || o->placement->number != layout) {
      *ret_words = json_string("the cluster's layout is changing");
      return STOP_AFTER_HEAL;
    }
    admin_evidence(w, poll, e);
    const struct stop_verdict v = protection_of_stop(e, map->self, proven);
    const bool transient = v.finding > STOP_INTERRUPTS_READS && v.finding <= STOP_DRIVE_SILENT;
    if (transient && env_now_ms(o->env) < deadline_ms && fiber_sleep(AGAIN_MS) == 0) continue;
    *ret_words = stop_words(e, v);
    if (v.finding == STOP_INTERRUPTS_READS && has_other_hosts(map)) return STOP_ALWAYS_NEEDED;
    if (v.finding <= STOP_INTERRUPTS_READS) return STOP_APPROVED;
    if (v.finding == STOP_DRIVE_FULL) return STOP_NEEDS_SPACE;
    return v.finding <= STOP_REBALANCING ? STOP_AFTER_HEAL : STOP_REFUSED;
  }
}

_waits_ enum stop_answer admin_check_stop(struct worker *w, json_t **ret_words) {
  const enum stop_answer answer = drives_check(w, ret_words);
  json_t *obstacle = answer == STOP_APPROVED ? restart_obstacle(w) : nullptr;
  if (!obstacle) return answer;
  json_decref(*ret_words);
  *ret_words = obstacle;
  return STOP_REFUSED;
}
