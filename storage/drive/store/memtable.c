/* memtable.c: see memtable.h. The writer fills a node or a version before it links it, and links a
 * node from the bottom up, so a reader never follows a pointer to something unfinished. A pruned
 * node keeps its own links, which lead a reader that stands on it to every key that it may see. */
#include "storage/drive/store/memtable.h"

#include <sys/mman.h>

#include "codec/sum/key_hash.h"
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
  memtable_link chained; /* the next in its bucket */
  uint16_t key_len;
  uint16_t hash; /* bits that the bucket does not tell */
  uint8_t table, height;
  bool is_new;          /* no lower layer has the key */
  memtable_link next[]; /* The key follows. */
};

struct memtable_gone {
  struct memtable_gone *next;
  struct memtable_node *node;
  const struct memtable_version *deletion;
};

/* The memory is mapped, because malloc would keep what an idle drive frees. */
static void *memtable_alloc(struct memtable *m, size_t bytes) {
  bytes = DIV_UP(bytes, alignof(uint64_t)) * alignof(uint64_t);
  if (!m->chunk || m->chunk_used + bytes > CHUNK_BYTES) {
    void *chunk =
        mmap(nullptr, CHUNK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (chunk == MAP_FAILED) return nullptr;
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
  struct memtable_node *next = nullptr, *not_lower = nullptr;
  for (unsigned level = MEMTABLE_HEIGHT_MAX; level-- > 0;) {
    while ((next = atomic_load_explicit(&links[level], memory_order_acquire)) &&
           next != not_lower && slice_cmp(memtable_key(next), key) < 0)
      links = next->next;
    not_lower = next;
    if (ret_links) ret_links[level] = &links[level];
  }
  return next;
}

/* Clients choose the keys, but do not know the address that seeds the hash. */
static memtable_link *bucket_of(const struct memtable *m, enum store_table table, struct slice key,
                                uint16_t *ret_hash) {
  const uint64_t hash = key_hash(key, (uintptr_t)m + table);
  *ret_hash = (uint16_t)(hash >> 48);
  return (memtable_link *)(uintptr_t)&m->buckets[hash % MEMTABLE_BUCKETS];
}

static uint64_t hashes_near(const struct memtable *m, uint16_t hash) {
  return atomic_load_explicit(&m->hashes[hash / 64], memory_order_relaxed);
}

static struct memtable_node *bucket_find(const struct memtable *m, memtable_link *link,
                                         enum store_table table, struct slice key, uint16_t hash) {
  struct memtable_node *node;
  if (!(hashes_near(m, hash) >> hash % 64 & 1)) return nullptr;
  while ((node = atomic_load_explicit(link, memory_order_acquire)) &&
         (node->hash != hash || node->table != table || !slice_eq(memtable_key(node), key)))
    link = &node->chained;
  return node;
}

/* Each level has a quarter of the nodes of the one below. */
static uint8_t height_draw(struct memtable *m) {
  uint8_t height = 1;
  m->random = m->random * 6364136223846793005ull + 1442695040888963407ull;
  for (uint64_t bits = m->random; height < MEMTABLE_HEIGHT_MAX && bits >> 62 == 3; bits <<= 2)
    height++;
  return height;
}

struct memtable_record *memtable_record(struct memtable *m, uint64_t number, const uint8_t *body) {
  struct memtable_record *record = memtable_alloc(m, sizeof *record);
  if (!record) return nullptr;
  atomic_init(&record->number, number);
  record->body = body;
  return record;
}

static int version_push(struct memtable *m, struct memtable_node *node,
                        struct memtable_version *version) {
  if (node->is_new && version->len == DELETED) {
    struct memtable_gone *gone = memtable_alloc(m, sizeof *gone);
    if (!gone) return -ENOMEM;
    *gone = (struct memtable_gone){.node = node, .deletion = version};
    *(m->gone_first ? &m->gone_last->next : &m->gone_first) = gone;
    m->gone_last = gone;
  }
  version->older = atomic_load_explicit(&node->newest, memory_order_relaxed);
  atomic_store_explicit(&node->newest, version, memory_order_release);
  return 0;
}

static void link_insert(memtable_link *link, struct memtable_node *node, memtable_link *own) {
  atomic_init(own, atomic_load_explicit(link, memory_order_relaxed));
  atomic_store_explicit(link, node, memory_order_release);
}

static void link_remove(memtable_link *link, memtable_link *own) {
  atomic_store_explicit(link, atomic_load_explicit(own, memory_order_relaxed),
                        memory_order_release);
}

int memtable_add(struct memtable *m, const struct memtable_record *record,
                 const struct wal_entry *entry, bool may_exist) {
  memtable_link *links[MEMTABLE_HEIGHT_MAX];
  uint16_t hash;
  memtable_link *bucket = bucket_of(m, entry->table, entry->key, &hash);
  struct memtable_node *node = bucket_find(m, bucket, entry->table, entry->key, hash);
  struct memtable_version *version = memtable_alloc(m, sizeof *version);
  if (!version) return -ENOMEM;
  *version = (struct memtable_version){.record = record, .len = DELETED};
  if (entry->kind == WAL_PUT) {
    version->at = (uint32_t)(entry->value.data - record->body);
    version->len = (uint32_t)entry->value.len;
  }
  if (node) return version_push(m, node, version);
  const uint8_t height = height_draw(m);
  node = memtable_alloc(m, sizeof *node + height * sizeof node->next[0] + entry->key.len);
  if (!node) return -ENOMEM;
  atomic_init(&node->newest, version);
  node->key_len = (uint16_t)entry->key.len;
  node->hash = hash;
  node->table = (uint8_t)entry->table;
  node->height = height;
  node->is_new = !may_exist;
  memcpy((void *)(node->next + height), entry->key.data, entry->key.len);
  (void)node_find(m, entry->table, entry->key, links);
  for (unsigned level = 0; level < height; level++)
    link_insert(links[level], node, &node->next[level]);
  atomic_store_explicit(&m->hashes[hash / 64], hashes_near(m, hash) | 1ull << hash % 64,
                        memory_order_relaxed);
  link_insert(bucket, node, &node->chained);
  m->node_count++;
  return 0;
}

static void node_remove(struct memtable *m, struct memtable_node *node) {
  memtable_link *links[MEMTABLE_HEIGHT_MAX];
  uint16_t hash;
  memtable_link *link = bucket_of(m, node->table, memtable_key(node), &hash);
  for (struct memtable_node *other; (other = *link) != node;) link = &other->chained;
  link_remove(link, &node->chained);
  (void)node_find(m, node->table, memtable_key(node), links);
  for (unsigned level = node->height; level-- > 0;) link_remove(links[level], &node->next[level]);
  m->node_count--;
}

void memtable_prune(struct memtable *m, uint64_t number) {
  for (const struct memtable_gone *gone; (gone = m->gone_first); m->gone_first = gone->next) {
    const uint64_t deleted_in = gone->deletion->record->number;
    if (deleted_in == MEMTABLE_ABORTED) continue;
    if (deleted_in > number) return;
    if (gone->node->newest == gone->deletion) node_remove(m, gone->node);
  }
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
      err = memtable_add(m, record, &entry, true);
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

const struct memtable_node *memtable_find(const struct memtable *m, enum store_table table,
                                          struct slice key, uint64_t number) {
  uint16_t hash;
  if (!atomic_load_explicit(&m->heads[table][0], memory_order_relaxed)) return nullptr;
  memtable_link *bucket = bucket_of(m, table, key, &hash);
  const struct memtable_node *node = bucket_find(m, bucket, table, key, hash);
  return node && version_at(node, number) ? node : nullptr;
}

const struct memtable_node *memtable_seek(const struct memtable *m, enum store_table table,
                                          struct slice key, uint64_t number) {
  if (!atomic_load_explicit(&m->heads[table][0], memory_order_relaxed)) return nullptr;
  return node_seen(node_find(m, table, key, nullptr), number);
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
