/* assign.h: chooses the table that a pool moves towards.
 *
 * No zone, and then no host, gets more slots of a partition than it must. Within that rule each
 * drive gets slots in proportion to its size, and about as many of each slot number, because the
 * data slots take the reads. A drive of size 0 counts as an average one. The functions are
 * pure. */
#ifndef KOFN_STORAGE_PROTOCOL_ASSIGN_H
#define KOFN_STORAGE_PROTOCOL_ASSIGN_H

#include "storage/protocol/placement.h"

/* Sets the target of each pool, as near to its table as it can be, and makes the table of each pool
 * that `next` lacks. A drive whose status is not PLACED_IN gets only the slots that no other can
 * take. Returns ERR_INVALID if a pool has fewer than N drives. After an error the caller frees
 * `next`. A system pool that has yet to change its N is spread after that, by assign_system. */
_must_check_ int assign_all(const struct cluster_map *map, struct placement *next);

/* Makes the table of a first start: that of placement_build, evened for drives of one size. Hosts
 * compute it again years later, so its result must never change. */
_must_check_ int assign_first(const struct cluster_map *map, struct placement **ret_table);

/* Changes the targets so that just the slots of `drive` go to drives of PLACED_IN. It leaves a slot
 * alone if a host would get more of its partition than reads can lose (m if the drive is
 * destroyed), and more than any has now. Returns how many slots it has redirected. */
int assign_without(const struct cluster_map *map, struct placement *next, unsigned drive);
/* Marks the drive as PLACED_OUT, and does the same. Drives of its host that do not vote get
 * nothing, or the last drive of an offline host would collect the slots of all the others. */
int assign_abandon(const struct cluster_map *map, struct placement *next, unsigned drive,
                   const bool *votes);

/* Does the work of assign_all for the system pool alone, with the N that it has in `next`. */
void assign_system(const struct cluster_map *map, struct placement *next);

#endif
