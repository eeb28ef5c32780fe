/* drives.c: see drives.h. drive_probe is of no use here, because it demands a writable directory
 * and a sound drive.id. */
#include "storage/rescue/drives.h"

#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "storage/drive/id_file.h"
#include "storage/drive/store/fd.h"

#define READ_ONLY (O_RDONLY | O_CLOEXEC | O_NONBLOCK)

static int refuse(struct drive_error *e, const char *path, const char *words, const char *other) {
  snprintf(e->text, sizeof e->text, "%s: %s%s", path, words, other);
  return ERR_REFUSED;
}

static bool same_file(const struct stat *a, const struct stat *b) {
  return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

static struct id128 cluster_of(int dir_fd) {
  char text[ID_FILE_BYTES_MAX + 1];
  struct drive_identity id;
  const ssize_t len = text_read_at(dir_fd, ID_FILE, O_NONBLOCK, text, sizeof text);
  return len > 0 && id_parse(slice_of(text, (size_t)len), &id) == 0 ? id.cluster_id
                                                                    : (struct id128){};
}

static bool has_rows(struct index_file *index) {
  _cleanup_(index_cursor_close) struct index_cursor cursor = {0};
  struct index_entry entry;
  index_seek(&cursor, index, STORE_ROWS, SLICE_LIT(""));
  return index_next(&cursor, &entry);
}

/* A host sets a damaged index aside and makes an empty one. Until that has copied rows from other
 * drives, only the former index knows the objects. Afterwards its rows are outdated, but it still
 * has the rows and small chunks that the other drives could not rebuild. */
static void former_index_open(struct rescue_drive *d) {
  struct index_file former = {0};
  int fd = openat(d->dir_fd, "index/index.damaged", READ_ONLY);
  if (fd < 0) fd = openat(d->dir_fd, "index.damaged", READ_ONLY);
  if (fd < 0) return;
  if (index_file_open(&former, fd) < 0) {
    close(fd);
    return;
  }
  if (d->index_err < 0 || d->has_rows) {
    d->former = former;
    return;
  }
  index_file_free(&d->index);
  close(d->index.fd);
  d->index = former;
  d->index.damaged = d->reads_former_index = true;
}

static int open_one(struct rescue_drive *d, const char *path, struct drive_error *e) {
  *d = (struct rescue_drive){.path = path, .lock_fd = -1, .index.fd = -1, .former.fd = -1};
  d->dir_fd = open(path, READ_ONLY | O_DIRECTORY);
  if (d->dir_fd < 0 || fstat(d->dir_fd, &d->stat) != 0)
    return refuse(e, path, err_words(-errno), "");
  d->lock_fd = openat(d->dir_fd, "lock", READ_ONLY);
  if (d->lock_fd >= 0 && flock(d->lock_fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    return refuse(e, path, "a server is using this drive; stop it first", "");
  d->cluster = cluster_of(d->dir_fd);
  int fd = openat(d->dir_fd, "index/data.mdb", READ_ONLY);
  d->index_err = fd < 0 ? -errno : index_file_open(&d->index, fd);
  if (d->index_err == 0) d->index_err = index_file_add_log(&d->index, d->dir_fd);
  if (d->index_err == -EACCES)
    return refuse(e, path, "permission denied; run as the drive's owner or as root", "");
  if (d->index_err == -EMFILE || d->index_err == -ENOMEM)
    return refuse(e, path, err_words(d->index_err), "");
  if (fd < 0 && faccessat(d->dir_fd, "data", F_OK, 0) != 0)
    return refuse(
        e, path, "not a drive: it has neither index/data.mdb nor data/",
        ". For a mounted disk, name the drive's directory on it; leave an empty disk out");
  d->has_rows = d->index_err == 0 && has_rows(&d->index);
  former_index_open(d);
  return 0;
}

int rescue_drives_open(struct rescue_drives *drives, const char *const *paths, unsigned count,
                       struct drive_error *ret_error) {
  *drives = (struct rescue_drives){.all = xcalloc(count, sizeof *drives->all)};
  for (unsigned i = 0; i < count; i++) {
    struct rescue_drive *d = &drives->all[drives->count++];
    int err = open_one(d, paths[i], ret_error);
    if (err < 0) return err;
    drives->has_former |= d->former.fd >= 0;
    for (const struct rescue_drive *other = drives->all; other < d; other++) {
      if (same_file(&d->stat, &other->stat))
        return refuse(ret_error, d->path, "the same directory as ", other->path);
      if (!id128_is_zero(&d->cluster) && !id128_is_zero(&other->cluster) &&
          !id128_eq(&d->cluster, &other->cluster))
        return refuse(ret_error, d->path, "belongs to another cluster than ", other->path);
    }
  }
  return 0;
}

unsigned rescue_drives_format(const struct rescue_drives *drives) {
  unsigned format = 0;
  for (unsigned i = 0; i < drives->count; i++) {
    const unsigned own = index_file_format(&drives->all[i].index);
    format = MAX(format, own);
  }
  return format;
}

void rescue_drives_close(struct rescue_drives *drives) {
  for (unsigned i = 0; i < drives->count; i++) {
    struct rescue_drive *d = &drives->all[i];
    index_cursor_close(&d->inline_cursor);
    index_cursor_close(&d->former_cursor);
    if (d->former.fd >= 0) close(d->former.fd);
    index_file_free(&d->index);
    if (d->index.fd >= 0) close(d->index.fd);
    if (d->lock_fd >= 0) close(d->lock_fd);
    if (d->dir_fd >= 0) close(d->dir_fd);
  }
  free(drives->all);
  *drives = (struct rescue_drives){0};
}

const struct rescue_drive *rescue_drive_above(const struct rescue_drives *drives,
                                              const char *path) {
  char given[PATH_MAX], real[PATH_MAX];
  struct stat st;
  snprintf(given, sizeof given, "%s", path);
  if (!realpath(given, real) && !realpath(dirname(given), real)) return nullptr;
  for (char *at = real; stat(at, &st) == 0; at = dirname(at)) {
    for (unsigned i = 0; i < drives->count; i++)
      if (same_file(&st, &drives->all[i].stat)) return &drives->all[i];
    if (strcmp(at, "/") == 0) break;
  }
  return nullptr;
}
