/* store_lmdb.c: the real store, with LMDB for the index and files for the chunks.
 *
 * The drive reaches LMDB, the *tree*, through the log in front of it (logged.h). The tree is a
 * store of its own that has only an index (tree.c).
 *
 * LMDB runs with its durable defaults (no NOSYNC, NOMETASYNC, WRITEMAP or MAPASYNC), so a commit is
 * two syncs, and a third one for the checksums of its pages. The map never grows. LMDB does not
 * keep out a second opener; the drive's lock file does (format.c).
 *
 * LMDB writes into its map of lock.mdb at every snapshot, also on an event loop. Such a write waits
 * while the file system is frozen, and raises SIGBUS if that has shut down or finds no block. One
 * process has the index, so the store puts plain memory in that map's place (map_detach). */
#include <assert.h>
#include <inttypes.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>

#include "config/base/alloc.h"
#include "storage/drive/store/btrfs.h"
#include "storage/drive/store/fd.h"
#include "storage/drive/store/logged.h"
#include "storage/drive/store/sigbus.h"
#include "storage/drive/store/store_offline.h"
#include "storage/drive/store/tree.h"

#define INDEX_READERS_MAX 512
#define INDEX_MAP_BYTES_SMALL (1ull << 30) /* what any machine has the address space for */

static struct store_lmdb *front_of(struct store *s) {
  return container_of(s, struct store_lmdb, files.store);
}

/* ---- space ---- */

static uint64_t lmdb_room(struct store *tree) {
  return index_space_room(&container_of(tree, struct store_lmdb, tree)->space);
}

/* Pages that the tables have freed count as space. */
static int front_space(struct store *store, struct store_space *ret_space) {
  struct store_lmdb *s = front_of(store);
  struct store_space space = {0};
  int err = store_files_space(&s->files, &space);
  if (err < 0) return err;
  if (err > 0) {
    struct pages_snapshot snapshot;
    pages_snapshot(s->pages, &snapshot);
    index_space_sample(&s->space, &s->files, &space, snapshot.used_bytes);
  }
  index_space_report(&s->space, logged_pending_bytes(s->logged), &space);
  *ret_space = space;
  return 0;
}

void lmdb_trim(struct store_lmdb *s) {
  if (front_space(&s->files.store, &(struct store_space){0}) < 0) return;
  if (atomic_load(&s->faulted) || !index_space_wants_trim(&s->space)) return;
  index_blocks_trim(&s->space.blocks);
  store_files_space_expire(&s->files);
}

/* No trim can take the pages that the last commit has freed, and an idle drive makes no other. So
 * this commits once more, with an entry that stays the same. */
static int trim_last_commit(struct store_lmdb *s) {
  struct pages_snapshot snapshot;
  _cleanup_(store_abortp) struct store_txn *txn = nullptr;
  struct slice v;
  pages_snapshot(s->pages, &snapshot);
  if (snapshot.txn == s->idle_txn) return 0;
  int err = store_begin(&s->tree, true, &txn);
  if (err == 0) err = store_get(txn, STORE_SYS, SLICE_LIT(SYS_IDENTITY), &v);
  if (err == 0) err = store_put(txn, STORE_SYS, SLICE_LIT(SYS_IDENTITY), v);
  if (err == 0 && (err = store_commit(TAKE(txn))) == 0) s->idle_txn = snapshot.txn + 1;
  return err == ERR_NO_SPACE || err == ERR_NOT_FOUND || err == -ENOMEM ? 0 : err;
}

static int front_trim(struct store *store, uint64_t reserve_bytes) {
  struct store_lmdb *s = front_of(store);
  s->space.reserve_bytes = reserve_bytes;
  if (logged_pending_bytes(s->logged) > 0) return 0; /* The checkpoint will trim. */
  lmdb_trim(s);
  return index_space_wants_trim(&s->space) ? trim_last_commit(s) : 0;
}

/* ---- the memory maps of files, whose addresses LMDB does not expose ---- */

constexpr int LINE_BYTES = PATH_MAX + 256;

struct mapping {
  struct iovec map;
  char file[LINE_BYTES]; /* its device, inode and name */
};

static bool mapping_read(FILE *maps, struct mapping *m) {
  char line[LINE_BYTES], device[16], inode[24];
  uintptr_t from, to;
  int name_at = 0;
  while (fgets(line, sizeof line, maps)) {
    /* NOLINTNEXTLINE(cert-err34-c): the kernel prints addresses, which fit uintptr_t. */
    if (sscanf(line, "%" SCNxPTR "-%" SCNxPTR " %*s %*s %15s %23s %n", &from, &to, device, inode,
               &name_at) != 4)
      continue;
    m->map = (struct iovec){(void *)from, to - from};
    snprintf(m->file, sizeof m->file, "%s %s %.*s", device, inode, PATH_MAX, line + name_at);
    return true;
  }
  return false;
}

