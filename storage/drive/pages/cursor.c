/* cursor.c: reads the trees of a snapshot, and checks each page on the way (see pages.h). */
#include <stdatomic.h>
#include <unistd.h>

#include "storage/drive/pages/state.h"

constexpr unsigned SECOND_SHIFT = 36;           /* above the number of any page */
constexpr size_t FREE_LIST_BYTES_MAX = 8 << 20; /* No transaction takes a million pages. */
constexpr unsigned CACHE_LINE_BYTES = 64;

bool page_is_intact(const struct pages_snapshot *s, uint64_t number) {
  struct pages *p = s->pages;
  _Atomic uint64_t *slot = &p->checked[number % CHECKED_SLOTS];
  const uint64_t tag = s->second << SECOND_SHIFT | number;
  if (atomic_load_explicit(slot, memory_order_relaxed) == tag) return true;
  if (!page_matches(p, page_at(p, number), sums_get(&p->sums, number))) return false;
  atomic_store_explicit(slot, tag, memory_order_relaxed);
  return true;
}

/* Returns NULL if the page is damaged beyond correction. */
static const struct page *page_checked(const struct pages_snapshot *s, uint64_t number) {
  if (number < PAGE_FIRST || number >= s->page_count) return nullptr;
  const struct page *page = page_at(s->pages, number);
  if (page_is_intact(s, number)) return page;
  return page_rewrite(s->pages, number, page) && page_is_intact(s, number) ? page : nullptr;
}

static const struct page *cursor_leaf(const struct pages_cursor *c) {
  return c->path[c->depth - 1];
}

static const struct page_node *cursor_node(const struct pages_cursor *c) {
  return page_node(cursor_leaf(c), c->at[c->depth - 1]);
}

static bool cursor_is_at_node(const struct pages_cursor *c) {
  return c->at[c->depth - 1] < page_node_count(cursor_leaf(c));
}

/* Returns the first node of a leaf that is not below the key, or the last of a branch that is not
 * above it. */
static uint16_t page_search(const struct page *page, struct slice key) {
  const unsigned branch = page->kind == PAGE_BRANCH;
  unsigned low = branch, high = page_node_count(page);
  while (low < high) {
    const unsigned middle = (low + high) / 2;
    const int order = slice_cmp(node_key(page_node(page, middle)), key);
    if (order == 0) return (uint16_t)middle;
    if (order < 0)
      low = middle + 1;
    else
      high = middle;
  }
  return (uint16_t)(low - branch);
}

/* Goes down from the page `number` to the key's place in its leaf. */
static int cursor_descend(struct pages_cursor *c, uint64_t number, struct slice key) {
  while (c->depth < PAGE_DEPTH_MAX) {
    const struct page *page = page_checked(c->snapshot, number);
    if (!page || !page_has_nodes(page, c->snapshot->pages->page_bytes)) break;
    const uint16_t at = key.len ? page_search(page, key) : 0;
    c->path[c->depth] = page;
    c->at[c->depth++] = at;
    if (page->kind == PAGE_LEAF) return 0;
    number = node_child(page_node(page, at));
  }
  c->depth = 0;
  return ERR_CORRUPT;
}

/* A request comes back to the same leaf many times, so the cursor tries its own first. */
static int cursor_place(struct pages_cursor *c, struct slice key) {
  const uint64_t root = c->snapshot->trees[c->tree].root;
  const struct page *leaf = c->depth ? cursor_leaf(c) : nullptr;
  if (leaf && slice_cmp(node_key(page_node(leaf, 0)), key) <= 0 &&
      slice_cmp(key, node_key(page_node(leaf, page_node_count(leaf) - 1))) <= 0) {
    c->at[c->depth - 1] = page_search(leaf, key);
    return 0;
  }
  c->depth = 0;
  return root == PAGE_NONE ? ERR_NOT_FOUND : cursor_descend(c, root, key);
}

