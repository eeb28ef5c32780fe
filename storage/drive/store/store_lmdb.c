/* store_lmdb.c: the real store, with LMDB for the index and files for the chunks.
 *
 * The drive reaches LMDB, the *tree*, through the log in front of it (logged.h). The tree is a
 * store of its own that has only an index.
 *
 * LMDB runs with its durable defaults (no NOSYNC, NOMETASYNC, WRITEMAP or MAPASYNC), so a commit is
 * two syncs and needs nothing else. MDB_NOTLS lets read transactions move between threads. The
 * store keeps finished ones, and until the next commit their snapshots too, because a new snapshot
 * must find each table again. The map never grows. LMDB does not keep out a second opener; the
 * drive's lock file does (format.c).
 *
 * LMDB writes into its map of lock.mdb at every snapshot, also on an event loop. Such a write waits
 * while the file system is frozen, and raises SIGBUS if that has shut down or finds no block. One
 * process has the index, so the store puts plain memory in that map's place (maps.h).
 *
 * A request comes back to the same leaf many times. A transaction therefore keeps a *finger* in
 * each table: the cursor of its last access, which LMDB tries before it descends from the root. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <lmdb.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/list.h"
#include "config/config.h"
#include "storage/drive/store/btrfs.h"
#include "storage/drive/store/index_space.h"
#include "storage/drive/store/logged.h"
#include "storage/drive/store/maps.h"
#include "storage/drive/store/sigbus.h"
#include "storage/drive/store/store_files.h"
#include "storage/drive/store/store_offline.h"

#define INDEX_READERS_MAX 512
#define INDEX_READERS_KEPT 64
#define INDEX_MAP_BYTES_SMALL (1ull << 30) /* what any machine has the address space for */
#define PREFETCH_BYTES 4096                /* the smallest page */
#define INDEX_SCAN_STEPS 8 /* A cursor that has gone so far will read whole pages. */
#define CACHE_LINE_BYTES 64
#define INDEX_ENTRY_BYTES 16 /* estimated overhead of an entry */

static const char *const table_names[STORE_TABLE_COUNT] = {
    [STORE_SYS] = "sys",          [STORE_CTX] = "ctx",       [STORE_ROWS] = "row",
    [STORE_UNDECIDED] = "und",    [STORE_PROMISED] = "prom", [STORE_PARTITION] = "part",
    [STORE_BUCKET] = "bkt",       [STORE_BLOB] = "blob",     [STORE_INLINE] = "inline",
    [STORE_HEAL] = "heal",        [STORE_DROP] = "drop",     [STORE_TRASH] = "trash",
    [STORE_PURGE] = "purge",      [STORE_ASIDE] = "aside",   [STORE_USAGE] = "use",
    [STORE_USAGE_LOG] = "uselog", [STORE_EXTENT] = "extent", [STORE_ALIAS] = "alias",
    [STORE_FEED] = "feed",        [STORE_PIECE] = "piece",
};

struct lmdb_txn {
  struct store_txn txn;
  MDB_txn *mdb;
  MDB_cursor *fingers[STORE_TABLE_COUNT];
  uint64_t era;     /* the store's, from before the snapshot was taken */
  uint64_t changes; /* counts the calls that may have moved an open cursor */
  uint64_t put_bytes;
  bool write, has_snapshot;
  struct list cursors;   /* the open ones, which a fault leaves here */
  struct list live;      /* in the store's list of all transactions */
  struct lmdb_txn *next; /* in the list of reusable transactions */
};

struct lmdb_cursor {
  struct store_cursor cursor;
  MDB_cursor *mdb;
  struct lmdb_txn *txn;
  struct list link;
  enum store_table table;
  uint64_t changes; /* the transaction's, when the cursor was opened */
  unsigned steps;   /* since the last seek */
  uintptr_t page;   /* the last one that was prefetched */
};

struct store_lmdb {
  struct store_files files; /* first: holds the vtable */
  struct logged *logged;
  struct store tree;
  MDB_env *env;
  MDB_dbi tables[STORE_TABLE_COUNT];
  int witness_fd; /* see index_blocks_were_taken */
  int sigbus_slot;
  struct iovec map;
  atomic_bool faulted; /* the map cannot be read: the env is never touched again, not even closed */
  pthread_mutex_t txn_mutex;
  struct list live; /* all transactions, including those that a fault interrupted */
  struct lmdb_txn *kept;
  unsigned kept_count;
  _Atomic uint64_t era; /* rises before and after each commit, so it is odd during one */
  struct index_space space;
  struct store_lmdb *next_buried;
};