static int twin_find(const void *probe, struct iovec *ret_map) {
  struct mapping wanted, m;
  bool found = false;
  FILE *maps = fopen("/proc/self/maps", "re");
  if (!maps) return -errno;
  while (!found && mapping_read(maps, &wanted)) found = wanted.map.iov_base == probe;
  found = found && fseek(maps, 0, SEEK_SET) == 0;
  while (found && (found = mapping_read(maps, &m)))
    if (m.map.iov_base != probe && strcmp(m.file, wanted.file) == 0) break;
  (void)fclose(maps);
  if (found) *ret_map = m.map;
  return found ? 0 : -ENOENT;
}

/* Asks the kernel where a file is mapped. Returns -ENOENT if it is not. The call opens and
 * closes the file, which releases this process's fcntl locks on it.
 *
 * A stacked file system, such as Docker Desktop's, shows a mapped file under the name and inode of
 * the layer below. So a second map of the file tells what to look for. */
static int map_find(const char *file, struct iovec *ret_map) {
  _cleanup_(fd_release) const int fd = open(file, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return -errno;
  void *probe = mmap(nullptr, 1, PROT_NONE, MAP_SHARED, fd, 0);
  const int err = probe == MAP_FAILED ? -errno : twin_find(probe, ret_map);
  if (probe != MAP_FAILED) munmap(probe, 1);
  return err;
}

/* Puts memory with the same bytes in the place of a map, which then has no file behind it. No other
 * thread may use the map meanwhile. Reading it can raise SIGBUS. */
static int map_detach(struct iovec map) {
  const size_t len = map.iov_len;
  void *copy = mmap(nullptr, len, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (copy == MAP_FAILED) return -errno;
  memcpy(copy, map.iov_base, len);
  if (mremap(copy, len, len, MREMAP_MAYMOVE | MREMAP_FIXED, map.iov_base) != MAP_FAILED) return 0;
  int err = -errno;
  munmap(copy, len);
  return err;
}

/* ---- opening and closing ---- */

/* A faulted environment is never closed, because a thread may have left its locks held. It only
 * gives up its map, so that the index can be opened anew. */
static pthread_mutex_t buried_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct store_lmdb *buried;

static void lmdb_env_close_run(void *env) {
  mdb_env_close(env);
}

static void lmdb_close(struct store *store) {
  struct store_lmdb *s = front_of(store);
  logged_close(s->logged); /* A checkpoint that is still committing reads this pointer. */
  s->logged = nullptr;
  store_files_close(&s->files);
  if (s->witness_fd >= 0) close(s->witness_fd);
  sigbus_map_remove(s->sigbus_slot);
  pages_close(TAKE(s->pages));
  if (atomic_load(&s->faulted)) { /* interrupted transactions cannot be ended */
    munmap(s->map.iov_base, s->map.iov_len);
    pthread_mutex_lock(&buried_mutex);
    s->next_buried = buried;
    buried = s;
    pthread_mutex_unlock(&buried_mutex);
    return;
  }
  tree_kept_close(s);
  /* After a failed open lock.mdb is still mapped, and some LMDBs write there when they close. */
  if (s->env) (void)sigbus_guarded_anywhere(lmdb_env_close_run, s->env);
  pthread_mutex_destroy(&s->txn_mutex);
  free(s);
}

static int front_begin(struct store *store, bool write, struct store_txn **ret_txn) {
  return logged_begin(front_of(store)->logged, write, ret_txn);
}

static int front_guarded(struct store *store, void (*fn)(void *arg), void *arg) {
  return tree_ops.guarded(&front_of(store)->tree, fn, arg);
}

static int front_scrub(struct store *store, uint64_t *position) {
  return tree_scrub(front_of(store), position);
}

static const struct store_ops front_ops = {
    .begin = front_begin,
    .commit = logged_commit,
    .abort = logged_abort,
    .get = logged_get,
    .put = logged_put,
    .reserve = logged_reserve,
    .del = logged_del,
    .clear = logged_clear,
    .count = logged_count,
    .cursor_open = logged_cursor_open,
    .cursor_close = logged_cursor_close,
    .cursor_seek = logged_cursor_seek,
    .cursor_next = logged_cursor_next,
    .file_create = store_files_create,
    .file_open = store_files_open_file,
    .file_write = store_files_write,
    .file_allow_direct = store_files_allow_direct,
    .file_read = store_files_read,
    .file_flush = store_files_flush,
    .file_read_ahead = store_files_read_ahead,
    .file_drain = store_files_drain,
    .file_evict = store_files_evict,
    .file_edit = store_files_edit,
    .file_punch = store_files_punch,
    .file_seek_data = store_files_seek_data,
    .file_sync = store_files_sync,
    .file_fd = store_files_fd,
    .file_close = store_files_close_file,
    .file_unlink = store_files_unlink,
    .dir_sync = store_files_dir_sync,
    .file_list = store_files_list,
    .space = front_space,
    .trim = front_trim,
    .scrub = front_scrub,
    .random = store_files_random,
    .guarded = front_guarded,
    .close = lmdb_close,
};

static int lmdb_open_table(struct store_lmdb *s, MDB_txn *txn, unsigned table, bool create) {
  struct pages_snapshot snapshot;
  const int rc = mdb_dbi_open(txn, tree_tables[table].name, 0, &s->tables[table]);
  if (rc != MDB_NOTFOUND) return lmdb_err(rc);
  pages_snapshot(s->pages, &snapshot);
  if (!create || pages_prepare_txn(&snapshot) < 0) return ERR_CORRUPT;
  return lmdb_err(mdb_dbi_open(txn, tree_tables[table].name, MDB_CREATE, &s->tables[table]));
}

static int lmdb_open_tables(struct store_lmdb *s, bool create) {
  MDB_txn *txn;
  int err = lmdb_err(mdb_txn_begin(s->env, nullptr, 0, &txn));
  if (err < 0) return err;
  for (unsigned i = 0; i < STORE_TABLE_COUNT && err == 0; i++)
    err = lmdb_open_table(s, txn, i, create || i >= STORE_PURGE);
  if (err < 0) {
    mdb_txn_abort(txn);
    return err;
  }
  err = lmdb_err(mdb_txn_commit(txn));
  return err < 0 ? err : pages_seal(s->pages);
}

/* LMDB asserts on some damaged pages. That ends the drive's service, not the process. */
static void lmdb_asserted(MDB_env *env, const char *message) {
  sigbus_escape();
}

struct open_call {
  struct store_lmdb *s;
  const char *path;
  bool create, without_log;
  bool aside; /* The tree is INDEX_NEW_FILE, and has neither locks nor stored sums. */
  int err;
};

static int lmdb_open_env(const struct open_call *c) {
  struct store_lmdb *s = c->s;
  const unsigned flags = MDB_NOTLS | MDB_NORDAHEAD | (c->aside ? MDB_NOSUBDIR | MDB_NOLOCK : 0);
  char index[PATH_MAX];
  snprintf(index, sizeof index, "%s/index%s", c->path, c->aside ? "/" INDEX_NEW_FILE : "");
  int rc = mdb_env_create(&s->env);
  if (rc == 0) rc = mdb_env_set_assert(s->env, lmdb_asserted);
  if (rc == 0) rc = mdb_env_set_mapsize(s->env, 2 * s->space.limit_bytes);
  if (rc == 0) rc = mdb_env_set_maxdbs(s->env, TREE_TABLE_COUNT);
  if (rc == 0) rc = mdb_env_set_maxreaders(s->env, INDEX_READERS_MAX);
  if (rc == 0) rc = mdb_env_open(s->env, index, flags, 0600);
  assert(rc != 0 || mdb_env_get_maxkeysize(s->env) >= STORE_KEY_BYTES_MAX);
  return lmdb_err(rc);
}

static int lmdb_open_pages(const struct open_call *c, const char *file) {
  char dir[PATH_MAX], sums[PATH_MAX];
  struct stat st = {0};
  index_file_path(c->path, "", dir);
  index_file_path(c->path, INDEX_SUMS_FILE, sums);
  if (c->create && mkdir(dir, 0700) != 0 && errno != EEXIST) return -errno;
  if (c->create) btrfs_write_in_place(dir);
  (void)stat(file, &st); /* LMDB maps a file that is above the limit too. */
  const uint64_t map_bytes = 2 * MAX(c->s->space.limit_bytes, (uint64_t)st.st_size);
  const struct pages_options options = {tree_tables, TREE_TABLE_COUNT, file,
                                        c->aside ? nullptr : sums, map_bytes};
  return pages_open(&options, &c->s->pages);
}

/* Opens the environment and takes its locks off the disk. It holds none of them at any fault, so it
 * can be closed after one. */
static void lmdb_map_run(void *arg) {
  struct open_call *c = arg;
  struct store_lmdb *s = c->s;
  struct iovec locks = {0};
  char file[PATH_MAX], lock_file[PATH_MAX];
  index_file_path(c->path, c->aside ? INDEX_NEW_FILE : "data.mdb", file);
  index_file_path(c->path, "lock.mdb", lock_file);
  int err = lmdb_open_pages(c, file);
  if (err == 0) err = lmdb_open_env(c);
  while (err == -ENOMEM && s->env &&
         s->space.limit_bytes > INDEX_MAP_BYTES_SMALL) { /* too little address space */
    mdb_env_close(TAKE(s->env));
    s->space.limit_bytes /= 2;
    err = lmdb_open_env(c);
  }
  if (err == 0 && !c->aside) err = map_find(lock_file, &locks);
  if (err == 0 && !c->aside) err = map_detach(locks);
  if (err == 0) err = map_find(file, &s->map);
  if (err == 0 && (s->witness_fd = open(file, O_RDWR | O_CLOEXEC)) < 0) err = -errno;
  if (err == 0) (void)fcntl(s->witness_fd, F_SETFL, O_DIRECT); /* Not every file system has it. */
  if (err == 0) s->sigbus_slot = sigbus_map_add(s->map.iov_base, s->map.iov_len);
  c->err = err < 0 ? err : MIN(s->sigbus_slot, 0);
}

/* Makes the first reads of the map, which may fault. */
static void lmdb_open_run(void *arg) {
  struct open_call *c = arg;
  struct store_lmdb *s = c->s;
  char dir[PATH_MAX];
  index_file_path(c->path, "", dir);
  int fd = -1;
  (void)mdb_env_get_fd(s->env, &fd);
  c->err = pages_attach(s->pages, s->map.iov_base, fd);
  if (c->err == 0) c->err = lmdb_open_tables(s, c->create);
  if (c->err == 0) index_blocks_open(&s->space.blocks, s->env, s->pages, s->space.limit_bytes);
  const struct logged_options options = {
      &s->files.store,           &s->tree, lmdb_room, s->space.limit_bytes, &s->space.blocks.sparse,
      s->space.blocks.page_bytes};
  if (c->err == 0) c->err = logged_open(&options, c->without_log ? nullptr : dir, &s->logged);
}

static int lmdb_open(struct open_call call, uint64_t index_map_bytes, struct store **ret_store) {
  struct store_lmdb *s = xcalloc(1, sizeof *s);
  s->files.store.ops = &front_ops;
  s->tree.ops = &tree_ops;
  s->witness_fd = s->sigbus_slot = -1;
  int err = store_files_open(&s->files, call.path);
  if (err < 0) {
    free(s);
    return err;
  }
  pthread_mutex_init(&s->txn_mutex, nullptr);
  list_init(&s->live);
  s->space.limit_bytes = index_map_bytes;
  call.s = s;
  err = sigbus_guarded_anywhere(lmdb_map_run, &call) < 0 ? ERR_DRIVE_FAILED : call.err;
  if (err == 0 && tree_ops.guarded(&s->tree, lmdb_open_run, &call) < 0)
    err = s->damaged ? ERR_CORRUPT : ERR_DRIVE_FAILED;
  if (err == 0) err = call.err;
  if (err == 0) (void)front_space(&s->files.store, &(struct store_space){0}); /* for lmdb_room */
  if (err < 0) {
    lmdb_close(&s->files.store);
    return err;
  }
  *ret_store = &s->files.store;
  return 0;
}

int store_lmdb_open(const char *path, uint64_t index_map_bytes, bool create,
                    struct store **ret_store) {
  return lmdb_open((struct open_call){.path = path, .create = create}, index_map_bytes, ret_store);
}

int store_lmdb_open_tree(const char *path, uint64_t index_map_bytes, struct store **ret_store) {
  const struct open_call call = {.path = path, .without_log = true};
  return lmdb_open(call, index_map_bytes, ret_store);
}

int store_lmdb_create_aside(const char *path, uint64_t index_map_bytes, struct store **ret_store) {
  const struct open_call call = {.path = path, .create = true, .without_log = true, .aside = true};
  store_lmdb_compact_drop(path);
  return lmdb_open(call, index_map_bytes, ret_store);
}

int store_lmdb_copy(struct store *store, int fd) {
  const int err = tree_prepare_copy(front_of(store));
  return err < 0 ? err : lmdb_err(mdb_env_copyfd2(front_of(store)->env, fd, MDB_CP_COMPACT));
}
