/* zip_list.c: see zip_list.h. */
#include "server/console/zip_list.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"

#define ITEM_OVERHEAD_BYTES 32 /* the allocator's, and the pointers of a table that doubles */

static struct slice path_of(const struct zip_item *item) {
  return slice_of(item->path, item->path_len);
}

int zip_list_charge(struct zip_list *list, size_t bytes) {
  if (bytes > ZIP_LIST_BYTES_MAX - *list->shared_bytes) return ERR_TOO_LARGE;
  *list->shared_bytes += bytes;
  list->own_bytes += bytes;
  return 0;
}

int zip_list_add(struct zip_list *list, struct slice path) {
  assert(path.len <= UINT16_MAX);
  int err = zip_list_charge(list, sizeof(struct zip_item) + path.len + ITEM_OVERHEAD_BYTES);
  if (err < 0) return err;
  if (list->count == list->cap) {
    const size_t cap = MAX(2 * list->cap, (size_t)64);
    struct zip_item **items = reallocarray(list->items, cap, sizeof(void *));
    if (!items) return -ENOMEM;
    list->items = items;
    list->cap = cap;
  }
  struct zip_item *item = calloc(1, sizeof *item + path.len);
  if (!item) return -ENOMEM;
  item->path_len = (uint16_t)path.len;
  if (path.len) memcpy(item->path, path.data, path.len);
  list->items[list->count++] = item;
  return 0;
}

/* A slash sorts before every other byte, so the contents of a folder directly follow a file of the
 * same name. */
static int item_compare(const void *left, const void *right) {
  const struct zip_item *a = *(struct zip_item *const *)left, *b = *(struct zip_item *const *)right;
  for (size_t i = 0; i < a->path_len && i < b->path_len; i++) {
    if (a->path[i] == b->path[i]) continue;
    return a->path[i] == '/' ? -1 : b->path[i] == '/' ? 1 : a->path[i] - b->path[i];
  }
  return a->path_len - b->path_len;
}

void zip_list_sort(struct zip_list *list) {
  size_t kept = 0;
  if (list->count) qsort(list->items, list->count, sizeof(void *), item_compare);
  for (size_t i = 0; i < list->count; i++) {
    if (kept && item_compare(&list->items[kept - 1], &list->items[i]) == 0)
      free(list->items[i]);
    else
      list->items[kept++] = list->items[i];
  }
  list->count = kept;
}

void zip_list_put_name(const struct zip_list *list, size_t index, struct byte_writer *w) {
  const struct zip_item *item = list->items[index];
  const struct slice path = path_of(item),
                     next = index + 1 < list->count ? path_of(list->items[index + 1]) : path;
  const bool is_folder = path.len && path.data[path.len - 1] == '/' && item->entry.size == 0;
  const bool clashes =
      next.len > path.len && slice_starts_with(next, path) && next.data[path.len] == '/';
  zip_put_name(w, path, is_folder, clashes);
}

void zip_list_free(struct zip_list *list) {
  for (size_t i = 0; i < list->count; i++) free(list->items[i]);
  free(list->items);
  *list->shared_bytes -= list->own_bytes;
}
