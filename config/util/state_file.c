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
#include "config/util/file.h"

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

static int file_open(int dir_fd, const char *name, int flags) {
  const int fd = FD_OPEN(openat(dir_fd, name, O_WRONLY | O_NOFOLLOW | O_CLOEXEC | flags, 0600));
  if (fd < 0) return fd_limit_note(-errno, "save the state file");
  if (copies_on_write(fd)) (void)ioctl(fd, FS_IOC_SETFLAGS, &(int){FS_NOCOW_FL});
  return fd;
}

/* Returns a copy of `content` that is padded with spaces to at least *size bytes. */
static char *padded(struct slice content, size_t *size) {
  *size = MAX(*size, content.len);
  return memcpy(memset(xcalloc(*size, 1), ' ', *size), content.data, content.len);
}

static int replace_with_new(int dir_fd, const char *name, struct slice content, size_t size) {
  char fresh[NAME_MAX + sizeof ".new"];
  snprintf(fresh, sizeof fresh, "%s.new", name);
  _cleanup_free_ char *bytes = padded(content, &size);
  const int fd = file_open(dir_fd, fresh, O_CREAT | O_TRUNC);
  if (fd < 0) (void)unlinkat(dir_fd, fresh, 0);
  return fd < 0 ? fd : file_commit(dir_fd, fresh, fd, slice_of(bytes, size), name);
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

/* An empty file that keeps room in the directory for the entry of a missing one. A rename adds the
 * new entry before it removes the old, and XFS may need a block for that. It goes only when a
 * rename has failed: without it, XFS may move the directory back into an inode that is full. */
static struct spare placeholder_of(const char *name) {
  struct spare s = {};
  snprintf(s.name, sizeof s.name, "%s.room", name);
  return s;
}

void state_file_add_spares(const char *dir, const char *name, size_t bytes) {
  const int dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (dir_fd < 0) return;
  spare_grow(dir_fd, name, false, bytes);
  spare_grow(dir_fd, name, true, bytes);
  if (!file_size(dir_fd, name)) (void)mknodat(dir_fd, placeholder_of(name).name, S_IFREG | 0600, 0);
  close(dir_fd);
}

size_t state_file_spare_bytes(int dir_fd, const char *name) {
  return spare_largest(dir_fd, name).bytes;
}

/* The first sync is for a process that was killed right after an exchange. On the disk, the spare
 * may then still be the current file. */
bool state_file_exchange(int dir_fd, const char *name, struct slice content) {
  struct spare s = spare_largest(dir_fd, name);
  const unsigned how = faccessat(dir_fd, name, F_OK, 0) == 0 ? RENAME_EXCHANGE : 0;
  _cleanup_free_ char *bytes = padded(content, &s.bytes);
  const int fd = fsync(dir_fd) == 0 ? file_open(dir_fd, s.name, 0) : -1;
  if (fd < 0 || file_finish(fd, slice_of(bytes, s.bytes)) != 0) return false;
  int err = renameat2(dir_fd, s.name, dir_fd, name, how);
  if (err < 0 && unlinkat(dir_fd, placeholder_of(name).name, 0) == 0)
    err = renameat2(dir_fd, s.name, dir_fd, name, how);
  return err == 0 && fsync(dir_fd) == 0;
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
