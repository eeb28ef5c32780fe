/* store_offline.c: checks, rebuilds and compacts an index that is not in service (see store.h). */
#include "storage/drive/store/store_offline.h"

#include "config/base/log.h"
#include "storage/drive/pages/remains.h"
#include "storage/drive/store/btrfs.h"
#include "storage/drive/store/fd.h"
#include "storage/drive/store/tree.h"
#include "storage/drive/store/wal.h"

constexpr size_t REBUILD_TXN_BYTES = 16 << 20; /* of the entries in one transaction */
constexpr size_t REBUILD_ENTRY_BYTES = 256;    /* counts for the page that an entry may touch */

struct offline_call {
  struct store *store;
  int fd, err;
};

static void check_run(void *arg) {
  struct offline_call *c = arg;
  for (uint64_t position = 0; c->err == 0;) c->err = c->store->ops->scrub(c->store, &position);
  c->err = MIN(c->err, 0);
}

/* Opens the index and reads all of it. It keeps a sound one open if there is a `ret_store`. */
static int index_check(const char *path, uint64_t index_map_bytes, bool with_log,
                       struct store **ret_store) {
  char data[PATH_MAX];
  struct store *store = nullptr;
  index_file_path(path, "data.mdb", data);
  int err = store_files_read_whole(data);
  if (err == 0)
    err = with_log ? store_lmdb_open(path, index_map_bytes, false, &store)
                   : store_lmdb_open_tree(path, index_map_bytes, &store);
  if (store) {
    struct offline_call call = {.store = store};
    err = store->ops->guarded(store, check_run, &call) < 0 ? ERR_DRIVE_FAILED : call.err;
    if (err == 0 && ret_store)
      *ret_store = store;
    else
      store->ops->close(store);
  }
  /* A fault means damage only if the disk still reads. */
  if (err == ERR_DRIVE_FAILED && store_files_read_whole(data) == 0) return ERR_CORRUPT;
  if (err == WAL_SYNC_FAILED) return -EIO;
  return err == STORE_DAMAGED ? ERR_CORRUPT : err;
}

/* ---- a new tree from the remains of a damaged one ---- */

struct rebuild {
  const char *path;
  struct remains remains;
  struct tree_loss *loss;
  struct store *store;
  struct store_txn *txn;
  size_t txn_bytes;
  int err;
};

static int rebuild_take(void *arg, unsigned table, struct slice key, struct slice value) {
  struct rebuild *r = arg;
  if (table == TREE_COPIES) {
    table = key.data[0];
    key = slice_of(key.data + 1, key.len - 1);
    if (table >= STORE_TABLE_COUNT || !r->remains.lost_counts[table]) return 0;
    if (r->remains.unsure) return 0; /* A release without copies may have run. */
  }
  int err = r->txn ? 0 : store_begin(r->store, true, &r->txn);
  if (err == 0) err = store_put(r->txn, table, key, value);
  r->txn_bytes += REBUILD_ENTRY_BYTES + value.len;
  if (err < 0 || r->txn_bytes < REBUILD_TXN_BYTES) return err;
  r->txn_bytes = 0;
  return store_commit(TAKE(r->txn));
}

static void rebuild_miss(void *arg, unsigned table, struct slice from, struct slice to) {
  struct rebuild *r = arg;
  if (table != STORE_ROWS) return;
  put_str16(&r->loss->row_gaps, from);
  put_str16(&r->loss->row_gaps, to);
}

/* Without a store, this only counts the losses. */
static void rebuild_run(void *arg) {
  struct rebuild *r = arg;
  char data[PATH_MAX], sums[PATH_MAX];
  index_file_path(r->path, "data.mdb", data);
  index_file_path(r->path, INDEX_SUMS_FILE, sums);
  r->remains = (struct remains){r->store ? rebuild_take : nullptr, rebuild_miss, r, TREE_COPIES};
  r->err =
      remains_read(&(struct pages_options){tree_tables, TREE_TABLE_COUNT, data, sums}, &r->remains);
  if (r->err == 0 && r->txn) r->err = store_commit(TAKE(r->txn));
  store_abort(TAKE(r->txn));
  const bool copied = r->remains.page_counts[TREE_COPIES] && !r->remains.lost_counts[TREE_COPIES] &&
                      !r->remains.unsure;
  for (unsigned i = 0; i < STORE_TABLE_COUNT; i++) {
    r->loss->page_counts[i] = copied && table_is_copied(i) ? 0 : r->remains.lost_counts[i];
    r->loss->page_count += r->loss->page_counts[i];
  }
  r->loss->unsure = r->remains.unsure;
}

