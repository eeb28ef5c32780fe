/* mark.c: see mark.h. */
#include "storage/cluster/trust/mark.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "config/base/err.h"

#define MARK_FILE "trusted"

bool trust_is_marked(const char *dir) {
  char path[PATH_MAX + sizeof "/" MARK_FILE];
  snprintf(path, sizeof path, "%s/" MARK_FILE, dir);
  return access(path, F_OK) == 0 || errno != ENOENT;
}

int trust_mark(const char *dir, struct drive_error *ret_error) {
  const int dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const int fd = dir_fd < 0 ? -1 : openat(dir_fd, MARK_FILE, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
  const int err = fd < 0 || fsync(fd) < 0 || fsync(dir_fd) < 0 ? -errno : 0;
  if (fd >= 0) close(fd);
  if (dir_fd >= 0) close(dir_fd);
  if (err == 0) return 0;
  snprintf(ret_error->text, sizeof ret_error->text, "cannot write %.200s/" MARK_FILE ": %s", dir,
           err_words(err));
  return ERR_CONFIG;
}
