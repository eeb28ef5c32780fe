/* page.h: one page of an LMDB file, and its checksum.
 *
 * This is LMDB's data format 1 as 64-bit little-endian machines write it, for tables without
 * duplicate keys. Pages 0 and 1 describe the last two transactions. Each names two trees: the free
 * list, and the main tree, which maps the names of the tables to their records. */
#ifndef KOFN_STORAGE_DRIVE_PAGES_PAGE_H
#define KOFN_STORAGE_DRIVE_PAGES_PAGE_H

#include "config/base/base.h"

constexpr uint64_t PAGE_NONE = UINT64_MAX; /* the root of an empty tree */
constexpr uint64_t PAGE_FIRST = 2;
constexpr uint32_t PAGE_BYTES_MIN = 4096;
constexpr uint32_t PAGE_BYTES_MAX = 32768;
constexpr unsigned PAGE_DEPTH_MAX = 32;
constexpr uint64_t META_SIGNATURE = 0x1beefc0de; /* the magic number and the format */
enum : uint16_t { PAGE_BRANCH = 1, PAGE_LEAF = 2, PAGE_VALUE = 4 };
enum : uint16_t { NODE_OVERFLOWS = 1, NODE_TABLE = 2 };

#define _on_disk_ __attribute__((packed, may_alias))

/* A long value has pages of its own, and only the first of them has this head. */
struct _on_disk_ page {
  uint64_t number;
  uint16_t unused, kind;
  union _on_disk_ {
    struct _on_disk_ {
      uint16_t offsets_end, nodes_begin;
    };
    uint32_t value_page_count;
  };
};

/* In a leaf, the key is followed by the value or by the number of its first page. In a branch,
 * `flags` are the upper bits of the child's number, and the first key does not count. */
struct _on_disk_ page_node {
  uint32_t child_or_value_len;
  uint16_t flags, key_len;
  uint8_t key[];
};

struct _on_disk_ page_tree {
  uint32_t page_bytes; /* only in the record of the free list */
  uint16_t flags, depth;
  uint64_t branch_count, leaf_count, value_page_count, entry_count, root;
};

struct _on_disk_ page_meta {
  struct page head;
  uint64_t signature, map_address, map_bytes;
  struct page_tree free, main;
  uint64_t last_page, txn;
};

static inline uint64_t page_load_u64(const void *at) {
  uint64_t number;
  memcpy(&number, at, sizeof number);
  return number;
}

static inline unsigned page_node_count(const struct page *page) {
  return (page->offsets_end - (unsigned)sizeof *page) / 2;
}

static inline const struct page_node *page_node(const struct page *page, unsigned index) {
  uint16_t offset;
  memcpy(&offset, (const uint8_t *)(page + 1) + 2 * (size_t)index, sizeof offset);
  return (const void *)((const uint8_t *)page + offset);
}

static inline struct slice node_key(const struct page_node *node) {
  return slice_of(node->key, node->key_len);
}

static inline uint64_t node_child(const struct page_node *node) {
  return (uint64_t)node->flags << 32 | node->child_or_value_len;
}

/* Returns what follows the key in a leaf. */
static inline struct slice node_rest(const struct page_node *node) {
  return slice_of(node->key + node->key_len,
                  node->flags & NODE_OVERFLOWS ? sizeof(uint64_t) : node->child_or_value_len);
}

static inline uint64_t node_value_page_count(const struct page_node *node, uint32_t page_bytes) {
  return DIV_UP(sizeof(struct page) + node->child_or_value_len, page_bytes);
}

/* These check that the page is a branch or a leaf with room for its offsets, and that a node lies
 * within such a page. */
bool page_has_nodes(const struct page *page, uint32_t page_bytes);
bool page_holds(const struct page *page, uint32_t page_bytes, const struct page_node *node);

/* Computes the CRC of the used bytes of a branch or leaf. Returns false if it is malformed. */
bool page_crc(const struct page *page, uint32_t page_bytes, bool with_values, uint32_t *ret_crc);

#endif
