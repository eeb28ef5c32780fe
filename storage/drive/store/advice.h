/* advice.h: asks the kernel to read a part of a file into the page cache. */
#ifndef KOFN_STORAGE_DRIVE_STORE_ADVICE_H
#define KOFN_STORAGE_DRIVE_STORE_ADVICE_H

#include <fcntl.h>

#include "config/base/base.h"

#define ADVICE_SHORT_BYTES (UINT64_C(128) << 10)
#define ADVICE_LONG_BYTES (UINT64_C(1) << 20)

/* The kernel silently cuts advice down to a limit of the device. Short pieces therefore follow each
 * long one, and do nothing if that was obeyed. The call waits only if the disk's queue is full. */
static inline void advise_read(int fd, uint64_t offset, uint64_t len) {
  for (uint64_t at = 0; at < len; at += ADVICE_SHORT_BYTES) {
    const uint64_t piece = at % ADVICE_LONG_BYTES ? ADVICE_SHORT_BYTES : ADVICE_LONG_BYTES;
    (void)posix_fadvise(fd, (off_t)(offset + at), (off_t)MIN(len - at, piece), POSIX_FADV_WILLNEED);
  }
}

#endif
