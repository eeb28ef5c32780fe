/* layout.h: the placements that follow the first one (docs/internals/moves.md).
 *
 * A layout is a placement with a number. It has the members, the table that holds now, and the
 * target that the table moves towards. A tranche moves at most one slot of each partition. Each
 * change is a compare-and-swap of one register, so a number has one layout, and the highest wins.
 *
 * A drive that stays in a partition has the same slot in the table and in the target. */
#ifndef KOFN_STORAGE_PROTOCOL_LAYOUT_H
#define KOFN_STORAGE_PROTOCOL_LAYOUT_H

#include "config/base/bytes.h"
#include "storage/protocol/placement.h"

/* Returns a copy with the next number, for the caller to change, or NULL. Its arrays are
 * malloc's. */
struct placement *layout_next(const struct placement *p);

void layout_put(struct byte_writer *w, const struct placement *p);
/* Returns ERR_CORRUPT for bytes that layout_put would not have written. */
_must_check_ int layout_get(struct slice bytes, struct placement **ret_placement);
/* Decodes the members that the layout must have, with the copies that the system pool has now. */
_must_check_ int layout_members(const struct placement *p, struct cluster_map **ret_map);
/* Returns whether the layout has the map's pools, and names only its drives. */
bool layout_fits(const struct placement *p, const struct cluster_map *map);

/* Marks each drive that has a slot, is to get one, or still serves one that it had. */
void layout_drives_used(const struct placement *p, bool ret_used[MAP_DRIVES_MAX]);
/* Counts the slots that are moving or still have to. */
unsigned layout_slots_left(const struct placement *p);
/* Reorders a partition's target, so that a slot moves within its host, or else its zone, if that
 * gets a new drive. No host or zone then both gains and loses slots, so in any order of moves it
 * never has more than at the start or at the end. */
void layout_pair(const struct cluster_map *map, const uint16_t *slots, uint16_t *target,
                 unsigned n);
/* Calls layout_pair, and chooses which of the n slots moves next: one of `first` if possible, and
 * to the least crowded host. Returns ERR_NOT_FOUND at the target. */
int layout_next_slot(const struct cluster_map *map, const uint16_t *slots, uint16_t *target,
                     unsigned n, uint32_t first);

#endif
