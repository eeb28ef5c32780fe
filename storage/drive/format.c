/* format.c: formats, recognises, locks and opens a drive's directory.
 *
 *   drive.id       the identity: lines of text with a CRC; written last, by rename
 *   drive.id.new   marks an unfinished format
 *   lock           flock'ed by the process that has it open; holds its pid
 *   index/         LMDB, its sums and its log; it may be a link (index_location.h)
 *   data/00..1f/   chunk files
 *
 * drive.id.new is created first. It distinguishes an interrupted format from a lost drive.id;
 * only the former may be formatted over.
 *
 * Open files outlive their names. After `rm -rf`, a rename or a mount over the directory, every
 * write and sync still succeeds, but the next start would find none of them. The writer therefore
 * compares names and inodes between each commit and its replies, and once a second. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/log.h"
#include "config/base/next_step.h"
#include "storage/drive/id_file.h"
#include "storage/drive/index/warmer.h"
#include "storage/drive/index_location.h"
#include "storage/drive/internal.h"
#include "storage/drive/store/rotation.h"
#include "storage/drive/store/store_files.h"
#include "storage/drive/store/store_offline.h"
#include "storage/drive/store/wal.h"

#define ID_FILE_NEW "drive.id.new"
#define LOCK_FILE "lock"
#define DAMAGED_FILE "index.damaged"
#define ID_MAP_BYTES_MIN (16ull << 20)

static int say(struct drive_error *e, int err, const char *fmt, ...) _printf_(3, 4);
static int say(struct drive_error *e, int err, const char *fmt, ...) {
  va_list args;
  va_start(args, fmt);
  vsnprintf(e->text, sizeof e->text, fmt, args);
  va_end(args);
  return err;
}

/* ---- directories ---- */

static int dir_explain(const char *path, int err, struct drive_error *e) {
  e->denied = err == -EACCES || err == -EPERM;
  const bool is_operators = e->denied || err == -ENOENT || err == -ENOTDIR || err == -EROFS;
  return say(e, is_operators ? ERR_CONFIG : err, "%s: %s", path,
             next_directory_error(err, path).text);
}

/* Opens a directory, which must be readable and writable, and returns its descriptor. */
static int dir_open(const char *path, struct drive_error *e) {
  if (strlen(path) > CONFIG_PATH_BYTES_MAX)
    return say(e, ERR_CONFIG, "%.64s...: longer than %d bytes", path, CONFIG_PATH_BYTES_MAX);
  int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return dir_explain(path, -errno, e);
  if (faccessat(AT_FDCWD, path, R_OK | W_OK | X_OK, AT_EACCESS) != 0) {
    int err = -errno;
    close(fd);
    return dir_explain(path, err, e);
  }
  return fd;
}

