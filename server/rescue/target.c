/* target.c: see target.h. */
#include "server/rescue/target.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "codec/sum/crc32c.h"

#define PARTIAL "_partial"
#define PATH_BYTES_MAX 16384 /* a key of slashes alone gets a substitute for each byte */
#define SUBSTITUTE_KEPT_BYTES 100
#define ATTEMPTS_MAX 1000

static int file_create(const struct target *t, const char *name) {
  return openat(t->dir_fd, name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
}

static int dir_check_empty(const char *path) {
  DIR *dir = opendir(path);
  if (!dir) return -errno;
  int err = 0;
  for (const struct dirent *e; err == 0 && (e = readdir(dir));)
    if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0 &&
        strcmp(e->d_name, "lost+found") != 0)
      err = -ENOTEMPTY;
  closedir(dir);
  return err;
}

int target_open(struct target *t, const char *path) {
  *t = (struct target){.dir_fd = -1, .scratch_fd = -1, .file_fd = -1, .path.max = PATH_BYTES_MAX};
  if (mkdir(path, 0700) != 0 && errno != EEXIST) return -errno;
  int err = dir_check_empty(path);
  if (err < 0) return err;
  t->dir_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (t->dir_fd < 0) return -errno;
  t->scratch_fd = file_create(t, PARTIAL);
  if (t->scratch_fd < 0 || unlinkat(t->dir_fd, PARTIAL, 0) != 0) return -errno;
  int fd = file_create(t, TARGET_REPORT);
  if (fd < 0) return -errno;
  t->report = fdopen(fd, "w");
  if (!t->report) close(fd);
  return t->report ? 0 : -ENOMEM;
}

int target_sync(struct target *t) {
  return fflush(t->report) == 0 && syncfs(t->dir_fd) == 0 ? 0 : -errno;
}

void target_close(struct target *t) {
  if (t->report) (void)fclose(t->report);
  if (t->scratch_fd >= 0) close(t->scratch_fd);
  if (t->dir_fd >= 0) close(t->dir_fd);
  byte_writer_free(&t->path);
}

int target_begin(struct target *t) {
  t->path.len = 0;
  t->renamed = false;
  t->file_fd = file_create(t, PARTIAL);
  return t->file_fd < 0 ? -errno : 0;
}

int target_write(void *target, struct slice bytes) {
  const struct target *t = target;
  for (size_t done = 0; done < bytes.len;) {
    ssize_t n = write(t->file_fd, bytes.data + done, bytes.len - done);
    if (n < 0) return -errno;
    done += (size_t)n;
  }
  return 0;
}

void target_end(struct target *t) {
  if (t->file_fd >= 0) close(t->file_fd);
  t->file_fd = -1;
  (void)unlinkat(t->dir_fd, PARTIAL, 0);
}

static bool name_is_safe(struct slice name) {
  for (size_t i = 0; i < name.len; i++)
    if (iscntrl(name.data[i])) return false;
  return name.len > 0 && name.len <= NAME_MAX && !slice_eq(name, SLICE_LIT(".")) &&
         !slice_eq(name, SLICE_LIT(".."));
}

/* Attempt 0 is the name itself. The substitutes use only what every file system allows. */
static void name_print(struct slice name, unsigned attempt, char out[NAME_MAX + 1]) {
  size_t len = attempt ? MIN(name.len, (size_t)SUBSTITUTE_KEPT_BYTES) : name.len;
  for (size_t i = 0; i < len; i++) {
    uint8_t c = name.data[i];
    out[i] = (char)(!attempt || isalnum(c) || (i > 0 && (c == '.' || c == '-')) ? c : '_');
  }
  out[len] = 0;
  if (attempt)
    snprintf(out + len, NAME_MAX + 1 - len, "~%08" PRIx32,
             crc32c(attempt - 1, name.data, name.len));
}

/* Replaces *dir_fd by its subdirectory. */
static int dir_enter(int *dir_fd, const char *name) {
  if (mkdirat(*dir_fd, name, 0700) != 0 && errno != EEXIST) return -errno;
  int fd = openat(*dir_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (fd < 0) return -errno;
  close(*dir_fd);
  *dir_fd = fd;
  return 0;
}

/* It looks before it renames, because some file systems lack RENAME_NOREPLACE. */
static int file_move(const struct target *t, int dir_fd, const char *name) {
  struct stat st;
  if (fstatat(dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0) return -EEXIST;
  return errno == ENOENT && renameat(t->dir_fd, PARTIAL, dir_fd, name) == 0 ? 0 : -errno;
}

static int name_place(struct target *t, int *dir_fd, struct slice name, bool last) {
  char text[NAME_MAX + 1];
  for (unsigned attempt = !name_is_safe(name); attempt < ATTEMPTS_MAX; attempt++) {
    name_print(name, attempt, text);
    int err = last ? file_move(t, *dir_fd, text) : dir_enter(dir_fd, text);
    if (err == -EEXIST || err == -ENOTDIR || err == -EINVAL || err == -EILSEQ ||
        err == -ENAMETOOLONG)
      continue;
    if (attempt > 0) t->renamed = true;
    put_bytes(&t->path, slice_str(text));
    if (!last) put_u8(&t->path, '/');
    return t->path.failed ? -ENOMEM : err;
  }
  return -EEXIST;
}

int target_keep(struct target *t, const char *wanted, uint64_t mtime_ms) {
  struct timespec when = {(time_t)(mtime_ms / 1000), (long)(mtime_ms % 1000) * 1000000};
  if (mtime_ms) (void)futimens(t->file_fd, (struct timespec[]){when, when});
  bool empty = lseek(t->file_fd, 0, SEEK_CUR) == 0;
  int err = close(t->file_fd) == 0 ? 0 : -errno; /* NFS may report a failed write only now */
  t->file_fd = -1;
  int dir_fd = fcntl(t->dir_fd, F_DUPFD_CLOEXEC, 0);
  if (dir_fd < 0) return -errno;
  for (bool last = false; err == 0 && !last && (*wanted || !empty);) {
    size_t len = strcspn(wanted, "/");
    last = !wanted[len];
    err = name_place(t, &dir_fd, slice_of(wanted, len), last);
    wanted += len + 1;
  }
  close(dir_fd);
  return err;
}