static struct store_lmdb *lmdb_of(struct store *tree) {
  return container_of(tree, struct store_lmdb, tree);
}
static struct store_lmdb *front_of(struct store *s) {
  return container_of(s, struct store_lmdb, files.store);
}
static struct lmdb_txn *txn_of(struct store_txn *t) {
  return container_of(t, struct lmdb_txn, txn);
}
static struct slice slice_of_val(MDB_val v) {
  return slice_of(v.mv_data, v.mv_size);
}
static MDB_val val_of(struct slice s) {
  return (MDB_val){s.len, (void *)(uintptr_t)s.data};
}

static int lmdb_err(int rc) {
  switch (rc) {
    case 0:
      return 0;
    case MDB_NOTFOUND:
      return ERR_NOT_FOUND;
    case MDB_MAP_FULL:
    case MDB_TXN_FULL:
      return ERR_NO_SPACE;
    case ENOMEM:
      return -ENOMEM;
    default: /* LMDB's own errors are negative; a healthy disk causes none of the others */
      return rc > 0 ? -rc : -EUCLEAN;
  }
}

/* ---- transactions ---- */

static int finger_open(struct lmdb_txn *t, enum store_table table) {
  if (t->fingers[table]) return 0;
  MDB_dbi dbi = lmdb_of(t->txn.store)->tables[table];
  MDB_stat stat; /* Find the table first: a fault in the open would leak the cursor. */
  int rc = mdb_stat(t->mdb, dbi, &stat);
  return rc != 0 ? rc : mdb_cursor_open(t->mdb, dbi, &t->fingers[table]);
}

static void finger_close(struct lmdb_txn *t, enum store_table table) {
  if (t->fingers[table]) mdb_cursor_close(TAKE(t->fingers[table]));
}

static void fingers_close(struct lmdb_txn *t) {
  for (unsigned i = 0; i < STORE_TABLE_COUNT; i++) finger_close(t, i);
}

static void snapshot_end(struct lmdb_txn *t) {
  if (!t->has_snapshot) return;
  fingers_close(t);
  mdb_txn_reset(t->mdb);
  t->has_snapshot = false;
}

/* Kept snapshots end before a commit, so that no reader sees less than an earlier reader did. */
static void era_end(struct store_lmdb *s) {
  pthread_mutex_lock(&s->txn_mutex);
  s->era++;
  for (struct lmdb_txn *t = s->kept; t; t = t->next) snapshot_end(t);
  pthread_mutex_unlock(&s->txn_mutex);
}

static struct lmdb_txn *kept_take(struct store_lmdb *s) {
  pthread_mutex_lock(&s->txn_mutex);
  struct lmdb_txn *t = s->kept;
  if (t) {
    s->kept = t->next;
    s->kept_count--;
  }
  pthread_mutex_unlock(&s->txn_mutex);
  return t;
}

static struct lmdb_txn *txn_new(struct store_lmdb *s, bool write) {
  struct lmdb_txn *t = calloc(1, sizeof *t);
  if (!t) return nullptr;
  t->txn.store = &s->tree;
  t->write = write;
  list_init(&t->cursors);
  pthread_mutex_lock(&s->txn_mutex);
  list_push_back(&s->live, &t->live);
  pthread_mutex_unlock(&s->txn_mutex);
  return t;
}

static void txn_free(struct store_lmdb *s, struct lmdb_txn *t) {
  pthread_mutex_lock(&s->txn_mutex);
  list_remove(&t->live);
  pthread_mutex_unlock(&s->txn_mutex);
  free(t);
}

static int txn_begin(struct store *store, bool write, struct store_txn **ret_txn) {
  struct store_lmdb *s = lmdb_of(store);
  struct lmdb_txn *t = write ? nullptr : kept_take(s);
  if (t && t->has_snapshot) {
    *ret_txn = &t->txn;
    return 0;
  }
  uint64_t era = s->era;
  int rc;
  if (t) {
    rc = mdb_txn_renew(t->mdb);
    if (rc != 0) mdb_txn_abort(t->mdb);
  } else {
    t = txn_new(s, write);
    if (!t) return -ENOMEM;
    rc = mdb_txn_begin(s->env, nullptr, write ? 0 : MDB_RDONLY, &t->mdb);
  }
  if (rc != 0) {
    txn_free(s, t);
    return rc == MDB_READERS_FULL ? -ENOMEM : lmdb_err(rc);
  }
  t->era = era;
  t->has_snapshot = true;
  *ret_txn = &t->txn;
  return 0;
}

