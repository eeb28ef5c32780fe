/* pages.c: keeps the sums in step with the tree (see pages.h).
 *
 * LMDB never overwrites a live page. The pages of a commit are therefore those that its roots lead
 * to and that are not live yet, and the pages that it has replaced stand in its entry of the free
 * list. Without any live page, the same walk computes the sums of a whole tree. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "codec/sum/crc32c.h"
#include "config/base/alloc.h"
#include "config/base/bytes.h"
#include "config/base/log.h"
#include "config/util/clock.h"
#include "storage/drive/pages/state.h"

constexpr size_t READ_AHEAD_PAGES = 256;
constexpr size_t SCRUB_BYTES = 1 << 20;

uint32_t meta_crc(const void *meta) {
  return crc32c(0, meta, sizeof(struct page_meta));
}

static bool page_sum_compute(const struct pages *p, const void *bytes, struct page_sum *sum) {
  if (sum->kind == PAGE_VALUE) sum->crc = crc32c(0, bytes, p->page_bytes);
  return sum->kind == PAGE_VALUE ||
         page_crc(bytes, p->page_bytes, !tree_is_self_checking(p, sum->table), &sum->crc);
}

bool page_matches(const struct pages *p, const void *bytes, struct page_sum sum) {
  const uint32_t crc = sum.crc;
  return sum.kind && page_sum_compute(p, bytes, &sum) && sum.crc == crc;
}

bool page_correct(const struct pages *p, uint8_t *bytes, struct page_sum sum) {
  for (size_t bit = 0; bit < 8 * (size_t)p->page_bytes; bit++) {
    bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    if (page_matches(p, bytes, sum)) return true;
    bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
  }
  return false;
}

/* This needs no sync, because a lost write is only repeated. */
bool page_rewrite(const struct pages *p, uint64_t number, const void *bytes) {
  const struct page_sum sum = sums_get(&p->sums, number);
  uint8_t *copy = malloc(p->page_bytes);
  if (!copy) return false;
  memcpy(copy, bytes, p->page_bytes);
  const bool done = (page_matches(p, copy, sum) || page_correct(p, copy, sum)) &&
                    pwrite(p->fd, copy, p->page_bytes, (off_t)(number * p->page_bytes)) > 0;
  free(copy);
  if (done)
    log_warn("drive", "%s: corrected a flipped bit in page %" PRIu64 "; check the disk and memory",
             p->name, number);
  return done;
}

/* ---- the walk over new pages ---- */

struct visit {
  uint64_t number;
  unsigned tree;
  const struct page_node *low, *high; /* enclose its keys, where they are known */
};

struct seal {
  struct pages *pages;
  struct pages_snapshot snapshot;
  struct byte_writer next; /* struct visit: the level below */
  uint64_t entry_counts[PAGES_TREE_COUNT];
  bool whole, damaged;
};

static bool seal_is_new(struct seal *s, uint64_t number) {
  const bool inside = number >= PAGE_FIRST && number < s->snapshot.page_count;
  if (inside && !sums_get(&s->pages->sums, number).live) return true;
  s->damaged |= !inside || s->whole; /* In a whole tree, a live page has two parents. */
  return false;
}

static void seal_add(struct seal *s, struct visit v) {
  if (v.number != PAGE_NONE && seal_is_new(s, v.number))
    put_bytes(&s->next, slice_of(&v, sizeof v));
}

/* A page that is not sound gets a sum that it fails, and so counts as a lost leaf. */
static void seal_record(struct seal *s, uint64_t number, unsigned tree, unsigned kind, bool sound) {
  struct page_sum sum = {0, s->snapshot.txn & SUM_TXN_MASK, true, kind & 7, tree & 31};
  (void)page_sum_compute(s->pages, page_at(s->pages, number), &sum);
  if (!sound) sum.crc = ~sum.crc;
  sums_set(&s->pages->sums, number, sum);
  s->damaged |= !sound;
}

static unsigned table_of(const struct pages *p, const struct page_node *node) {
  for (unsigned i = 0; i < p->table_count; i++)
    if (slice_eq(node_key(node), slice_str(p->tables[i].name))) return i;
  return PAGES_UNKNOWN_TABLE;
}

static bool node_is_sound(const struct page_node *node, unsigned tree) {
  if (tree != PAGES_MAIN_TREE) return node->flags <= NODE_OVERFLOWS;
  return node->flags == NODE_TABLE && node->child_or_value_len == sizeof(struct page_tree);
}

