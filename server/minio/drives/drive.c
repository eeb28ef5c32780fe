/* drive.c: see drive.h. */
#include "server/minio/drives/drive.h"

#include <stdarg.h>

#include "codec/sum/key_hash.h"

#define WATCHED_MAX 64         /* A crash may have left many directories in tmp. */
#define DAMAGE_NOTICES_MAX 100 /* One bad drive gives a notice for each of its files. */
#define NOTICES_MAX 10000      /* of each other kind */
/* Of one advice, Linux reads only as much as the device takes in a request. */
#define PREFETCH_STEP_BYTES (256u << 10)

void minio_notice(struct minio_volume *v, enum minio_notice_kind kind, const char *format, ...) {
  if (v->flags & MINIO_PARTLY_REMOVED && kind != MINIO_NOTICE_SKIPPED) return;
  char text[PATH_MAX];
  va_list args;
  va_start(args, format);
  vsnprintf(text, sizeof text, format, args);
  va_end(args);
  pthread_mutex_lock(&v->lock);
  const bool fits = json_object_get(v->notices[kind], text) ||
                    json_object_size(v->notices[kind]) <
                        (kind == MINIO_NOTICE_DAMAGE ? DAMAGE_NOTICES_MAX : NOTICES_MAX);
  json_object_set_new_nocheck(
      v->notices[kind], fits ? text : "further problems of the drives are not listed", json_true());
  pthread_mutex_unlock(&v->lock);
}

const char *minio_path(char out[PATH_MAX], const char *format, ...) {
  va_list args;
  va_start(args, format);
  if (vsnprintf(out, PATH_MAX, format, args) >= PATH_MAX) out[0] = 0;
  va_end(args);
  return out;
}

const char *minio_drive_error(int err) {
  if (err == ERR_BODY_SHORT) return "it is truncated";
  if (err == ERR_CORRUPT) return "it fails its hash";
  return err == ERR_INVALID ? "it is not in MinIO's format" : err_words(err);
}

/* ---- files ---- */

/* Only a file's owner may use O_NOATIME. O_NONBLOCK keeps a FIFO from blocking the call. */
int minio_drive_open(const struct minio_drive *d, const char *path, int flags) {
  flags |= O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY;
  int fd = openat(d->fd, path, flags | O_NOATIME);
  if (fd < 0 && errno == EPERM) fd = openat(d->fd, path, flags);
  if (fd >= 0) return fd;
  return errno == ENOTDIR || errno == ENAMETOOLONG ? -ENOENT : -errno;
}

int minio_drive_open_file(const struct minio_drive *d, const char *path, struct stat *ret_stat) {
  *ret_stat = (struct stat){0};
  const int fd = minio_drive_open(d, path, 0);
  if (fd < 0 || (fstat(fd, ret_stat) == 0 && S_ISREG(ret_stat->st_mode))) return fd;
  close(fd);
  return S_ISDIR(ret_stat->st_mode) ? -ENOENT : ERR_INVALID;
}

int minio_drive_read(int fd, void *out, size_t len, uint64_t offset) {
  for (size_t done = 0; done < len;) {
    const ssize_t got = pread(fd, (uint8_t *)out + done, len - done, (off_t)(offset + done));
    if (got == 0) return ERR_BODY_SHORT;
    if (got < 0 && errno != EINTR) return -errno;
    done += (size_t)MAX(got, 0);
  }
  return 0;
}

void minio_drive_prefetch(int fd, uint64_t offset, uint64_t len) {
  for (uint64_t done = 0; done < len; done += PREFETCH_STEP_BYTES)
    posix_fadvise(fd, (off_t)(offset + done), (off_t)MIN(len - done, PREFETCH_STEP_BYTES),
                  POSIX_FADV_WILLNEED);
}

int minio_drive_read_json(const struct minio_drive *d, const char *path, json_t **ret_doc) {
  struct stat st;
  _cleanup_(minio_drive_closep) int fd = minio_drive_open_file(d, path, &st);
  if (fd < 0) return fd;
  if (st.st_size > MINIO_DOCUMENT_BYTES_MAX) return ERR_TOO_LARGE;
  _cleanup_free_ char *text = xcalloc((size_t)st.st_size, 1);
  const int err = st.st_size ? minio_drive_read(fd, text, (size_t)st.st_size, 0) : ERR_BODY_SHORT;
  if (err < 0) return err;
  json_auto_t *doc = json_loadb(text, (size_t)st.st_size, 0, nullptr);
  if (!json_is_object(doc)) return ERR_INVALID;
  *ret_doc = json_incref(doc);
  return 0;
}

struct stamp {
  const struct minio_drive *drive;
  uint64_t sum;
  unsigned count;
};

static void stamp_add(struct stamp *s, const char *path) {
  struct stat st;
  if (fstatat(s->drive->fd, path, &st, 0) == 0)
    s->sum += key_hash(slice_of(&st.st_mtim, sizeof st.st_mtim), 0);
  s->count++;
}

static int stamp_add_staging(void *arg, const char *name, int type) {
  struct stamp *s = arg;
  char path[PATH_MAX];
  stamp_add(s, minio_path(path, MINIO_SYSTEM "/tmp/%s", name));
  return s->count >= WATCHED_MAX;
}

/* MinIO stages each write in tmp or a directory in it, and moves what it deletes to the trash. */
uint64_t minio_drive_stamp(const struct minio_drive *d) {
  static const char *const watched[] = {MINIO_SYSTEM "/tmp", MINIO_SYSTEM "/tmp/.trash",
                                        MINIO_SYSTEM "/multipart", MINIO_SYSTEM "/buckets",
                                        MINIO_SYSTEM "/format.json"};
  struct stamp s = {d};
  for (size_t i = 0; i < ARRAY_LEN(watched); i++) stamp_add(&s, watched[i]);
  minio_drive_list(d, MINIO_SYSTEM "/tmp", stamp_add_staging, &s);
  return s.sum;
}

/* ---- directories ---- */

/* An entry that cannot be examined counts as a directory, so that listing it reports the error. */
static int entry_type(int dir, const struct dirent64 *entry) {
  struct stat st;
  if (entry->d_type == DT_DIR || entry->d_type == DT_REG) return entry->d_type;
  if (fstatat(dir, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) < 0 || S_ISDIR(st.st_mode))
    return DT_DIR;
  return fstatat(dir, entry->d_name, &st, 0) < 0 || S_ISDIR(st.st_mode) ? DT_LNK : DT_REG;
}

int minio_drive_list(const struct minio_drive *d, const char *path,
                     int (*each)(void *arg, const char *name, int type), void *arg) {
  alignas(struct dirent64) char buffer[16384];
  _cleanup_(minio_drive_closep) int fd = minio_drive_open(d, path, O_DIRECTORY);
  if (fd < 0) return fd;
  for (;;) {
    const ssize_t len = getdents64(fd, buffer, sizeof buffer);
    if (len <= 0) return len < 0 ? -errno : 0;
    for (ssize_t at = 0; at < len;) {
      const struct dirent64 *entry = (const void *)(buffer + at);
      at += entry->d_reclen;
      if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0) continue;
      const int result = each(arg, entry->d_name, entry_type(fd, entry));
      if (result) return result;
    }
  }
}
