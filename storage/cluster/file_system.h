/* file_system.h: the file systems on which a drive may lose what it has acknowledged, and the
 * disks that it shares with other drives.
 *
 * A drive relies on fsync, on locks and on a coherent memory map of its index. A host warns of
 * these file systems at every start. It formats no drive on those that are marked `refused`,
 * unless drive.allow_any_filesystem is set. */
#ifndef KOFN_STORAGE_CLUSTER_FILE_SYSTEM_H
#define KOFN_STORAGE_CLUSTER_FILE_SYSTEM_H

#include "storage/protocol/outlook.h"

struct file_system_risk {
  const char *words; /* name and danger; completes "the drive is on ..." */
  uint32_t magic;    /* f_type of statfs(2) */
  bool refused;
};

/* Both return NULL for a known local file system, or a path that statfs cannot examine. */
const struct file_system_risk *file_system_risk_of(uint32_t magic);
const struct file_system_risk *file_system_risk_at(const char *path);

#define MOUNT_DEPTH_ROOT UINT8_MAX
/* Returns 1 if a file system is mounted at `path`, 2 if at its parent, and so on. It returns
 * MOUNT_DEPTH_ROOT for a directory of the root file system, or one that it cannot examine. */
uint8_t file_system_mount_depth(const char *path);

/* Finds where a drive's directory lies. A btrfs subvolume with a quota has a space of its own. */
struct drive_disks file_system_disks(const char *path);
/* Follows a block device's directory in sysfs through partitions and volumes to its disk, or to the
 * first device that is made of several. Returns a number for that, or 0. */
uint32_t file_system_disk_at(const char *sys_dir);

#endif
