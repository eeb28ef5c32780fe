/* store_test.c: the real index beside a model, because it reuses cursors and snapshots. */
#include <criterion/criterion.h>
#include <dlfcn.h>
#include <errno.h>
#include <lmdb.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "tests/unit/storage/drive/drive_bed.h"

#define KEYS 600
#define KEY_BYTES 300 /* Long keys make a deep tree of few entries. */
#define VALUE_BYTES_MAX 5000
#define TABLE STORE_ASIDE
#define CHECK(ok) \
  if (!(ok)) cr_assert_fail(#ok) /* A passed assertion costs a message. */

struct model {
  unsigned len[KEYS]; /* of the value; 0: no entry */
};

static unsigned draw(unsigned below) {
  static uint64_t state = 1;
  state = state * 6364136223846793005ull + 1442695040888963407ull;
  return (unsigned)(state >> 33) % below;
}

static struct slice key_of(unsigned number) {
  static uint8_t key[KEY_BYTES];
  store_be32(key, number);
  return slice_of(key, sizeof key);
}

/* Mostly stays near the last key, where the reused cursor stands. */
static unsigned draw_key(void) {
  static unsigned last;
  last = draw(8) ? (last + KEYS + draw(7) - 3) % KEYS : draw(KEYS);
  return last;
}

static void check_read(struct store_txn *txn, const struct model *m) {
  struct store_cursor *c = nullptr;
  struct slice k = {0}, v = {0};
  unsigned at = draw_key();
  if (draw(2)) {
    CHECK(store_get(txn, TABLE, key_of(at), &v) == (m->len[at] ? 0 : ERR_NOT_FOUND));
    CHECK(v.len == m->len[at]);
    return;
  }
  CHECK(store_cursor_open(txn, TABLE, &c) == 0);
  int err = store_cursor_seek(c, at ? key_of(at) : k, &k, &v);
  for (unsigned steps = draw(12);; steps--, at++) {
    while (at < KEYS && !m->len[at]) at++;
    CHECK(err == (at < KEYS ? 0 : ERR_NOT_FOUND));
    if (at == KEYS) break;
    CHECK(slice_eq(k, key_of(at)) && v.len == m->len[at]);
    if (steps == 0) break;
    err = store_cursor_next(c, &k, &v);
  }
  store_cursor_close(c);
}

static void change(struct store_txn *txn, struct model *m, unsigned puts_in_ten) {
  static const uint8_t value[VALUE_BYTES_MAX];
  struct store_cursor *held = nullptr;
  unsigned at = draw_key();
  if (draw(8) == 0) CHECK(store_cursor_open(txn, TABLE, &held) == 0);
  if (draw(20000) == 0) {
    CHECK(txn->store->ops->clear(txn, TABLE) == 0);
    *m = (struct model){{0}};
  } else if (draw(10) < puts_in_ten) {
    m->len[at] = 1 + draw(draw(4) ? 100 : VALUE_BYTES_MAX);
    CHECK(store_put(txn, TABLE, key_of(at), slice_of(value, m->len[at])) == 0);
  } else {
    CHECK(store_del(txn, TABLE, key_of(at)) == (m->len[at] ? 0 : ERR_NOT_FOUND));
    m->len[at] = 0;
  }
  store_cursor_close(held);
}

static struct store_txn *check_snapshot(struct store *store, const struct model *m) {
  struct store_txn *txn = nullptr;
  CHECK(store_begin(store, false, &txn) == 0);
  for (unsigned i = 0; i < 50; i++) check_read(txn, m);
  return txn;
}

Test(store, agrees_with_a_model_while_a_table_grows_and_empties) {
  struct bed b;
  struct store *store = nullptr;
  struct model durable = {{0}};
  bed_format(&b);
  cr_assert_eq(store_lmdb_open(b.path, BED_MAP_BYTES, false, &store), 0);
  for (unsigned round = 0; round < 120; round++) {
    struct model before = durable, open = durable;
    struct store_txn *txn = nullptr, *early = check_snapshot(store, &durable);
    CHECK(store_begin(store, true, &txn) == 0);
    for (unsigned i = 0; i < 1500; i++) {
      change(txn, &open, round % 12 < 6 ? 1 + draw(9) : 0);
      while (draw(2)) check_read(txn, &open);
    }
    store_abort(check_snapshot(store, &durable));
    if (draw(5)) {
      CHECK(store_commit(txn) == 0);
      durable = open;
    } else {
      store_abort(txn);
    }
    store_abort(check_snapshot(store, &durable));
    check_read(early, &before);
    store_abort(early);
  }
  store->ops->close(store);
  bed_end(&b);
}

static void commit_changes(struct store *store, struct model *m, unsigned puts_in_ten) {
  struct store_txn *txn = nullptr;
  CHECK(store_begin(store, true, &txn) == 0);
  for (unsigned i = 0; i < 1500; i++) change(txn, m, puts_in_ten);
  CHECK(store_commit(txn) == 0);
}

Test(store, a_trim_spares_the_pages_of_an_old_reader) {
  struct bed b;
  struct store *store = nullptr;
  struct model now = {{0}};
  bed_format(&b);
  cr_assert_eq(store_lmdb_open(b.path, 16u << 20, false, &store), 0);
  store->ops->trim(store, 1ull << 62); /* With this reserve every commit trims. */
  for (unsigned round = 0; round < 4; round++) {
    commit_changes(store, &now, 9);
    const struct model before = now;
    struct store_txn *early = check_snapshot(store, &before);
    for (unsigned i = 0; i < 8; i++) commit_changes(store, &now, i < 5 ? 9 : 0);
    for (unsigned i = 0; i < 1000; i++) check_read(early, &before);
    store_abort(early);
    store_abort(check_snapshot(store, &now));
  }
  store->ops->close(store);
  cr_assert_eq(store_lmdb_check(b.path, BED_MAP_BYTES), 0);
  bed_end(&b);
}

/* These two take the place of LMDB's functions, to act as a later version of it. */
static int fake_patch;
static const char *fake_line;

char *mdb_version(int *major, int *minor, int *patch) {
  *major = 0;
  *minor = 9;
  *patch = fake_patch ? fake_patch : 24;
  return nullptr;
}

int mdb_reader_list(MDB_env *env, MDB_msg_func *func, void *ctx) {
  int (*real)(MDB_env *, MDB_msg_func *, void *);
  *(void **)&real = dlsym(RTLD_NEXT, "mdb_reader_list");
  return fake_line ? func(fake_line, ctx) : real(env, func, ctx);
}

/* Returns whether a trim gives the blocks of free pages back. */
static bool trims(int patch, const char *line) {
  struct bed b;
  struct store *store = nullptr;
  struct model now = {{0}};
  struct stat before, after;
  char path[sizeof b.path + 16];
  fake_patch = patch;
  fake_line = line;
  bed_format(&b);
  snprintf(path, sizeof path, "%s/index/data.mdb", b.path);
  cr_assert_eq(store_lmdb_open(b.path, 16u << 20, false, &store), 0);
  struct store_txn *early = check_snapshot(store, &now); /* It makes the file grow. */
  for (unsigned i = 0; i < 6; i++) commit_changes(store, &now, 9);
  store_abort(early);
  store->ops->close(store);
  cr_assert_eq(store_lmdb_open(b.path, 16u << 20, false, &store), 0);
  cr_assert_eq(stat(path, &before), 0);
  store->ops->trim(store, 1ull << 62);
  cr_assert_eq(stat(path, &after), 0);
  store->ops->close(store);
  bed_end(&b);
  return after.st_blocks < before.st_blocks;
}

Test(store, an_unknown_lmdb_is_not_trimmed) {
  if (!trims(0, nullptr)) cr_skip_test("this file system gives no pages back");
  cr_assert(trims(31, "        12 7f00ab -\n"));
  cr_assert(!trims(99, nullptr));
  cr_assert(!trims(0, "        12 7f00ab txn=3\n"));
  cr_assert(!trims(0, "        12 7f00ab 3 900\n"));
  cr_assert(!trims(0, "(no reader locks)\n"));
}

Test(store, an_idle_index_gives_back_what_its_last_commit_has_freed) {
  static const uint8_t value[60000];
  struct bed b;
  struct store *store = nullptr;
  struct stat before, after;
  char path[sizeof b.path + 16];
  bed_format(&b);
  snprintf(path, sizeof path, "%s/index/data.mdb", b.path);
  cr_assert_eq(store_lmdb_open(b.path, 16u << 20, false, &store), 0);
  for (unsigned deletes = 0; deletes < 2; deletes++) {
    struct store_txn *txn = nullptr;
    CHECK(store_begin(store, true, &txn) == 0);
    for (uint8_t i = 0; i < 150; i++) {
      const struct slice key = slice_of(&i, 1), bytes = slice_of(value, sizeof value);
      CHECK((deletes ? store_del(txn, STORE_INLINE, key)
                     : store_put(txn, STORE_INLINE, key, bytes)) == 0);
    }
    CHECK(store_commit(txn) == 0);
  }
  store->ops->close(store);
  cr_assert_eq(store_lmdb_open(b.path, 16u << 20, false, &store), 0);
  cr_assert_eq(stat(path, &before), 0);
  cr_assert_eq(store->ops->trim(store, 1ull << 62), 0);
  cr_assert_eq(stat(path, &after), 0);
  store->ops->close(store);
  bed_end(&b);
  if (!trims(0, nullptr)) cr_skip_test("this file system gives no pages back");
  cr_assert_gt((before.st_blocks - after.st_blocks) * 512, 8 << 20);
}

static bool fake_full;

int fstatvfs(int fd, struct statvfs *buf) {
  char path[32];
  snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
  const int result = statvfs(path, buf);
  if (fake_full) buf->f_bavail = 0;
  return result;
}

/* A limit on the file's size cuts a write short, as a disk does that has just become full. */
Test(store, a_commit_that_meets_a_full_disk_is_refused) {
  static const uint8_t value[1 << 20];
  struct bed b;
  struct store *store = nullptr;
  struct store_txn *txn = nullptr;
  struct model now = {{0}};
  struct rlimit limit;
  bed_format(&b);
  cr_assert_eq(store_lmdb_open(b.path, 16u << 20, false, &store), 0);
  cr_assert_eq(getrlimit(RLIMIT_FSIZE, &limit), 0);
  for (unsigned full = 0; full < 2; full++) {
    fake_full = full;
    CHECK(store_begin(store, true, &txn) == 0);
    CHECK(store_put(txn, STORE_SYS, SLICE_LIT("long"), slice_of(value, sizeof value)) == 0);
    CHECK(setrlimit(RLIMIT_FSIZE, &(struct rlimit){sizeof value, limit.rlim_max}) == 0);
    const int err = store_commit(txn);
    CHECK(setrlimit(RLIMIT_FSIZE, &limit) == 0);
    cr_assert_eq(err, full ? ERR_NO_SPACE : -EIO);
  }
  fake_full = false;
  commit_changes(store, &now, 9);
  txn = check_snapshot(store, &now);
  cr_assert_eq(store_get(txn, STORE_SYS, SLICE_LIT("long"), &(struct slice){0}), ERR_NOT_FOUND);
  store_abort(txn);
  store->ops->close(store);
  cr_assert_eq(store_lmdb_check(b.path, BED_MAP_BYTES), 0);
  bed_end(&b);
}

static bool fake_lost_write;

/* Like Linux, this reports a failed writeback once to each open file. */
int fdatasync(int fd) {
  static bool told[1024];
  int (*real)(int);
  *(void **)&real = dlsym(RTLD_NEXT, "fdatasync");
  if (!fake_lost_write || told[fd % 1024]) return real(fd);
  told[fd % 1024] = true;
  errno = ENOSPC;
  return -1;
}

Test(store, a_failed_sync_on_a_full_disk_is_no_refusal) {
  struct bed b;
  struct store *store = nullptr;
  struct store_txn *txn = nullptr;
  bed_format(&b);
  cr_assert_eq(store_lmdb_open(b.path, 16u << 20, false, &store), 0);
  CHECK(store_begin(store, true, &txn) == 0);
  CHECK(store_put(txn, STORE_SYS, SLICE_LIT("key"), SLICE_LIT("value")) == 0);
  fake_full = fake_lost_write = true;
  cr_assert_eq(store_commit(txn), -ENOSPC);
  fake_full = fake_lost_write = false;
  store->ops->close(store);
  bed_end(&b);
}
