/* file.c: see file.h. */
#include "config/util/file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>

#include "config/base/alloc.h"
#include "config/base/random.h"

int file_finish(int fd, struct slice content) {
  int err = 0;
  for (size_t done = 0; err == 0 && done < content.len;) {
    const ssize_t n = write(fd, content.data + done, content.len - done);
    if (n < 0 && errno != EINTR) err = -errno;
    done += (size_t)MAX(n, 0);
  }
  if (err == 0 && fsync(fd) < 0) err = -errno;
  if (close(fd) < 0 && err == 0) err = -errno;
  return err;
}

int file_commit(int dir_fd, const char *scratch, int fd, struct slice content, const char *name) {
  int err = file_finish(fd, content);
  if (err == 0 && (renameat(dir_fd, scratch, dir_fd, name) < 0 || fsync(dir_fd) < 0)) err = -errno;
  if (err < 0) (void)unlinkat(dir_fd, scratch, 0);
  return err;
}

static bool make_like(int fd, const struct stat *like) {
  const bool any_group =
      like->st_uid == geteuid() && (like->st_mode >> 3 & 7) == (like->st_mode & 7);
  return (fchown(fd, like->st_uid, like->st_gid) == 0 || any_group) &&
         fchmod(fd, like->st_mode & 0777) == 0;
}

/* The scratch file has a random name, because the directory may hold any files of the user. */
static int replace(const char *path, struct slice content, mode_t mode, const struct stat *like) {
  _cleanup_free_ char *dir = xmemdup(path, strlen(path));
  const char *slash = strrchr(path, '/');
  char scratch[32];
  uint64_t random;
  random_fill(&random, sizeof random);
  snprintf(scratch, sizeof scratch, ".kofn-%016" PRIx64, random);
  const int dir_fd = open(dirname(dir), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (dir_fd < 0) return -errno;
  const int fd = openat(dir_fd, scratch, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
  const int err = fd < 0 || (like && !make_like(fd, like)) ? -errno : 0;
  if (fd >= 0 && err < 0) {
    close(fd);
    (void)unlinkat(dir_fd, scratch, 0);
  }
  const int result = err ?: file_commit(dir_fd, scratch, fd, content, slash ? slash + 1 : path);
  close(dir_fd);
  return result;
}

int file_replace(const char *path, struct slice content, mode_t mode) {
  return replace(path, content, mode, nullptr);
}

int file_replace_like(const char *path, struct slice content, const struct stat *like) {
  return replace(path, content, 0600, like);
}
