/* survival.c: see survival.h. */
#include "storage/protocol/survival.h"

#include <stdio.h>

#include "config/cluster_spread.h"

struct survived survival_with_system(struct survived own, struct survived system) {
  return (struct survived){losses_least(own.reads, system.reads),
                           losses_least(own.writes, system.reads)};
}

void survival_describe(const struct cluster_map *map, const struct placement *p, unsigned pool,
                       const struct drive_facts drives[MAP_DRIVES_MAX],
                       char out[SURVIVAL_WORDS_BYTES_MAX]) {
  const struct survived own = outlook_now(map, p, pool, drives),
                        system = outlook_now(map, p, MAP_POOL_SYSTEM, drives),
                        both = survival_with_system(own, system);
  const struct survival figures = {(unsigned)both.reads.hosts, (unsigned)both.writes.hosts,
                                   (unsigned)MAX(both.reads.drives, 0),
                                   (unsigned)MAX(both.writes.drives, 0)};
  survival_words(map, pool, figures, out, SURVIVAL_WORDS_BYTES_MAX);
  const bool system_is_weaker =
      both.reads.drives != own.reads.drives || both.reads.hosts != own.reads.hosts;
  const size_t len = strlen(out);
  snprintf(out + len, SURVIVAL_WORDS_BYTES_MAX - len, "%s%s",
           both.reads.drives < both.reads.chunks
               ? "; drives that share a disk or an index_path count as one"
               : "",
           system_is_weaker ? "; its chunks would survive more, but its bucket and user metadata "
                              "in the system pool does not"
                            : "");
}