static bool page_is_sound(const struct pages *p, const struct visit *v) {
  const struct page *page = page_at(p, v->number);
  const struct page_node *before = v->low;
  if (page->number != v->number || !page_has_nodes(page, p->page_bytes)) return false;
  for (unsigned i = 0; i < page_node_count(page); i++) {
    const struct page_node *node = page_node(page, i);
    if (!page_holds(page, p->page_bytes, node)) return false;
    if (page->kind == PAGE_LEAF && !node_is_sound(node, v->tree)) return false;
    if (v->tree == PAGES_FREE_LIST || (page->kind == PAGE_BRANCH && i == 0)) continue;
    if (before && slice_cmp(node_key(before), node_key(node)) >= (before == v->low)) return false;
    before = node;
  }
  return v->tree == PAGES_FREE_LIST || !before || !v->high ||
         slice_cmp(node_key(before), node_key(v->high)) < 0;
}

static void seal_node(struct seal *s, const struct visit *v, unsigned index) {
  const struct pages *p = s->pages;
  const struct page *page = page_at(p, v->number);
  const struct page_node *node = page_node(page, index);
  if (page->kind == PAGE_BRANCH) {
    const bool last = index + 1 == page_node_count(page);
    seal_add(s, (struct visit){node_child(node), v->tree, index ? node : v->low,
                               last ? v->high : page_node(page, index + 1)});
  } else if (node->flags & NODE_TABLE) {
    const struct page_tree *table = (const void *)node_rest(node).data;
    seal_add(s, (struct visit){table->root, table_of(p, node)});
  } else if (node->flags & NODE_OVERFLOWS && !tree_is_self_checking(p, v->tree)) {
    const uint64_t first = page_load_u64(node_rest(node).data);
    const uint64_t count = node_value_page_count(node, p->page_bytes);
    for (uint64_t i = 0; i < count && seal_is_new(s, first + i); i++)
      seal_record(s, first + i, v->tree, PAGE_VALUE, true);
  }
}

static void seal_visit(struct seal *s, const struct visit *v) {
  const struct page *page = page_at(s->pages, v->number);
  const bool sound = page_is_sound(s->pages, v);
  seal_record(s, v->number, v->tree, sound ? page->kind : PAGE_LEAF, sound);
  if (sound && page->kind == PAGE_LEAF) s->entry_counts[v->tree] += page_node_count(page);
  for (unsigned i = 0; sound && i < page_node_count(page); i++) seal_node(s, v, i);
}

static int visit_cmp(const void *a, const void *b) {
  const uint64_t x = ((const struct visit *)a)->number, y = ((const struct visit *)b)->number;
  return (x > y) - (x < y);
}

/* Reads one level after the other in the order of the file, which suits a hard disk. */
static int seal_walk(struct seal *s) {
  const uint32_t page_bytes = s->pages->page_bytes;
  while (s->next.len && !s->next.failed) {
    _cleanup_(byte_writer_free) struct byte_writer level = s->next;
    struct visit *visits = (void *)level.data;
    const size_t count = level.len / sizeof *visits;
    s->next = (struct byte_writer){.max = level.max};
    qsort(visits, count, sizeof *visits, visit_cmp);
    for (size_t i = 0, asked = 0; i < count; i++) {
      for (; s->whole && asked < MIN(count, i + READ_AHEAD_PAGES); asked++)
        (void)posix_fadvise(s->pages->fd, (off_t)(visits[asked].number * page_bytes), page_bytes,
                            POSIX_FADV_WILLNEED);
      seal_visit(s, &visits[i]);
    }
  }
  const bool failed = s->next.failed;
  byte_writer_free(&s->next);
  return failed ? -ENOBUFS : 0;
}

/* ---- the free list: each entry is a count and so many pages ---- */

static uint64_t free_count(struct slice list) {
  return list.len < 8 ? 0 : MIN(page_load_u64(list.data), list.len / 8 - 1);
}

/* A replaced page that pages_prepare has missed must not pass its damage on to a new one. */
static int seal_release(struct seal *s) {
  struct sums *sums = &s->pages->sums;
  struct slice key, list;
  if (free_list_last(&s->snapshot, &key, &list) < 0 || page_load_u64(key.data) != s->snapshot.txn)
    return ERR_CORRUPT;
  for (uint64_t i = 1; i <= free_count(list); i++) {
    const uint64_t number = page_load_u64(list.data + 8 * i);
    if (number >= s->snapshot.page_count) return ERR_CORRUPT;
    struct page_sum sum = sums_get(sums, number);
    if (!sum.live) continue;
    if (!page_is_intact(&s->snapshot, number)) return ERR_CORRUPT;
    sum.live = false;
    sum.txn = s->snapshot.txn & SUM_TXN_MASK;
    sums_set(sums, number, sum);
  }
  return 0;
}

/* No live page of a whole tree is free, and each table has as many entries as its record says. */
static void seal_check_whole(struct seal *s) {
  struct pages_cursor c = {&s->snapshot, PAGES_FREE_LIST};
  for (struct slice key, list; !s->damaged && pages_next(&c, &key, &list) == 0;)
    for (uint64_t i = 1; i <= free_count(list); i++)
      (void)seal_is_new(s, page_load_u64(list.data + 8 * i));
  for (unsigned i = 0; i < PAGES_TREE_COUNT; i++)
    if (i != PAGES_UNKNOWN_TABLE && i != PAGES_FREE_LIST)
      s->damaged |= s->entry_counts[i] != s->snapshot.trees[i].entry_count;
}

