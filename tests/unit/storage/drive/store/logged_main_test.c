/* logged_main_test.c: the real index with its log, beside a model, on a disk that loses its power.
 *
 * Random transactions lead from one state of the model to the next, and each state stores its
 * number. A reading thread and a start after a cut must each find exactly one state, and none
 * before the last that was acknowledged.
 *
 * This program stands in for the system's writes and syncs, also those of LMDB. It keeps what has
 * been synced of both files. A cut leaves that, and any of the sectors that were written since. */
#undef _FORTIFY_SOURCE
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "config/base/bytes.h"
#include "storage/drive/store/logged_state.h"
#include "storage/drive/store/store_files.h"
#include "tests/unit/storage/drive/drive_bed.h"
#include "tests/unit/storage/loop/idle_clock.h"

#define CHECK BED_CHECK
#define TABLES 3
#define KEYS_MAX 900
#define STATES_MAX 4096
#define VALUE_BYTES_MAX 9000
#define SECTOR_BYTES 512
#define FILE_BYTES_MAX (32u << 20)
#define FIRST_TABLE STORE_HEAL
#define NUMBER_KEY SLICE_LIT("state")

static thread_local uint64_t seed = 1;

static unsigned draw(unsigned below) {
  seed = seed * 6364136223846793005ull + 1442695040888963407ull;
  return (unsigned)(seed >> 33) % below;
}

/* ---- the model ---- */

struct plan {
  uint64_t limit_bytes;
  unsigned keys, changes_max, long_value_in; /* One in so many values is long. */
};
/* A short ring that wraps and a tree that is often short of room; checkpoints of several steps. */
static const struct plan narrow = {4u << 20, 60, 12, 4}, wide = {64u << 20, KEYS_MAX, 500, 300};
static struct plan plan;

struct value {
  uint16_t size; /* its length and one; 0: there is none */
  uint16_t first;
};
struct state {
  struct value values[TABLES][KEYS_MAX];
};
static struct state states[STATES_MAX];
static atomic_uint acked, attempted;
static uint8_t noise[2 * VALUE_BYTES_MAX];

/* An odd key begins with the even one before it. */
static struct slice key_of(unsigned number, uint8_t out[STORE_KEY_BYTES_MAX]) {
  memset(out, 0, STORE_KEY_BYTES_MAX);
  store_be16(out, (uint16_t)(number / 2));
  return slice_of(out, number % 2 == 0 ? 2 : number % 31 == 0 ? STORE_KEY_BYTES_MAX : 40);
}

static struct slice bytes_of(struct value v) {
  return slice_of(noise + v.first, v.size - 1u);
}

static void check_at(const struct state *s, unsigned table, unsigned *at, int err, struct slice k,
                     struct slice v) {
  uint8_t key[STORE_KEY_BYTES_MAX];
  while (*at < plan.keys && !s->values[table][*at].size) ++*at;
  CHECK(err == (*at < plan.keys ? 0 : ERR_NOT_FOUND));
  CHECK(err < 0 || (slice_eq(k, key_of(*at, key)) && slice_eq(v, bytes_of(s->values[table][*at]))));
}

static void check_range(struct store_txn *txn, const struct state *s, unsigned table, unsigned at,
                        unsigned steps) {
  uint8_t key[STORE_KEY_BYTES_MAX];
  struct store_cursor *c = nullptr;
  struct slice k = {0}, v = {0};
  int err = store_get(txn, FIRST_TABLE + table, key_of(at, key), &v);
  CHECK(err == (s->values[table][at].size ? 0 : ERR_NOT_FOUND));
  CHECK(err < 0 || slice_eq(v, bytes_of(s->values[table][at])));
  CHECK(store_cursor_open(txn, FIRST_TABLE + table, &c) == 0);
  err = store_cursor_seek(c, at ? key_of(at, key) : k, &k, &v);
  for (; check_at(s, table, &at, err, k, v), err == 0 && steps > 0; at++, steps--)
    err = store_cursor_next(c, &k, &v);
  store_cursor_close(c);
}