static int tree_rebuild(const char *path, uint64_t index_map_bytes, struct tree_loss *loss,
                        struct store **ret_store) {
  struct rebuild r = {path, .loss = loss};
  int err = store_lmdb_create_aside(path, index_map_bytes, &r.store);
  if (r.store) err = r.store->ops->guarded(r.store, rebuild_run, &r) < 0 ? -EIO : r.err;
  loss->rebuilt = err == 0;
  if (err == 0) *ret_store = TAKE(r.store);
  if (r.store) r.store->ops->close(r.store);
  if (err < 0) store_lmdb_compact_drop(path);
  return err;
}

int store_lmdb_salvage(const char *path, uint64_t index_map_bytes, bool may_rebuild,
                       struct tree_loss *loss, struct store **ret_store) {
  const int err = index_check(path, index_map_bytes, false, ret_store);
  if (!may_rebuild || (err != ERR_CORRUPT && err != -EIO)) return err;
  return tree_rebuild(path, index_map_bytes, loss, ret_store);
}

/* The sums do not fit the new file, so the next open computes them anew. */
int store_lmdb_install(const char *path) {
  char dir[PATH_MAX];
  index_file_path(path, "", dir);
  _cleanup_(fd_release) const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0 || renameat(fd, INDEX_NEW_FILE, fd, "data.mdb") != 0) return -errno;
  return fsync(fd) == 0 ? 0 : ERR_DRIVE_FAILED;
}

/* Returns true if it has replaced a damaged tree without any loss. */
static bool tree_repair(const char *path, uint64_t index_map_bytes) {
  struct tree_loss loss = {};
  struct rebuild count = {path, .loss = &loss};
  struct store *store = nullptr;
  rebuild_run(&count);
  if (count.err < 0 || loss.page_count || loss.unsure) return false;
  if (store_lmdb_salvage(path, index_map_bytes, true, &loss, &store) < 0 || !store) return false;
  store->ops->close(store);
  const bool repaired = loss.rebuilt && !loss.page_count && store_lmdb_install(path) == 0;
  store_lmdb_compact_drop(path);
  if (repaired) log_warn("drive", "%s: its index was damaged, and is repaired without loss", path);
  return repaired;
}

int store_lmdb_check(const char *path, uint64_t index_map_bytes) {
  char locks[PATH_MAX];
  index_file_path(path, "lock.mdb", locks);
  (void)unlink(locks); /* If another program has it open, LMDB would trust its old content. */
  const int err = index_check(path, index_map_bytes, true, nullptr);
  if (err != ERR_CORRUPT || !tree_repair(path, index_map_bytes)) return err;
  return index_check(path, index_map_bytes, true, nullptr);
}

/* ---- compacting ---- */

static void compact_run(void *arg) {
  struct offline_call *c = arg;
  c->err = store_lmdb_copy(c->store, c->fd);
}

int store_lmdb_compact(const char *path, uint64_t index_map_bytes) {
  char dir[PATH_MAX], copy[PATH_MAX];
  struct store *store = nullptr;
  index_file_path(path, "", dir);
  index_file_path(path, INDEX_NEW_FILE, copy);
  btrfs_write_in_place(dir);
  _cleanup_(fd_release) const int fd = open(copy, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  int err = fd < 0 ? -errno : store_lmdb_open(path, index_map_bytes, false, &store);
  if (store) {
    struct offline_call call = {.store = store, .fd = fd};
    err = store->ops->guarded(store, compact_run, &call) < 0 ? -EIO : call.err;
    store->ops->close(store);
  }
  if (err == 0 && fsync(fd) != 0) err = -errno;
  if (err == 0) err = store_lmdb_install(path);
  if (err < 0) (void)unlink(copy);
  return err;
}

void store_lmdb_compact_drop(const char *path) {
  char copy[PATH_MAX];
  index_file_path(path, INDEX_NEW_FILE, copy);
  (void)unlink(copy);
}