static bool exists_at(int dir_fd, const char *name) {
  struct stat st;
  return fstatat(dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0;
}

/* A directory counts as empty if it holds only what the root of a new file system holds. */
static int dir_is_empty(int dir_fd, bool *ret_empty) {
  int fd = openat(dir_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return -errno;
  DIR *dir = fdopendir(fd);
  if (!dir) {
    close(fd);
    return -ENOMEM;
  }
  bool empty = true;
  struct dirent *entry;
  for (errno = 0; (entry = readdir(dir)); errno = 0)
    if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
        strcmp(entry->d_name, "lost+found") != 0)
      empty = false;
  int err = -errno;
  closedir(dir);
  *ret_empty = empty;
  return err;
}

static int probe_at(int fd, const char *path, enum drive_state *ret_state,
                    struct drive_identity *ret_identity, struct drive_error *e) {
  struct drive_identity id;
  int err = id_read(fd, &id);
  if (err == 0) {
    *ret_identity = id;
    *ret_state = DRIVE_FORMATTED;
    return 0;
  }
  if (err == ERR_CORRUPT)
    return say(e, ERR_CONFIG,
               "%s/" ID_FILE
               ": fails its checksum: restore the file, or replace the drive (`kofn help drive`)",
               path);
  if (err != -ENOENT) return dir_explain(path, err, e);
  bool empty = false;
  if (!exists_at(fd, ID_FILE_NEW)) {
    err = dir_is_empty(fd, &empty);
    if (err < 0) return dir_explain(path, err, e);
  } else {
    empty = true; /* an interrupted format */
  }
  *ret_state = empty ? DRIVE_EMPTY : DRIVE_FOREIGN;
  return 0;
}

/* ---- the lock ---- */

/* Takes the lock and returns the descriptor that holds it. */
static int lock_take(int dir_fd, const char *path, struct drive_error *e) {
  int fd = openat(dir_fd, LOCK_FILE, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
  if (fd < 0) return dir_explain(path, -errno, e);
  char pid[24] = {0};
  if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
    int err = -errno;
    if (err != -EWOULDBLOCK) {
      close(fd);
      return dir_explain(path, err, e);
    }
    ssize_t n = pread(fd, pid, sizeof pid - 1, 0);
    close(fd);
    int digits = 0;
    while (digits < n && pid[digits] >= '0' && pid[digits] <= '9') digits++;
    pid[digits] = 0;
    return say(e, ERR_BUSY, "%s: in use by another process%s%s: a drive belongs to one host%s",
               path, digits ? ", pid " : "", pid,
               next_step_words(NEXT_HOSTS_RUNNING, nullptr).text);
  }
  int n = snprintf(pid, sizeof pid, "%ld\n", (long)getpid());
  /* The pid only serves the error message of a second process. The lock works without it. */
  if (ftruncate(fd, 0) != 0 || pwrite(fd, pid, (size_t)n, 0) != n) return fd;
  return fd;
}

/* ---- probing, which repairs drive.id from the index ---- */

struct id_call {
  struct store *store;
  struct drive_identity id;
  int err;
};

static void id_fetch(void *arg) {
  struct id_call *c = arg;
  c->err = sys_read_identity(c->store, &c->id);
}

/* The lock keeps this away from an open drive. Another user would leave files of its own. */
static void id_repair(int dir_fd, const char *path) {
  struct id_call call = {};
  struct drive_error why;
  struct stat st;
  if (id_read(dir_fd, &call.id) != ERR_CORRUPT) return;
  if (fstatat(dir_fd, "index/data.mdb", &st, 0) != 0 || st.st_uid != geteuid()) return;
  const int lock_fd = lock_take(dir_fd, path, &why);
  if (lock_fd < 0) return;
  int err = store_lmdb_open_tree(path, MAX((uint64_t)st.st_size, ID_MAP_BYTES_MIN), &call.store);
  if (call.store) {
    err = call.store->ops->guarded(call.store, id_fetch, &call) < 0 ? -EIO : call.err;
    call.store->ops->close(call.store);
  }
  /* Writing in place keeps the file's owner. The next probe repeats a torn write. */
  const int fd = err == 0 ? openat(dir_fd, ID_FILE, O_WRONLY | O_NOFOLLOW | O_CLOEXEC) : -1;
  if (fd >= 0 && id_write(fd, &call.id) == 0)
    log_warn("drive", "%s: " ID_FILE " was damaged, and is repaired from the index", path);
  if (fd >= 0) close(fd);
  close(lock_fd);
}

int drive_probe(const char *path, enum drive_state *ret_state, struct drive_identity *ret_identity,
                struct drive_error *ret_error) {
  int fd = dir_open(path, ret_error);
  if (fd < 0) return fd;
  id_repair(fd, path);
  int err = probe_at(fd, path, ret_state, ret_identity, ret_error);
  close(fd);
  return err;
}

/* ---- formatting ---- */

/* Creates the index, replacing any that an interrupted format left. */
static int format_index(const char *path, int fd, uint64_t map_bytes, struct store **ret_store) {
  int err = store_files_make_dirs(path);
  if (err < 0) return err;
  if (unlinkat(fd, "index/data.mdb", 0) != 0 && errno != ENOENT && errno != ENOTDIR) return -errno;
  if (unlinkat(fd, "index/lock.mdb", 0) != 0 && errno != ENOENT && errno != ENOTDIR) return -errno;
  if (unlinkat(fd, "index/sums", 0) != 0 && errno != ENOENT && errno != ENOTDIR) return -errno;
  err = store_lmdb_open(path, map_bytes, true, ret_store);
  if (err < 0) return err;
  int index_fd = openat(fd, "index", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (index_fd < 0) err = -errno;
  if (err == 0 && fsync(index_fd) != 0) err = -errno;
  if (index_fd >= 0) close(index_fd);
  if (err == 0 && fsync(fd) != 0) err = -errno;
  if (err < 0) {
    struct store *store = TAKE(*ret_store);
    store->ops->close(store);
  }
  return err;
}

static int format_run(const char *path, int fd, const struct drive_identity *identity,
                      const char *canonical, struct slice table, uint64_t map_bytes) {
  int err = 0;
  int id_fd = openat(fd, ID_FILE_NEW, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
  if (id_fd < 0) return -errno;
  struct store *store = nullptr;
  if (ftruncate(id_fd, 0) != 0 || fsync(id_fd) != 0 || fsync(fd) != 0) err = -errno;
  if (err == 0) err = format_index(path, fd, map_bytes, &store);
  if (err == 0) err = drive_format_sys(store, identity, canonical, table);
  if (store) store->ops->close(store);
  if (err == 0) err = id_write(id_fd, identity);
  if (err == 0 && renameat(fd, ID_FILE_NEW, fd, ID_FILE) != 0) err = -errno;
  if (err == 0 && fsync(fd) != 0) {
    err = -errno;
    /* A power cut could leave either name. The drive holds no data yet, so undo the rename and let
     * the next start format it again. */
    (void)renameat(fd, ID_FILE, fd, ID_FILE_NEW);
  }
  close(id_fd);
  return err;
}

int drive_format(const char *path, const struct drive_identity *identity, const char *canonical,
                 struct slice table, uint64_t index_map_bytes, struct drive_error *ret_error) {
  enum drive_state state = DRIVE_FOREIGN;
  struct drive_identity found;
  int fd = dir_open(path, ret_error);
  if (fd < 0) return fd;
  int err = probe_at(fd, path, &state, &found, ret_error);
  if (err == 0 && state == DRIVE_FORMATTED)
    err = say(ret_error, ERR_REFUSED, "%s: is a drive already (%s)", path, found.drive_name);
  else if (err == 0 && state == DRIVE_FOREIGN)
    err = say(ret_error, ERR_REFUSED, "%s: is not empty, and is not a kofn drive: choose another",
              path);
  if (err < 0) {
    close(fd);
    return err;
  }
  /* Create the marker first, so that a probe does not take a directory with only a lock file for a
   * foreign one. */
  int mark = openat(fd, ID_FILE_NEW, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
  if (mark >= 0) close(mark);
  int lock_fd = mark < 0 ? dir_explain(path, -errno, ret_error) : lock_take(fd, path, ret_error);
  if (lock_fd < 0) {
    close(fd);
    return lock_fd;
  }
  if (exists_at(fd, ID_FILE)) /* another process formatted it first */
    err = say(ret_error, ERR_REFUSED, "%s: is a drive already", path);
  if (err == 0) {
    err = format_run(path, fd, identity, canonical, table, index_map_bytes);
    if (err < 0)
      (void)say(ret_error, err, "%s: formatting: %s", path, next_file_error(err, path).text);
  }
  close(lock_fd);
  close(fd);
  return err;
}

/* ---- whether the path still leads to the open files ---- */

#define NAME_BYTES_MAX 16

/* The directories of chunks follow these. */
enum { FILE_INDEX, FILE_LOG, FILE_DATA, FILE_ID, FILE_LOCK, FILE_DIRS };
#define FILE_COUNT (FILE_DIRS + STORE_CHUNK_DIRS)
#define FILES_OF_EVERY_BATCH (1u << FILE_INDEX | 1u << FILE_LOG | 1u << FILE_DATA | 1u << FILE_ID)

struct file_id {
  uint64_t inode, device;
  uint64_t size, changed_ns; /* only of drive.id, which the drive itself never writes */
};

struct presence {
  char path[CONFIG_PATH_BYTES_MAX + 1];
  char names[FILE_COUNT][NAME_BYTES_MAX];
  struct file_id ids[FILE_COUNT];
};

/* A look at a file's times would make the kernel record finer ones at its next write. */
static int file_look(const struct presence *p, unsigned file, struct file_id *ret_id) {
  char path[sizeof p->path + NAME_BYTES_MAX + 1];
  struct statx st;
  snprintf(path, sizeof path, "%s/%s", p->path, p->names[file]);
  if (statx(AT_FDCWD, path, 0, STATX_INO | (file == FILE_ID ? STATX_SIZE | STATX_CTIME : 0), &st) !=
      0)
    return -errno;
  *ret_id = (struct file_id){.inode = st.stx_ino,
                             .device = (uint64_t)st.stx_dev_major << 32 | st.stx_dev_minor};
  if (file != FILE_ID) return 0;
  ret_id->size = st.stx_size;
  ret_id->changed_ns = (uint64_t)st.stx_ctime.tv_sec * 1000000000 + st.stx_ctime.tv_nsec;
  return 0;
}

static int presence_note(struct drive *d, const char *path) {
  struct presence *p = d->presence = calloc(1, sizeof *p);
  if (!p) return -ENOMEM;
  *p = (struct presence){.names = {[FILE_INDEX] = "index/data.mdb",
                                   [FILE_LOG] = "index/log",
                                   [FILE_DATA] = "data",
                                   [FILE_ID] = ID_FILE,
                                   [FILE_LOCK] = LOCK_FILE}};
  snprintf(p->path, sizeof p->path, "%s", path);
  for (unsigned dir = 0; dir < STORE_CHUNK_DIRS; dir++)
    snprintf(p->names[FILE_DIRS + dir], NAME_BYTES_MAX, "data/%02x", dir);
  int err = 0;
  for (unsigned file = 0; file < FILE_COUNT && err == 0; file++) {
    err = file_look(p, file, &p->ids[file]);
    if (err == -ENOENT && file == FILE_LOG) err = 0; /* A full disk may have refused it. */
  }
  return err;
}

/* A copy of drive.id is as good as the first one. */
static bool id_file_holds(const struct drive *d) {
  struct drive_identity id;
  struct drive_error why;
  enum drive_state state;
  int err = drive_probe(d->presence->path, &state, &id, &why);
  if (err == -EMFILE || err == -ENFILE || err == -ENOMEM) return true;
  return err == 0 && state == DRIVE_FORMATTED && id128_eq(&id.drive_id, &d->identity.drive_id);
}

static int dismiss_denied(struct drive *d) {
  char why[sizeof(struct next_text) + DRIVE_FAILURE_BYTES_MAX];
  snprintf(why, sizeof why, "permission denied for uid %u on its files: run `%s` as root",
           (unsigned)geteuid(), next_chown(d->presence->path).text);
  d->store->denied = true;
  drive_dismiss(d, why);
  return ERR_DRIVE_FAILED;
}

static bool id_file_is_denied(const struct presence *p) {
  char path[sizeof p->path + NAME_BYTES_MAX + 1];
  snprintf(path, sizeof path, "%s/" ID_FILE, p->path);
  return (faccessat(AT_FDCWD, p->path, R_OK | W_OK | X_OK, AT_EACCESS) != 0 ||
          faccessat(AT_FDCWD, path, R_OK, AT_EACCESS) != 0) &&
         errno == EACCES;
}

static int file_check(struct drive *d, unsigned file) {
  struct presence *p = d->presence;
  struct file_id now = {0};
  char why[DRIVE_FAILURE_BYTES_MAX];
  int err = file_look(p, file, &now);
  if (err == -ENOMEM || (err == 0 && memcmp(&now, &p->ids[file], sizeof now) == 0)) return 0;
  if (err == 0 && file == FILE_ID && id_file_holds(d)) {
    p->ids[file] = now;
    return 0;
  }
  if (err == -EACCES || (err == 0 && file == FILE_ID && id_file_is_denied(p)))
    return dismiss_denied(d);
  if (err == 0)
    snprintf(why, sizeof why, "`%s` was replaced, or the drive's path leads elsewhere now",
             p->names[file]);
  else if (err == -ENOENT || err == -ENOTDIR)
    snprintf(why, sizeof why, "`%s` has gone: it was deleted or moved, or its disk is not mounted",
             p->names[file]);
  else
    snprintf(why, sizeof why, "looking for `%s`: %s (%s)", p->names[file], err_words(err),
             err_name(err));
  drive_dismiss(d, why);
  return ERR_DRIVE_FAILED;
}

static int files_check(struct drive *d, uint64_t files) {
  int err = 0;
  for (unsigned file = 0; d->presence && file < FILE_COUNT && err == 0; file++)
    if (files >> file & 1 && (file != FILE_LOG || d->presence->ids[file].inode))
      err = file_check(d, file);
  return err;
}

int drive_check_batch(struct drive *d) {
  const struct chunk_name segment = segment_name(d->segment.id);
  uint64_t dirs = d->batch.dirs | (d->segment.id ? 1u << chunk_name_dir(&segment) : 0);
  return files_check(d, FILES_OF_EVERY_BATCH | (dirs | d->appender.dirs) << FILE_DIRS);
}

bool drive_was_denied(const struct drive *d) {
  return d->store->denied;
}

int drive_check_access(struct drive *d) {
  return d->presence && d->store->denied ? dismiss_denied(d) : 0;
}

/* The store checks its files whenever a transaction begins. Only a sound index is trimmed. */
static void index_check(void *arg) {
  struct drive *d = arg;
  struct store_txn *txn = nullptr;
  (void)drive_store_err(d, "beginning a transaction", store_begin(d->store, true, &txn));
  store_abort(txn);
  const int err =
      txn && d->store->ops->trim ? d->store->ops->trim(d->store, d->stats.reserve_bytes) : 0;
  if (err < 0) (void)drive_fail(d, "committing to the index", err);
}

int drive_check_all(struct drive *d) {
  if (!drive_failed(d) && d->presence && drive_check_access(d) == 0 &&
      files_check(d, UINT64_MAX) == 0)
    (void)drive_guarded(d, index_check, d);
  return drive_failed(d) ? ERR_DRIVE_FAILED : 0;
}

/* ---- opening ---- */

struct open_check {
  const struct drive_options *opt;
  const struct drive_identity *id; /* what drive.id says */
  struct drive_error *e;
};

/* This check must precede the sweep: with another drive's index, every chunk would look
 * orphaned. */
static int open_check(void *arg, struct drive *d) {
  const struct open_check *c = arg;
  if (!id128_eq(&d->identity.drive_id, &c->id->drive_id))
    return say(c->e, ERR_REFUSED, "%s: " ID_FILE " and index are of different drives",
               c->opt->path);
  /* Damage at the end of the log looks like a torn write. The next record would overwrite it. */
  if (c->opt->serial_known > d->boot_serial && d->store->log_replayed &&
      (d->store->log_torn || c->opt->irreplaceable))
    return say(c->e, ERR_CORRUPT, "%s: its log lacks acknowledged transactions", c->opt->path);
  int err = presence_note(d, c->opt->path);
  if (err < 0) return dir_explain(c->opt->path, err, c->e);
  if (rotation_find_index(c->opt->path, c->opt->rotational, d->store->rotates))
    d->warmer = warmer_new(c->opt->path, c->opt->warm_bytes);
  return c->opt->check ? c->opt->check(c->opt->check_arg, d) : 0;
}

static int open_locked(const struct drive_options *opt, const struct drive_identity *id,
                       struct drive **ret_drive, struct drive_error *e) {
  struct store *store;
  store_lmdb_compact_drop(opt->path);
  int err = store_lmdb_open(opt->path, opt->index_map_bytes, false, &store);
  if (err == -EACCES) return dir_explain(opt->path, err, e);
  if (err == WAL_SYNC_FAILED) err = ERR_DRIVE_FAILED;
  if (err < 0) return say(e, err, "%s: opening the index: %s", opt->path, err_words(err));
  store->rotates = rotation_find(opt->path, opt->rotational);
  struct open_check check = {opt, id, e};
  struct drive_options checked = *opt;
  checked.check = open_check;
  checked.check_arg = &check;
  err = drive_attach(&checked, store, ret_drive, e);
  if (err < 0 || !store->denied) return err;
  drive_detach(TAKE(*ret_drive)); /* After a check, the sweep has tried every segment. */
  (void)dir_explain(opt->path, -EACCES, e);
  return ERR_CONFIG;
}

int drive_open(const struct drive_options *opt, struct drive **ret_drive,
               struct drive_error *ret_error) {
  enum drive_state state = DRIVE_FOREIGN;
  struct drive_identity id;
  int fd = dir_open(opt->path, ret_error);
  if (fd < 0) return fd;
  int lock_fd = -1;
  int err = probe_at(fd, opt->path, &state, &id, ret_error);
  if (err == 0 && state != DRIVE_FORMATTED)
    err = say(ret_error, ERR_REFUSED, "%s: no formatted drive", opt->path);
  if (err == 0) {
    lock_fd = lock_take(fd, opt->path, ret_error);
    err = MIN(lock_fd, 0);
  }
  /* Two concurrent formats can leave the marker behind. Remove it, or the drive would look empty if
   * it lost its drive.id. */
  if (err == 0 && unlinkat(fd, ID_FILE_NEW, 0) == 0 && fsync(fd) != 0)
    err = say(ret_error, ERR_DRIVE_FAILED, "%s: syncing the directory: %s", opt->path,
              err_words(-errno));
  if (err == 0) err = index_location_settle(fd, opt, &id.drive_id, ret_error);
  close(fd);
  if (err == 0) err = open_locked(opt, &id, ret_drive, ret_error);
  if (err < 0 && lock_fd >= 0) close(lock_fd);
  if (err == 0) (*ret_drive)->lock_fd = lock_fd;
  return err;
}

void drive_close(struct drive *d) {
  if (!d) return;
  int lock_fd = d->lock_fd;
  drive_detach(d);
  if (lock_fd >= 0) close(lock_fd); /* unlock last, to keep other processes out */
}

void drive_retire(struct drive *d, const char *why) {
  drive_let_go(d, why);
  if (d->lock_fd >= 0) close(d->lock_fd);
  d->lock_fd = -1;
}

/* ---- the index of a drive that is not open ---- */

int drive_index_lock(const struct drive_options *opt, struct drive_error *e) {
  int fd = dir_open(opt->path, e);
  if (fd < 0) return fd;
  struct drive_identity id;
  int lock_fd = lock_take(fd, opt->path, e), err = MIN(lock_fd, 0);
  if (err == 0 && id_read(fd, &id) == 0) err = index_location_settle(fd, opt, &id.drive_id, e);
  close(fd);
  if (err < 0 && lock_fd >= 0) close(lock_fd);
  return err < 0 ? err : lock_fd;
}

static int index_work(const struct drive_options *opt, int (*work)(const char *, uint64_t),
                      const char *what, struct drive_error *e) {
  const int lock_fd = drive_index_lock(opt, e);
  if (lock_fd < 0) return lock_fd;
  int err = work(opt->path, opt->index_map_bytes);
  close(lock_fd);
  if (err == -EACCES) return dir_explain(opt->path, err, e);
  return err < 0 ? say(e, err, "%s: %s: %s", opt->path, what, err_words(err)) : 0;
}

int drive_index_check(const struct drive_options *opt, struct drive_error *ret_error) {
  return index_work(opt, store_lmdb_check, "reading the index", ret_error);
}

int drive_index_compact(const struct drive_options *opt, struct drive_error *ret_error) {
  return index_work(opt, store_lmdb_compact, "compacting the index", ret_error);
}

static int dirs_make(const char *path, uint64_t index_map_bytes) {
  (void)index_map_bytes;
  int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return -errno;
  int err = store_files_make_dirs(path);
  if (err == 0 && fsync(fd) != 0) err = -errno;
  close(fd);
  return err;
}

int drive_dirs_renew(const struct drive_options *opt, struct drive_error *ret_error) {
  return index_work(opt, dirs_make, "making the directories of chunks", ret_error);
}

/* Gives back the blocks that were allocated beyond the file's end, which the new index needs. A
 * damaged file may refuse that, and is kept all the same. */
static void index_trim(int fd, off_t size) {
  int file = openat(fd, "index/data.mdb", O_WRONLY | O_CLOEXEC);
  if (file < 0) return;
  (void)!ftruncate(file, size);
  close(file);
}

/* Keeps the larger of two damaged indexes, because an interrupted renewal leaves an empty one. */
static int index_set_aside(int fd, bool stays) {
  struct stat now, kept;
  if (fstatat(fd, "index/data.mdb", &now, 0) != 0) return errno == ENOENT ? 0 : -errno;
  const char *aside = index_is_linked(fd) ? "index/" DAMAGED_FILE : DAMAGED_FILE;
  if (fstatat(fd, aside, &kept, 0) == 0 && kept.st_size > now.st_size) return 0;
  index_trim(fd, now.st_size);
  if (!stays) return renameat(fd, "index/data.mdb", fd, aside) == 0 ? 0 : -errno;
  (void)unlinkat(fd, aside, 0);
  return linkat(fd, "index/data.mdb", fd, aside, 0) == 0 ? 0 : -errno;
}

int drive_index_keep(const char *path) {
  const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return -errno;
  const int err = index_set_aside(fd, true);
  close(fd);
  return err;
}

int drive_index_renew(const struct drive_options *opt, const char *canonical, struct slice table,
                      struct drive_error *ret_error) {
  struct drive_identity id;
  struct store *store = nullptr;
  int fd = dir_open(opt->path, ret_error);
  if (fd < 0) return fd;
  int lock_fd = lock_take(fd, opt->path, ret_error);
  int err = lock_fd < 0 ? lock_fd : id_read(fd, &id);
  id.newcomer = true;
  if (err == 0) err = index_set_aside(fd, false);
  if (err == 0) err = format_index(opt->path, fd, opt->index_map_bytes, &store);
  if (err == 0) err = drive_format_sys(store, &id, canonical, table);
  if (store) store->ops->close(store);
  if (lock_fd >= 0) close(lock_fd);
  close(fd);
  return err < 0 ? say(ret_error, err, "%s: making a new index: %s", opt->path, err_words(err)) : 0;
}