/* ---- sealing ---- */

static const struct page_meta *meta_newest(const struct pages *p) {
  const struct page_meta *even = (const void *)page_at(p, 0), *odd = (const void *)page_at(p, 1);
  return odd->txn > even->txn ? odd : even;
}

static struct pages_snapshot snapshot_of(struct pages *p, const struct page_meta *meta) {
  struct pages_snapshot s = {p, meta->txn, meta->last_page + 1};
  pages_snapshot_renew(&s);
  for (unsigned i = 0; i < PAGES_TREE_COUNT; i++) s.trees[i].root = PAGE_NONE;
  s.trees[PAGES_FREE_LIST].root = meta->free.root;
  s.trees[PAGES_MAIN_TREE].root = meta->main.root;
  s.trees[PAGES_MAIN_TREE].entry_count = meta->main.entry_count;
  return s;
}

static int snapshot_find_tables(struct pages_snapshot *s) {
  const struct pages *p = s->pages;
  struct pages_cursor c = {s, PAGES_MAIN_TREE};
  struct slice name, value;
  int err;
  while ((err = pages_next(&c, &name, &value)) == 0) {
    const struct page_tree *t = (const void *)value.data;
    const unsigned tree = table_of(p, page_node(c.path[c.depth - 1], c.at[c.depth - 1]));
    s->trees[tree] = (typeof(s->trees[0])){t->root, t->entry_count};
    s->used_bytes += (t->branch_count + t->leaf_count + t->value_page_count) * p->page_bytes;
  }
  return err == ERR_NOT_FOUND ? 0 : err;
}

/* A whole tree must reach `known_total`, unless that is 0. If only its structure is damaged, the
 * sums are saved all the same, because a salvage needs them. */
static int seal_run(struct pages *p, uint64_t known_total) {
  const struct page_meta *meta = meta_newest(p);
  struct seal s = {p, snapshot_of(p, meta), {.max = SIZE_MAX / 2}, .whole = p->sums.total == 0};
  struct sums_head head = {meta->txn, .total_before = p->sums.total,
                           .meta_crcs = {meta_crc(page_at(p, 0)), meta_crc(page_at(p, 1))},
                           .page_bytes = (uint16_t)p->page_bytes};
  int err = sums_grow(&p->sums, s.snapshot.page_count);
  if (err < 0) return err == -ENOMEM ? -ENOBUFS : err;
  seal_add(&s, (struct visit){meta->free.root, PAGES_FREE_LIST});
  seal_add(&s, (struct visit){meta->main.root, PAGES_MAIN_TREE});
  err = seal_walk(&s);
  if (err < 0) return err;
  s.damaged = s.damaged || snapshot_find_tables(&s.snapshot) < 0;
  if (s.whole) seal_check_whole(&s);
  if (!s.whole && (s.damaged || seal_release(&s) < 0)) return ERR_CORRUPT;
  if (known_total && known_total != p->sums.total) return ERR_CORRUPT;
  head.total = p->sums.total;
  head.flawed = s.damaged;
  p->sums.file->head = head;
  err = sums_save(&p->sums);
  if (err < 0 || s.damaged) return err < 0 ? err : ERR_CORRUPT;
  pthread_mutex_lock(&p->mutex);
  p->sealed = s.snapshot;
  pthread_mutex_unlock(&p->mutex);
  return 0;
}

int pages_seal(struct pages *p) {
  return meta_newest(p)->txn == p->sealed.txn ? 0 : seal_run(p, 0);
}

bool pages_snapshot_renew(struct pages_snapshot *s) {
  const uint64_t before = s->second;
  s->second = monotonic_ms() / 1000;
  return s->second != before;
}

void pages_snapshot(struct pages *p, struct pages_snapshot *ret_snapshot) {
  pthread_mutex_lock(&p->mutex);
  *ret_snapshot = p->sealed;
  pthread_mutex_unlock(&p->mutex);
  pages_snapshot_renew(ret_snapshot);
}

/* ---- opening and closing ---- */

void pages_close(struct pages *p) {
  if (!p) return;
  sums_close(&p->sums);
  pthread_mutex_destroy(&p->mutex);
  free(p);
}

