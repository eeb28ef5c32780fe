/* store_files.c: chunk files on a POSIX file system.
 *
 *   data/<xx>/<data_id>.<index>.<generation>
 *   data/<xx>/segment.<id>
 *
 * Formatting creates and syncs 32 directories, and the store keeps them open. A file is created
 * under its final name with O_EXCL and never renamed. */
#include "storage/drive/store/store_files.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>

#include "config/base/err.h"
#include "config/base/fd_limit.h"
#include "config/base/hex.h"
#include "config/base/random.h"
#include "config/config.h"
#include "config/util/clock.h"
#include "config/util/minio_drive.h"
#include "storage/drive/store/btrfs.h"
#include "storage/drive/store/fd.h"

#define FOLIO_BYTES_MAX (2u << 20)
#define INODES_FREE_MIN 8
#define CHECK_READ_BYTES (1u << 20)

struct posix_file {
  struct store_file file;
  int fd;
  bool direct_allowed, direct; /* `direct`: the descriptor has O_DIRECT now */
};

static int fd_of(struct store_file *f) {
  return container_of(f, struct posix_file, file)->fd;
}

static struct store_files *files_of(struct store *s) {
  return container_of(s, struct store_files, store);
}

void chunk_name_print(const struct chunk_name *name, char out[CHUNK_NAME_BYTES_MAX]) {
  char hex[ID128_HEX_LEN + 1];
  id128_hex(&name->data_id, hex);
  if (name->in_segment)
    snprintf(out, CHUNK_NAME_BYTES_MAX, "segment.%016" PRIx64, name->gen);
  else
    snprintf(out, CHUNK_NAME_BYTES_MAX, "%s.%u.%016" PRIx64, hex, name->index, name->gen);
}

bool chunk_name_parse(const char *text, struct chunk_name *ret_name) {
  const char *first = strchr(text, '.'), *last = strrchr(text, '.');
  if (!first || !last) return false;
  struct chunk_name name = {.gen = strtoull(last + 1, nullptr, 16), .in_segment = first == last};
  if (!name.in_segment) {
    name.index = (uint8_t)strtoul(first + 1, nullptr, 10);
    if (hex_decode(slice_of(text, (size_t)(first - text)), name.data_id.bytes, 16) < 0)
      return false;
  }
  char back[CHUNK_NAME_BYTES_MAX]; /* there is one spelling only */
  chunk_name_print(&name, back);
  if (strcmp(back, text) != 0) return false;
  *ret_name = name;
  return true;
}

static void dir_name(unsigned dir, char out[8]) {
  snprintf(out, 8, "%02x", dir & 0xff);
}

