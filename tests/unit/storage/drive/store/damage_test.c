/* damage_test.c: every page of a real index is damaged in turn, and the store either answers as its
 * model does or reports the damage. */
/* mark.slow */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "storage/drive/pages/page.h"
#include "storage/drive/store/store_offline.h"
#include "tests/unit/storage/drive/drive_bed.h"

#define CHECK(ok) \
  if (!(ok)) cr_assert_fail("%s, at page %zu", #ok, page_in_test)

constexpr unsigned KEYS = 120;
constexpr unsigned KEY_BYTES = 400; /* Long keys make a deep tree of few entries. */
constexpr unsigned LEAF_ENTRIES_MAX = 10;
constexpr size_t PAGE = 4096;
constexpr size_t FILE_BYTES_MAX = 4 << 20;
constexpr uint64_t MAP_BYTES = 16 << 20;
/* A plain table, one with a copy, and one whose values have no sums. */
static const enum store_table tables[] = {STORE_ROWS, STORE_CTX, STORE_INLINE};

struct model {
  unsigned stamps[ARRAY_LEN(tables)][KEYS]; /* 0: no entry */
};

struct image {
  size_t len;
  uint8_t bytes[FILE_BYTES_MAX];
};

static struct bed bed;
static struct model model;
static struct image tree, sums, tree_before, sums_before; /* after the last two commits */
static struct image now;
static struct image older; /* what each page held before its last write */
static size_t page_in_test;

static unsigned draw(unsigned below) {
  static uint64_t state = 1;
  state = state * 6364136223846793005ull + 1442695040888963407ull;
  return (unsigned)(state >> 33) % below;
}

static struct slice key_of(unsigned key) {
  static uint8_t bytes[KEY_BYTES];
  store_be32(bytes + KEY_BYTES - 4, key);
  return slice_of(bytes, sizeof bytes);
}

static struct slice value_of(unsigned stamp) {
  static uint8_t bytes[6000];
  for (size_t i = 0; i < sizeof bytes; i += 4) store_be32(bytes + i, stamp);
  return slice_of(bytes, stamp % 16 ? 8 + stamp % 64 : sizeof bytes);
}

static void file_load(const char *name, struct image *image) {
  char path[PATH_MAX];
  index_file_path(bed.path, name, path);
  const int fd = open(path, O_RDONLY);
  image->len = (size_t)read(fd, image->bytes, sizeof image->bytes);
  CHECK(image->len < sizeof image->bytes);
  close(fd);
}

static void file_store(const char *name, const void *bytes, size_t len, size_t at) {
  char path[PATH_MAX];
  index_file_path(bed.path, name, path);
  const int fd = open(path, O_WRONLY | O_CREAT, 0600);
  CHECK(pwrite(fd, bytes, len, (off_t)at) == (ssize_t)len);
  close(fd);
}

static void files_restore(void) {
  char path[PATH_MAX];
  index_file_path(bed.path, INDEX_SUMS_FILE, path);
  unlink(path);
  index_file_path(bed.path, "data.mdb", path);
  unlink(path);
  file_store("data.mdb", tree.bytes, tree.len, 0);
  file_store(INDEX_SUMS_FILE, sums.bytes, sums.len, 0);
}

/* No test here cuts the power. */
int fdatasync(int fd) {
  return 0;
}

/* ---- guarded work ---- */

struct work {
  struct store *store;
  struct model model;
  unsigned missing_count;
  unsigned amount; /* of a change: its puts in ten operations; of a drain: its keys */
  int err;
};

static void work_change(void *arg) {
  static unsigned stamp;
  struct work *w = arg;
  struct store_txn *txn = nullptr;
  CHECK(store_begin(w->store, true, &txn) == 0);
  for (unsigned i = 0; i < 100; i++) {
    const unsigned t = draw(ARRAY_LEN(tables)), key = draw(KEYS);
    const unsigned before = w->model.stamps[t][key];
    const unsigned after = w->model.stamps[t][key] = draw(10) < w->amount ? ++stamp : 0;
    const int err = after ? store_put(txn, tables[t], key_of(key), value_of(after))
                          : store_del(txn, tables[t], key_of(key));
    CHECK(err == (after || before ? 0 : ERR_NOT_FOUND));
  }
  w->err = store_commit(txn);
}

static void work_compare(void *arg) {
  struct work *w = arg;
  struct store_txn *txn = nullptr;
  CHECK(store_begin(w->store, draw(2), &txn) == 0);
  for (unsigned t = 0; t < ARRAY_LEN(tables); t++) {
    struct store_cursor *c = nullptr;
    struct slice k, listed, v;
    CHECK(store_cursor_open(txn, tables[t], &c) == 0);
    int at = store_cursor_seek(c, (struct slice){}, &k, &listed);
    for (unsigned key = 0; key < KEYS; key++) {
      const unsigned stamp = w->model.stamps[t][key];
      const int err = store_get(txn, tables[t], key_of(key), &v);
      w->missing_count += stamp && err == ERR_NOT_FOUND;
      if (err == ERR_NOT_FOUND) continue;
      CHECK(err == 0 && stamp && v.len == value_of(stamp).len);
      CHECK(tables[t] == STORE_INLINE || slice_eq(v, value_of(stamp)));
      CHECK(at == 0 && slice_eq(k, key_of(key)) && slice_eq(listed, v));
      at = store_cursor_next(c, &k, &listed);
    }
    CHECK(at == ERR_NOT_FOUND);
    store_cursor_close(c);
  }
  store_abort(txn);
}

static void work_scrub(void *arg) {
  struct work *w = arg;
  for (uint64_t at = 0; w->err == 0;) w->err = w->store->ops->scrub(w->store, &at);
  w->err = MIN(w->err, 0);
}

/* Runs the steps on the index. Returns false if the store reports damage. */
static bool store_passes(void (*const steps[])(void *arg), unsigned amount) {
  struct work w = {.model = model, .amount = amount};
  int err = store_lmdb_open(bed.path, MAP_BYTES, false, &w.store);
  for (; err == 0 && *steps; steps++) {
    err = w.store->ops->guarded(w.store, *steps, &w);
    if (err == 0) err = w.err;
  }
  if (w.store) w.store->ops->close(w.store);
  CHECK(w.missing_count == 0);
  CHECK(err == 0 || err == STORE_DAMAGED || err == ERR_CORRUPT);
  return err == 0;
}
#define PASSES(amount, ...) store_passes((void (*const[])(void *)){__VA_ARGS__, nullptr}, amount)

static void history_make(void) {
  struct work w = {.amount = 7};
  if (getpagesize() != PAGE) cr_skip_test("this machine has larger pages");
  bed_format(&bed);
  CHECK(store_lmdb_open(bed.path, MAP_BYTES, false, &w.store) == 0);
  for (unsigned round = 0; round < 12; round++) {
    tree_before = tree;
    sums_before = sums;
    work_change(&w);
    CHECK(w.err == 0);
    file_load("data.mdb", &tree);
    file_load(INDEX_SUMS_FILE, &sums);
    for (size_t at = 0; at < tree.len; at += PAGE)
      if (memcmp(tree.bytes + at, tree_before.bytes + at, PAGE) != 0)
        memcpy(older.bytes + at, tree_before.bytes + at, PAGE);
  }
  w.store->ops->close(w.store);
  model = w.model;
}

static void history_end(void) {
  bed_end(&bed);
}

TestSuite(damage, .init = history_make, .fini = history_end, .timeout = 600);

/* ---- damage to the tree ---- */

/* Returns whether entries are lost. */
static bool salvage_check(void) {
  struct tree_loss loss = {.row_gaps.max = 1 << 20};
  struct work w = {.model = model};
  if (store_lmdb_check(bed.path, MAP_BYTES) == 0) {
    CHECK(PASSES(5, work_compare, work_change, work_scrub, work_compare));
    return false;
  }
  CHECK(store_lmdb_salvage(bed.path, MAP_BYTES, true, &loss, &w.store) == 0);
  work_compare(&w);
  w.store->ops->close(w.store);
  CHECK(loss.page_count == 1 && !loss.page_counts[STORE_CTX]);
  CHECK(w.missing_count >= 1 && w.missing_count <= LEAF_ENTRIES_MAX);
  const struct page *page = (const void *)(tree.bytes + page_in_test * PAGE);
  CHECK((loss.row_gaps.len > 0) == (loss.page_counts[STORE_ROWS] && page->kind == PAGE_LEAF));
  byte_writer_free(&loss.row_gaps);
  return true;
}

/* Returns how many pages have cost entries. */
static unsigned pages_damage(void (*harm)(uint8_t *page)) {
  unsigned noticed_count = 0, lost_count = 0;
  for (page_in_test = 0; page_in_test < tree.len / PAGE; page_in_test++) {
    uint8_t page[PAGE];
    memcpy(page, tree.bytes + page_in_test * PAGE, PAGE);
    harm(page);
    files_restore();
    file_store("data.mdb", page, PAGE, page_in_test * PAGE);
    const bool reads = PASSES(0, work_compare);
    file_store("data.mdb", page, PAGE, page_in_test * PAGE);
    const bool whole = PASSES(0, work_scrub);
    CHECK(reads || !whole);
    file_load("data.mdb", &now);
    noticed_count += !whole || memcmp(now.bytes + page_in_test * PAGE, page, PAGE) != 0;
    if (!whole) lost_count += salvage_check();
    files_restore();
    file_store("data.mdb", page, PAGE, page_in_test * PAGE);
    const bool writes = PASSES(draw(2) * 5, work_change, work_change, work_change, work_compare);
    CHECK(writes || !whole);
  }
  cr_assert_gt(noticed_count, tree.len / PAGE / 8);
  return lost_count;
}

/* Most flips go where LMDB has its offsets, lengths and flags. */
static void bit_flip(uint8_t *bytes) {
  const struct page *page = (const void *)bytes;
  size_t at = draw(page_in_test < PAGE_FIRST ? sizeof(struct page_meta) : draw(4) ? 24 : PAGE);
  if (page_has_nodes(page, PAGE) && draw(2))
    at = (size_t)((const uint8_t *)page_node(page, draw(page_node_count(page))) - bytes) + draw(12);
  bytes[at % PAGE] ^= (uint8_t)(1u << draw(8));
}

static void page_zero(uint8_t *bytes) {
  memset(bytes, 0, PAGE);
}

static void page_outdate(uint8_t *bytes) {
  memcpy(bytes, older.bytes + page_in_test * PAGE, PAGE);
}

Test(damage, a_flipped_bit_loses_nothing) {
  cr_assert_eq(pages_damage(bit_flip), 0);
}

Test(damage, a_zeroed_page_loses_at_most_its_entries) {
  cr_assert_gt(pages_damage(page_zero), 0);
}

Test(damage, an_outdated_page_loses_at_most_its_entries) {
  cr_assert_gt(pages_damage(page_outdate), 0);
}

Test(damage, each_bit_of_a_meta_page_is_noticed) {
  for (size_t bit = 0; bit < 8 * sizeof(struct page_meta); bit += 3) {
    const size_t at = (page_in_test = bit % 2) * PAGE + bit / 8;
    files_restore();
    file_store("data.mdb", &(uint8_t){tree.bytes[at] ^ (uint8_t)(1u << bit % 8)}, 1, at);
    CHECK(!PASSES(0, work_compare));
  }
}

/* A start that took this for the work of another release would compute all sums anew. */
Test(damage, damage_to_both_meta_pages_is_noticed) {
  for (size_t at = 0; at < sizeof(struct page_meta); at += 5) {
    files_restore();
    file_store("data.mdb", &(uint8_t){tree.bytes[at] ^ 1}, 1, at);
    file_store("data.mdb", &(uint8_t){tree.bytes[PAGE + 94] ^ 8}, 1, PAGE + 94);
    CHECK(!PASSES(0, work_compare));
    CHECK(!salvage_check());
  }
}

/* ---- sums that are behind, torn or damaged ---- */

/* Afterwards the sums must notice damage again. */
static void sums_recover(void) {
  CHECK(PASSES(0, work_compare, work_scrub));
  file_load(INDEX_SUMS_FILE, &now);
  CHECK(memcmp(now.bytes, sums.bytes, 16) == 0); /* the transaction and the total */
  CHECK(PASSES(5, work_change, work_change, work_scrub, work_compare));
}

Test(damage, any_mixture_of_old_and_new_sums_opens) {
  for (page_in_test = 0; page_in_test < 1u << DIV_UP(48 + tree.len / PAGE * 8, 512);
       page_in_test++) {
    files_restore();
    for (size_t sector = 0; page_in_test >> sector; sector++)
      if (page_in_test >> sector & 1)
        file_store(INDEX_SUMS_FILE, sums_before.bytes + sector * 512, 512, sector * 512);
    sums_recover();
  }
}

/* A start that computed all sums anew would take this page for sound. */
Test(damage, a_crash_before_the_sums_hides_no_older_damage) {
  unsigned tried_count = 0;
  for (page_in_test = PAGE_FIRST; page_in_test < tree_before.len / PAGE; page_in_test++) {
    const size_t at = page_in_test * PAGE + PAGE - 8;
    if (memcmp(tree.bytes + at + 8 - PAGE, tree_before.bytes + at + 8 - PAGE, PAGE) != 0) continue;
    files_restore();
    file_store("data.mdb", &(uint8_t){tree.bytes[at] ^ 3}, 1, at);
    if (PASSES(0, work_scrub)) continue;
    file_store(INDEX_SUMS_FILE, sums_before.bytes, draw(2) ? sums_before.len : 512, 0);
    CHECK(!PASSES(0, work_scrub));
    tried_count++;
  }
  cr_assert_gt(tried_count, 0);
}

Test(damage, damage_to_the_sums_loses_nothing) {
  for (page_in_test = 0; page_in_test < 48 + tree.len / PAGE * 8; page_in_test += 7) {
    files_restore();
    file_store(INDEX_SUMS_FILE, &(uint8_t){sums.bytes[page_in_test] ^ (uint8_t)(1u << draw(8))}, 1,
               page_in_test);
    sums_recover();
  }
}

/* This is an index that was damaged under a release without sums. */
Test(damage, a_tree_without_sums_is_checked_for_its_structure) {
  static const uint8_t no_head[48];
  unsigned tried_count = 0;
  for (page_in_test = PAGE_FIRST; page_in_test < tree.len / PAGE; page_in_test++) {
    const struct page *page = (const void *)(tree.bytes + page_in_test * PAGE);
    if (!page_has_nodes(page, PAGE) || page->kind != PAGE_LEAF) continue;
    const struct page_node *node = page_node(page, 0);
    if (node->key_len != KEY_BYTES) continue;
    /* the flag of duplicate keys, a key that is above all others, or the number of nodes */
    size_t at = (size_t)((const uint8_t *)node - tree.bytes) + (page_in_test % 2 ? 4 : 8);
    if (page_in_test % 3 == 0) at = page_in_test * PAGE + offsetof(struct page, offsets_end);
    files_restore();
    file_store("data.mdb", &(uint8_t){tree.bytes[at] ^ 12}, 1, at);
    if (PASSES(0, work_scrub)) continue;
    file_store(INDEX_SUMS_FILE, no_head, sizeof no_head, 0);
    CHECK(store_lmdb_check(bed.path, MAP_BYTES) == ERR_CORRUPT);
    tried_count++;
  }
  cr_assert_gt(tried_count, 10);
}

/* ---- damage that an open store meets ---- */

static uint64_t ahead_s;

int clock_gettime(clockid_t clock, struct timespec *ret) {
  const int result = (int)syscall(SYS_clock_gettime, clock, ret);
  ret->tv_sec += (time_t)ahead_s;
  return result;
}

static void work_peek(void *arg) {
  struct work *w = arg;
  struct store_txn *txn = nullptr;
  CHECK(store_begin(w->store, false, &txn) == 0);
  for (unsigned t = 0; t < ARRAY_LEN(tables); t++) {
    unsigned key = 0;
    while (!w->model.stamps[t][key]) key++;
    CHECK(store_get(txn, tables[t], key_of(key), &(struct slice){}) == 0);
  }
  store_abort(txn);
}

/* The walk begins in the leaf of the last read, so it would not pass the branches. */
static void work_walk_later(void *arg) {
  struct work *w = arg;
  struct store_txn *txn = nullptr;
  const uint16_t one_node = sizeof(struct page) + 2;
  file_store("data.mdb", &one_node, 2, page_in_test * PAGE + offsetof(struct page, offsets_end));
  ahead_s += 2;
  CHECK(store_begin(w->store, false, &txn) == 0);
  for (unsigned t = 0; t < ARRAY_LEN(tables); t++) {
    struct store_cursor *c = nullptr;
    struct slice k, v;
    unsigned key = 0;
    uint64_t count = 0;
    while (!w->model.stamps[t][key]) key++;
    CHECK(store_cursor_open(txn, tables[t], &c) == 0);
    for (int err = store_cursor_seek(c, key_of(key), &k, &v); err == 0; count++)
      err = store_cursor_next(c, &k, &v);
    store_cursor_close(c);
    CHECK(count == store_count(txn, tables[t]));
  }
  store_abort(txn);
}

Test(damage, a_kept_snapshot_checks_its_branches_again) {
  unsigned noticed_count = 0;
  for (page_in_test = PAGE_FIRST; page_in_test < tree.len / PAGE; page_in_test++) {
    if (((const struct page *)(tree.bytes + page_in_test * PAGE))->kind != PAGE_BRANCH) continue;
    files_restore();
    noticed_count += !PASSES(0, work_peek, work_walk_later);
  }
  cr_assert_gt(noticed_count, 0);
}

/* Queues are emptied like this, and their first leaf then takes over the ones behind it. */
static void work_drain(void *arg) {
  struct work *w = arg;
  struct store_txn *txn = nullptr;
  CHECK(store_begin(w->store, true, &txn) == 0);
  for (unsigned key = 0; key < w->amount; key++) {
    CHECK(store_forget(txn, tables[0], key_of(key)) == 0);
    w->model.stamps[0][key] = 0;
  }
  w->err = store_commit(txn);
}

Test(damage, deletions_check_the_pages_that_they_may_merge) {
  static const uint8_t zeros[PAGE];
  for (page_in_test = PAGE_FIRST; page_in_test < tree.len / PAGE; page_in_test++) {
    const struct page *page = (const void *)(tree.bytes + page_in_test * PAGE);
    if (!page_has_nodes(page, PAGE) || page->kind != PAGE_LEAF) continue;
    const struct slice first = node_key(page_node(page, 0));
    if (first.len != KEY_BYTES) continue;
    files_restore();
    file_store("data.mdb", zeros, PAGE, page_in_test * PAGE);
    (void)PASSES(load_be32(first.data + KEY_BYTES - 4), work_drain, work_compare);
  }
}
