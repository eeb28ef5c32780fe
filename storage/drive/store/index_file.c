/* index_file.c: walks the B+trees of an LMDB file (see index_file.h and page.h). */
#include "storage/drive/store/index_file.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/err.h"
#include "storage/drive/store/tree.h"

#define ALL_RECORDS MEMTABLE_OPEN
constexpr size_t IDENTITY_BYTES_MAX = 8192;

/* A rescue can do without all but the first ones. */
constexpr unsigned NEEDED_TABLE_COUNT = 3;
static const enum store_table read_tables[] = {STORE_CTX,   STORE_ROWS,      STORE_INLINE,
                                               STORE_PURGE, STORE_UNDECIDED, STORE_EXTENT,
                                               STORE_SYS,   STORE_PIECE};

struct meta {
  uint32_t page_bytes;
  uint64_t root, txn;
};

bool file_read_exact(int fd, void *out, size_t len, uint64_t offset) {
  for (size_t done = 0; done < len;) {
    ssize_t n = pread(fd, (uint8_t *)out + done, len - done, (off_t)(offset + done));
    if (n <= 0) return false;
    done += (size_t)n;
  }
  return true;
}

/* Returns the i-th node of a page and its key, or NULL if the node cannot be one. */
static const struct page_node *node_at(const struct index_file *f, const struct index_level *l,
                                       unsigned i, struct slice *ret_key) {
  const struct page_node *node = page_node((const void *)l->page, i);
  const size_t at = (size_t)((const uint8_t *)node - l->page);
  if (at < sizeof(struct page) || at + sizeof *node > f->page_bytes) return nullptr;
  bool keyless = !l->leaf && i == 0; /* a branch's first child takes all lower keys */
  if (at + sizeof *node + node->key_len > f->page_bytes || (!node->key_len && !keyless))
    return nullptr;
  *ret_key = slice_of(node->key, keyless ? 0 : node->key_len);
  return node;
}

/* Loads a page. One with bad or unordered nodes is still used, for the sake of the others. */
static bool level_load(struct index_file *f, struct index_level *l, uint64_t number) {
  if (number < 2 || number >= f->page_count) return false;
  if (l->number == number) return true;
  l->number = 0;
  if (!l->page) l->page = calloc(1, f->page_bytes);
  if (!l->page || !file_read_exact(f->fd, l->page, f->page_bytes, number * f->page_bytes))
    return false;
  const struct page *page = (const void *)l->page;
  const unsigned kind = page->kind & (PAGE_BRANCH | PAGE_LEAF);
  if (page->number != number || (kind != PAGE_BRANCH && kind != PAGE_LEAF)) return false;
  if (page->offsets_end < sizeof *page + 2 || page->offsets_end > f->page_bytes) return false;
  l->number = number;
  l->leaf = kind == PAGE_LEAF;
  l->count = page_node_count(page);
  struct slice before = {0}, key = {0};
  for (unsigned i = 0; i < l->count; i++, before = key)
    if (!node_at(f, l, i, &key) || (i > 0 && slice_cmp(before, key) >= 0)) f->damaged = true;
  return true;
}

static bool cursor_descend(struct index_cursor *c, uint64_t number) {
  if (c->depth == INDEX_DEPTH_MAX || ++c->visits > c->file->page_count ||
      !level_load(c->file, &c->levels[c->depth], number)) {
    c->file->damaged = true;
    return false;
  }
  c->levels[c->depth++].next = 0;
  return true;
}

/* Each page is searched from the left, because a damaged node would mislead a bisection. */
static void cursor_seek(struct index_cursor *c, uint64_t page, struct slice key) {
  c->depth = 0;
  c->visits = 0;
  while (page != PAGE_NONE && cursor_descend(c, page)) {
    struct index_level *l = &c->levels[c->depth - 1];
    for (page = PAGE_NONE; l->next < l->count; l->next++) {
      struct slice at;
      const struct page_node *node = node_at(c->file, l, l->next, &at);
      if (!node) continue;
      int order = slice_cmp(at, key);
      if (order > 0 || (order == 0 && l->leaf)) break;
      if (!l->leaf) page = node_child(node);
    }
  }
}