static void lmdb_abort(struct store_txn *txn) {
  struct lmdb_txn *t = txn_of(txn);
  struct store_lmdb *s = lmdb_of(txn->store);
  if (!t->write) {
    pthread_mutex_lock(&s->txn_mutex);
    if (t->era != s->era || t->era % 2) snapshot_end(t);
    bool keep = s->kept_count < INDEX_READERS_KEPT;
    if (keep) {
      t->next = s->kept;
      s->kept = t;
      s->kept_count++;
    }
    pthread_mutex_unlock(&s->txn_mutex);
    if (keep) return;
  }
  fingers_close(t);
  mdb_txn_abort(t->mdb);
  txn_free(s, t);
}

/* LMDB numbers transactions by its table of locks, and would use whatever the file holds. */
static bool index_is_ours(struct store_lmdb *s, const struct lmdb_txn *t) {
  MDB_envinfo info;
  if (mdb_env_info(s->env, &info) != 0) return false;
  const size_t id = mdb_txn_id(t->mdb);
  return t->write ? info.me_last_txnid + 1 == id : info.me_last_txnid >= id;
}

static int lmdb_begin(struct store *store, bool write, struct store_txn **ret_txn) {
  struct store_txn *txn = nullptr;
  int err = txn_begin(store, write, &txn);
  if (!txn) return err;
  for (unsigned look = 0; look < 2; look++) { /* A reader may see a number that is half written. */
    if (!index_is_ours(lmdb_of(store), txn_of(txn))) continue;
    *ret_txn = txn;
    return 0;
  }
  lmdb_abort(txn);
  return STORE_OVERWRITTEN;
}

/* ---- entries ---- */

static int lmdb_get(struct store_txn *txn, enum store_table table, struct slice key,
                    struct slice *ret_value) {
  MDB_val k = val_of(key), v;
  int rc = finger_open(txn_of(txn), table);
  if (rc == 0) rc = mdb_cursor_get(txn_of(txn)->fingers[table], &k, &v, MDB_SET);
  if (rc != 0) return lmdb_err(rc);
  *ret_value = slice_of_val(v);
  return 0;
}

static int finger_put(struct lmdb_txn *t, enum store_table table, MDB_val k, MDB_val *v,
                      unsigned flags) {
  uint64_t bytes = k.mv_size + v->mv_size + INDEX_ENTRY_BYTES; /* an estimate of the growth */
  struct index_space *space = &lmdb_of(t->txn.store)->space;
  const uint32_t page_bytes = space->blocks.page_bytes;
  if (v->mv_size > page_bytes / 2) bytes = DIV_UP(bytes, page_bytes) * page_bytes;
  atomic_fetch_add_explicit(&space->written_bytes, bytes, memory_order_relaxed);
  t->put_bytes += bytes;
  t->changes++;
  int rc = finger_open(t, table);
  return lmdb_err(rc != 0 ? rc : mdb_cursor_put(t->fingers[table], &k, v, flags));
}

static int lmdb_put(struct store_txn *txn, enum store_table table, struct slice key,
                    struct slice value) {
  MDB_val v = val_of(value);
  return finger_put(txn_of(txn), table, val_of(key), &v, 0);
}

static int lmdb_reserve(struct store_txn *txn, enum store_table table, struct slice key, size_t len,
                        uint8_t **ret_value) {
  MDB_val v = {len, nullptr};
  int err = finger_put(txn_of(txn), table, val_of(key), &v, MDB_RESERVE);
  if (err == 0) *ret_value = v.mv_data;
  return err;
}

static int lmdb_del(struct store_txn *txn, enum store_table table, struct slice key) {
  struct lmdb_txn *t = txn_of(txn);
  struct slice v;
  int err = lmdb_get(txn, table, key, &v);
  if (err < 0) return err;
  t->changes++;
  int rc = mdb_cursor_del(t->fingers[table], 0);
  finger_close(t, table); /* Its next step would stay in place, even after a seek. */
  return lmdb_err(rc);
}

static int lmdb_clear(struct store_txn *txn, enum store_table table) {
  txn_of(txn)->changes++;
  finger_close(txn_of(txn), table);
  return lmdb_err(mdb_drop(txn_of(txn)->mdb, lmdb_of(txn->store)->tables[table], 0));
}

