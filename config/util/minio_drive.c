/* minio_drive.c: see minio_drive.h. */
#include "config/util/minio_drive.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define RUSTFS_SYSTEM ".rustfs.sys"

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

/* Returns the rest of `path` behind the drive that it lies in, or NULL. */
static const char *drive_find(const char *dir, char path[2 * PATH_MAX], bool in_hidden_folder) {
  static const char *const systems[] = {MINIO_SYSTEM, RUSTFS_SYSTEM};
  char system[PATH_MAX];
  if (!dir || !path_resolve(dir, path)) return nullptr;
  for (const char *slash = path; slash && slash[1]; slash = strchr(slash + 1, '/'))
    for (size_t i = 0; i < sizeof systems / sizeof *systems; i++) {
      snprintf(system, sizeof system, "%.*s/%s", (int)(slash - path), path, systems[i]);
      const bool is_hidden = slash[1] == '.' && strncmp(path, system, strlen(system)) != 0;
      if (is_hidden == in_hidden_folder && access(system, F_OK) == 0) return slash;
    }
  return nullptr;
}

bool minio_drive_endangers(const char *dir, char *words, size_t cap) {
  char path[2 * PATH_MAX];
  const char *slash = drive_find(dir, path, false);
  if (!slash) return false;
  const int len = (int)(slash - path), end = (int)(strchrnul(slash + 1, '/') - path);
  snprintf(words, cap,
           "%.*s holds MinIO's data (" MINIO_SYSTEM
           "), so MinIO takes %.*s for a bucket, and `mc rb` would erase it. Use a hidden folder "
           "such as %.*s/.kofn-data. If it has kofn's data already, rename it to that and give "
           "the new path",
           len ? len : 1, path, end, path, len, path);
  return true;
}

bool minio_drive_is_shared_by(const char *dir) {
  char path[2 * PATH_MAX];
  const char *rest = drive_find(dir, path, true);
  return rest && strcmp(rest, "/" VOLUME_BESIDE_MINIO "/" VOLUME_DRIVE) != 0;
}

bool minio_drive_is_of_other_store(const char *dir, char *words, size_t cap) {
  char format[PATH_MAX];
  const struct dirent *entry = nullptr;
  DIR *list = opendir(dir);
  while (list && (entry = readdir(list))) {
    snprintf(format, sizeof format, "%s/format.json", entry->d_name);
    if (fnmatch(".*.sys", entry->d_name, 0) == 0 && strcmp(entry->d_name, MINIO_SYSTEM) != 0 &&
        faccessat(dirfd(list), format, F_OK, 0) == 0)
      break;
  }
  if (entry)
    snprintf(words, cap,
             "%s is a volume of %s (%s), whose files kofn cannot read. Keep that server running, "
             "start kofn on an empty directory, and run `kofn import --from http://SERVER:9000 "
             "--plan`, and then the same without --plan. If MinIO was the last to use the volume, "
             "move that folder away instead",
             dir, strcmp(entry->d_name, RUSTFS_SYSTEM) == 0 ? "RustFS" : "an unknown store",
             entry->d_name);
  if (list) closedir(list);
  return entry;
}
