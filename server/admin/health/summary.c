/* summary.c: the verdict, and the losses that the weakest object survives. See summary.h. */
#include "server/admin/health/summary.h"

#include <limits.h>

#include "config/cluster_spread.h"
#include "storage/protocol/survival.h"

/* Returns what one pool survives now, without the pool system that its requests need too. */
static struct survived pool_survives(const struct worker *w, const struct health *health,
                                     unsigned pool) {
  const struct state_poll *c = health->poll;
  const struct map_pool *mp = &c->map->pools[pool];
  bool absent[MAP_DRIVES_MAX];
  for (unsigned d = 0; d < MAP_DRIVES_MAX; d++) absent[d] = !health->up[d];
  struct survived s = outlook_now(c->map, c->placement, pool, absent);
  const struct survived now = {.reads.drives = health->pools[pool].reads_survive,
                               .writes.drives = (int)admin_pool_writable(w, c, pool) - (int)mp->w};
  /* The layout knows nothing of missing chunks and full drives. Where those take some of what it
   * has to spare, they are taken to be on other hosts than the ones that fail next. */
  struct losses *const of_layout[] = {&s.reads, &s.writes};
  const int spare[] = {now.reads.drives, now.writes.drives};
  for (size_t i = 0; i < ARRAY_LEN(spare); i++) {
    struct losses *l = of_layout[i];
    if (spare[i] >= l->chunks) continue;
    l->drives = MIN(MAX(l->drives - (l->chunks - spare[i]), 0), spare[i]);
    while (l->hosts > 0 && (int)spread_lost_max(c->map, mp, (unsigned)l->hosts) > spare[i])
      l->hosts--;
  }
  return s;
}

static struct survived cluster_survives(const struct worker *w, const struct health *health) {
  struct survived all = {{INT_MAX, INT_MAX, 0}, {INT_MAX, INT_MAX, 0}};
  for (unsigned pool = 0; pool < health->poll->map->pool_count; pool++) {
    if (!placement_is_open(health->poll->placement, pool)) continue;
    const struct survived s = pool_survives(w, health, pool);
    all.reads = losses_least(all.reads, s.reads);
    all.writes = losses_least(all.writes, pool == MAP_POOL_SYSTEM ? s.reads : s.writes);
  }
  return all;
}

json_t *admin_summary(const struct worker *w, const struct health *health, const struct moves *m,
                      const struct space *space) {
  const struct survived s = cluster_survives(w, health);
  json_t *out = admin_problem(w, health, m);
  const char *verdict = s.reads.drives < 0    ? "data unavailable"
                        : s.writes.drives < 0 ? "read-only"
                        : out                 ? "degraded"
                                              : "healthy";
  if (!out)
    out = json_pack("{s:n, s:n, s:n, s:n, s:n, s:[]}", "problem", "code", "risk", "action", "next",
                    "steps");
  json_object_set_new(out, "verdict", json_string(verdict));
  json_object_set_new(out, "hosts_may_fail", json_integer(s.reads.hosts));
  json_object_set_new(out, "drives_may_fail", json_integer(MAX(s.reads.drives, 0)));
  json_object_set_new(out, "hosts_may_fail_writes", json_integer(s.writes.hosts));
  json_object_set_new(out, "drives_may_fail_writes", json_integer(MAX(s.writes.drives, 0)));
  space_describe(health, &space->all, out);
  return out;
}
