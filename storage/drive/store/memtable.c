/* memtable.c: see memtable.h. The writer fills a node or a version before it links it, and links a
 * node from the bottom up, so a reader never follows a pointer to something unfinished. */
#include "storage/drive/store/memtable.h"

#include <stdalign.h>
#include <sys/mman.h>

#include "config/base/bytes.h"

#define CHUNK_BYTES (256u << 10)
#define DELETED UINT32_MAX

struct memtable_version {
  const struct memtable_version *older;
  const struct memtable_record *record;
  uint32_t at, len; /* of the value in the record's body; len may be DELETED */
};

typedef _Atomic(struct memtable_node *) memtable_link;

struct memtable_node {
  _Atomic(const struct memtable_version *) newest;
  uint16_t key_len, height;
  memtable_link next[]; /* The key follows. */
};

/* The memory is mapped, because malloc would keep what an idle drive frees. */
static void *memtable_alloc(struct memtable *m, size_t bytes) {
  bytes = DIV_UP(bytes, alignof(uint64_t)) * alignof(uint64_t);
  if (!m->chunk || m->chunk_used + bytes > CHUNK_BYTES) {
    void *chunk =
        mmap(NULL, CHUNK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (chunk == MAP_FAILED) return NULL;
    *(uint8_t **)chunk = m->chunk;
    m->chunk = chunk;
    m->chunk_used = sizeof(uint64_t);
  }
  m->bytes += bytes;
  m->chunk_used += bytes;
  return m->chunk + m->chunk_used - bytes;
}

void memtable_free(struct memtable *m) {
  for (void *chunk; (chunk = m->chunk);) {
    m->chunk = *(uint8_t **)chunk;
    munmap(chunk, CHUNK_BYTES);
  }
}

struct slice memtable_key(const struct memtable_node *node) {
  return slice_of((const void *)(node->next + node->height), node->key_len);
}

/* Returns the first node at or after `key`, and for each level the link that leads past the lower
 * keys. */
static struct memtable_node *node_find(const struct memtable *m, enum store_table table,
                                       struct slice key, memtable_link **ret_links) {
  memtable_link *links = (memtable_link *)(uintptr_t)m->heads[table];
  struct memtable_node *next = NULL, *not_lower = NULL;
  for (unsigned level = MEMTABLE_HEIGHT_MAX; level-- > 0;) {
    while ((next = atomic_load_explicit(&links[level], memory_order_acquire)) &&
           next != not_lower && slice_cmp(memtable_key(next), key) < 0)
      links = next->next;
    not_lower = next;
    if (ret_links) ret_links[level] = &links[level];
  }
  return next;
}

/* Each level has a quarter of the nodes of the one below. */
static uint16_t height_draw(struct memtable *m) {
  uint16_t height = 1;
  m->random = m->random * 6364136223846793005ull + 1442695040888963407ull;
  for (uint64_t bits = m->random; height < MEMTABLE_HEIGHT_MAX && bits >> 62 == 3; bits <<= 2)
    height++;
  return height;
}

struct memtable_record *memtable_record(struct memtable *m, uint64_t number, const uint8_t *body) {
  struct memtable_record *record = memtable_alloc(m, sizeof *record);
  if (!record) return NULL;
  atomic_init(&record->number, number);
  record->body = body;
  return record;
}

int memtable_add(struct memtable *m, const struct memtable_record *record,
                 const struct wal_entry *entry) {
  memtable_link *links[MEMTABLE_HEIGHT_MAX];
  struct memtable_node *node = node_find(m, entry->table, entry->key, links);
  struct memtable_version *version = memtable_alloc(m, sizeof *version);
  if (!version) return -ENOMEM;
  *version = (struct memtable_version){.record = record, .len = DELETED};
  if (entry->kind == WAL_PUT) {
    version->at = (uint32_t)(entry->value.data - record->body);
    version->len = (uint32_t)entry->value.len;
  }
  if (node && slice_eq(memtable_key(node), entry->key)) {
    version->older = atomic_load_explicit(&node->newest, memory_order_relaxed);
    atomic_store_explicit(&node->newest, version, memory_order_release);
    return 0;
  }
  const uint16_t height = height_draw(m);
  node = memtable_alloc(m, sizeof *node + height * sizeof node->next[0] + entry->key.len);
  if (!node) return -ENOMEM;
  atomic_init(&node->newest, version);
  node->key_len = (uint16_t)entry->key.len;
  node->height = height;
  memcpy((void *)(node->next + height), entry->key.data, entry->key.len);
  for (unsigned level = 0; level < height; level++) {
    atomic_init(&node->next[level], atomic_load_explicit(links[level], memory_order_relaxed));
    atomic_store_explicit(links[level], node, memory_order_release);
  }
  m->node_count++;
  return 0;
}

int memtable_replay(struct memtable *m, uint64_t number, struct slice body,
                    uint64_t counts[STORE_TABLE_COUNT]) {
  const struct memtable_record *record = memtable_record(m, number, body.data);
  struct wal_entry entry;
  int err = record ? 0 : -ENOMEM;
  while (err == 0 && (err = wal_entry_next(&body, &entry)) == 0) {
    if (entry.kind == WAL_COUNT)
      counts[entry.table] = load_be64(entry.value.data);
    else
      err = memtable_add(m, record, &entry);
  }
  return err == ERR_NOT_FOUND ? 0 : err;
}

static const struct memtable_version *version_at(const struct memtable_node *node,
                                                 uint64_t number) {
  const struct memtable_version *v = atomic_load_explicit(&node->newest, memory_order_acquire);
  while (v && atomic_load_explicit(&v->record->number, memory_order_acquire) > number) v = v->older;
  return v;
}

static const struct memtable_node *node_seen(const struct memtable_node *node, uint64_t number) {
  while (node && !version_at(node, number))
    node = atomic_load_explicit(&node->next[0], memory_order_acquire);
  return node;
}

const struct memtable_node *memtable_seek(const struct memtable *m, enum store_table table,
                                          struct slice key, uint64_t number) {
  if (!atomic_load_explicit(&m->heads[table][0], memory_order_relaxed)) return NULL;
  return node_seen(node_find(m, table, key, NULL), number);
}

const struct memtable_node *memtable_next(const struct memtable_node *node, uint64_t number) {
  return node_seen(atomic_load_explicit(&node->next[0], memory_order_acquire), number);
}

bool memtable_value(const struct memtable_node *node, uint64_t number, struct slice *ret_value) {
  const struct memtable_version *v = version_at(node, number);
  if (!v || v->len == DELETED) return false;
  *ret_value = slice_of(v->record->body + v->at, v->len);
  return true;
}