static void check_all(struct store_txn *txn, const struct state *s) {
  for (unsigned table = 0; table < TABLES; table++) {
    uint64_t count = 0;
    for (unsigned i = 0; i < plan.keys; i++) count += s->values[table][i].size > 0;
    CHECK(store_count(txn, FIRST_TABLE + table) == count);
    check_range(txn, s, table, 0, KEYS_MAX);
    check_range(txn, s, table, draw(plan.keys), 2);
  }
}

static unsigned number_of(struct store_txn *txn) {
  struct slice v;
  int err = store_get(txn, STORE_SYS, NUMBER_KEY, &v);
  CHECK(err == 0 || err == ERR_NOT_FOUND);
  return err < 0 ? 0 : load_be32(v.data);
}

/* Returns the number of the state that a reader finds. */
static unsigned check_store(struct store *store) {
  struct store_txn *txn = nullptr;
  const unsigned least = acked;
  CHECK(store_begin(store, false, &txn) == 0);
  const unsigned number = number_of(txn);
  CHECK(number >= least && number <= attempted);
  check_all(txn, &states[number]);
  store_abort(txn);
  return number;
}

/* ---- the disk ---- */

enum { TREE, LOG, SUMS, FILES };
static const char *const file_names[FILES] = {"data.mdb", WAL_NAME, "sums"};

struct file {
  ino_t inode;
  uint8_t synced[FILE_BYTES_MAX], written[FILE_BYTES_MAX];
  size_t synced_len, written_len;
  unsigned writes, syncs;
};

static struct {
  pthread_mutex_t mutex;
  struct file files[FILES];
  bool watches, checks_cuts;
  unsigned calls, fails_at; /* This call fails, and the power goes. */
  unsigned cuts;
} disk = {.mutex = PTHREAD_MUTEX_INITIALIZER};
static struct bed bed, after_cut;
static thread_local bool in_call;

static int file_open(const struct bed *b, unsigned file, int flags) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/index/%s", b->path, file_names[file]);
  int fd = open(path, flags | O_CLOEXEC, 0600);
  CHECK(fd >= 0);
  return fd;
}

static struct store *store_open(const struct bed *b, bool create) {
  struct store *store = nullptr;
  CHECK(store_lmdb_open(b->path, plan.limit_bytes, create, &store) == 0);
  return store;
}

/* Leaves what a cut at this moment might in `after_cut`. */
static void disk_cut(void) {
  static uint8_t left[FILE_BYTES_MAX];
  for (unsigned i = 0; i < FILES; i++) {
    const struct file *f = &disk.files[i];
    const unsigned kept_in_8 = draw(9);
    const size_t len = draw(2) ? f->written_len : f->synced_len;
    memcpy(left, f->synced, len);
    for (size_t at = 0; at < len; at += SECTOR_BYTES)
      if (draw(8) < kept_in_8) memcpy(left + at, f->written + at, MIN(len - at, SECTOR_BYTES));
    int fd = file_open(&after_cut, i, O_WRONLY | O_CREAT); /* O_TRUNC would free every page. */
    CHECK(ftruncate(fd, (off_t)len) == 0);
    CHECK(write(fd, left, len) == (ssize_t)len && close(fd) == 0);
  }
  disk.cuts++;
}

static void disk_cut_and_check(void) {
  disk_cut();
  struct store *store = store_open(&after_cut, false);
  (void)check_store(store);
  store->ops->close(store);
}

/* Returns the file if the call is watched, and then holds the mutex until call_end. */
static struct file *call_begin(int fd) {
  struct stat st;
  if (in_call || fstat(fd, &st) != 0 || !S_ISREG(st.st_mode)) return nullptr;
  pthread_mutex_lock(&disk.mutex);
  for (unsigned i = 0; disk.watches && i < FILES; i++) {
    if (disk.files[i].inode != st.st_ino) continue;
    in_call = true;
    return &disk.files[i];
  }
  pthread_mutex_unlock(&disk.mutex);
  return nullptr;
}

