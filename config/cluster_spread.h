/* cluster_spread.h: how many chunks of one partition a host may hold, and what a cluster survives.
 *
 * The caps are those of storage/protocol/placement.c: no zone, and then no host, holds more than
 * ceil(N / their number) chunks, and a cap is raised only as far as N requires. */
#ifndef KOFN_CONFIG_CLUSTER_SPREAD_H
#define KOFN_CONFIG_CLUSTER_SPREAD_H

#include "config/cluster_map.h"

/* Returns true if the loss of one host leaves enough chunks of every object. */
bool spread_is_safe(const struct cluster_map *map, const struct map_pool *p);
/* Returns false if `s` takes unsafe pools, because it has one host or allows them. */
bool spread_is_asked(const struct config *s);
/* Returns ERR_CONFIG with a message for a pool of `s` that is not safe, unless `s` takes such pools
 * or the pool was not safe in `before` either. `before` is NULL at a first start. */
_must_check_ int spread_check(const struct cluster_map *map, const struct cluster_map *before,
                              const struct config *s, struct config_error *ret_error);

/* Returns the largest W, up to the pool's own, with which writes survive the loss of any host.
 * Where that loss leaves fewer than Q drives, it returns the pool's own. */
unsigned spread_write_quorum(const struct cluster_map *map, const struct map_pool *p);

/* Returns the most chunks of one partition that the loss of `hosts` hosts can take. */
unsigned spread_lost_max(const struct cluster_map *map, const struct map_pool *p, unsigned hosts);

struct survival {
  unsigned hosts_read, hosts_write, drives_read, drives_write;
};

/* Returns the worst-case losses after which every key of the pool, and the bucket registers in the
 * system pool, can still be read or written. */
struct survival spread_survival(const struct cluster_map *map, unsigned pool);
/* Puts such figures into the words of cluster_map_survival. */
void survival_words(const struct cluster_map *map, unsigned pool, struct survival s, char *out,
                    size_t cap);

#endif
