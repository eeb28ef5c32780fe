/* minio_drive.c: see minio_drive.h. */
#include "config/util/minio_drive.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Resolves as much of the path as exists, and appends the rest. */
static bool path_resolve(const char *dir, char out[2 * PATH_MAX]) {
  char head[PATH_MAX];
  for (size_t len = strlen(dir) + 1; len-- > 0;) {
    if (len > 0 && dir[len] && dir[len - 1] != '/') continue;
    snprintf(head, sizeof head, "%.*s", (int)len, dir);
    if (!realpath(len ? head : ".", out)) continue;
    if (dir[len]) snprintf(out + strlen(out), PATH_MAX, "/%s", dir + len);
    return true;
  }
  return false;
}

bool minio_drive_endangers(const char *dir, char *words, size_t cap) {
  char path[2 * PATH_MAX], system[PATH_MAX];
  if (!dir || !path_resolve(dir, path)) return false;
  for (const char *slash = path; slash && slash[1]; slash = strchr(slash + 1, '/')) {
    const int len = (int)(slash - path), end = (int)(strchrnul(slash + 1, '/') - path);
    snprintf(system, sizeof system, "%.*s/" MINIO_SYSTEM, len, path);
    const bool is_hidden = slash[1] == '.' && strncmp(path, system, strlen(system)) != 0;
    if (is_hidden || access(system, F_OK) < 0) continue;
    snprintf(words, cap,
             "%.*s holds MinIO's data (" MINIO_SYSTEM
             "), so MinIO takes %.*s for a bucket, and `mc rb` would erase it. Use a hidden folder "
             "such as %.*s/.kofn-data. If it has kofn's data already, rename it to that and give "
             "the new path",
             len ? len : 1, path, end, path, len, path);
    return true;
  }
  return false;
}