static ssize_t call_end(struct file *f, bool syncs, ssize_t result) {
  if (++disk.calls == disk.fails_at) disk_cut();
  const bool failed = disk.fails_at && disk.calls >= disk.fails_at;
  if (syncs && disk.checks_cuts) disk_cut_and_check(); /* It may keep any of the writes before. */
  if (syncs) memcpy(f->synced, f->written, f->synced_len = f->written_len);
  if (syncs && disk.checks_cuts && f == &disk.files[TREE]) disk_cut_and_check();
  f->syncs += syncs;
  in_call = false;
  pthread_mutex_unlock(&disk.mutex);
  if (failed) errno = EIO;
  return failed ? -1 : result;
}

static ssize_t disk_write(int fd, const struct iovec *iov, int count, off_t offset) {
  struct file *f = call_begin(fd);
  const ssize_t n = syscall(SYS_pwritev, fd, iov, count, offset, 0);
  if (!f) return n;
  CHECK(n >= 0 && (size_t)(offset + n) <= FILE_BYTES_MAX);
  for (int i = 0; i < count; offset += (off_t)iov[i++].iov_len)
    memcpy(f->written + offset, iov[i].iov_base, iov[i].iov_len);
  f->written_len = MAX(f->written_len, (size_t)offset);
  f->writes++;
  return call_end(f, fcntl(fd, F_GETFL) & O_DSYNC, n);
}

/* If this is set, the next sync clears it and lasts until that index is being closed. */
static struct logged *_Atomic sync_outlasts;

static void sync_wait_for_close(void) {
  struct logged *l = atomic_exchange_explicit(&sync_outlasts, nullptr, memory_order_relaxed);
  for (bool stopping = !l; !stopping; usleep(1000)) {
    pthread_mutex_lock(&l->mutex);
    stopping = l->stopping;
    pthread_mutex_unlock(&l->mutex);
  }
}

#define STANDS_FOR(name, type, own, parameters) \
  type own parameters __asm__(name);            \
  __attribute__((visibility("default"))) type own parameters

STANDS_FOR("pwrite", ssize_t, own_pwrite, (int fd, void *data, size_t len, off_t offset)) {
  return disk_write(fd, &(struct iovec){data, len}, 1, offset);
}
STANDS_FOR("pwrite64", ssize_t, own_pwrite64, (int fd, void *data, size_t len, off_t offset)) {
  return disk_write(fd, &(struct iovec){data, len}, 1, offset);
}
STANDS_FOR("pwritev", ssize_t, own_pwritev, (int fd, struct iovec *iov, int count, off_t offset)) {
  return disk_write(fd, iov, count, offset);
}
STANDS_FOR("writev", ssize_t, own_writev, (int fd, struct iovec *iov, int count)) {
  if (fd <= STDERR_FILENO) return syscall(SYS_writev, fd, iov, count);
  return disk_write(fd, iov, count, lseek(fd, 0, SEEK_CUR)); /* LMDB seeks before each. */
}
STANDS_FOR("fdatasync", int, own_fdatasync, (int fd)) {
  sync_wait_for_close();
  struct file *f = call_begin(fd);
  return f ? (int)call_end(f, true, 0) : 0;
}
/* Space that is only reserved is invisible here, and reserving it at each start is slow. */
STANDS_FOR("fallocate", int, own_fallocate, (int fd, int mode, off_t offset, off_t len)) {
  return mode == FALLOC_FL_KEEP_SIZE ? 0 : (int)syscall(SYS_fallocate, fd, mode, offset, len);
}
STANDS_FOR("fsync", int, own_fsync, (int fd)) {
  return own_fdatasync(fd);
}

/* Takes the files as they are for synced, and watches them from now on. No store is open. */
static void disk_watch(bool checks_cuts, unsigned fails_at) {
  for (unsigned i = 0; i < FILES; i++) {
    struct file *f = &disk.files[i];
    struct stat st;
    int fd = file_open(&bed, i, O_RDONLY);
    memset(f->synced, 0, f->written_len);
    memset(f->written, 0, f->written_len);
    CHECK(fstat(fd, &st) == 0 && read(fd, f->written, FILE_BYTES_MAX) == st.st_size);
    memcpy(f->synced, f->written, f->synced_len = f->written_len = (size_t)st.st_size);
    f->inode = st.st_ino;
    close(fd);
  }
  disk.watches = true;
  disk.checks_cuts = checks_cuts;
  disk.fails_at = fails_at;
  disk.calls = 0;
}