/* Goes to the page on the right or left of the one at this level, and to its nearest node. */
static int cursor_step(struct pages_cursor *c, unsigned level, bool right) {
  unsigned depth = level;
  while (depth > 0 && c->at[depth - 1] == (right ? page_node_count(c->path[depth - 1]) - 1 : 0))
    depth--;
  if (depth == 0) return ERR_NOT_FOUND;
  c->at[depth - 1] += right ? 1 : -1;
  for (c->depth = 0; depth <= level; depth++) {
    const struct page *page =
        page_checked(c->snapshot, node_child(page_node(c->path[depth - 1], c->at[depth - 1])));
    if (!page || page->kind != c->path[depth]->kind) return ERR_CORRUPT;
    c->path[depth] = page;
    c->at[depth] = right ? 0 : (uint16_t)(page_node_count(page) - 1);
  }
  c->depth = depth;
  return 0;
}

/* Moves a cursor that is behind the last node of its leaf to the next leaf. */
static int cursor_settle(struct pages_cursor *c) {
  if (cursor_is_at_node(c)) return 0;
  const int err = cursor_step(c, c->depth - 1, true);
  /* The nodes of a page lie in no order, so the processor cannot foresee a scan's next one. */
  for (unsigned at = 0; err == 0 && at < PAGE_BYTES_MIN; at += CACHE_LINE_BYTES)
    __builtin_prefetch((const uint8_t *)cursor_leaf(c) + at);
  return err;
}

static int cursor_read(const struct pages_cursor *c, struct slice *ret_key,
                       struct slice *ret_value) {
  const struct pages_snapshot *s = c->snapshot;
  const struct pages *p = s->pages;
  const struct page_node *node = cursor_node(c);
  if (!page_holds(cursor_leaf(c), p->page_bytes, node)) return ERR_CORRUPT;
  struct slice value = node_rest(node);
  if (node->flags & NODE_OVERFLOWS) {
    const uint64_t first = page_load_u64(value.data);
    const uint64_t count = node_value_page_count(node, p->page_bytes);
    if (first >= s->page_count || count > s->page_count - first) return ERR_CORRUPT;
    for (uint64_t i = 0; i < count && !tree_is_self_checking(p, c->tree); i++)
      if (!page_checked(s, first + i)) return ERR_CORRUPT;
    value = slice_of(page_at(p, first) + 1, node->child_or_value_len);
  }
  *ret_key = node_key(node);
  *ret_value = value;
  return 0;
}

int pages_get(struct pages_cursor *c, struct slice key, struct slice *ret_value) {
  const int err = cursor_place(c, key);
  if (err < 0) return err;
  if (!cursor_is_at_node(c) || !slice_eq(node_key(cursor_node(c)), key)) return ERR_NOT_FOUND;
  return cursor_read(c, &key, ret_value);
}

int pages_seek(struct pages_cursor *c, struct slice key, struct slice *ret_key,
               struct slice *ret_value) {
  int err = cursor_place(c, key);
  if (err == 0) err = cursor_settle(c);
  return err < 0 ? err : cursor_read(c, ret_key, ret_value);
}

int pages_next(struct pages_cursor *c, struct slice *ret_key, struct slice *ret_value) {
  if (c->depth == 0) return pages_seek(c, (struct slice){}, ret_key, ret_value);
  if (cursor_is_at_node(c)) c->at[c->depth - 1]++;
  const int err = cursor_settle(c);
  return err < 0 ? err : cursor_read(c, ret_key, ret_value);
}

/* The keys of the free list are little-endian numbers, which only the two ends can be sought in. */
int free_list_last(const struct pages_snapshot *s, struct slice *ret_key, struct slice *ret_value) {
  struct pages_cursor c = {s, PAGES_FREE_LIST};
  const int err = cursor_place(&c, slice_of(&(uint64_t){UINT64_MAX}, sizeof(uint64_t)));
  if (err < 0) return err;
  c.at[c.depth - 1]--;
  return cursor_read(&c, ret_key, ret_value);
}

/* ---- before LMDB writes ---- */

/* LMDB frees as many pages as the head of a long value says. The head of a self-checking value has
 * no sum, but follows from the node, so it is restored here. */
