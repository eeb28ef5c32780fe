/* inventory.h: finds the chunks of a blob without any index.
 *
 * A file's name ends with a random generation, so only a directory's listing reveals it. The
 * inventory lists all directories and scans all segments into a hash table. The table lies in a
 * scratch file and takes 80 bytes for each chunk, so memory does not grow with the drives. */
#ifndef KOFN_STORAGE_RESCUE_INVENTORY_H
#define KOFN_STORAGE_RESCUE_INVENTORY_H

#include "storage/drive/store/store.h"
#include "storage/rescue/drives.h"

#define INVENTORY_FILES_MAX (2 * MAP_SLOTS_MAX) /* of one blob; a chunk may have several copies */

struct inventory_file {
  struct id128 data_id;
  uint64_t gen;          /* 0: a free place of the table */
  uint32_t offset, span; /* of an entry of the segment `gen`; a span of 0: a chunk file */
  uint32_t drive;
  uint16_t index;
  uint16_t taken;
};

struct inventory {
  int fd;
  uint64_t file_count, place_count;
};

/* Builds the table in the empty file `fd`, which stays the caller's. All errors in this header are
 * errors of that file. */
_must_check_ int inventory_build(struct inventory *c, struct rescue_drives *drives, int fd);
/* Finds a blob's files, marks them as taken, and returns their number. */
_must_check_ int inventory_take(struct inventory *c, const struct id128 *data_id,
                                struct inventory_file out[INVENTORY_FILES_MAX]);
/* Returns 1 and the next blob that was never taken, or 0 at the end. Start with *at = 0. */
_must_check_ int inventory_next_left(struct inventory *c, uint64_t *at, struct id128 *ret_data_id);

/* This is as much of a store as the readers of chunks need: one file that is already open. */
struct lone_file {
  struct store store;
  struct store_file file;
  int fd; /* or the drive's error; the caller closes it */
};
void lone_file_open(struct lone_file *lone, const struct rescue_drive *d,
                    const struct chunk_name *name);

#endif