static void bed_make(struct bed *b) {
  snprintf(b->path, sizeof b->path, "%s/kofn-log.XXXXXX",
           access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
  CHECK(mkdtemp(b->path) && store_files_make_dirs(b->path) == 0);
  struct store *store = store_open(b, true);
  store->ops->close(store);
}

static void case_begin(const struct plan *p) {
  plan = *p;
  acked = attempted = 0;
  disk.watches = false;
  bed_make(&bed);
  bed_make(&after_cut);
}

static void case_end(void) {
  bed_remove(bed.path);
  bed_remove(after_cut.path);
}

/* ---- transactions ---- */

static int change_one(struct store_txn *txn, struct state *s, unsigned table, unsigned at,
                      bool puts) {
  uint8_t key[STORE_KEY_BYTES_MAX], *room = nullptr;
  struct value *v = &s->values[table][at];
  if (!puts) {
    int err = store_del(txn, FIRST_TABLE + table, key_of(at, key));
    if (err < 0 && err != ERR_NOT_FOUND) return err;
    CHECK((err == 0) == (v->size > 0));
    v->size = 0;
    return 0;
  }
  v->size = (uint16_t)(1 + draw(draw(plan.long_value_in) ? 60 : VALUE_BYTES_MAX));
  v->first = (uint16_t)draw(VALUE_BYTES_MAX);
  if (draw(2)) return store_put(txn, FIRST_TABLE + table, key_of(at, key), bytes_of(*v));
  int err = store_reserve(txn, FIRST_TABLE + table, key_of(at, key), v->size - 1u, &room);
  if (room) memcpy(room, bytes_of(*v).data, v->size - 1u);
  return err;
}

/* Changes a run of keys, as a queue's consumer does, while a cursor stands before them. */
static int change_run(struct store_txn *txn, struct state *s, unsigned count, bool puts) {
  const unsigned table = draw(TABLES), first = draw(3) ? draw(plan.keys) : 1;
  struct store_cursor *c = nullptr;
  struct slice k = {0}, v = {0};
  unsigned at = 0;
  CHECK(store_cursor_open(txn, FIRST_TABLE + table, &c) == 0);
  int moved = store_cursor_seek(c, k, &k, &v), err = 0;
  check_at(s, table, &at, moved, k, v);
  for (unsigned i = first; err == 0 && i < MIN(first + count, plan.keys); i++)
    if (i != at) err = change_one(txn, s, table, i, puts);
  if (err == 0 && moved == 0) {
    at++;
    moved = store_cursor_next(c, &k, &v);
    check_at(s, table, &at, moved, k, v);
  }
  store_cursor_close(c);
  return err;
}

static int change_many(struct store_txn *txn, struct state *s) {
  const unsigned puts_in_8 = draw(10);
  int err = 0;
  for (unsigned left = 1 + draw(plan.changes_max); err == 0 && left > 0; left--) {
    const unsigned table = draw(TABLES);
    if (draw(30 * plan.changes_max) == 0) {
      err = txn->store->ops->clear(txn, FIRST_TABLE + table);
      memset(s->values[table], 0, sizeof s->values[table]);
    } else if (draw(plan.changes_max) == 0) {
      err = change_run(txn, s, draw(60), draw(3) == 0);
    } else {
      err = change_one(txn, s, table, draw(plan.keys), draw(8) < puts_in_8);
    }
    if (err == 0) check_range(txn, s, table, draw(2) ? draw(plan.keys) : 0, draw(3));
  }
  return err;
}

enum ending { ABORT, DIRECT, LOGGED };

static int transact(struct store *store, enum ending ending) {
  const unsigned number = acked + 1;
  struct state next = states[number - 1];
  struct store_txn *txn = nullptr;
  uint8_t value[4];
  CHECK(number < STATES_MAX);
  store_be32(value, number);
  int err = store_begin(store, true, &txn);
  if (err == 0) err = store_put(txn, STORE_SYS, NUMBER_KEY, slice_of(value, sizeof value));
  if (err == 0) err = change_many(txn, &next);
  if (err == 0) check_all(txn, &next);
  if (err < 0 || ending == ABORT) {
    store_abort(txn);
    return err;
  }
  states[number] = next;
  attempted = number;
  txn->may_log = ending == LOGGED;
  err = store_commit(txn);
  if (err == 0) acked = number;
  return err;
}

static enum ending ending_draw(unsigned direct_in) {
  return draw(8) == 0 ? ABORT : draw(direct_in) == 0 ? DIRECT : LOGGED;
}

/* ---- cases ---- */

static atomic_bool readers_stop;

/* A reader keeps LMDB from reusing pages. One that lagged by many more transactions than this would
 * fill the narrow tree. */
#define READER_LAG_MAX 80

struct reader {
  pthread_t thread;
  struct store *store;
  atomic_uint number; /* of the last state that it has checked */
};

static void *reader_main(void *arg) {
  struct reader *r = arg;
  while (!readers_stop) {
    atomic_store_explicit(&r->number, check_store(r->store), memory_order_relaxed);
    usleep(draw(300));
  }
  return nullptr;
}

static void readers_see_whole_states(const struct plan *p, unsigned count) {
  struct store_txn *old = nullptr;
  case_begin(p);
  struct store *store = store_open(&bed, false);
  struct reader readers[2] = {{.store = store}, {.store = store}};
  readers_stop = false;
  for (unsigned i = 0; i < 2; i++)
    CHECK(pthread_create(&readers[i].thread, nullptr, reader_main, &readers[i]) == 0);
  for (unsigned i = 0, old_number = 0; i < count; i++) {
    CHECK(transact(store, ending_draw(40)) == 0);
    CHECK(check_store(store) == acked);
    if (old) check_all(old, &states[old_number]);
    while (acked - MIN(readers[0].number, readers[1].number) > READER_LAG_MAX) usleep(300);
    if (draw(i < count / 2 && p == &narrow ? 60 : 5) && acked - old_number < READER_LAG_MAX)
      continue; /* It holds its part of the ring. */
    store_abort(old);
    CHECK(store_begin(store, false, &old) == 0);
    old_number = acked;
  }
  store_abort(old);
  readers_stop = true;
  for (unsigned i = 0; i < 2; i++) pthread_join(readers[i].thread, nullptr);
  store->ops->close(store);
  case_end();
}

static void a_cut_at_every_step(const struct plan *p, unsigned count, unsigned direct_in) {
  case_begin(p);
  disk_watch(true, 0);
  struct store *store = store_open(&bed, false);
  for (unsigned i = 0; i < count; i++) CHECK(transact(store, ending_draw(direct_in)) == 0);
  CHECK(transact(store, DIRECT) == 0);
  store->ops->close(store);
  case_end();
}

/* Each start goes on from what the last cut has left, and gets one call further. */
static void the_nth_call_fails(void) {
  case_begin(&narrow);
  for (unsigned n = 1; n <= 100; n++) {
    disk.watches = false;
    struct store *store = store_open(&bed, false);
    acked = attempted = check_store(store);
    store->ops->close(store);
    disk_watch(false, n);
    int err = store_lmdb_open(bed.path, plan.limit_bytes, false, &store);
    if (err == 0) {
      while ((err = transact(store, ending_draw(40))) == 0) continue;
      store->ops->close(store);
    }
    CHECK(err == -EIO || err == -EUCLEAN); /* LMDB panics after a failed meta page. */
    const struct bed left = after_cut;
    after_cut = bed;
    bed = left;
  }
  case_end();
}

static void log_flip(size_t offset) {
  uint8_t byte;
  int fd = file_open(&bed, LOG, O_RDWR);
  CHECK(pread(fd, &byte, 1, (off_t)offset) == 1);
  byte ^= 1;
  CHECK(pwrite(fd, &byte, 1, (off_t)offset) == 1 && close(fd) == 0);
}

static const struct plan tiny = {64u << 20, 1, 1, UINT_MAX};

/* Leaves a log of `count` records, one block each. */
static void log_fill(unsigned count) {
  case_begin(&tiny);
  disk_watch(false, 0);
  struct store *store = store_open(&bed, false);
  for (unsigned i = 0; i < 2; i++) CHECK(transact(store, LOGGED) == 0);
  pthread_mutex_lock(&disk.mutex);
  const unsigned writes = disk.files[LOG].writes, syncs = disk.files[LOG].syncs;
  pthread_mutex_unlock(&disk.mutex);
  for (unsigned i = 1; i < count; i++) CHECK(transact(store, LOGGED) == 0);
  store->ops->close(store);
  CHECK(disk.files[LOG].writes - writes == count - 1 && disk.files[LOG].syncs - syncs == count - 1);
  disk.watches = false;
}

static void damage_is_no_end(void) {
  static const size_t places[] = {0, 9, WAL_HEAD_BYTES + 9};
  struct store *store = nullptr;
  struct store_txn *txn = nullptr;
  log_fill(4);
  for (size_t record = 0; record < 3; record++) {
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
      log_flip(record * WAL_BLOCK_BYTES + places[i]);
      CHECK(store_lmdb_open(bed.path, plan.limit_bytes, false, &store) == ERR_CORRUPT);
      CHECK(store_lmdb_check(bed.path, plan.limit_bytes) == ERR_CORRUPT);
      log_flip(record * WAL_BLOCK_BYTES + places[i]);
    }
  }
  CHECK(store_lmdb_check(bed.path, plan.limit_bytes) == 0);
  CHECK(store_lmdb_compact(bed.path, plan.limit_bytes) == 0);
  store = store_open(&bed, false);
  CHECK(check_store(store) == acked);
  log_flip(3 * WAL_BLOCK_BYTES); /* as if another program had put an old log in its place */
  CHECK(store_begin(store, false, &txn) == STORE_OVERWRITTEN);
  log_flip(3 * WAL_BLOCK_BYTES);
  log_flip(WAL_HEAD_BYTES + 9);
  CHECK(transact(store, DIRECT) == -EUCLEAN); /* No checkpoint takes a damaged record. */
  store->ops->close(store);
  case_end();
}

