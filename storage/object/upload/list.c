/* list.c: the uploads of a bucket that are not over; see upload.h.
 *
 * The list is ordered by key, then by upload id. The index holds KEY 01 UPLOAD, which has the same
 * order unless a key contains the byte 01: the uploads of "a" stand among those of "a\x01...". The
 * gateway therefore filters and sorts by the real key. It also forms the common prefixes, because
 * the drives would find the delimiter in the upload's id. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/list/merge.h"
#include "storage/object/upload/ops.h"

#define BEHIND_BYTES 40 /* So many bytes of 0xff sort after all keys with a prefix. */
constexpr size_t ITEM_BYTES = OBJECT_KEY_BYTES_MAX + ROW_LISTED_ALL_BYTES_MAX;

struct upload_listing {
  struct object_layer *o;
  struct bucket_info uploads;
  uint8_t prefix_bytes[OBJECT_KEY_BYTES_MAX], delimiter_bytes[OBJECT_KEY_BYTES_MAX];
  struct slice prefix, delimiter;
  uint8_t from[KEY_BYTES_MAX];
  size_t from_len;
  unsigned limit, count;
  uint8_t marker_bytes[OBJECT_KEY_BYTES_MAX];
  struct upload_item marker; /* the page starts behind this entry */
  struct upload_item *items; /* sorted */
  uint8_t *keys;             /* ITEM_BYTES for each item: its key, and then its attributes */
  bool truncated;
  upload_list_cb cb;
  void *arg;
};

static void listing_free(struct upload_listing *l) {
  free(l->keys);
  free(l->items);
  free(l);
}

static void listing_end(struct upload_listing *l, int err) {
  l->o->running--;
  l->cb(l->arg, err, l->items, err == 0 ? l->count : 0, l->truncated);
  listing_free(l);
}

/* Continues the list strictly after `key`, or after all keys that begin with it. */
static void listing_from(struct upload_listing *l, struct slice key, bool behind) {
  l->from_len = MIN(key.len, sizeof l->from);
  if (l->from_len) memcpy(l->from, key.data, l->from_len);
  if (!behind) return;
  size_t more = MIN((size_t)BEHIND_BYTES, sizeof l->from - l->from_len);
  memset(l->from + l->from_len, 0xff, more);
  l->from_len += more;
}

/* An entry with is_prefix equals every entry with the same key. */
static int item_cmp(const struct upload_item *a, const struct upload_item *b) {
  int order = slice_cmp(a->key, b->key);
  if (order != 0 || a->is_prefix || b->is_prefix) return order;
  return memcmp(a->upload.bytes, b->upload.bytes, sizeof a->upload.bytes);
}

/* Inserts an entry at its place, which is nearly always the end. A full page drops its last. */
static void listing_insert(struct upload_listing *l, struct upload_item item) {
  unsigned at = l->count;
  while (at > 0 && item_cmp(&l->items[at - 1], &item) > 0) at--;
  if (at > 0 && item_cmp(&l->items[at - 1], &item) == 0) return;
  size_t key_offset = l->count * ITEM_BYTES;
  if (l->count == l->limit) {
    l->truncated = true;
    if (at == l->count) return;
    key_offset = (size_t)(l->items[--l->count].key.data - l->keys);
  }
  item.key = slice_copy(l->keys + key_offset, item.key);
  item.attrs = slice_copy(l->keys + key_offset + item.key.len, item.attrs);
  memmove(&l->items[at + 1], &l->items[at], (l->count - at) * sizeof item);
  l->items[at] = item;
  l->count++;
}

/* Returns 1 once the page is full and no later register can belong on it. */
static int listing_add(struct upload_listing *l, const struct object_list_item *from) {
  struct upload_item item = {.begun_ms = from->mtime_ms, .attrs = from->attrs};
  struct slice key;
  int err = upload_key_parse(from->key, &key, &item.upload);
  if (err < 0) return err;
  if (key.len > OBJECT_KEY_BYTES_MAX) return ERR_INVALID;
  if (!slice_starts_with(key, l->prefix)) return 0;
  struct slice common = key_common_prefix(key, l->prefix, l->delimiter);
  item.is_prefix = common.len > 0;
  item.key = item.is_prefix ? common : key;
  if (item_cmp(&item, &l->marker) > 0) listing_insert(l, item);
  if (!l->truncated) return 0;
  /* No later register has a key below what precedes this key's first 01. */
  const uint8_t *one = memchr(key.data, 0x01, key.len);
  struct slice least = slice_of(key.data, one ? (size_t)(one - key.data) : key.len);
  return slice_cmp(least, l->items[l->count - 1].key) >= 0;
}

static int listing_page(struct upload_listing *l);

static void listing_listed(void *arg, const struct object_list_result *page) {
  struct upload_listing *l = arg;
  int err = page->err;
  for (unsigned i = 0; err == 0 && i < page->count; i++) err = listing_add(l, &page->items[i]);
  if (err == 0 && page->truncated) {
    listing_from(l, page->items[page->count - 1].key, false);
    err = listing_page(l);
    if (err == 0) return;
  }
  listing_end(l, MIN(err, 0));
}

static int listing_page(struct upload_listing *l) {
  struct object_list_args args = {.bucket = &l->uploads,
                                  .prefix = l->prefix,
                                  .from = slice_of(l->from, l->from_len),
                                  .limit = LIST_LIMIT_MAX,
                                  .with_attrs = true};
  return object_list_start(l->o, &args, listing_listed, l, nullptr);
}

int upload_list_start(struct object_layer *o, const struct upload_list_args *args,
                      upload_list_cb cb, void *arg) {
  struct slice marker = args->key_marker;
  if (args->limit == 0 || args->limit > LIST_LIMIT_MAX || args->prefix.len > OBJECT_KEY_BYTES_MAX ||
      args->delimiter.len > OBJECT_KEY_BYTES_MAX || marker.len > OBJECT_KEY_BYTES_MAX)
    return ERR_INVALID;
  struct upload_listing *l = calloc(1, sizeof *l);
  if (!l) return -ENOMEM;
  l->items = calloc(args->limit, sizeof *l->items);
  l->o = o;
  l->uploads = upload_space(args->bucket, SPACE_UPLOADS);
  l->prefix = slice_copy(l->prefix_bytes, args->prefix);
  l->delimiter = slice_copy(l->delimiter_bytes, args->delimiter);
  l->limit = args->limit;
  l->keys = malloc(args->limit * ITEM_BYTES);
  l->cb = cb;
  l->arg = arg;
  l->marker.key = slice_copy(l->marker_bytes, marker);
  l->marker.is_prefix = !args->upload_marker; /* The client has seen all uploads of that key. */
  if (args->upload_marker) l->marker.upload = *args->upload_marker;
  if (marker.len)
    listing_from(l, marker, key_common_prefix(marker, l->prefix, l->delimiter).len == marker.len);
  int err = l->items && l->keys ? listing_page(l) : -ENOMEM;
  if (err < 0) {
    listing_free(l);
    return err;
  }
  o->running++;
  return 0;
}