int store_files_make_dirs(const char *path) {
  char data[CONFIG_PATH_BYTES_MAX + 16];
  snprintf(data, sizeof data, "%s/data", path);
  if (mkdir(data, 0700) != 0 && errno != EEXIST) return -errno;
  _cleanup_(fd_release) const int fd = open(data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return -errno;
  for (unsigned i = 0; i < STORE_CHUNK_DIRS; i++) {
    char name[8];
    dir_name(i, name);
    if (mkdirat(fd, name, 0700) != 0 && errno != EEXIST) return -errno;
  }
  return fsync(fd) == 0 ? 0 : -errno;
}

int store_files_open(struct store_files *f, const char *path) {
  char data[CONFIG_PATH_BYTES_MAX + 16];
  for (unsigned i = 0; i < STORE_CHUNK_DIRS; i++) f->dir_fds[i] = -1;
  snprintf(data, sizeof data, "%s/data", path);
  f->data_fd = open(data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (f->data_fd < 0) return -errno;
  for (unsigned i = 0; i < STORE_CHUNK_DIRS; i++) {
    char name[8];
    dir_name(i, name);
    f->dir_fds[i] = openat(f->data_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (f->dir_fds[i] >= 0) continue;
    int err = -errno;
    store_files_close(f);
    return err;
  }
  struct statfs fs;
  f->magic = fstatfs(f->data_fd, &fs) == 0 ? (uint32_t)fs.f_type : 0;
  f->store.block_bytes = f->magic ? (uint32_t)fs.f_frsize : 0;
  f->store.is_beside_minio = minio_drive_is_shared_by(path);
  f->store.frees_whole_writes = f->magic == BTRFS_SUPER_MAGIC;
  pthread_mutex_init(&f->space_mutex, nullptr);
  return 0;
}

void store_files_close(struct store_files *f) {
  for (unsigned i = 0; i < STORE_CHUNK_DIRS; i++)
    if (f->dir_fds[i] >= 0) close(f->dir_fds[i]);
  if (f->data_fd >= 0) close(f->data_fd);
  f->data_fd = -1;
}

static int posix_file_new(struct store *s, int fd, struct store_file **ret_file) {
  struct posix_file *p = malloc(sizeof *p);
  if (!p) {
    close(fd);
    return -ENOMEM;
  }
  *p = (struct posix_file){.file.store = s, .fd = fd};
  *ret_file = &p->file;
  return 0;
}

int store_files_create(struct store *s, const struct chunk_name *name,
                       struct store_file **ret_file) {
  char text[CHUNK_NAME_BYTES_MAX];
  chunk_name_print(name, text);
  const int dir_fd = files_of(s)->dir_fds[chunk_name_dir(name)];
  int fd = FD_OPEN(openat(dir_fd, text, O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (fd < 0) return fd_limit_note(-errno, "create a chunk file");
  /* A segment is open for one batch, but a chunk file for as long as its upload takes. */
  if (name->in_segment || fd_admit(&fd, FD_FILE) == 0) return posix_file_new(s, fd, ret_file);
  close(fd);
  (void)unlinkat(dir_fd, text, 0);
  return fd_limit_note(-EMFILE, "create a chunk file");
}

static int posix_file_open(struct store *s, const struct chunk_name *name, int mode,
                           struct store_file **ret_file, uint64_t *ret_size) {
  char text[CHUNK_NAME_BYTES_MAX];
  struct stat st;
  chunk_name_print(name, text);
  const int dir_fd = files_of(s)->dir_fds[chunk_name_dir(name)];
  /* Event loops read open files, and must not wait for the journal to take a time of access. Only
   * a file's owner may ask for that. */
  int fd = FD_OPEN(openat(dir_fd, text, mode | O_NOFOLLOW | O_CLOEXEC | O_NOATIME));
  if (fd < 0 && errno == EPERM) fd = FD_OPEN(openat(dir_fd, text, mode | O_NOFOLLOW | O_CLOEXEC));
  if (fd < 0 && errno == EACCES) s->denied = true;
  if (fd < 0) return fd_limit_note(-errno, "open a chunk file");
  if (fstat(fd, &st) != 0) {
    int err = -errno;
    close(fd);
    return err;
  }
  int err = posix_file_new(s, fd, ret_file);
  if (err == 0) *ret_size = (uint64_t)st.st_size;
  return err;
}

int store_files_open_file(struct store *s, const struct chunk_name *name,
                          struct store_file **ret_file, uint64_t *ret_size) {
  return posix_file_open(s, name, O_RDONLY, ret_file, ret_size);
}

int store_files_edit(struct store *s, const struct chunk_name *name, struct store_file **ret_file,
                     uint64_t *ret_size) {
  return posix_file_open(s, name, O_RDWR, ret_file, ret_size);
}

/* Removes `done` bytes from the front of the vector. Returns the number of entries used up. */
static unsigned iov_skip(struct iovec *iov, unsigned count, size_t done) {
  unsigned i = 0;
  while (i < count && done >= iov[i].iov_len) done -= iov[i++].iov_len;
  if (i < count) {
    iov[i].iov_base = (uint8_t *)iov[i].iov_base + done;
    iov[i].iov_len -= done;
  }
  return i;
}

void store_files_allow_direct(struct store_file *f, bool allow) {
  container_of(f, struct posix_file, file)->direct_allowed = allow;
}

static bool suits_direct(const struct iovec *iov, unsigned count, uint64_t offset) {
  uint64_t bytes = 0, low_bits = offset;
  for (unsigned i = 0; i < count; i++) {
    bytes += iov[i].iov_len;
    low_bits |= (uintptr_t)iov[i].iov_base | iov[i].iov_len;
  }
  return bytes >= STORE_DIRECT_BYTES_MIN && low_bits % STORE_DIRECT_ALIGN == 0;
}

static ssize_t write_as(struct posix_file *p, bool direct, const struct iovec *iov, unsigned count,
                        uint64_t offset) {
  if (direct != p->direct && fcntl(p->fd, F_SETFL, direct ? O_DIRECT : 0) != 0) return -1;
  p->direct = direct;
  return pwritev(p->fd, iov, (int)count, (off_t)offset);
}

/* Works like pwritev. A file system that has no O_DIRECT, or wants a larger alignment, answers
 * EINVAL. The file then goes through the page cache. */
static ssize_t write_once(struct store_file *f, const struct iovec *iov, unsigned count,
                          uint64_t offset) {
  struct posix_file *p = container_of(f, struct posix_file, file);
  if (p->direct_allowed && suits_direct(iov, count, offset)) {
    ssize_t n = write_as(p, true, iov, count, offset);
    if (n >= 0 || errno != EINVAL) return n;
    p->direct_allowed = false;
  }
  return write_as(p, false, iov, count, offset);
}

int store_files_write(struct store_file *f, struct iovec *iov, unsigned count, uint64_t offset) {
  struct store_files *files = files_of(f->store);
  for (unsigned skip = iov_skip(iov, count, 0); iov += skip, count -= skip, count > 0;) {
    ssize_t n = TEMP_FAILURE_RETRY(write_once(f, iov, count, offset));
    if (n < 0) return errno == ENOSPC || errno == EDQUOT ? ERR_NO_SPACE : -errno;
    offset += (uint64_t)n;
    atomic_fetch_add_explicit(&files->written_since, (uint64_t)n, memory_order_relaxed);
    skip = iov_skip(iov, count, (size_t)n);
  }
  return 0;
}

int store_files_read(struct store_file *f, struct iovec *iov, unsigned count, uint64_t offset) {
  for (unsigned skip = iov_skip(iov, count, 0); iov += skip, count -= skip, count > 0;) {
    ssize_t n = TEMP_FAILURE_RETRY(preadv(fd_of(f), iov, (int)count, (off_t)offset));
    if (n < 0) return -errno;
    if (n == 0) return ERR_CORRUPT;
    offset += (uint64_t)n;
    skip = iov_skip(iov, count, (size_t)n);
  }
  return 0;
}

void store_files_flush(struct store_file *f, uint64_t offset, uint64_t len) {
  /* Only starts the write-back; its errors come out of fdatasync. */
  (void)sync_file_range(fd_of(f), (off_t)offset, (off_t)len, SYNC_FILE_RANGE_WRITE);
}

void store_files_read_ahead(struct store_file *f, uint64_t offset, uint64_t len) {
  (void)posix_fadvise(fd_of(f), 0, 0, POSIX_FADV_RANDOM);
  advise_read(fd_of(f), offset, len);
}

/* An error that this call reports does not come out of fdatasync again. */
int store_files_drain(struct store_file *f, uint64_t offset, uint64_t len) {
  if (sync_file_range(fd_of(f), (off_t)offset, (off_t)len, SYNC_FILE_RANGE_WAIT_BEFORE) == 0)
    return 0;
  if (errno == ENOSYS || errno == EPERM) return 0; /* a sandbox */
  return errno == ENOSPC || errno == EDQUOT ? ERR_NO_SPACE : -errno;
}

/* The kernel keeps a large folio that lies only in part within the range. Only then do the
 * neighbours go too, because a scrub may be reading them. */
void store_files_evict(struct store_file *f, uint64_t offset, uint64_t len) {
  (void)posix_fadvise(fd_of(f), (off_t)offset, (off_t)len, POSIX_FADV_DONTNEED);
  if (!len || !(may_be_cached(fd_of(f), offset) || may_be_cached(fd_of(f), offset + len - 1)))
    return;
  uint64_t before = offset % FOLIO_BYTES_MAX;
  uint64_t whole = DIV_UP(before + len, FOLIO_BYTES_MAX) * FOLIO_BYTES_MAX;
  (void)posix_fadvise(fd_of(f), (off_t)(offset - before), (off_t)whole, POSIX_FADV_DONTNEED);
}

int store_files_punch(struct store_file *f, uint64_t offset, uint64_t len) {
  int mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
  return fallocate(fd_of(f), mode, (off_t)offset, (off_t)len) == 0 ? 0 : -errno;
}

uint64_t store_files_seek_data(struct store_file *f, uint64_t offset) {
  off_t at = lseek(fd_of(f), (off_t)offset, SEEK_DATA);
  if (at >= 0) return (uint64_t)at;
  return errno == ENXIO ? UINT64_MAX : offset;
}

int store_files_fd(struct store_file *f) {
  return fd_of(f);
}

int store_files_sync(struct store_file *f) {
  struct statx st;
  if (fdatasync(fd_of(f)) != 0) return errno == ENOSPC || errno == EDQUOT ? ERR_NO_SPACE : -errno;
  if (statx(fd_of(f), "", AT_EMPTY_PATH, STATX_NLINK, &st) != 0) return -errno;
  return (st.stx_mask & STATX_NLINK) && st.stx_nlink == 0 ? ERR_CORRUPT : 0;
}

/* A cached file may be closed just after its store (chunk_cache.c). */
void store_files_close_file(struct store_file *f) {
  struct posix_file *p = container_of(f, struct posix_file, file);
  close(p->fd);
  free(p);
}

int store_files_unlink(struct store *s, const struct chunk_name *name) {
  char text[CHUNK_NAME_BYTES_MAX];
  chunk_name_print(name, text);
  if (unlinkat(files_of(s)->dir_fds[chunk_name_dir(name)], text, 0) == 0) return 0;
  return -errno;
}

int store_files_dir_sync(struct store *s, unsigned dir) {
  return fsync(files_of(s)->dir_fds[dir]) == 0 ? 0 : -errno;
}

int store_files_list(struct store *s, bool (*each)(void *arg, const struct chunk_name *name),
                     void *arg) {
  bool more = true;
  for (unsigned i = 0; more && i < STORE_CHUNK_DIRS; i++) {
    char sub[8];
    dir_name(i, sub);
    int fd = FD_OPEN(openat(files_of(s)->data_fd, sub, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (fd < 0) return fd_limit_note(-errno, "list chunk files");
    DIR *dir = fdopendir(fd);
    if (!dir) {
      close(fd);
      return -ENOMEM;
    }
    struct chunk_name name;
    struct dirent *entry;
    for (errno = 0; more && (entry = readdir(dir)); errno = 0)
      if (chunk_name_parse(entry->d_name, &name) && chunk_name_dir(&name) == i)
        more = each(arg, &name);
    int err = -errno;
    closedir(dir);
    if (err < 0) return err;
  }
  return 0;
}

int store_files_read_whole(const char *file) {
  _cleanup_(fd_release) const int fd = open(file, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return errno == ENOENT ? ERR_CORRUPT : -errno;
  uint8_t *bytes = malloc(CHECK_READ_BYTES);
  ssize_t n = 0;
  /* After a failed sync the page cache may hold what the disk does not. */
  int err = !bytes ? -ENOMEM : fdatasync(fd) == 0 ? 0 : -errno;
  (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
  while (err == 0 && (n = read(fd, bytes, CHECK_READ_BYTES)) != 0)
    if (n < 0 && errno != EINTR) err = -errno;
  free(bytes);
  return err;
}

int store_files_space(struct store_files *f, struct store_space *space) {
  int fresh = 0;
  uint64_t now = monotonic_ms();
  pthread_mutex_lock(&f->space_mutex);
  if (f->space_at_ms == 0 || now - f->space_at_ms >= STORE_SPACE_AGE_MS) {
    struct statvfs fs;
    if (fstatvfs(f->data_fd, &fs) != 0) {
      int err = -errno;
      pthread_mutex_unlock(&f->space_mutex);
      return err;
    }
    /* Other file systems have no limit of inodes, and some make up their figures. */
    const bool counts = f->magic == EXT4_SUPER_MAGIC || f->magic == XFS_SUPER_MAGIC;
    f->space = (struct store_space){.free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize,
                                    .total_bytes = (uint64_t)fs.f_blocks * fs.f_frsize,
                                    .lacks_inodes = counts && fs.f_favail < INODES_FREE_MIN};
    if (f->magic == BTRFS_SUPER_MAGIC) btrfs_apply_quota(f->data_fd, &f->space);
    f->space_at_ms = now;
    atomic_store_explicit(&f->written_since, 0, memory_order_relaxed);
    fresh = 1;
  }
  uint64_t written = atomic_load_explicit(&f->written_since, memory_order_relaxed);
  *space = f->space;
  space->free_bytes -= MIN(written, space->free_bytes);
  pthread_mutex_unlock(&f->space_mutex);
  return fresh;
}

void store_files_space_expire(struct store_files *f) {
  pthread_mutex_lock(&f->space_mutex);
  f->space_at_ms = 0;
  pthread_mutex_unlock(&f->space_mutex);
}

uint64_t store_files_free_beside(const struct store_files *f, const struct store_space *chunks,
                                 int fd, bool *ret_apart) {
  struct stat file, data;
  struct statvfs fs;
  if (fstatvfs(fd, &fs) != 0) return 0;
  const uint64_t bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
  *ret_apart = fstat(fd, &file) == 0 && fstat(f->data_fd, &data) == 0 && file.st_dev != data.st_dev;
  return chunks->has_quota && !*ret_apart ? MIN(bytes, chunks->free_bytes) : bytes;
}

uint64_t store_files_random(struct store *s) {
  uint64_t v = 0;
  while (v == 0) random_fill(&v, sizeof v);
  return v;
}