static void log_remove(void) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/index/" WAL_NAME, bed.path);
  CHECK(unlink(path) == 0);
}

static void only_an_ended_log_may_be_missing(bool ends) {
  struct store *store = nullptr;
  log_fill(3);
  if (ends) {
    store = store_open(&bed, false);
    CHECK(transact(store, DIRECT) == 0);
    store->ops->close(store);
  }
  log_remove();
  CHECK(store_lmdb_open(bed.path, plan.limit_bytes, false, &store) == (ends ? 0 : ERR_CORRUPT));
  if (ends) {
    CHECK(check_store(store) == acked);
    store->ops->close(store);
  }
  case_end();
}

static int fill_one(struct store *store, uint32_t number) {
  struct store_txn *txn = nullptr;
  int err = store_begin(store, true, &txn);
  if (err == 0) err = store_put(txn, STORE_INLINE, slice_of(&number, 4), slice_of(noise, 17000));
  if (err < 0) {
    store_abort(txn);
    return err;
  }
  txn->may_log = true;
  return store_commit(txn);
}

/* The log takes nothing that the tree cannot. */
static void a_full_tree_has_all_that_was_acknowledged(void) {
  struct store_txn *txn = nullptr;
  uint32_t count = 0;
  int err;
  case_begin(&narrow);
  struct store *store = store_open(&bed, false);
  while ((err = fill_one(store, count)) == 0) count++;
  CHECK(err == ERR_NO_SPACE && count > 300);
  CHECK(store_begin(store, false, &txn) == 0);
  CHECK(txn->store != store && store_count(txn, STORE_INLINE) == count); /* the tree's own */
  store_abort(txn);
  store->ops->close(store);
  case_end();
}

