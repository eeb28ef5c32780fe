/* drives.h: the directories that a rescue reads. It opens everything in them for reading only. */
#ifndef KOFN_STORAGE_RESCUE_DRIVES_H
#define KOFN_STORAGE_RESCUE_DRIVES_H

#include <sys/stat.h>

#include "storage/drive/drive.h"
#include "storage/drive/store/index_file.h"

struct rescue_drive {
  const char *path; /* borrowed */
  struct stat stat;
  int dir_fd, lock_fd;
  struct id128 cluster; /* zero if drive.id is lost or damaged */
  struct index_file index;
  int index_err; /* why there is no index, or 0 */
  bool has_rows, has_files;
  bool reads_former_index;  /* index.damaged stands in for an empty index */
  struct index_file former; /* index.damaged otherwise; fd is -1 without one */
  struct index_cursor inline_cursor, former_cursor; /* keep their pages from one blob to the next */
  unsigned unlisted_dirs; /* chunk directories that could not be read to the end */
  uint64_t damaged_chunks;
  bool denied; /* the process lacks the permission to read some chunks */
};

struct rescue_drives {
  struct rescue_drive *all;
  unsigned count;
  bool has_former; /* Some drive has a `former` index. */
};

/* Opens the directories and keeps servers out of them. It refuses one that is no drive, is in use,
 * is given twice or belongs to another cluster. The caller closes `drives` even after an error. */
_must_check_ int rescue_drives_open(struct rescue_drives *drives, const char *const *paths,
                                    unsigned count, struct drive_error *ret_error);
void rescue_drives_close(struct rescue_drives *drives);
/* Returns the highest format that an index states, or 0. */
unsigned rescue_drives_format(const struct rescue_drives *drives);
/* Returns the drive that is the directory `path` or lies above it, or NULL. */
const struct rescue_drive *rescue_drive_above(const struct rescue_drives *drives, const char *path);

#endif
