/* page.c: see page.h. */
#include "storage/drive/pages/page.h"

#include "codec/sum/crc32c.h"

bool page_has_nodes(const struct page *page, uint32_t page_bytes) {
  return (page->kind == PAGE_BRANCH || page->kind == PAGE_LEAF) &&
         page->offsets_end >= sizeof *page + 2 && page->offsets_end <= page->nodes_begin &&
         page->nodes_begin <= page_bytes;
}

bool page_holds(const struct page *page, uint32_t page_bytes, const struct page_node *node) {
  const size_t offset = (size_t)((const uint8_t *)node - (const uint8_t *)page);
  if (offset < page->nodes_begin || offset + sizeof *node > page_bytes) return false;
  const size_t rest_len = page->kind == PAGE_LEAF ? node_rest(node).len : 0;
  return offset + sizeof *node + node->key_len + rest_len <= page_bytes;
}

bool page_crc(const struct page *page, uint32_t page_bytes, bool with_values, uint32_t *ret_crc) {
  if (!page_has_nodes(page, page_bytes)) return false;
  uint32_t crc = crc32c(0, page, page->offsets_end);
  if (page->kind == PAGE_BRANCH || with_values) {
    const uint8_t *nodes = (const uint8_t *)page + page->nodes_begin;
    *ret_crc = crc32c(crc, nodes, page_bytes - page->nodes_begin);
    return true;
  }
  for (unsigned i = 0; i < page_node_count(page); i++) {
    const struct page_node *node = page_node(page, i);
    if (!page_holds(page, page_bytes, node)) return false;
    const size_t rest_len = node->flags & NODE_OVERFLOWS ? node_rest(node).len : 0;
    crc = crc32c(crc, node, sizeof *node + node->key_len + rest_len);
  }
  *ret_crc = crc;
  return true;
}
