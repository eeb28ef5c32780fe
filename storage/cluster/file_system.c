/* file_system.c: see file_system.h. */
#include "storage/cluster/file_system.h"

#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#define ZFS_MAGIC 0x2fc12fc1
#define UNRELIABLE ", where syncs, locks and memory maps may not work as on a local disk"
#define IN_MEMORY ", which loses all data when the machine restarts"

static const struct file_system_risk risks[] = {
    {"NFS" UNRELIABLE, NFS_SUPER_MAGIC, true},
    {"SMB" UNRELIABLE, SMB_SUPER_MAGIC, true},
    {"SMB" UNRELIABLE, SMB2_SUPER_MAGIC, true},
    {"SMB" UNRELIABLE, CIFS_SUPER_MAGIC, true},
    {"FUSE" UNRELIABLE, FUSE_SUPER_MAGIC, true},
    {"tmpfs" IN_MEMORY, TMPFS_MAGIC, true},
    {"ramfs" IN_MEMORY, RAMFS_MAGIC, true},
    {"overlayfs, which loses all data when its container is removed; mount a volume there",
     OVERLAYFS_SUPER_MAGIC, false},
    {"ZFS, which cannot set blocks aside, so the drive fails if another program fills the dataset",
     ZFS_MAGIC, false},
};

const struct file_system_risk *file_system_risk_of(uint32_t magic) {
  for (size_t i = 0; i < ARRAY_LEN(risks); i++)
    if (risks[i].magic == magic) return &risks[i];
  return nullptr;
}

const struct file_system_risk *file_system_risk_at(const char *path) {
  struct statfs fs;
  return statfs(path, &fs) == 0 ? file_system_risk_of((uint32_t)fs.f_type) : nullptr;
}

uint8_t file_system_mount_depth(const char *path) {
  char at[PATH_MAX];
  struct statx dir, parent;
  if (!realpath(path, at) || statx(AT_FDCWD, at, 0, 0, &dir) != 0) return MOUNT_DEPTH_ROOT;
  for (uint8_t depth = 1; depth < MOUNT_DEPTH_ROOT; depth++, dir = parent) {
    char *slash = strrchr(at, '/');
    if (!slash) break;
    *slash = 0;
    if (statx(AT_FDCWD, at[0] ? at : "/", 0, 0, &parent) != 0) break;
    /* Only the attribute shows a bind mount, and kernels before 5.8 lack it. */
    if ((dir.stx_attributes & STATX_ATTR_MOUNT_ROOT) || dir.stx_dev_major != parent.stx_dev_major ||
        dir.stx_dev_minor != parent.stx_dev_minor)
      return depth;
  }
  return MOUNT_DEPTH_ROOT;
}