static uint64_t lmdb_count(struct store_txn *txn, enum store_table table) {
  MDB_stat stat;
  int rc = mdb_stat(txn_of(txn)->mdb, lmdb_of(txn->store)->tables[table], &stat);
  return rc == 0 ? stat.ms_entries : 0;
}

/* A cursor takes the table's finger, and becomes the finger again if nothing has changed. */
static int lmdb_cursor_open(struct store_txn *txn, enum store_table table,
                            struct store_cursor **ret_cursor) {
  struct lmdb_txn *t = txn_of(txn);
  int rc = finger_open(t, table);
  if (rc != 0) return lmdb_err(rc);
  struct lmdb_cursor *c = malloc(sizeof *c);
  if (!c) return -ENOMEM;
  *c =
      (struct lmdb_cursor){.cursor = {txn->store}, .txn = t, .table = table, .changes = t->changes};
  c->mdb = TAKE(t->fingers[table]);
  list_push_back(&t->cursors, &c->link);
  *ret_cursor = &c->cursor;
  return 0;
}

static void lmdb_cursor_close(struct store_cursor *cursor) {
  struct lmdb_cursor *c = container_of(cursor, struct lmdb_cursor, cursor);
  if (c->changes == c->txn->changes && !c->txn->fingers[c->table])
    c->txn->fingers[c->table] = c->mdb;
  else
    mdb_cursor_close(c->mdb);
  list_remove(&c->link);
  free(c);
}

static int cursor_move(struct lmdb_cursor *c, MDB_val k, MDB_cursor_op op, struct slice *ret_key,
                       struct slice *ret_value) {
  MDB_val v;
  int rc = mdb_cursor_get(c->mdb, &k, &v, op);
  if (rc != 0) return lmdb_err(rc);
  /* The entries of a page lie in no order, so the processor cannot foresee a scan's next one. */
  uintptr_t page = (uintptr_t)k.mv_data / PREFETCH_BYTES * PREFETCH_BYTES;
  c->steps = op == MDB_NEXT ? c->steps + 1 : 0;
  if (c->steps >= INDEX_SCAN_STEPS && page != c->page) {
    c->page = page;
    for (unsigned at = 0; at < PREFETCH_BYTES; at += CACHE_LINE_BYTES)
      __builtin_prefetch((const void *)(page + at));
  }
  *ret_key = slice_of_val(k);
  *ret_value = slice_of_val(v);
  return 0;
}

static int lmdb_cursor_seek(struct store_cursor *cursor, struct slice key, struct slice *ret_key,
                            struct slice *ret_value) {
  struct lmdb_cursor *c = container_of(cursor, struct lmdb_cursor, cursor);
  return cursor_move(c, val_of(key), key.len ? MDB_SET_RANGE : MDB_FIRST, ret_key, ret_value);
}

static int lmdb_cursor_next(struct store_cursor *cursor, struct slice *ret_key,
                            struct slice *ret_value) {
  struct lmdb_cursor *c = container_of(cursor, struct lmdb_cursor, cursor);
  return cursor_move(c, (MDB_val){0}, MDB_NEXT, ret_key, ret_value);
}

/* ---- space ---- */

struct space_call {
  struct store_lmdb *s;
  struct store_space space;
};

/* Counts the pages that the tables use. Pages that they have freed count as space. */
static void lmdb_index_space(void *arg) {
  struct space_call *c = arg;
  struct store_lmdb *s = c->s;
  struct store_txn *txn = nullptr;
  uint64_t used = 0;
  if (lmdb_begin(&s->tree, false, &txn) != 0) return;
  for (unsigned i = 0; i < STORE_TABLE_COUNT; i++) {
    MDB_stat stat;
    if (mdb_stat(txn_of(txn)->mdb, s->tables[i], &stat) != 0) continue;
    used += (stat.ms_branch_pages + stat.ms_leaf_pages + stat.ms_overflow_pages) * stat.ms_psize;
  }
  lmdb_abort(txn);
  index_space_sample(&s->space, &s->files, &c->space, used);
}

static int lmdb_guarded(struct store *store, void (*fn)(void *arg), void *arg) {
  int err = sigbus_guarded(fn, arg);
  if (err < 0) atomic_store(&lmdb_of(store)->faulted, true);
  return err;
}

static uint64_t lmdb_room(struct store *tree) {
  return index_space_room(&lmdb_of(tree)->space);
}

