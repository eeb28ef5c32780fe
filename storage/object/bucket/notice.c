/* notice.c: see notice.h. */
#include "storage/object/bucket/notice.h"

#include "config/base/alloc.h"
#include "config/base/err.h"

_waits_ void caches_void(struct object_layer *o, enum cached kind) {
  const struct cluster_map *map = o->map;
  const struct cache_notice notice = {kind, map->host_count};
  const uint64_t expired_ms = env_now_ms(o->env) + CACHES_FRESH_MS + 1;
  _cleanup_free_ struct fiber_wait *waits = xcalloc(map->host_count, sizeof *waits);
  const bool shielded = fiber_shield(true);
  bool silent = false;
  caches_void_own(o, kind);
  for (unsigned h = 0; h < map->host_count; h++) {
    waits[h] = FIBER_WAIT(nullptr);
    if (map->hosts[h].gone || MUTANT(CHANGE_UNTOLD))
      fiber_done(&waits[h], 0);
    else if (o->caches_send)
      o->caches_send(o, h, notice, &waits[h]);
    else
      fiber_done(&waits[h], ERR_PEER_DOWN);
  }
  for (unsigned h = 0; h < map->host_count; h++) silent |= fiber_await(&waits[h], 0) < 0;
  STAT_ADD(o->stats.cache_waits, silent);
  if (silent && !MUTANT(SILENT_HOST_IGNORED))
    fiber_sleep(expired_ms - MIN(expired_ms, env_now_ms(o->env)));
  fiber_shield(shielded);
}
