/* cluster_members.h: the maps that follow the first one (docs/internals/members.md).
 *
 * Rows, tables and frames name hosts, drives and pools by number, so a later map keeps every number
 * and only adds new ones. Each map made here owns its strings, and ends with cluster_map_free. */
#ifndef KOFN_CONFIG_CLUSTER_MEMBERS_H
#define KOFN_CONFIG_CLUSTER_MEMBERS_H

#include "config/cluster_map.h"

#define MEMBERS_BYTES_MAX (1u << 20)

/* Makes the map in which `wanted` holds, with the `self` of `current`. A drive that `wanted` lacks
 * is `removed` and in no pool, and a name that returns has its old number. A pool that it lacks is
 * POOL_REMOVED, and a name that returns is a new pool. A pool without a `write_quorum` keeps its W.
 * One that may be unsafe only because it was, and lists no `drives`, keeps those of its drives that
 * remain, and gains only what it lacks to have N.
 * The system pool keeps its N, which only tranches change. Returns ERR_CONFIG with a message for
 * what cluster_map_build refuses, and for what cannot change. */
_must_check_ int cluster_map_merge(const struct cluster_map *current, const struct config *wanted,
                                   struct cluster_map **ret_map, struct config_error *ret_error);
/* Returns a copy of the map of `s` that borrows its strings, or NULL. A pool without a
 * `write_quorum` has the W of `first` in it. If that is NULL it has the usual one, which releases
 * before 0.3.0 gave to every pool. */
struct cluster_map *cluster_map_as_founded(const struct cluster_map *file, const struct config *s,
                                           const struct cluster_map *first);
/* Returns true if every number of `earlier` means the same in `later`. */
bool cluster_map_follows(const struct cluster_map *later, const struct cluster_map *earlier);

/* Returns true if the pool needs the last line of the stored form. */
static inline bool pool_is_changed(const struct map_pool *p) {
  return p->w != p->w_first || p->state != POOL_IN_USE;
}

/* Encodes all but `self` and `gone` into bytes that the caller frees. */
_must_check_ int cluster_map_encode(const struct cluster_map *map, uint8_t **ret_bytes,
                                    size_t *ret_len);
/* Returns ERR_CORRUPT for bytes that are no map. The caller sets `self`. */
_must_check_ int cluster_map_decode(struct slice bytes, struct cluster_map **ret_map);
/* Does the same for the cluster_map_canonical text of a first map. Addresses and paths are "". */
_must_check_ int cluster_map_parse(const char *canonical, struct cluster_map **ret_map);

/* Only its own host can recognise a drive at a new path. To the others, the file seems to replace
 * it with one that has no `name`. Returns whether `merged` does that to this drive. */
bool moved_drive_is_possible(const struct cluster_map *running, const struct cluster_map *merged,
                             unsigned drive);
struct moved_advice {
  char text[512];
};
/* Returns a sentence to append, from its ". " on, about such drives of `host`, or "". */
struct moved_advice moved_drives_advise(const struct cluster_map *running,
                                        const struct cluster_map *merged, unsigned host);

#endif
