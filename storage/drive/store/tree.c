/* tree.c: LMDB as a store that has only an index (see store_lmdb.c).
 *
 * A read transaction reads the pages itself, with their checksums (pages.h), and needs LMDB only to
 * keep them from being reused. A write transaction has each page checked before LMDB touches it.
 * Damage ends the guarded call as a read error does, so no caller can take it for a missing entry.
 *
 * MDB_NOTLS lets read transactions move between threads. The store keeps finished ones, and until
 * the next commit their snapshots too. A request comes back to the same leaf many times, so a
 * transaction keeps its last *place* in each table, and a writer also a *finger*: the cursor of its
 * last access, which LMDB tries before it descends from the root. */
#include "storage/drive/store/tree.h"

#include <stdlib.h>

#include "storage/drive/store/sigbus.h"

#define INDEX_READERS_KEPT 64
#define INDEX_ENTRY_BYTES 16 /* estimated overhead of an entry */

const struct pages_table tree_tables[TREE_TABLE_COUNT] = {
    [STORE_SYS] = {"sys"},
    [STORE_CTX] = {"ctx"},
    [STORE_ROWS] = {"row"},
    [STORE_UNDECIDED] = {"und"},
    [STORE_PROMISED] = {"prom"},
    [STORE_PARTITION] = {"part"},
    [STORE_BUCKET] = {"bkt"},
    [STORE_BLOB] = {"blob"},
    [STORE_INLINE] = {"inline", .self_checking = true},
    [STORE_HEAL] = {"heal"},
    [STORE_DROP] = {"drop"},
    [STORE_TRASH] = {"trash"},
    [STORE_PURGE] = {"purge"},
    [STORE_ASIDE] = {"aside"},
    [STORE_USAGE] = {"use"},
    [STORE_USAGE_LOG] = {"uselog"},
    [STORE_EXTENT] = {"extent"},
    [STORE_ALIAS] = {"alias"},
    [STORE_FEED] = {"feed"},
    [STORE_PIECE] = {"piece", .self_checking = true},
    [TREE_COPIES] = {"copy"},
};
static_assert(TREE_TABLE_COUNT <= PAGES_UNKNOWN_TABLE);

struct lmdb_txn {
  struct store_txn txn;
  MDB_txn *mdb;
  struct pages_snapshot snapshot; /* of a writer: the one that it is based on */
  struct pages_cursor places[TREE_TABLE_COUNT];
  MDB_cursor *fingers[TREE_TABLE_COUNT];
  uint64_t era;     /* the store's, from before the snapshot was taken */
  uint64_t changes; /* counts the calls that may have moved an open cursor */
  uint64_t put_bytes;
  bool write, has_snapshot, prepared;
  struct list cursors;   /* the open ones, which a fault leaves here */
  struct list live;      /* in the store's list of all transactions */
  struct lmdb_txn *next; /* in the list of reusable transactions */
};

struct lmdb_cursor {
  struct store_cursor cursor;
  struct pages_cursor place; /* of a reader */
  MDB_cursor *mdb;           /* of a writer */
  struct lmdb_txn *txn;
  struct list link;
  enum store_table table;
  uint64_t changes; /* the transaction's, when the cursor was opened */
};

static struct store_lmdb *lmdb_of(struct store *tree) {
  return container_of(tree, struct store_lmdb, tree);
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

int lmdb_err(int rc) {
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
      return rc > 0 ? -rc : STORE_DAMAGED;
  }
}

/* Takes a result of pages.h. */
static int checked(struct store *tree, int err) {
  if (err != ERR_CORRUPT) return err;
  lmdb_of(tree)->damaged = true;
  sigbus_escape();
  return STORE_DAMAGED;
}

/* ---- transactions ---- */

static int finger_open(struct lmdb_txn *t, unsigned table) {
  if (t->fingers[table]) return 0;
  MDB_dbi dbi = lmdb_of(t->txn.store)->tables[table];
  MDB_stat stat; /* Find the table first: a fault in the open would leak the cursor. */
  int rc = mdb_stat(t->mdb, dbi, &stat);
  return rc != 0 ? rc : mdb_cursor_open(t->mdb, dbi, &t->fingers[table]);
}

static void finger_close(struct lmdb_txn *t, unsigned table) {
  if (t->fingers[table]) mdb_cursor_close(TAKE(t->fingers[table]));
}

static void fingers_close(struct lmdb_txn *t) {
  for (unsigned i = 0; i < TREE_TABLE_COUNT; i++) finger_close(t, i);
}

static void places_forget(struct lmdb_txn *t) {
  for (unsigned i = 0; i < TREE_TABLE_COUNT; i++) t->places[i].depth = 0;
}

