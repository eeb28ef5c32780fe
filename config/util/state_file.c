/* state_file.c: see state_file.h. */
#include "config/util/state_file.h"

#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/fd_limit.h"

#define BLOCK_BYTES 4096u /* A shorter file may be stored in its inode, and own no block. */

static size_t whole_blocks(size_t bytes) {
  return DIV_UP(bytes, BLOCK_BYTES) * BLOCK_BYTES;
}

static bool copies_on_write(int fd) {
  struct statfs fs;
  int flags = 0;
  return fstatfs(fd, &fs) == 0 && (uint32_t)fs.f_type == BTRFS_SUPER_MAGIC &&
         ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && !(flags & FS_NOCOW_FL);
}

/* Returns 0 for a missing file. */
static size_t file_size(int dir_fd, const char *name) {
  struct stat st;
  return fstatat(dir_fd, name, &st, 0) == 0 ? (size_t)st.st_size : 0;
}

/* Writes `content`, padded with spaces to at least `size` bytes, and syncs it. */
static int file_write(int dir_fd, const char *name, int open_flags, struct slice content,
                      size_t size) {
  const int fd =
      FD_OPEN(openat(dir_fd, name, O_WRONLY | O_NOFOLLOW | O_CLOEXEC | open_flags, 0600));
  if (fd < 0) return fd_limit_note(-errno, "save the state file");
  if (copies_on_write(fd)) (void)ioctl(fd, FS_IOC_SETFLAGS, &(int){FS_NOCOW_FL});
  size = MAX(size, content.len);
  _cleanup_free_ char *bytes = xcalloc(size + 1, 1);
  memset(bytes, ' ', size);
  memcpy(bytes, content.data, content.len);
  int err = 0;
  for (size_t done = 0; err == 0 && done < size;) {
    const ssize_t n = write(fd, bytes + done, size - done);
    if (n < 0 && errno != EINTR) err = -errno;
    done += (size_t)MAX(n, 0);
  }
  if (err == 0 && fsync(fd) < 0) err = -errno;
  if (close(fd) < 0 && err == 0) err = -errno;
  return err;
}

static int replace_with_new(int dir_fd, const char *name, struct slice content, size_t size) {
  char fresh[NAME_MAX + sizeof ".new"];
  snprintf(fresh, sizeof fresh, "%s.new", name);
  int err = file_write(dir_fd, fresh, O_CREAT | O_TRUNC, content, size);
  if (err == 0 && (renameat(dir_fd, fresh, dir_fd, name) < 0 || fsync(dir_fd) < 0)) err = -errno;
  if (err < 0) (void)unlinkat(dir_fd, fresh, 0);
  return err;
}

struct spare {
  char name[NAME_MAX];
  size_t bytes;
};

static struct spare spare_of(int dir_fd, const char *name, bool second) {
  struct spare s;
  snprintf(s.name, sizeof s.name, "%s.spare%s", name, second ? "2" : "");
  s.bytes = file_size(dir_fd, s.name);
  return s;
}

static struct spare spare_largest(int dir_fd, const char *name) {
  const struct spare first = spare_of(dir_fd, name, false), second = spare_of(dir_fd, name, true);
  return second.bytes > first.bytes ? second : first;
}

static void spare_grow(int dir_fd, const char *name, bool second, size_t bytes) {
  const struct spare s = spare_of(dir_fd, name, second);
  if (s.bytes < bytes) (void)replace_with_new(dir_fd, s.name, SLICE_LIT(""), bytes);
}

void state_file_add_spares(const char *dir, const char *name, size_t bytes) {
  const int dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (dir_fd < 0) return;
  spare_grow(dir_fd, name, false, bytes);
  spare_grow(dir_fd, name, true, bytes);
  close(dir_fd);
}

size_t state_file_spare_bytes(int dir_fd, const char *name) {
  return spare_largest(dir_fd, name).bytes;
}

/* The first sync is for a process that was killed right after an exchange. On the disk, the spare
 * may then still be the current file. */
bool state_file_exchange(int dir_fd, const char *name, struct slice content) {
  const struct spare s = spare_largest(dir_fd, name);
  const unsigned how = faccessat(dir_fd, name, F_OK, 0) == 0 ? RENAME_EXCHANGE : 0;
  return fsync(dir_fd) == 0 && file_write(dir_fd, s.name, 0, content, s.bytes) == 0 &&
         renameat2(dir_fd, s.name, dir_fd, name, how) == 0 && fsync(dir_fd) == 0;
}

int state_file_replace(int dir_fd, const char *name, struct slice content) {
  return replace_with_new(dir_fd, name, content, 0);
}

int state_file_save_text(int dir_fd, const char *name, struct slice text) {
  const size_t roomy = whole_blocks(text.len + text.len / 2 + BLOCK_BYTES);
  const int err = replace_with_new(dir_fd, name, text, roomy);
  if (err == 0) spare_grow(dir_fd, name, false, roomy);
  return err_is_full_disk(err) && state_file_exchange(dir_fd, name, text) ? 0 : err;
}

void state_file_reserve(const char *dir, const char *name, size_t bytes) {
  const int dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (dir_fd < 0) return;
  const int fd = openat(dir_fd, name, O_RDONLY | O_CLOEXEC);
  const size_t size = file_size(dir_fd, name), wanted = whole_blocks(bytes);
  if (fd >= 0 && (size < wanted || copies_on_write(fd))) {
    _cleanup_free_ char *copy = xcalloc(wanted, 1);
    if (read(fd, copy, wanted) == (ssize_t)size)
      (void)replace_with_new(dir_fd, name, slice_of(copy, wanted), 0);
  }
  if (fd >= 0) close(fd);
  close(dir_fd);
}
