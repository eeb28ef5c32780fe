/* btrfs.c: see btrfs.h. Linux shows quota groups in sysfs from 5.9 on. */
#include "storage/drive/store/btrfs.h"

#include <linux/btrfs.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>

#include "config/base/hex.h"
#include "storage/drive/store/fd.h"

#define SUBVOLUME_ROOT_INODE 256

static bool btrfs_holds(int fd) {
  struct statfs fs;
  return fstatfs(fd, &fs) == 0 && (uint32_t)fs.f_type == BTRFS_SUPER_MAGIC;
}

void btrfs_write_in_place(const char *dir) {
  _cleanup_(fd_release) const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  int flags = 0;
  if (fd < 0 || !btrfs_holds(fd) || ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return;
  flags = (flags & ~(FS_COMPR_FL | FS_NOCOMP_FL)) | FS_NOCOW_FL;
  (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
}

static int group_open(int fd) {
  struct btrfs_ioctl_fs_info_args fs = {0};
  struct btrfs_ioctl_ino_lookup_args subvolume = {.objectid = SUBVOLUME_ROOT_INODE};
  char id[2 * BTRFS_FSID_SIZE + 1], path[128];
  if (ioctl(fd, BTRFS_IOC_FS_INFO, &fs) != 0 || ioctl(fd, BTRFS_IOC_INO_LOOKUP, &subvolume) != 0)
    return -errno;
  hex_encode(fs.fsid, BTRFS_FSID_SIZE, id);
  snprintf(path, sizeof path, "/sys/fs/btrfs/%.8s-%.4s-%.4s-%.4s-%.12s/qgroups/0_%llu", id, id + 8,
           id + 12, id + 16, id + 20, (unsigned long long)subvolume.treeid);
  return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* Returns 0 for a figure that cannot be read. */
static uint64_t group_read(int group_fd, const char *name) {
  char text[32];
  return text_read_at(group_fd, name, 0, text, sizeof text) > 0 ? strtoull(text, nullptr, 10) : 0;
}

void btrfs_apply_quota(int fd, struct store_space *space) {
  static const char *const limits[][2] = {{"max_referenced", "referenced"},
                                          {"max_exclusive", "exclusive"}};
  _cleanup_(fd_release) const int group_fd = group_open(fd);
  if (group_fd < 0) return;
  for (size_t i = 0; i < ARRAY_LEN(limits); i++) {
    const uint64_t limit = group_read(group_fd, limits[i][0]);
    if (limit == 0 || limit >= space->total_bytes) continue;
    /* What was written since the file system's last commit is only reserved so far. */
    uint64_t used = group_read(group_fd, "rsv_data") + group_read(group_fd, "rsv_meta_pertrans");
    used += group_read(group_fd, limits[i][1]);
    space->free_bytes = MIN(space->free_bytes, limit - MIN(used, limit));
    space->total_bytes = limit;
    space->has_quota = true;
  }
}

bool btrfs_has_quota(const char *dir) {
  struct store_space space = {.total_bytes = UINT64_MAX};
  _cleanup_(fd_release) const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd >= 0) btrfs_apply_quota(fd, &space);
  return space.has_quota;
}
