/* survival.h: says what the requests for a pool's objects survive.
 *
 * Each of them also reads its bucket and its user in the system pool, so the weaker of the two
 * pools counts. The figures are those of the tables that hold now, and not of a first start. */
#ifndef KOFN_STORAGE_PROTOCOL_SURVIVAL_H
#define KOFN_STORAGE_PROTOCOL_SURVIVAL_H

#include "storage/protocol/outlook.h"

#define SURVIVAL_WORDS_BYTES_MAX 512

/* Lowers what a pool survives by itself to what reads of the system pool survive. */
struct survived survival_with_system(struct survived own, struct survived system);

/* Describes the pool as cluster_map_survival does. */
void survival_describe(const struct cluster_map *map, const struct placement *p, unsigned pool,
                       const struct drive_facts drives[MAP_DRIVES_MAX],
                       char out[SURVIVAL_WORDS_BYTES_MAX]);

#endif
