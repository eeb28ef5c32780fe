/* store_offline.c: checks and compacts an index that is not in service (see store.h). */
#include "storage/drive/store/store_offline.h"

#include <fcntl.h>
#include <unistd.h>

#include "storage/drive/store/btrfs.h"
#include "storage/drive/store/store_files.h"
#include "storage/drive/store/wal.h"

#define COMPACTED_FILE "data.new" /* until it replaces data.mdb */

struct offline_call {
  struct store *store;
  int fd, err;
};

/* Checks that a table has as many entries as it says, in order. */
static int table_walk(struct store_txn *txn, enum store_table table) {
  struct store_cursor *c = nullptr;
  struct slice k = {0}, v, last = {0};
  uint64_t count = 0;
  int err = store_cursor_open(txn, table, &c);
  if (!c) return err;
  err = store_cursor_seek(c, last, &k, &v);
  for (; err == 0 && slice_cmp(last, k) < 0; count++) {
    last = k;
    err = store_cursor_next(c, &k, &v);
  }
  store_cursor_close(c);
  return err == ERR_NOT_FOUND && count == store_count(txn, table) ? 0 : ERR_CORRUPT;
}

int store_check_tables(struct store_txn *txn) {
  int err = 0;
  for (unsigned i = 0; i < STORE_TABLE_COUNT && err == 0; i++) err = table_walk(txn, i);
  return err;
}

static void check_run(void *arg) {
  struct offline_call *c = arg;
  struct store_txn *txn = nullptr;
  c->err = store_begin(c->store, false, &txn);
  if (c->err == 0) c->err = store_check_tables(txn);
  store_abort(txn);
}

int store_lmdb_check(const char *path, uint64_t index_map_bytes) {
  char locks[PATH_MAX], data[PATH_MAX];
  struct store *store = nullptr;
  index_file_path(path, "data.mdb", data);
  index_file_path(path, "lock.mdb", locks);
  (void)unlink(locks); /* If another program has it open, LMDB would trust its old content. */
  int err = store_files_read_whole(data);
  if (err == 0) err = store_lmdb_open(path, index_map_bytes, false, &store);
  if (err == 0) {
    struct offline_call call = {.store = store};
    err = store->ops->guarded(store, check_run, &call) < 0 ? ERR_DRIVE_FAILED : call.err;
    store->ops->close(store);
  }
  /* A fault means damage only if the disk still reads. */
  if (err == ERR_DRIVE_FAILED && store_files_read_whole(data) == 0) return ERR_CORRUPT;
  if (err == WAL_SYNC_FAILED) return -EIO;
  return err == -EUCLEAN ? ERR_CORRUPT : err;
}

static void compact_run(void *arg) {
  struct offline_call *c = arg;
  c->err = store_lmdb_copy(c->store, c->fd);
}

int store_lmdb_compact(const char *path, uint64_t index_map_bytes) {
  char dir[PATH_MAX];
  struct store *store = nullptr;
  index_file_path(path, "", dir);
  int dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (dir_fd < 0) return -errno;
  btrfs_write_in_place(dir);
  int fd = openat(dir_fd, COMPACTED_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  int err = fd < 0 ? -errno : store_lmdb_open(path, index_map_bytes, false, &store);
  if (store) {
    struct offline_call call = {.store = store, .fd = fd};
    err = store->ops->guarded(store, compact_run, &call) < 0 ? -EIO : call.err;
    store->ops->close(store);
  }
  if (err == 0 && fsync(fd) != 0) err = -errno;
  if (err == 0 && renameat(dir_fd, COMPACTED_FILE, dir_fd, "data.mdb") != 0) err = -errno;
  if (err == 0 && fsync(dir_fd) != 0) err = ERR_DRIVE_FAILED;
  if (err < 0) (void)unlinkat(dir_fd, COMPACTED_FILE, 0);
  if (fd >= 0) close(fd);
  close(dir_fd);
  return err;
}

void store_lmdb_compact_drop(const char *path) {
  char copy[PATH_MAX];
  index_file_path(path, COMPACTED_FILE, copy);
  (void)unlink(copy);
}
