/* denied.h: finds a file of a drive that a start opens, and that this process may not use.
 *
 * It takes no lock and changes nothing, so a host may be running on the drive. The segments are
 * found through the index, because a list of the directories would grow with the chunk files. */
#ifndef KOFN_STORAGE_RESCUE_DENIED_H
#define KOFN_STORAGE_RESCUE_DENIED_H

#include "config/base/base.h"

#define DENIED_NAME_BYTES_MAX 80

/* Returns whether the formatted drive at `path` has such a file, and names it relative to `path`.
 * A missing or damaged file does not count. */
bool denied_file_find(const char *path, char name[DENIED_NAME_BYTES_MAX]);

#endif