static void an_idle_index_empties_its_log(void) {
  log_fill(2);
  struct store *store = store_open(&bed, false);
  CHECK(transact(store, LOGGED) == 0);
  for (unsigned waited_ms = 0, layered = 1; layered; waited_ms += 20) {
    struct store_txn *txn = nullptr;
    CHECK(waited_ms < 60000 && store_begin(store, false, &txn) == 0);
    layered = txn->store == store;
    store_abort(txn);
    idle_clock_sleep(20);
  }
  CHECK(transact(store, LOGGED) == 0); /* The ring begins anew. */
  store->ops->close(store);
  store = store_open(&bed, false);
  CHECK(check_store(store) == acked);
  store->ops->close(store);
  case_end();
}

static void a_checkpoint_may_commit_during_the_close(void) {
  struct store_txn *txn = nullptr;
  log_fill(2);
  struct store *store = store_open(&bed, false);
  CHECK(transact(store, LOGGED) == 0 && store_begin(store, true, &txn) == 0);
  sync_outlasts = logged_txn_of(txn)->logged;
  store_abort(txn);
  for (unsigned waited_ms = 0; sync_outlasts; waited_ms += 20) {
    CHECK(waited_ms < 60000);
    idle_clock_sleep(20);
  }
  store->ops->close(store);
  store = store_open(&bed, false);
  CHECK(check_store(store) == acked);
  store->ops->close(store);
  case_end();
}

