/* index_link.h: recognises a drive whose index lies on a disk that is not there. */
#ifndef KOFN_STORAGE_RESCUE_INDEX_LINK_H
#define KOFN_STORAGE_RESCUE_INDEX_LINK_H

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "config/base/base.h"

/* Returns whether the `index` of the drive at `path` is a link that leads nowhere, and to what. */
static inline bool index_link_is_broken(const char *path, char target[PATH_MAX]) {
  char link[PATH_MAX];
  snprintf(link, sizeof link, "%s/index", path);
  const ssize_t len = readlink(link, target, PATH_MAX - 1);
  target[MAX(len, 0)] = 0;
  return len > 0 && access(link, F_OK) != 0 && errno != EACCES;
}

#endif
