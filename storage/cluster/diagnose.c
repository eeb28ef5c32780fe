/* diagnose.c: looks at the directory of a drive that is out of service, so that the status can give
 * the advice that fits (report.h). These calls use the disk, so no loop makes them. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

#include "storage/cluster/file_system.h"
#include "storage/cluster/impl.h"
#include "storage/drive/store/store_files.h"

#define SAMPLE_FILES 10000 /* A look at each file of a large drive would take hours. */

static int look_at(const struct own_drive *o, const char *name, int flags) {
  char path[PATH_MAX];
  struct stat st;
  snprintf(path, sizeof path, "%s/%s", own_path(o), name);
  return fstatat(AT_FDCWD, path, &st, flags) == 0 ? 0 : -errno;
}

/* A new disk belongs to root, so the probe refuses it before it has seen that it is empty. */
static int disk_error(const struct own_drive *o) {
  struct drive_identity identity;
  struct drive_error why;
  enum drive_state state = DRIVE_FORMATTED;
  int err = look_at(o, "", 0);
  if (err == 0) err = drive_probe(own_path(o), &state, &identity, &why);
  if (err == 0 ? state == DRIVE_EMPTY
               : look_at(o, "drive.id", 0) == -ENOENT && look_at(o, "data", 0) == -ENOENT)
    return -ENOENT;
  return err == -EIO ? err : 0;
}

static bool lacks_directory(const struct own_drive *o) {
  char name[sizeof "data/ffffffff"];
  for (unsigned dir = 0; dir < STORE_CHUNK_DIRS; dir++) {
    snprintf(name, sizeof name, "data/%02x", dir);
    if (look_at(o, name, 0) == -ENOENT) return look_at(o, "drive.id", 0) == 0;
  }
  return false;
}

/* A drive that could not be opened will need its share of its file system again, so the others
 * there must not count that space as theirs. Returns 0 if that file system is not mounted. */
static uint32_t former_device(const struct own_drive *o) {
  char path[PATH_MAX];
  struct stat st;
  unsigned missing = 0;
  snprintf(path, sizeof path, "%s%s", own_path(o)[0] == '/' ? "/." : "./", own_path(o));
  for (char *slash; lstat(path, &st) != 0 && (slash = strrchr(path, '/')); *slash = 0)
    missing += slash[1] != 0;
  const unsigned depth = file_system_mount_depth(path) + missing;
  const unsigned recorded = cluster_incarnation(o->cluster, o->drive).mount_depth;
  return MIN(depth, MOUNT_DEPTH_ROOT) <= recorded ? file_system_disks(path).space : 0;
}

void own_look_for_disk(struct own_drive *o) {
  if (!o->space) o->space = former_device(o);
  const int disk_err = disk_error(o);
  const struct own_diagnosis found = {
      .index_err = look_at(o, "index", AT_SYMLINK_NOFOLLOW) == 0 ? look_at(o, "index", 0) : 0,
      .lacks_directory = lacks_directory(o),
      .has_data = look_at(o, "data", 0) != -ENOENT || look_at(o, "index/data.mdb", 0) == 0,
      .chown = next_chown(own_path(o))};
  state_lock(o->cluster->dir);
  o->diagnosis = found;
  o->disk_err = disk_err;
  state_unlock(o->cluster->dir);
}

/* Chunks are spread evenly over the directories, so the first ones stand for all. The smallest
 * chunks lie in the index. Those in a damaged one cannot be counted, but are worth a rescue. */
uint64_t own_measure_chunks(const struct own_drive *o) {
  uint64_t bytes = 0, files = 0;
  unsigned dirs = 0;
  struct drive_stats stats;
  drive_stats_get(o->open, &stats);
  for (; dirs < STORE_CHUNK_DIRS && files < SAMPLE_FILES; dirs++) {
    char path[PATH_MAX];
    struct stat st;
    snprintf(path, sizeof path, "%s/data/%02x", own_path(o), dirs);
    DIR *dir = opendir(path);
    if (!dir) return CHUNK_BYTES_UNKNOWN;
    for (const struct dirent *entry; (entry = readdir(dir)); files++)
      if (fstatat(dirfd(dir), entry->d_name, &st, 0) == 0 && S_ISREG(st.st_mode))
        bytes += MIN((uint64_t)st.st_size, (uint64_t)st.st_blocks * 512);
    closedir(dir);
  }
  if (!bytes && !stats.rows &&
      (look_at(o, "index.damaged", 0) == 0 || look_at(o, "index/index.damaged", 0) == 0))
    return CHUNK_BYTES_UNKNOWN;
  return bytes * STORE_CHUNK_DIRS / dirs + (stats.rows ? stats.index_used_bytes : 0);
}
