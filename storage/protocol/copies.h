/* copies.h: the layouts by which the system pool gains and drops copies (docs/internals/moves.md).
 *
 * A tranche changes N by one, in all partitions at once, and always at the last slot:
 *
 *   gain  A B C    ->  A B C d (d arrives)   ->  A B C D
 *   drop  A B C D  ->  A D C b (b leaves)    ->  A D C
 *
 * The move of a gain names the last slot, and its own drive as the former one. That of a drop names
 * the slot that the leaving drive has had. The functions are pure. */
#ifndef KOFN_STORAGE_PROTOCOL_COPIES_H
#define KOFN_STORAGE_PROTOCOL_COPIES_H

#include "storage/protocol/placement.h"

/* What a drive can do in the next tranche. */
enum drive_part { PART_NONE, PART_VOTES, PART_TAKES /* It votes, and has room for more. */ };

/* Sets the N that the system pool is to reach. A tranche that runs goes on. */
void copies_aim(struct placement *next, unsigned copies);

/* Begins the next tranche towards next->copies, but leaves its number to the caller. Returns false,
 * with `next` unchanged, if a partition has too few drives for it. */
bool copies_begin(const struct cluster_map *map, struct placement *next,
                  const enum drive_part parts[MAP_DRIVES_MAX]);

/* Ends the tranche, and sets the pool's target. */
void copies_end(const struct cluster_map *map, struct placement *next);

#endif
