/* file_system.c: see file_system.h. */
#include "storage/cluster/file_system.h"

#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <linux/magic.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "codec/sum/crc32c.h"
#include "storage/drive/store/btrfs.h"

#define ZFS_MAGIC 0x2fc12fc1
#define UNRELIABLE ", where syncs, locks and memory maps may not work as on a local disk"
#define IN_MEMORY ", which loses all data when the machine restarts"

static const struct file_system_risk risks[] = {
    {"NFS" UNRELIABLE, NFS_SUPER_MAGIC, true},
    {"SMB" UNRELIABLE, SMB_SUPER_MAGIC, true},
    {"SMB" UNRELIABLE, SMB2_SUPER_MAGIC, true},
    {"SMB" UNRELIABLE, CIFS_SUPER_MAGIC, true},
    {"CephFS" UNRELIABLE, CEPH_SUPER_MAGIC, true},
    {"9p" UNRELIABLE, V9FS_MAGIC, true},
    {"AFS" UNRELIABLE, AFS_FS_MAGIC, true},
    {"AFS" UNRELIABLE, AFS_SUPER_MAGIC, true},
    {"vboxsf" UNRELIABLE, 0x786f4256, true},
    {"Lustre" UNRELIABLE, 0x0bd00bd0, true},
    {"GPFS" UNRELIABLE, 0x47504653, true},
    {"BeeGFS" UNRELIABLE, 0x19830326, true},
    {"a shared folder of Docker Desktop" UNRELIABLE, 0x6a656a63, false},
    {"FUSE" UNRELIABLE, FUSE_SUPER_MAGIC, true},
    {"tmpfs" IN_MEMORY, TMPFS_MAGIC, true},
    {"ramfs" IN_MEMORY, RAMFS_MAGIC, true},
    {"overlayfs, which loses all data when its container is removed; mount a volume there",
     OVERLAYFS_SUPER_MAGIC, false},
    {"ZFS, which cannot set blocks aside, so the drive fails if another program fills the dataset",
     ZFS_MAGIC, false},
};

const struct file_system_risk *file_system_risk_of(uint32_t magic) {
  static const struct file_system_risk unknown = {"a file system of unknown type" UNRELIABLE};
  if (magic == EXT4_SUPER_MAGIC || magic == XFS_SUPER_MAGIC || magic == BTRFS_SUPER_MAGIC ||
      magic == F2FS_SUPER_MAGIC)
    return nullptr;
  for (size_t i = 0; i < ARRAY_LEN(risks); i++)
    if (risks[i].magic == magic) return &risks[i];
  return &unknown;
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

/* ---- what drives share ---- */

/* Each btrfs subvolume and ZFS dataset has a device number of its own, but the source of their
 * mounts names what they share. Returns the number of that device, or a hash of its name. */
static uint32_t volume_of(const char *path, const struct stat *st) {
  char real[PATH_MAX], line[3 * PATH_MAX];
  struct stat source;
  uint32_t volume = (uint32_t)st->st_dev;
  FILE *mounts = major(volume) || !realpath(path, real) ? nullptr : fopen("/proc/mounts", "re");
  size_t longest = 0;
  for (struct mntent m; mounts && getmntent_r(mounts, &m, line, sizeof line);) {
    const size_t len = m.mnt_dir[1] ? strlen(m.mnt_dir) : 0;
    if (len < longest || strncmp(real, m.mnt_dir, len) != 0 || (real[len] && real[len] != '/'))
      continue;
    longest = len;
    const bool zfs = strcmp(m.mnt_type, "zfs") == 0, btrfs = strcmp(m.mnt_type, "btrfs") == 0;
    const size_t name_len = strcspn(m.mnt_fsname, zfs ? "/" : "");
    if (btrfs && stat(m.mnt_fsname, &source) == 0 && S_ISBLK(source.st_mode))
      volume = (uint32_t)source.st_rdev;
    else
      volume = zfs || btrfs ? crc32c(0, m.mnt_fsname, name_len) : (uint32_t)st->st_dev;
  }
  if (mounts) fclose(mounts);
  return volume;
}

uint32_t file_system_disk_at(const char *sys_dir) {
  char at[PATH_MAX], name[PATH_MAX + 16];
  for (bool found = realpath(sys_dir, at); found;) {
    glob_t members = {};
    snprintf(name, sizeof name, "%s/partition", at);
    if (access(name, F_OK) == 0) *strrchr(at, '/') = 0;
    snprintf(name, sizeof name, "%s/slaves/*", at);
    found = glob(name, 0, nullptr, &members) == 0 && members.gl_pathc == 1 &&
            realpath(members.gl_pathv[0], at);
    globfree(&members);
    if (!found) return crc32c(0, at, strlen(at));
  }
  return 0;
}

static uint32_t disk_of(uint32_t volume) {
  char sys_dir[64];
  snprintf(sys_dir, sizeof sys_dir, "/sys/dev/block/%u:%u", major(volume), minor(volume));
  const uint32_t disk = file_system_disk_at(sys_dir);
  return disk ? disk : volume;
}

struct drive_disks file_system_disks(const char *path) {
  char index[PATH_MAX];
  struct stat st;
  if (stat(path, &st) != 0) return (struct drive_disks){};
  const uint32_t volume = volume_of(path, &st);
  struct drive_disks found = {btrfs_has_quota(path) ? (uint32_t)st.st_dev : volume,
                              disk_of(volume)};
  snprintf(index, sizeof index, "%s/index", path);
  if (stat(index, &st) == 0) found.index = disk_of(volume_of(index, &st));
  return found;
}
