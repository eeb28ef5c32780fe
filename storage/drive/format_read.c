/* format_read.c: finds the format of a closed drive. */
#include <fcntl.h>
#include <unistd.h>

#include "storage/drive/internal.h"
#include "storage/drive/store/index_file.h"

/* The store is of no use here, because its open adds tables and checksums to an older index. */
int drive_format_read(const char *path, unsigned *ret_format) {
  _cleanup_(index_file_free) struct index_file index = {};
  const int dir_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (dir_fd < 0) return -errno;
  const int fd = openat(dir_fd, "index/data.mdb", O_RDONLY | O_CLOEXEC);
  int err = fd < 0 ? -errno : index_file_open(&index, fd);
  if (err == 0) err = index_file_add_log(&index, dir_fd);
  const unsigned format = err == 0 ? index_file_format(&index) : 0;
  if (fd >= 0) close(fd);
  close(dir_fd);
  if (!format) return err < 0 ? err : ERR_CORRUPT;
  *ret_format = format;
  return 0;
}
