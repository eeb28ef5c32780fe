/* rotation.h: finds out whether a directory lies on a disk that seeks.
 *
 * The kernel is believed about a physical disk, and about what device mapper and md make of such
 * disks. Virtual disks, loop devices, USB bridges and RAID controllers say what they like, and
 * btrfs and ZFS name no device. These are measured. */
#ifndef KOFN_STORAGE_DRIVE_STORE_ROTATION_H
#define KOFN_STORAGE_DRIVE_STORE_ROTATION_H

#include "config/base/config_types.h"

enum rotation { ROTATION_NO, ROTATION_UNKNOWN, ROTATION_YES };

/* Returns what can be believed of the block device with this directory in sysfs. */
enum rotation rotation_of_device(const char *sys_dir);
/* Obeys `told` unless that is CONFIG_AUTO. A measurement takes about 150 ms on a hard disk, and
 * leaves no file. A disk that cannot be measured counts as one that does not rotate. */
bool rotation_find(const char *dir, enum config_switch told);
/* Does the same for the index of a drive, whose own answer is `rotates`. An index that lies on
 * another device is never taken for a hard disk just because `told` says so. */
bool rotation_find_index(const char *drive_dir, enum config_switch told, bool rotates);

#endif