static int front_space(struct store *store, struct store_space *ret_space) {
  struct store_lmdb *s = front_of(store);
  struct space_call call = {.s = s};
  int err = store_files_space(&s->files, &call.space);
  if (err > 0 && !atomic_load(&s->faulted)) err = lmdb_guarded(&s->tree, lmdb_index_space, &call);
  if (err < 0) return err;
  index_space_report(&s->space, logged_pending_bytes(s->logged), &call.space);
  *ret_space = call.space;
  return 0;
}

static void lmdb_trim(struct store_lmdb *s) {
  if (front_space(&s->files.store, &(struct store_space){0}) < 0) return;
  if (atomic_load(&s->faulted) || !index_space_wants_trim(&s->space)) return;
  index_blocks_trim(&s->space.blocks);
  store_files_space_expire(&s->files);
}

static void front_trim(struct store *store, uint64_t reserve_bytes) {
  struct store_lmdb *s = front_of(store);
  s->space.reserve_bytes = reserve_bytes;
  if (logged_pending_bytes(s->logged) == 0) lmdb_trim(s); /* Otherwise the checkpoint will. */
}

static int lmdb_commit(struct store_txn *txn) {
  struct lmdb_txn *t = txn_of(txn);
  struct store_lmdb *s = lmdb_of(txn->store);
  const uint64_t write_bytes = t->put_bytes + 2 * t->changes * s->space.blocks.page_bytes;
  int err = t->write ? index_space_before_commit(&s->space, write_bytes) : 0;
  if (!t->write || err < 0) {
    lmdb_abort(txn);
    return err;
  }
  fingers_close(t);
  era_end(s);
  errno = 0;
  const int rc = mdb_txn_commit(t->mdb), commit_errno = errno;
  era_end(s);
  txn_free(s, t);
  /* A commit also records the pages that it frees, so it can find the map full. That happens before
   * it writes any page. */
  if (rc == MDB_MAP_FULL || rc == MDB_TXN_FULL) return ERR_NO_SPACE;
  if (index_blocks_were_taken(&s->space.blocks, s->witness_fd, rc, commit_errno))
    return ERR_NO_SPACE;
  if (rc != 0) return rc > 0 ? -rc : -EIO;
  if (index_blocks_after_commit(&s->space.blocks)) store_files_space_expire(&s->files);
  lmdb_trim(s);
  return 0;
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
  if (atomic_load(&s->faulted)) { /* interrupted transactions cannot be ended */
    munmap(s->map.iov_base, s->map.iov_len);
    pthread_mutex_lock(&buried_mutex);
    s->next_buried = buried;
    buried = s;
    pthread_mutex_unlock(&buried_mutex);
    return;
  }
  for (struct lmdb_txn *t; (t = s->kept);) {
    s->kept = t->next;
    fingers_close(t);
    mdb_txn_abort(t->mdb);
    txn_free(s, t);
  }
  /* After a failed open lock.mdb is still mapped, and some LMDBs write there when they close. */
  if (s->env) (void)sigbus_guarded_anywhere(lmdb_env_close_run, s->env);
  pthread_mutex_destroy(&s->txn_mutex);
  free(s);
}

static int front_begin(struct store *store, bool write, struct store_txn **ret_txn) {
  return logged_begin(front_of(store)->logged, write, ret_txn);
}

static int front_guarded(struct store *store, void (*fn)(void *arg), void *arg) {
  return lmdb_guarded(&front_of(store)->tree, fn, arg);
}

static const struct store_ops tree_ops = {
    .begin = lmdb_begin,
    .commit = lmdb_commit,
    .abort = lmdb_abort,
    .get = lmdb_get,
    .put = lmdb_put,
    .reserve = lmdb_reserve,
    .del = lmdb_del,
    .clear = lmdb_clear,
    .count = lmdb_count,
    .cursor_open = lmdb_cursor_open,
    .cursor_close = lmdb_cursor_close,
    .cursor_seek = lmdb_cursor_seek,
    .cursor_next = lmdb_cursor_next,
    .random = store_files_random,
    .guarded = lmdb_guarded,
};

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
    .random = store_files_random,
    .guarded = front_guarded,
    .close = lmdb_close,
};

static int lmdb_open_tables(struct store_lmdb *s, bool create) {
  MDB_txn *txn;
  int rc = mdb_txn_begin(s->env, nullptr, 0, &txn);
  if (rc != 0) return lmdb_err(rc);
  for (unsigned i = 0; i < STORE_TABLE_COUNT && rc == 0; i++)
    rc = mdb_dbi_open(txn, table_names[i], create || i >= STORE_PURGE ? MDB_CREATE : 0,
                      &s->tables[i]);
  if (rc != 0) {
    mdb_txn_abort(txn);
    return rc == MDB_NOTFOUND ? ERR_CORRUPT : lmdb_err(rc);
  }
  rc = mdb_txn_commit(txn);
  return lmdb_err(rc);
}

