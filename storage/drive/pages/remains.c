/* remains.c: see remains.h. A first pass corrects and counts, and a second one hands out. */
#include "storage/drive/pages/remains.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "storage/drive/pages/state.h"

struct reader {
  struct remains *remains;
  struct pages *pages;
  int fd;
  uint8_t *page, *other; /* room for one page each */
};

/* A bad sector reads as zeros. */
static void bytes_read(const struct reader *r, uint64_t number, uint8_t *out) {
  const uint32_t page_bytes = r->pages->page_bytes;
  if (pread(r->fd, out, page_bytes, (off_t)(number * page_bytes)) != page_bytes)
    memset(out, 0, page_bytes);
}

static bool page_read(const struct reader *r, uint64_t number, uint8_t *out) {
  const struct pages *p = r->pages;
  if (number >= p->sums.count) return false;
  const struct page_sum sum = sums_get(&p->sums, number);
  bytes_read(r, number, out);
  return page_matches(p, out, sum) || (sum.live && page_correct(p, out, sum));
}

static int node_take(const struct reader *r, unsigned table, const struct page_node *node) {
  const struct remains *to = r->remains;
  const uint32_t page_bytes = r->pages->page_bytes;
  if (!(node->flags & NODE_OVERFLOWS))
    return to->take(to->arg, table, node_key(node), node_rest(node));
  const uint64_t first = page_load_u64(node_rest(node).data);
  const uint64_t count = node_value_page_count(node, page_bytes);
  uint8_t *bytes = calloc(count, page_bytes);
  bool whole = true;
  if (!bytes) return -ENOMEM;
  for (uint64_t i = 0; i < count; i++) {
    if (tree_is_self_checking(r->pages, table))
      bytes_read(r, first + i, bytes + i * page_bytes);
    else
      whole = whole && page_read(r, first + i, bytes + i * page_bytes);
  }
  const struct slice value = slice_of(bytes + sizeof(struct page), node->child_or_value_len);
  const int err = whole ? to->take(to->arg, table, node_key(node), value) : 0;
  free(bytes);
  return err;
}

static int leaf_take(const struct reader *r, uint64_t number, unsigned table) {
  const struct page *leaf = (const void *)r->page;
  int err = 0;
  if (!page_read(r, number, r->page)) return 0;
  for (unsigned i = 0; err == 0 && i < page_node_count(leaf); i++)
    err = node_take(r, table, page_node(leaf, i));
  return err;
}

static void branch_tell(const struct reader *r, uint64_t number, unsigned table) {
  const struct page *branch = (const void *)r->page;
  const unsigned count = page_read(r, number, r->page) ? page_node_count(branch) : 0;
  for (unsigned i = 0; i < count; i++) {
    const uint64_t child = node_child(page_node(branch, i));
    if (page_read(r, child, r->other) || sums_get(&r->pages->sums, child).kind != PAGE_LEAF)
      continue;
    r->remains->miss(r->remains->arg, table, i ? node_key(page_node(branch, i)) : (struct slice){},
                     i + 1 < count ? node_key(page_node(branch, i + 1)) : (struct slice){});
  }
}

/* Returns how many transactions ago an intact leaf of that table was replaced, or UINT32_MAX. */
static uint32_t fallback_age(const struct reader *r, uint64_t number) {
  const struct page_sum sum = sums_get(&r->pages->sums, number);
  const bool fits = !sum.live && sum.kind == PAGE_LEAF && sum.table == r->remains->fallback_table;
  if (!fits || !r->remains->lost_counts[sum.table] || !page_read(r, number, r->page))
    return UINT32_MAX;
  return (uint32_t)(r->pages->sums.file->head.txn - sum.txn) & SUM_TXN_MASK;
}

static int entries_take(const struct reader *r) {
  const struct sums *sums = &r->pages->sums;
  const struct remains *to = r->remains;
  uint32_t age = UINT32_MAX - 1;
  int err = 0;
  for (uint64_t number = 0; number < sums->count; number++) age = MIN(age, fallback_age(r, number));
  for (uint64_t number = 0; err == 0 && number < sums->count; number++)
    if (fallback_age(r, number) == age) err = leaf_take(r, number, to->fallback_table);
  for (uint64_t number = 0; err == 0 && number < sums->count; number++) {
    const struct page_sum sum = sums_get(sums, number);
    if (!sum.live || sum.table >= r->pages->table_count) continue;
    if (sum.kind == PAGE_LEAF) err = leaf_take(r, number, sum.table);
    if (sum.kind == PAGE_BRANCH && to->lost_counts[sum.table] && to->miss)
      branch_tell(r, number, sum.table);
  }
  return err;
}

static int losses_count(const struct reader *r) {
  struct sums *sums = &r->pages->sums;
  const struct sums_head *head = &sums->file->head;
  uint64_t page_count = 0, lost_count = 0;
  if (sums->total != head->total && !sums_undo(sums, head->txn + 1, head->total) &&
      !sums_undo(sums, head->txn, head->total_before))
    return ERR_CORRUPT;
  for (uint64_t number = 0; number < sums->count; number++) {
    const struct page_sum sum = sums_get(sums, number);
    r->remains->unsure |= head->flawed || (sum.live && sum.table == PAGES_UNKNOWN_TABLE);
    if (!sum.live || sum.kind == PAGE_BRANCH || sum.table >= r->pages->table_count) continue;
    page_count++;
    r->remains->page_counts[sum.table]++;
    if (page_read(r, number, r->page)) continue;
    lost_count++;
    r->remains->lost_counts[sum.table]++;
  }
  return 2 * lost_count < page_count ? 0 : ERR_CORRUPT;
}

int remains_read(const struct pages_options *options, struct remains *remains) {
  struct reader r = {remains, .fd = open(options->tree_file, O_RDONLY | O_CLOEXEC)};
  if (r.fd < 0) return errno == ENOENT ? ERR_CORRUPT : -errno;
  r.page = calloc(2, PAGE_BYTES_MAX);
  int err = r.page ? pages_load(options, &r.pages) : -ENOMEM;
  if (r.pages) {
    r.other = r.page + PAGE_BYTES_MAX;
    err = r.pages->page_bytes ? losses_count(&r) : ERR_CORRUPT;
    if (err == 0 && remains->take) err = entries_take(&r);
  }
  pages_close(r.pages);
  free(r.page);
  close(r.fd);
  return err;
}