int pages_load(const struct pages_options *o, struct pages **ret_pages) {
  const int fd = o->sums_file ? open(o->sums_file, O_RDWR | O_CREAT | O_CLOEXEC, 0600) : -1;
  if (o->sums_file && fd < 0 && errno != ENOSPC && errno != EDQUOT) return -errno;
  struct pages *p = xcalloc(1, sizeof *p);
  pthread_mutex_init(&p->mutex, nullptr);
  snprintf(p->name, sizeof p->name, "%s", o->tree_file);
  p->tables = o->tables;
  p->table_count = o->table_count;
  const int err = sums_open(&p->sums, fd, o->map_bytes / PAGE_BYTES_MIN);
  if (err < 0) {
    pages_close(p);
    return err;
  }
  p->page_bytes = p->sums.file->head.page_bytes;
  *ret_pages = p;
  return 0;
}

static bool meta_has_flipped_bit(struct page_meta meta, uint32_t crc) {
  bool found = false;
  for (size_t bit = 0; !found && bit < 8 * sizeof meta; bit++) {
    ((uint8_t *)&meta)[bit / 8] ^= (uint8_t)(1u << bit % 8);
    found = meta_crc(&meta) == crc;
    ((uint8_t *)&meta)[bit / 8] ^= (uint8_t)(1u << bit % 8);
  }
  return found;
}

/* A commit overwrites the older meta page. If both have changed by more than a bit, a release
 * without sums has run, or the file is another one. */
static int metas_check(struct pages *p, const char *tree_file) {
  const struct sums_head *head = &p->sums.file->head;
  const unsigned last = head->txn % 2;
  struct page_meta metas[2] = {};
  bool same[2], ours = false;
  if (!head->page_bytes) return 0;
  const int fd = open(tree_file, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return errno == ENOENT ? 0 : -errno;
  int err = 0;
  for (unsigned i = 0; i < 2; i++) {
    if (pread(fd, &metas[i], sizeof metas[i], (off_t)i * head->page_bytes) < 0) err = -errno;
    same[i] = meta_crc(&metas[i]) == head->meta_crcs[i];
    ours = ours || same[i] || meta_has_flipped_bit(metas[i], head->meta_crcs[i]);
  }
  close(fd);
  p->sums_fit = same[last] && (same[!last] || metas[!last].txn == head->txn + 1);
  return err < 0 || p->sums_fit || !ours ? err : ERR_CORRUPT;
}

int pages_open(const struct pages_options *options, struct pages **ret_pages) {
  struct pages *p = nullptr;
  int err = pages_load(options, &p);
  if (p) err = metas_check(p, options->tree_file);
  if (err == 0)
    *ret_pages = p;
  else
    pages_close(p);
  return err;
}

int pages_attach(struct pages *p, const void *map, int fd) {
  const struct sums_head head = p->sums.file->head;
  p->map = map;
  p->fd = fd;
  p->page_bytes = ((const struct page_meta *)map)->free.page_bytes;
  const struct page_meta *meta = meta_newest(p);
  const bool current = p->sums_fit && head.txn == meta->txn;
  if (p->sums_fit && head.flawed) return ERR_CORRUPT;
  if (current && p->sums.total == head.total) {
    p->sealed = snapshot_of(p, meta);
    const int err = sums_grow(&p->sums, p->sealed.page_count);
    return err < 0 ? err : snapshot_find_tables(&p->sealed);
  }
  if (!p->sums_fit || !sums_undo(&p->sums, meta->txn, current ? head.total_before : head.total))
    for (uint64_t page = 0; page < p->sums.count; page++)
      sums_set(&p->sums, page, (struct page_sum){});
  return seal_run(p, current ? head.total : 0);
}

/* ---- the scrub ---- */

/* A page that is live while the snapshot exists is not reused before the snapshot ends. */
int pages_scrub(const struct pages_snapshot *s, int fd, uint64_t *page) {
  const struct pages *p = s->pages;
  struct page_sum sums[SCRUB_BYTES / PAGE_BYTES_MIN];
  size_t count = 0;
  while (*page < s->page_count && !sums_get(&p->sums, *page).live) ++*page;
  for (size_t i = 0; i < SCRUB_BYTES / p->page_bytes && *page + i < s->page_count; i++)
    if ((sums[i] = sums_get(&p->sums, *page + i)).live) count = i + 1;
  if (count == 0) return *page >= s->page_count;
  uint8_t *bytes = aligned_alloc(PAGE_BYTES_MIN, count * p->page_bytes);
  if (!bytes) return -ENOMEM;
  const ssize_t n = pread(fd, bytes, count * p->page_bytes, (off_t)(*page * p->page_bytes));
  int err = n < 0 ? -errno : (size_t)n < count * p->page_bytes ? ERR_CORRUPT : 0;
  for (size_t i = 0; err == 0 && i < count; i++) {
    const uint8_t *at = bytes + i * p->page_bytes;
    if (sums[i].live && !page_matches(p, at, sums[i]) && !page_rewrite(p, *page + i, at))
      err = ERR_CORRUPT;
  }
  free(bytes);
  *page += count;
  return err;
}
