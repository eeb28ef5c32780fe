/* file.h: replaces a file so that a crash leaves either the old or the new content.
 *
 *   write a scratch file -> sync it -> rename it -> sync the directory
 *
 * All calls block, and return 0 or -errno. A symbolic link is replaced, not followed. */
#ifndef KOFN_CONFIG_UTIL_FILE_H
#define KOFN_CONFIG_UTIL_FILE_H

#include <sys/stat.h>

#include "config/base/base.h"

/* The umask applies to `mode`. Calls for one path may overlap. */
_must_check_ int file_replace(const char *path, struct slice content, mode_t mode);
/* Gives the file the owner, group and mode of `like`. The group may differ if it has the same
 * rights as all others. */
_must_check_ int file_replace_like(const char *path, struct slice content, const struct stat *like);

/* Appends `content` to an open file, and syncs and closes it. It closes `fd` on failure too. */
_must_check_ int file_finish(int fd, struct slice content);
/* Replaces `name` with a scratch file that the caller has opened as `fd` in the same directory.
 * It calls file_finish first, and removes the scratch file on failure. */
_must_check_ int file_commit(int dir_fd, const char *scratch, int fd, struct slice content,
                             const char *name);

#endif
