/* list.c: the uploads of a bucket that are not over; see upload.h.
 *
 * Registers stand in the order of their objects' keys, each key's in the order in which they were
 * begun. Common prefixes are made here: behind a key the drives would see the upload's id. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/list/merge.h"
#include "storage/object/upload/ops.h"

#define BEHIND_BYTES 40 /* of 0xff: behind whatever begins so */

/* Offsets, for the text moves while it grows. */
struct upload_at {
  size_t at, len;
  struct upload_item item;
};

struct upload_listing {
  struct object_layer *o;
  struct bucket_info uploads;
  uint8_t prefix_bytes[OBJECT_KEY_BYTES_MAX], delimiter_bytes[OBJECT_KEY_BYTES_MAX];
  struct slice prefix, delimiter;
  uint8_t from[KEY_BYTES_MAX];
  size_t from_len;
  unsigned limit, count;
  struct upload_at *items;
  struct byte_writer text;
  bool truncated;
  upload_list_cb cb;
  void *arg;
};

static void listing_end(struct upload_listing *l, int err) {
  struct upload_item *items = NULL;
  if (err == 0 && l->text.failed) err = -ENOMEM;
  if (err == 0) {
    items = calloc(l->count + 1, sizeof *items);
    if (!items) err = -ENOMEM;
  }
  for (unsigned i = 0; err == 0 && i < l->count; i++) {
    items[i] = l->items[i].item;
    items[i].key = slice_of(l->text.data + l->items[i].at, l->items[i].len);
  }
  l->o->running--;
  l->cb(l->arg, err, items, err == 0 ? l->count : 0, l->truncated);
  free(items);
  byte_writer_free(&l->text);
  free(l->items);
  free(l);
}

/* To go on strictly behind `key`, or behind all that begins with it. */
static void listing_from(struct upload_listing *l, struct slice key, bool behind) {
  l->from_len = MIN(key.len, sizeof l->from);
  if (l->from_len) memcpy(l->from, key.data, l->from_len);
  if (!behind) return;
  size_t more = MIN((size_t)BEHIND_BYTES, sizeof l->from - l->from_len);
  memset(l->from + l->from_len, 0xff, more);
  l->from_len += more;
}

static bool is_last(const struct upload_listing *l, struct slice prefix) {
  if (l->count == 0) return false;
  const struct upload_at *last = &l->items[l->count - 1];
  return last->item.is_prefix && slice_eq(slice_of(l->text.data + last->at, last->len), prefix);
}

/* 1: the page is full. */
static int listing_add(struct upload_listing *l, const struct object_list_item *from) {
  struct upload_at *at = &l->items[l->count];
  struct slice key;
  struct id128 upload;
  int err = upload_key_parse(from->key, &key, &upload);
  if (err < 0) return err;
  struct slice common = key_common_prefix(key, l->prefix, l->delimiter);
  if (common.len && is_last(l, common)) return 0;
  if (l->count == l->limit) {
    l->truncated = true;
    return 1;
  }
  struct slice shown = common.len ? common : key;
  *at = (struct upload_at){.at = l->text.len, .len = shown.len};
  at->item = (struct upload_item){
      .is_prefix = common.len > 0, .upload = upload, .begun_ms = from->mtime_ms};
  put_bytes(&l->text, shown);
  l->count++;
  return 0;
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
  struct object_list *list;
  struct object_list_args args = {.bucket = &l->uploads,
                                  .prefix = l->prefix,
                                  .from = slice_of(l->from, l->from_len),
                                  .limit = LIST_LIMIT_MAX};
  return object_list_start(l->o, &args, listing_listed, l, &list);
}

static struct slice keep(uint8_t *room, struct slice s) {
  if (s.len) memcpy(room, s.data, s.len);
  return slice_of(room, s.len);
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
  l->prefix = keep(l->prefix_bytes, args->prefix);
  l->delimiter = keep(l->delimiter_bytes, args->delimiter);
  l->limit = args->limit;
  l->text.max = (size_t)args->limit * OBJECT_KEY_BYTES_MAX;
  l->cb = cb;
  l->arg = arg;
  if (marker.len && args->upload_marker)
    l->from_len = upload_key(marker, args->upload_marker, l->from);
  else if (marker.len) /* a key, all of whose uploads were seen; or a common prefix */
    listing_from(l, marker, key_common_prefix(marker, l->prefix, l->delimiter).len == marker.len);
  if (marker.len && !args->upload_marker && l->from_len == marker.len) {
    l->from[l->from_len++] = 0x01; /* what follows a key in its registers */
    listing_from(l, slice_of(l->from, l->from_len), true);
  }
  int err = l->items ? listing_page(l) : -ENOMEM;
  if (err < 0) {
    free(l->items);
    free(l);
    return err;
  }
  o->running++;
  return 0;
}