void index_seek(struct index_cursor *c, struct index_file *f, enum store_table table,
                struct slice key) {
  c->file = f;
  c->holds = false;
  c->node = f->logged ? memtable_seek(f->logged, table, key, ALL_RECORDS) : nullptr;
  cursor_seek(c, f->page_bytes ? f->roots[table] : PAGE_NONE, key);
}

static bool tree_next(struct index_cursor *c, struct index_entry *ret_entry) {
  while (c->depth > 0) {
    struct index_level *l = &c->levels[c->depth - 1];
    struct slice key;
    if (l->next == l->count) {
      c->depth--;
      continue;
    }
    const struct page_node *node = node_at(c->file, l, l->next++, &key);
    if (!node) continue;
    if (!l->leaf) {
      (void)cursor_descend(c, node_child(node));
      continue;
    }
    const uint8_t *rest = key.data + key.len;
    *ret_entry =
        (struct index_entry){.key = key,
                             .rest = {rest, (size_t)(l->page + c->file->page_bytes - rest)},
                             .value_len = node->child_or_value_len,
                             .overflows = node->flags & NODE_OVERFLOWS};
    return true;
  }
  return false;
}

bool index_next(struct index_cursor *c, struct index_entry *ret_entry) {
  for (;;) {
    if (!c->holds) c->holds = tree_next(c, &c->held);
    const struct memtable_node *node = c->node;
    if (!node && !c->holds) return false;
    const int order = !node ? 1 : !c->holds ? -1 : slice_cmp(memtable_key(node), c->held.key);
    if (order >= 0) c->holds = false;
    if (order > 0) {
      *ret_entry = c->held;
      return true;
    }
    struct slice value;
    c->node = memtable_next(node, ALL_RECORDS);
    if (!memtable_value(node, ALL_RECORDS, &value)) continue;
    *ret_entry = (struct index_entry){memtable_key(node), value, (uint32_t)value.len, false};
    return true;
  }
}

bool index_value(struct index_file *f, const struct index_entry *e, void *out, size_t cap) {
  bool ok = e->value_len <= cap && e->rest.len >= (e->overflows ? 8 : e->value_len);
  if (ok && e->overflows) {
    uint64_t page = page_load_u64(e->rest.data);
    ok = page < f->page_count &&
         file_read_exact(f->fd, out, e->value_len, page * f->page_bytes + sizeof(struct page));
  } else if (ok) {
    memcpy(out, e->rest.data, e->value_len);
  }
  if (!ok) f->damaged = true;
  return ok;
}

void index_cursor_close(struct index_cursor *c) {
  for (unsigned i = 0; i < INDEX_DEPTH_MAX; i++) free(c->levels[i].page);
  *c = (struct index_cursor){0};
}

/* Tries each page size, because the page that tells it may be the damaged one. */
static struct meta meta_read(int fd, uint64_t number) {
  struct page_meta m;
  for (uint32_t size = PAGE_BYTES_MIN; size <= PAGE_BYTES_MAX; size *= 2)
    if (file_read_exact(fd, &m, sizeof m, number * size) && m.signature == META_SIGNATURE &&
        m.free.page_bytes == size)
      return (struct meta){size, m.main.root, m.txn};
  return (struct meta){0};
}

static bool tables_find(struct index_file *f, const struct meta *meta, uint64_t file_bytes) {
  _cleanup_(index_cursor_close) struct index_cursor c = {.file = f};
  if (!meta->page_bytes) return false;
  f->page_bytes = meta->page_bytes;
  f->page_count = file_bytes / meta->page_bytes;
  for (unsigned i = 0; i < ARRAY_LEN(read_tables); i++) {
    struct slice name = slice_str(tree_tables[read_tables[i]].name);
    struct index_entry e;
    struct page_tree record = {};
    cursor_seek(&c, meta->root, name);
    bool found =
        index_next(&c, &e) && slice_eq(e.key, name) && index_value(f, &e, &record, sizeof record);
    if (!found && i < NEEDED_TABLE_COUNT) return false;
    f->roots[read_tables[i]] = found ? record.root : PAGE_NONE;
  }
  return true;
}