static void snapshot_end(struct lmdb_txn *t) {
  if (!t->has_snapshot) return;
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
  for (unsigned i = 0; i < TREE_TABLE_COUNT; i++) {
    t->places[i].snapshot = &t->snapshot;
    t->places[i].tree = i;
  }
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
    if (pages_snapshot_renew(&t->snapshot)) places_forget(t);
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
  pages_snapshot(s->pages, &t->snapshot);
  places_forget(t);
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

void tree_kept_close(struct store_lmdb *s) {
  for (struct lmdb_txn *t; (t = s->kept);) {
    s->kept = t->next;
    mdb_txn_abort(t->mdb);
    txn_free(s, t);
  }
}

/* ---- a writer's way to LMDB ---- */

static int writer_prepare_txn(struct lmdb_txn *t) {
  const int err = t->prepared ? 0 : checked(t->txn.store, pages_prepare_txn(&t->snapshot));
  t->prepared = err == 0;
  return err;
}

static int writer_prepare(struct lmdb_txn *t, unsigned table, struct slice key,
                          enum pages_use use) {
  const int err = writer_prepare_txn(t);
  return err < 0 ? err : checked(t->txn.store, pages_prepare(&t->places[table], key, use));
}

static int finger_get(struct lmdb_txn *t, unsigned table, struct slice key, enum pages_use use,
                      struct slice *ret_value) {
  MDB_val k = val_of(key), v;
  int err = writer_prepare(t, table, key, use);
  if (err == 0) err = lmdb_err(finger_open(t, table));
  if (err == 0) err = lmdb_err(mdb_cursor_get(t->fingers[table], &k, &v, MDB_SET));
  if (err == 0) *ret_value = slice_of_val(v);
  return err;
}

static int finger_put(struct lmdb_txn *t, unsigned table, struct slice key, MDB_val *v,
                      unsigned flags) {
  MDB_val k = val_of(key);
  int err = writer_prepare(t, table, key, PAGES_PUT);
  if (err == 0) err = lmdb_err(finger_open(t, table));
  return err < 0 ? err : lmdb_err(mdb_cursor_put(t->fingers[table], &k, v, flags));
}

static int finger_del(struct lmdb_txn *t, unsigned table, struct slice key) {
  struct slice v;
  const int err = finger_get(t, table, key, PAGES_DELETE, &v);
  if (err < 0) return err;
  const int rc = mdb_cursor_del(t->fingers[table], 0);
  finger_close(t, table); /* Its next step would stay in place, even after a seek. */
  return lmdb_err(rc);
}

static int table_drop(struct lmdb_txn *t, unsigned table) {
  int err = writer_prepare_txn(t);
  if (err == 0) err = checked(t->txn.store, pages_prepare_tree(&t->snapshot, table));
  finger_close(t, table);
  return err < 0 ? err : lmdb_err(mdb_drop(t->mdb, lmdb_of(t->txn.store)->tables[table], 0));
}

/* Puts the copy of an entry, or deletes it if there is no value. */
static int copy_change(struct lmdb_txn *t, unsigned table, struct slice key, MDB_val *value) {
  uint8_t bytes[1 + STORE_KEY_BYTES_MAX] = {(uint8_t)table};
  if (key.len == 0 || key.len >= STORE_KEY_BYTES_MAX) return 0; /* These tables have no such key. */
  memcpy(bytes + 1, key.data, key.len);
  key = slice_of(bytes, 1 + key.len);
  return value ? finger_put(t, TREE_COPIES, key, value, 0) : finger_del(t, TREE_COPIES, key);
}

/* Finds the bytes with which the copied keys of a table begin. Returns false if there are none. */
static bool copies_prefix(struct lmdb_txn *t, unsigned table, struct slice *ret_prefix) {
  *ret_prefix = (struct slice){};
  if (table != STORE_ROWS) return table_is_copied(table);
  return finger_get(t, STORE_CTX, SLICE_LIT(STORE_BUCKET_NAMES), PAGES_GET, ret_prefix) == 0;
}

static bool copy_follows(struct lmdb_txn *t, unsigned table, struct slice key) {
  struct slice prefix;
  return lmdb_of(t->txn.store)->has_copies && copies_prefix(t, table, &prefix) &&
         slice_starts_with(key, prefix);
}

/* ---- entries ---- */

static int lmdb_get(struct store_txn *txn, enum store_table table, struct slice key,
                    struct slice *ret_value) {
  struct lmdb_txn *t = txn_of(txn);
  return t->write ? finger_get(t, table, key, PAGES_GET, ret_value)
                  : checked(txn->store, pages_get(&t->places[table], key, ret_value));
}

static void put_count(struct lmdb_txn *t, size_t key_len, size_t value_len) {
  uint64_t bytes = key_len + value_len + INDEX_ENTRY_BYTES; /* an estimate of the growth */
  struct index_space *space = &lmdb_of(t->txn.store)->space;
  const uint32_t page_bytes = space->blocks.page_bytes;
  if (value_len > page_bytes / 2) bytes = DIV_UP(bytes, page_bytes) * page_bytes;
  atomic_fetch_add_explicit(&space->written_bytes, bytes, memory_order_relaxed);
  t->put_bytes += bytes;
  t->changes++;
}

static int lmdb_put(struct store_txn *txn, enum store_table table, struct slice key,
                    struct slice value) {
  struct lmdb_txn *t = txn_of(txn);
  MDB_val v = val_of(value);
  put_count(t, key.len, value.len);
  /* The copy comes first, because the value may lie in the page that the other put changes. */
  const int err = copy_follows(t, table, key) ? copy_change(t, table, key, &v) : 0;
  return err < 0 ? err : finger_put(t, table, key, &v, 0);
}

static int lmdb_reserve(struct store_txn *txn, enum store_table table, struct slice key, size_t len,
                        uint8_t **ret_value) {
  MDB_val v = {len, nullptr};
  assert(!copy_follows(txn_of(txn), table, key));
  put_count(txn_of(txn), key.len, len);
  int err = finger_put(txn_of(txn), table, key, &v, MDB_RESERVE);
  if (err == 0) *ret_value = v.mv_data;
  return err;
}

static int lmdb_del(struct store_txn *txn, enum store_table table, struct slice key) {
  struct lmdb_txn *t = txn_of(txn);
  int err = copy_follows(t, table, key) ? copy_change(t, table, key, nullptr) : 0;
  if (err == 0 || err == ERR_NOT_FOUND) err = finger_del(t, table, key);
  t->changes += err != ERR_NOT_FOUND;
  return err;
}

static int lmdb_clear(struct store_txn *txn, enum store_table table) {
  txn_of(txn)->changes++;
  if (table_is_copied(table) || table == STORE_ROWS) lmdb_of(txn->store)->has_copies = false;
  return table_drop(txn_of(txn), table);
}

static uint64_t lmdb_count(struct store_txn *txn, enum store_table table) {
  struct lmdb_txn *t = txn_of(txn);
  MDB_stat stat;
  if (!t->changes) return t->snapshot.trees[table].entry_count;
  return mdb_stat(t->mdb, lmdb_of(txn->store)->tables[table], &stat) == 0 ? stat.ms_entries : 0;
}

/* A cursor takes the table's place or finger, and leaves it there again if nothing has changed. */
static int lmdb_cursor_open(struct store_txn *txn, enum store_table table,
                            struct store_cursor **ret_cursor) {
  struct lmdb_txn *t = txn_of(txn);
  int err = t->write ? writer_prepare_txn(t) : 0;
  if (err == 0 && t->write) err = lmdb_err(finger_open(t, table));
  if (err < 0) return err;
  struct lmdb_cursor *c = malloc(sizeof *c);
  if (!c) return -ENOMEM;
  c->cursor.store = txn->store; /* An initializer would first clear the whole path. */
  c->place = t->places[table];
  c->mdb = TAKE(t->fingers[table]);
  c->txn = t;
  c->table = table;
  c->changes = t->changes;
  list_push_back(&t->cursors, &c->link);
  *ret_cursor = &c->cursor;
  return 0;
}

static void lmdb_cursor_close(struct store_cursor *cursor) {
  struct lmdb_cursor *c = container_of(cursor, struct lmdb_cursor, cursor);
  if (!c->mdb)
    c->txn->places[c->table] = c->place;
  else if (c->changes == c->txn->changes && !c->txn->fingers[c->table])
    c->txn->fingers[c->table] = c->mdb;
  else
    mdb_cursor_close(c->mdb);
  list_remove(&c->link);
  free(c);
}

/* The check at the new key covers its value, and the next step. */
static int writer_move(struct lmdb_cursor *c, MDB_val k, MDB_cursor_op op, struct slice *ret_key,
                       struct slice *ret_value) {
  MDB_val v = {};
  int err = op == MDB_NEXT ? 0 : writer_prepare(c->txn, c->table, slice_of_val(k), PAGES_STEP);
  if (err == 0) err = lmdb_err(mdb_cursor_get(c->mdb, &k, &v, op));
  if (err == 0) err = writer_prepare(c->txn, c->table, slice_of_val(k), PAGES_STEP);
  if (err < 0) return err;
  *ret_key = slice_of_val(k);
  *ret_value = slice_of_val(v);
  return 0;
}

static int lmdb_cursor_seek(struct store_cursor *cursor, struct slice key, struct slice *ret_key,
                            struct slice *ret_value) {
  struct lmdb_cursor *c = container_of(cursor, struct lmdb_cursor, cursor);
  if (c->mdb)
    return writer_move(c, val_of(key), key.len ? MDB_SET_RANGE : MDB_FIRST, ret_key, ret_value);
  return checked(cursor->store, pages_seek(&c->place, key, ret_key, ret_value));
}

static int lmdb_cursor_next(struct store_cursor *cursor, struct slice *ret_key,
                            struct slice *ret_value) {
  struct lmdb_cursor *c = container_of(cursor, struct lmdb_cursor, cursor);
  if (c->mdb) return writer_move(c, (MDB_val){0}, MDB_NEXT, ret_key, ret_value);
  return checked(cursor->store, pages_next(&c->place, ret_key, ret_value));
}

/* ---- committing ---- */

static int copies_add(struct lmdb_txn *t, enum store_table table) {
  struct store_cursor *c = nullptr;
  struct slice prefix, key, value;
  int err = copies_prefix(t, table, &prefix) ? lmdb_cursor_open(&t->txn, table, &c) : 0;
  if (!c) return err;
  err = lmdb_cursor_seek(c, prefix, &key, &value);
  while (err == 0 && slice_starts_with(key, prefix)) {
    MDB_val v = val_of(value);
    err = copy_change(t, table, key, &v);
    if (err == 0) err = lmdb_cursor_next(c, &key, &value);
  }
  lmdb_cursor_close(c);
  return err == ERR_NOT_FOUND ? 0 : err;
}

/* The first commit makes all copies anew, because a release without them may have run. */
static int copies_renew(struct lmdb_txn *t) {
  MDB_dbi *copies = &lmdb_of(t->txn.store)->tables[TREE_COPIES];
  int err = writer_prepare_txn(t);
  if (err == 0)
    err = lmdb_err(mdb_dbi_open(t->mdb, tree_tables[TREE_COPIES].name, MDB_CREATE, copies));
  if (err == 0) err = table_drop(t, TREE_COPIES);
  for (unsigned table = 0; err == 0 && table < STORE_TABLE_COUNT; table++)
    err = copies_add(t, table);
  return err;
}

static int lmdb_commit(struct store_txn *txn) {
  struct lmdb_txn *t = txn_of(txn);
  struct store_lmdb *s = lmdb_of(txn->store);
  const uint64_t write_bytes = t->put_bytes + 2 * t->changes * s->space.blocks.page_bytes;
  int err = t->write ? index_space_before_commit(&s->space, write_bytes) : 0;
  if (t->write && err == 0 && !s->has_copies) err = copies_renew(t);
  if (!t->write || err < 0) {
    lmdb_abort(txn);
    return err;
  }
  fingers_close(t);
  era_end(s);
  errno = 0;
  const int rc = mdb_txn_commit(t->mdb), commit_errno = errno;
  err = rc == 0 ? pages_seal(s->pages) : 0;
  era_end(s);
  txn_free(s, t);
  /* A commit also records the pages that it frees, so it can find the map full. That happens before
   * it writes any page. */
  if (rc == MDB_MAP_FULL || rc == MDB_TXN_FULL) return ERR_NO_SPACE;
  if (index_blocks_were_taken(&s->space.blocks, s->witness_fd, rc, commit_errno))
    return ERR_NO_SPACE;
  if (rc != 0) return rc > 0 ? -rc : -EIO;
  if (err < 0) return err == ERR_CORRUPT ? STORE_DAMAGED : err;
  s->has_copies = true;
  if (index_blocks_after_commit(&s->space.blocks)) store_files_space_expire(&s->files);
  lmdb_trim(s);
  return 0;
}

/* ---- whole trees ---- */

int tree_scrub(struct store_lmdb *s, uint64_t *position) {
  struct store_txn *txn = nullptr;
  int err = lmdb_begin(&s->tree, false, &txn);
  if (!txn) return err;
  err = pages_scrub(&txn_of(txn)->snapshot, s->witness_fd, position);
  lmdb_abort(txn);
  return err == ERR_CORRUPT ? STORE_DAMAGED : err;
}

int tree_prepare_copy(struct store_lmdb *s) {
  struct pages_snapshot snapshot;
  int err = 0;
  pages_snapshot(s->pages, &snapshot);
  for (unsigned tree = 0; err == 0 && tree < PAGES_TREE_COUNT; tree++)
    err = pages_prepare_tree(&snapshot, tree);
  return err == ERR_CORRUPT ? ERR_DRIVE_FAILED : err;
}

static int lmdb_guarded(struct store *store, void (*fn)(void *arg), void *arg) {
  struct store_lmdb *s = lmdb_of(store);
  if (sigbus_guarded(fn, arg) == 0) return 0;
  atomic_store(&s->faulted, true);
  return s->damaged ? STORE_DAMAGED : -EIO;
}

const struct store_ops tree_ops = {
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