static int value_head_restore(const struct pages_cursor *c) {
  const struct pages *p = c->snapshot->pages;
  const struct page_node *node = cursor_node(c);
  if (!(node->flags & NODE_OVERFLOWS) || !tree_is_self_checking(p, c->tree)) return 0;
  const uint64_t number = page_load_u64(node_rest(node).data);
  const struct page *found = page_at(p, number);
  struct page head = {.number = number, .unused = found->unused, .kind = PAGE_VALUE};
  head.value_page_count = (uint32_t)node_value_page_count(node, p->page_bytes);
  if (memcmp(found, &head, sizeof head) == 0) return 0;
  const ssize_t n = pwrite(p->fd, &head, sizeof head, (off_t)(number * p->page_bytes));
  return n == sizeof head ? 0 : ERR_CORRUPT;
}

static int first_leaf_check(const struct pages_cursor *c, unsigned level) {
  struct pages_cursor below = {c->snapshot};
  return cursor_descend(&below, c->path[level]->number, (struct slice){});
}

/* Deletions may refill each page of the path from its neighbours, until it is a quarter full. A
 * branch then takes its new key from a first leaf. */
static int neighbours_check(const struct pages_cursor *c) {
  const uint32_t page_bytes = c->snapshot->pages->page_bytes;
  for (unsigned i = 2; i < 2 * c->depth; i++) {
    const unsigned level = i / 2;
    struct pages_cursor side = *c;
    int err = first_leaf_check(c, level);
    for (uint32_t bytes = 0; err == 0 && bytes < page_bytes / 2;) {
      err = cursor_step(&side, level, i % 2);
      if (err == 0) err = first_leaf_check(&side, level);
      bytes += page_bytes - side.path[level]->nodes_begin;
    }
    if (err == ERR_CORRUPT) return err;
  }
  return 0;
}

int pages_prepare(struct pages_cursor *c, struct slice key, enum pages_use use) {
  struct slice value;
  int err = pages_get(c, key, &value);
  const bool found = err == 0;
  if (found && (use == PAGES_PUT || use == PAGES_DELETE)) err = value_head_restore(c);
  if (err == ERR_CORRUPT || c->depth == 0 || use < PAGES_STEP) return err == ERR_CORRUPT ? err : 0;
  if (use == PAGES_DELETE) {
    if (c->deleted_in != cursor_leaf(c) && neighbours_check(c) < 0) return ERR_CORRUPT;
    c->deleted_in = cursor_leaf(c);
    return 0;
  }
  struct pages_cursor next = *c;
  next.at[next.depth - 1] += found;
  return cursor_settle(&next) == ERR_CORRUPT ? ERR_CORRUPT : 0;
}

static int tree_prepare(const struct pages_snapshot *s, unsigned tree, size_t bytes_max) {
  struct pages_cursor c = {s, tree};
  struct slice key, value = {};
  int err = 0;
  for (size_t bytes = 0; err == 0 && bytes < bytes_max; bytes += value.len)
    if ((err = pages_next(&c, &key, &value)) == 0) err = value_head_restore(&c);
  return err == ERR_NOT_FOUND ? 0 : err;
}

int pages_prepare_tree(const struct pages_snapshot *s, unsigned tree) {
  return tree_prepare(s, tree, SIZE_MAX);
}

/* LMDB takes pages from the front of the free list, and adds its entry at the end. */
int pages_prepare_txn(const struct pages_snapshot *s) {
  const struct pages *p = s->pages;
  struct slice key, value;
  if (meta_crc(page_at(p, s->txn % 2)) != p->sums.file->head.meta_crcs[s->txn % 2] ||
      free_list_last(s, &key, &value) == ERR_CORRUPT)
    return ERR_CORRUPT;
  const int err = pages_prepare_tree(s, PAGES_MAIN_TREE);
  return err < 0 ? err : tree_prepare(s, PAGES_FREE_LIST, FREE_LIST_BYTES_MAX);
}