int index_file_open(struct index_file *f, int fd) {
  struct stat st;
  struct meta metas[2] = {meta_read(fd, 0), meta_read(fd, 1)};
  uint64_t size = fstat(fd, &st) == 0 ? (uint64_t)st.st_size : 0;
  unsigned newer = metas[1].txn > metas[0].txn;
  *f = (struct index_file){.fd = fd, .damaged = !metas[0].page_bytes || !metas[1].page_bytes};
  if (tables_find(f, &metas[newer], size)) return 0;
  f->damaged = true;
  if (tables_find(f, &metas[1 - newer], size)) return 0;
  f->page_bytes = 0;
  return ERR_CORRUPT;
}

unsigned index_file_format(struct index_file *f) {
  _cleanup_(index_cursor_close) struct index_cursor c = {};
  uint8_t identity[IDENTITY_BYTES_MAX];
  struct index_entry e;
  index_seek(&c, f, STORE_SYS, SLICE_LIT(SYS_IDENTITY));
  if (!index_next(&c, &e) || !slice_eq(e.key, SLICE_LIT(SYS_IDENTITY))) return 0;
  return e.value_len && index_value(f, &e, identity, sizeof identity) ? identity[0] : 0;
}

/* ---- the log ---- */

static bool mark_find(struct index_file *f, struct wal_mark *ret_mark) {
  _cleanup_(index_cursor_close) struct index_cursor c = {0};
  uint8_t value[WAL_MARK_BYTES];
  struct index_entry e;
  index_seek(&c, f, STORE_SYS, SLICE_LIT(WAL_MARK_KEY));
  if (!index_next(&c, &e) || !slice_eq(e.key, SLICE_LIT(WAL_MARK_KEY))) return false;
  if (index_value(f, &e, value, sizeof value) &&
      wal_mark_decode(slice_of(value, e.value_len), ret_mark) == 0)
    return true;
  f->damaged = true;
  return false;
}

/* A block that cannot be read stays zero. */
static int log_load(struct index_file *f, int fd, struct slice *ret_log) {
  struct stat st;
  const size_t len = fstat(fd, &st) == 0 ? MIN((uint64_t)st.st_size, WAL_BYTES_MAX) : 0;
  f->log = calloc(1, len + 1);
  f->logged = calloc(1, sizeof *f->logged);
  if (!f->log || !f->logged) return -ENOMEM;
  for (size_t at = 0; at + WAL_BLOCK_BYTES <= len; at += WAL_BLOCK_BYTES)
    if (!file_read_exact(fd, f->log + at, WAL_BLOCK_BYTES, at)) f->damaged = true;
  *ret_log = slice_of(f->log, len);
  return 0;
}

int index_file_add_log(struct index_file *f, int dir_fd) {
  uint64_t counts[STORE_TABLE_COUNT];
  struct slice log = {0}, body;
  struct wal_mark mark;
  if (!mark_find(f, &mark)) return 0;
  int fd = openat(dir_fd, "index/" WAL_NAME, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (fd < 0) {
    if (errno == EACCES || errno == EMFILE) return -errno;
    f->damaged = true;
    return 0;
  }
  int err = log_load(f, fd, &log);
  close(fd);
  while (err != -ENOMEM) {
    const bool sound = wal_read(log, &mark, &body);
    if (!sound && !wal_skip(log, &mark)) return 0;
    err = sound ? memtable_replay(f->logged, mark.number - 1, body, counts) : ERR_CORRUPT;
    if (err < 0) f->damaged = true;
  }
  return err;
}

void index_file_free(struct index_file *f) {
  if (f->logged) memtable_free(f->logged);
  free(TAKE(f->logged));
  free(TAKE(f->log));
}
