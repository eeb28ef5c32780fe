/* state_file.h: small files that a host can still write when their disk is full.
 *
 * While there is room, each file gets the blocks for its later writes. On btrfs these files are
 * written in place. That does not help on ZFS or after a snapshot, where every write needs new
 * blocks. All calls block, and calls for one file must not overlap. */
#ifndef KOFN_CONFIG_UTIL_STATE_FILE_H
#define KOFN_CONFIG_UTIL_STATE_FILE_H

#include <errno.h>

#include "config/base/base.h"

/* Replaces a file atomically and durably, by way of NAME.new. Returns 0 or -errno. */
_must_check_ int state_file_replace(int dir_fd, const char *name, struct slice content);
/* Does the same on a full disk: overwrites the largest spare, and exchanges it with the file.
 * Content that is shorter than state_file_spare_bytes is padded with spaces. */
_must_check_ bool state_file_exchange(int dir_fd, const char *name, struct slice content);
size_t state_file_spare_bytes(int dir_fd, const char *name);
/* Replaces or exchanges a file that may end in spaces, and keeps NAME.spare for it. */
_must_check_ int state_file_save_text(int dir_fd, const char *name, struct slice text);
/* Tries to create two spares, for a file that is missing or too short to become one itself. */
void state_file_add_spares(const char *dir, const char *name, size_t bytes);
/* Tries to give an existing file the blocks for overwriting its first `bytes`. It may replace the
 * file with a copy that ends in zeros, so the caller must open it again. */
void state_file_reserve(const char *dir, const char *name, size_t bytes);

static inline bool err_is_full_disk(int err) {
  return err == -ENOSPC || err == -EDQUOT;
}

#endif
