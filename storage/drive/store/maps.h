/* maps.h: the memory maps of files, whose addresses LMDB does not expose. */
#ifndef KOFN_STORAGE_DRIVE_STORE_MAPS_H
#define KOFN_STORAGE_DRIVE_STORE_MAPS_H

#include <sys/uio.h>

#include "config/base/base.h"

/* Asks the kernel where a file is mapped. Returns -ENOENT if it is not. The call opens and
 * closes the file, which releases this process's fcntl locks on it. */
_must_check_ int map_find(const char *file, struct iovec *ret_map);
/* Puts memory with the same bytes in the place of a map, which then has no file behind it. No other
 * thread may use the map meanwhile. Reading it can raise SIGBUS. */
_must_check_ int map_detach(struct iovec map);

#endif