/* LMDB asserts on some damaged pages. That ends the drive's service, not the process. */
static void lmdb_asserted(MDB_env *env, const char *message) {
  sigbus_escape();
}

struct open_call {
  struct store_lmdb *s;
  const char *path;
  bool create, without_log;
  int err;
};

static int lmdb_open_env(struct store_lmdb *s, const char *path, bool create) {
  char index[CONFIG_PATH_BYTES_MAX + 16];
  snprintf(index, sizeof index, "%s/index", path);
  if (create && mkdir(index, 0700) != 0 && errno != EEXIST) return -errno;
  if (create) btrfs_write_in_place(index);
  int rc = mdb_env_create(&s->env);
  if (rc == 0) rc = mdb_env_set_assert(s->env, lmdb_asserted);
  if (rc == 0) rc = mdb_env_set_mapsize(s->env, 2 * s->space.limit_bytes);
  if (rc == 0) rc = mdb_env_set_maxdbs(s->env, STORE_TABLE_COUNT);
  if (rc == 0) rc = mdb_env_set_maxreaders(s->env, INDEX_READERS_MAX);
  if (rc == 0) rc = mdb_env_open(s->env, index, MDB_NOTLS | MDB_NORDAHEAD, 0600);
  assert(rc != 0 || mdb_env_get_maxkeysize(s->env) >= STORE_KEY_BYTES_MAX);
  return lmdb_err(rc);
}

/* Opens the environment and takes its locks off the disk. It holds none of them at any fault, so it
 * can be closed after one. */
static void lmdb_map_run(void *arg) {
  struct open_call *c = arg;
  struct store_lmdb *s = c->s;
  struct iovec locks = {0};
  char file[PATH_MAX];
  int err = lmdb_open_env(s, c->path, c->create);
  while (err == -ENOMEM &&
         s->space.limit_bytes > INDEX_MAP_BYTES_SMALL) { /* too little address space */
    mdb_env_close(TAKE(s->env));
    s->space.limit_bytes /= 2;
    err = lmdb_open_env(s, c->path, c->create);
  }
  index_file_path(c->path, "lock.mdb", file);
  if (err == 0) err = map_find(file, &locks);
  if (err == 0) err = map_detach(locks);
  index_file_path(c->path, "data.mdb", file);
  if (err == 0) err = map_find(file, &s->map);
  if (err == 0 && (s->witness_fd = open(file, O_RDWR | O_CLOEXEC)) < 0) err = -errno;
  if (err == 0) s->sigbus_slot = sigbus_map_add(s->map.iov_base, s->map.iov_len);
  c->err = err < 0 ? err : MIN(s->sigbus_slot, 0);
}

/* Makes the first reads of the map, which may fault. */
static void lmdb_open_run(void *arg) {
  struct open_call *c = arg;
  struct store_lmdb *s = c->s;
  char dir[PATH_MAX];
  index_file_path(c->path, "", dir);
  c->err = lmdb_open_tables(s, c->create);
  if (c->err == 0) index_blocks_open(&s->space.blocks, s->env, s->space.limit_bytes);
  const struct logged_options options = {
      &s->files.store,           &s->tree, lmdb_room, s->space.limit_bytes, &s->space.blocks.sparse,
      s->space.blocks.page_bytes};
  if (c->err == 0) c->err = logged_open(&options, c->without_log ? nullptr : dir, &s->logged);
}

static int lmdb_open(struct open_call call, uint64_t index_map_bytes, struct store **ret_store) {
  struct store_lmdb *s = calloc(1, sizeof *s);
  if (!s) return -ENOMEM;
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
  if (err == 0 && lmdb_guarded(&s->tree, lmdb_open_run, &call) < 0) err = ERR_DRIVE_FAILED;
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
  char file[PATH_MAX];
  index_file_path(path, "data.mdb", file);
  int err = store_files_read_whole(file);
  return err < 0 ? err : lmdb_open(call, index_map_bytes, ret_store);
}

int store_lmdb_copy(struct store *store, int fd) {
  return lmdb_err(mdb_env_copyfd2(front_of(store)->env, fd, MDB_CP_COMPACT));
}
