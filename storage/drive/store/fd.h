/* fd.h: small steps on file descriptors that the drive takes in several places. */
#ifndef KOFN_STORAGE_DRIVE_STORE_FD_H
#define KOFN_STORAGE_DRIVE_STORE_FD_H

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "config/base/base.h"

#define ADVICE_SHORT_BYTES (UINT64_C(128) << 10)
#define ADVICE_LONG_BYTES (UINT64_C(1) << 20)

/* This is the cleanup of a descriptor, which may be negative. */
static inline void fd_release(const int *fd) {
  if (*fd >= 0) close(*fd);
}

/* Reads the start of a file, and ends it with a NUL. Returns its length, or -errno and no text. */
static inline ssize_t text_read_at(int dir_fd, const char *name, int flags, char *out, size_t cap) {
  _cleanup_(fd_release) const int fd = openat(dir_fd, name, O_RDONLY | O_CLOEXEC | flags);
  const ssize_t len = fd < 0 ? -1 : read(fd, out, cap - 1);
  out[MAX(len, 0)] = 0;
  return len < 0 ? -errno : len;
}

/* Returns false if the page cache lacks the byte at this offset, or is still reading it. */
static inline bool may_be_cached(int fd, uint64_t offset) {
  unsigned char resident = 1;
  offset -= offset % (uint64_t)getpagesize();
  void *page = mmap(nullptr, 1, PROT_READ, MAP_SHARED, fd, (off_t)offset);
  if (page == MAP_FAILED) return true;
  (void)mincore(page, 1, &resident);
  munmap(page, 1);
  return resident & 1;
}

/* Asks the kernel to read a part of a file into the page cache. It silently cuts advice down to a
 * limit of the device. Short pieces therefore follow each long one, and do nothing if that was
 * obeyed. The call waits only if the disk's queue is full. */
static inline void advise_read(int fd, uint64_t offset, uint64_t len) {
  for (uint64_t at = 0; at < len; at += ADVICE_SHORT_BYTES) {
    const uint64_t piece = at % ADVICE_LONG_BYTES ? ADVICE_SHORT_BYTES : ADVICE_LONG_BYTES;
    (void)posix_fadvise(fd, (off_t)(offset + at), (off_t)MIN(len - at, piece), POSIX_FADV_WILLNEED);
  }
}

#endif
