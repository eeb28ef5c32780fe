/* index_location.h: keeps a drive's index where the configuration wants it.
 *
 * With an index_path, the drive's `index` is a symbolic link to INDEX_PATH/DRIVE-ID. All other code
 * follows the link, and so does `kofn rescue`. It is internal to storage/drive/. */
#ifndef KOFN_STORAGE_DRIVE_INDEX_LOCATION_H
#define KOFN_STORAGE_DRIVE_INDEX_LOCATION_H

#include "storage/drive/drive.h"

/* Moves the index if it is in another place. The caller holds the lock of the drive's directory
 * `dir_fd`, and no store has the index open. An index that cannot be copied stays, and the log says
 * why. Returns DRIVE_INDEX_AWAY if the link leads nowhere, unless opt->rebuilds allows an empty
 * directory there. */
_must_check_ int index_location_settle(int dir_fd, const struct drive_options *opt,
                                       const struct id128 *drive_id, struct drive_error *ret_error);
bool index_is_linked(int dir_fd);

#endif