/* Each overwrite of one object adds a row and deletes the last. */
static void overwrites_leave_no_keys_to_step_over(void) {
  struct store_txn *txn = nullptr;
  log_fill(1);
  struct store *store = store_open(&bed, false);
  for (uint32_t n = 1, last = 0; n <= 300; last = n++) {
    CHECK(store_begin(store, true, &txn) == 0);
    CHECK(store_put(txn, STORE_ROWS, slice_of(&n, 4), slice_of(noise, 100)) == 0);
    CHECK(store_forget(txn, STORE_ROWS, slice_of(&last, 4)) == 0);
    CHECK(logged_txn_of(txn)->layers[LAYER_ACTIVE]->memtable.node_count < 10);
    txn->may_log = true;
    CHECK(store_commit(txn) == 0);
  }
  store->ops->close(store);
  case_end();
}

/* Logs the same keys at each call, and returns how often their checkpoint syncs the tree. */
static unsigned syncs_for_many_keys(struct store *store) {
  struct store_txn *txn = nullptr;
  const unsigned before = disk.files[TREE].syncs, count = 2500;
  CHECK(store_begin(store, true, &txn) == 0);
  for (uint32_t n = 0; n < count; n++)
    CHECK(store_put(txn, STORE_HEAL, slice_of(&n, 4), slice_of(noise, 8)) == 0);
  txn->may_log = true;
  CHECK(store_commit(txn) == 0);
  idle_clock_sleep(4000);
  CHECK(store_begin(store, false, &txn) == 0);
  CHECK(txn->store != store && store_count(txn, STORE_HEAL) >= count);
  store_abort(txn);
  return disk.files[TREE].syncs - before;
}

static void a_hard_disk_writes_a_run_of_new_keys_in_one_step(void) {
  log_fill(1);
  struct store *store = store_open(&bed, false);
  store->rotates = true;
  disk_watch(false, 0);
  const unsigned as_new = syncs_for_many_keys(store);
  CHECK(as_new > 0 && syncs_for_many_keys(store) > 2 * as_new);
  store->ops->close(store);
  case_end();
}

int main(int argc, char **argv) {
  idle_clock_start();
  if (argc > 1) seed = strtoull(argv[1], nullptr, 10);
  for (size_t i = 0; i < sizeof noise; i++) noise[i] = (uint8_t)draw(256);
  damage_is_no_end();
  only_an_ended_log_may_be_missing(false);
  only_an_ended_log_may_be_missing(true);
  a_full_tree_has_all_that_was_acknowledged();
  an_idle_index_empties_its_log();
  a_checkpoint_may_commit_during_the_close();
  overwrites_leave_no_keys_to_step_over();
  a_hard_disk_writes_a_run_of_new_keys_in_one_step();
  readers_see_whole_states(&narrow, 1000);
  readers_see_whole_states(&wide, 120);
  a_cut_at_every_step(&narrow, 200, 60);
  a_cut_at_every_step(&wide, 50, 20);
  the_nth_call_fails();
  printf("%u cuts\n", disk.cuts);
  return 0;
}
