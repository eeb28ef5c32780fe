/* level.c: raises the level once every host runs a release that knows the next one
 * (docs/internals/members.md#upgrades). The caller holds the state's lock. */
#include <stdlib.h>

#include "config/base/log.h"
#include "storage/cluster/impl.h"

unsigned level_offered(const struct state *s) {
  const char *rollback = getenv(ROLLBACK_VARIABLE);
  const bool holds = rollback && rollback[0] && s->level < LEVEL_COMPRESSION;
  return holds ? CLUSTER_LEVEL : LEVEL_COMPRESSION;
}

void level_review(struct cluster *c, struct state *s, unsigned reached_elsewhere) {
  unsigned level = level_offered(s);
  for (unsigned h = 0; h < c->map->host_count; h++)
    if (h != c->map->self && !c->map->hosts[h].gone) level = MIN(level, c->level_of[h]);
  level = MAX(level, MIN(reached_elsewhere, LEVEL_COMPRESSION));
  if (s->level >= CLUSTER_LEVEL && level > s->level) {
    if (c->level)
      log_info("cluster", "upgrade: all hosts have level %u, and compress objects", level);
    s->level = level;
    state_touch(c->dir);
  }
  c->level = MIN(s->level, LEVEL_COMPRESSION);
}

const _Atomic unsigned *cluster_level(const struct cluster *c) {
  return &c->level;
}
