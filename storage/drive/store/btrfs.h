/* btrfs.h: what a drive must do differently on btrfs.
 *
 * btrfs writes every change to new blocks, so a full one refuses even the commit of a delete. Its
 * quotas do not show in statvfs. None of these calls needs a privilege, or does anything on another
 * file system. */
#ifndef KOFN_STORAGE_DRIVE_STORE_BTRFS_H
#define KOFN_STORAGE_DRIVE_STORE_BTRFS_H

#include "storage/drive/store/store.h"

/* Asks that files which are created in the directory from now on be overwritten in place. */
void btrfs_write_in_place(const char *dir);
/* Lowers the figures to the limits of the subvolume's own quota group, if it has any. */
void btrfs_apply_quota(int fd, struct store_space *space);
bool btrfs_has_quota(const char *dir);

#endif
