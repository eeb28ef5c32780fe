/* index_location.c: moves an index between its drive and an index_path (see index_location.h).
 *
 *   copy and sync the files -> `index.next` leads to the copy -> `index` becomes `index.last`
 *     -> `index.next` becomes `index` -> `index.last` goes
 *
 * After a crash between the two renames, the next call does the second. After any other it begins
 * again. An index outside the drive is never deleted, because a copy of the drive has its link. */
#include "storage/drive/index_location.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/stat.h>

#include "config/base/hex.h"
#include "config/base/log.h"
#include "config/base/next_step.h"
#include "storage/drive/store/btrfs.h"
#include "storage/drive/store/fd.h"

#define INDEX "index"
#define INDEX_NEXT "index.next"
#define INDEX_LAST "index.last"
#define LOCATION_BYTES (PATH_MAX + ID128_HEX_LEN + 2)
#define COPY_BYTES (1u << 30)
#define DIRECTORY (O_RDONLY | O_DIRECTORY | O_CLOEXEC)

struct move {
  int dir_fd;
  const struct drive_options *opt;
  char link[LOCATION_BYTES];   /* what `index` leads to, or "" */
  char wanted[LOCATION_BYTES]; /* the directory for the copy */
};

static bool has_entry(int dir_fd, const char *name) {
  struct stat st;
  return fstatat(dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0;
}

bool index_is_linked(int dir_fd) {
  struct stat st;
  return fstatat(dir_fd, INDEX, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISLNK(st.st_mode);
}

static int dir_sync(int at_fd, const char *name) {
  _cleanup_(fd_release) const int fd = openat(at_fd, name, DIRECTORY);
  return fd >= 0 && fsync(fd) == 0 ? 0 : -errno;
}

/* Calls `each` for the entries of a directory until it fails. */
static int dir_each(int at_fd, const char *name, int (*each)(int fd, const char *file, int arg),
                    int arg) {
  int fd = openat(at_fd, name, DIRECTORY), err = 0;
  if (fd < 0) return -errno;
  DIR *dir = fdopendir(fd);
  if (!dir) {
    close(fd);
    return -ENOMEM;
  }
  const struct dirent *entry;
  for (errno = 0; err == 0 && (entry = readdir(dir)); errno = 0)
    if (entry->d_name[0] != '.') err = each(fd, entry->d_name, arg);
  if (err == 0) err = -errno;
  closedir(dir);
  return err;
}

static int file_remove(int fd, const char *file, int unused) {
  return unlinkat(fd, file, 0) == 0 ? 0 : -errno;
}

static int file_copy(int from_dir, const char *file, int to_dir) {
  _cleanup_(fd_release) const int from = openat(from_dir, file, O_RDONLY | O_CLOEXEC);
  if (from < 0) return -errno;
  _cleanup_(fd_release) const int to =
      openat(to_dir, file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  ssize_t n = to < 0 ? -1 : 1;
  while (n > 0) n = sendfile(to, from, nullptr, COPY_BYTES);
  return n < 0 || fsync(to) != 0 ? -errno : 0;
}

/* Removes a link, or a directory with its files. */
static int entry_remove(int dir_fd, const char *name) {
  if (unlinkat(dir_fd, name, 0) == 0 || errno == ENOENT) return 0;
  int err = dir_each(dir_fd, name, file_remove, 0);
  return err < 0 || unlinkat(dir_fd, name, AT_REMOVEDIR) == 0 ? err : -errno;
}

static int switch_finish(int dir_fd) {
  if (!has_entry(dir_fd, INDEX_LAST) && !has_entry(dir_fd, INDEX_NEXT)) return 0;
  if (!has_entry(dir_fd, INDEX) && has_entry(dir_fd, INDEX_LAST) &&
      renameat(dir_fd, INDEX_NEXT, dir_fd, INDEX) != 0)
    return -errno;
  if (fsync(dir_fd) != 0) return -errno;
  int err = entry_remove(dir_fd, INDEX_NEXT);
  return err < 0 ? err : entry_remove(dir_fd, INDEX_LAST);
}

static int switch_over(const struct move *m) {
  if (m->opt->index_path && symlinkat(m->wanted, m->dir_fd, INDEX_NEXT) != 0) return -errno;
  if (fsync(m->dir_fd) != 0 || renameat(m->dir_fd, INDEX, m->dir_fd, INDEX_LAST) != 0)
    return -errno;
  return switch_finish(m->dir_fd);
}

/* Replaces what an earlier move has left in the wanted directory. */
static int wanted_fill(const struct move *m, bool copies) {
  if (mkdir(m->wanted, 0700) != 0 && errno != EEXIST) return -errno;
  btrfs_write_in_place(m->wanted);
  _cleanup_(fd_release) const int fd = open(m->wanted, DIRECTORY);
  if (fd < 0) return -errno;
  int err = dir_each(fd, ".", file_remove, 0);
  if (err == 0 && copies) err = dir_each(m->dir_fd, INDEX, file_copy, fd);
  if (err == 0) err = dir_sync(fd, ".");
  if (err == 0) err = dir_sync(fd, "..");
  if (err < 0 && dir_each(fd, ".", file_remove, 0) == 0) (void)rmdir(m->wanted);
  return err;
}

static int refuse_away(const struct move *m, int err, struct drive_error *e) {
  snprintf(e->text, sizeof e->text,
           "its index in %.600s cannot be reached (%s): mount that disk; if it is lost, "
           "`kofn status` has the steps",
           m->link, err_words(err));
  return DRIVE_INDEX_AWAY;
}

/* The index may be intact behind a closed directory, so this advises no rebuild. */
static int refuse_closed(const struct move *m, struct drive_error *e) {
  snprintf(e->text, sizeof e->text, "its index in %.400s cannot be reached: %.600s", m->link,
           next_file_error(-EACCES, m->link).text);
  return DRIVE_INDEX_AWAY;
}

static int refuse_move(const struct move *m, int err, struct drive_error *e) {
  const char *to = m->opt->index_path ? m->opt->index_path : m->opt->path;
  snprintf(e->text, sizeof e->text, "%.400s: moving the index to %.400s: %.600s", m->opt->path, to,
           next_directory_error(err, to).text);
  e->denied = err == -EACCES || err == -EPERM;
  return ERR_CONFIG;
}

int index_location_settle(int dir_fd, const struct drive_options *opt, const struct id128 *drive_id,
                          struct drive_error *ret_error) {
  struct move m = {dir_fd, opt};
  struct stat have, want;
  char id[ID128_HEX_LEN + 1], real[PATH_MAX];
  const char *dir = opt->index_path ? opt->index_path : opt->path;
  id128_hex(drive_id, id);
  snprintf(m.wanted, sizeof m.wanted, "%s/%s", dir[0] != '/' && realpath(dir, real) ? real : dir,
           opt->index_path ? id : INDEX_NEXT);
  int err = switch_finish(dir_fd);
  if (err < 0) return refuse_move(&m, err, ret_error);
  const bool linked = readlinkat(dir_fd, INDEX, m.link, sizeof m.link - 1) > 0;
  if (!opt->index_path && !strstr(m.link, id)) return 0; /* A link of the operator's own stays. */
  const int away = fstatat(dir_fd, INDEX, &have, 0) == 0 ? 0 : -errno;
  if (away && !linked) return 0; /* The check makes a new index, which then moves. */
  const bool found = stat(m.wanted, &want) == 0;
  if (!away && found && have.st_dev == want.st_dev && have.st_ino == want.st_ino) return 0;
  if (away == -EACCES && !found) return refuse_closed(&m, ret_error);
  if (away && !found && !opt->rebuilds) return refuse_away(&m, away, ret_error);
  /* An index that waits in the new place has come with its disk. */
  if (!away || !found) err = wanted_fill(&m, !away);
  if (err < 0 && !away) {
    (void)refuse_move(&m, err, ret_error);
    log_error("drive", "%s. The index stays where it is", ret_error->text);
    *ret_error = (struct drive_error){""};
    return 0;
  }
  if (err == 0) err = switch_over(&m);
  if (err < 0) return refuse_move(&m, err, ret_error);
  log_info("drive", "%s: its index is in %s now%s%s", opt->path,
           opt->index_path ? m.wanted : "its own directory",
           linked && !away ? "; you may delete " : "", away ? "" : m.link);
  return 0;
}
