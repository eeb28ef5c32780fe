/* parts.c: the parts of an upload, page by page of a list of versions; see upload.h.
 *
 * What an object needs of a part stands in its ETag (put/upload.c): hex MD5, hex data_id, note. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/upload/ops.h"

#define PARTS_PAGE 1000
#define OLD_MAX (4 * PART_NUMBER_MAX) /* Further ones stay until the object goes. */

struct parts_read {
  struct object_layer *o;
  struct bucket_info parts;
  uint8_t prefix[PARTS_PREFIX_LEN], marker[PART_KEY_LEN];
  struct id128 id_marker;
  bool has_id_marker;
  unsigned limit, part_room, old_room;
  struct upload_all all;
  upload_all_cb cb;
  void *arg;
};

static void parts_end(struct parts_read *r, int err) {
  if (err < 0) {
    free(TAKE(r->all.parts));
    free(TAKE(r->all.old));
    r->all = (struct upload_all){0};
  }
  r->o->running--;
  r->cb(r->arg, err, &r->all);
  free(r);
}

/* Makes room for one more item of `size` bytes, up to `max` items. */
static int grow(void **array, unsigned count, unsigned *room, unsigned max, size_t size) {
  if (count < *room) return 0;
  unsigned more = MIN(max, MAX(2 * *room, 16u));
  void *bigger = more > count ? realloc(*array, more * size) : nullptr;
  if (!bigger) return -ENOMEM;
  *array = bigger;
  *room = more;
  return 0;
}

static int part_of_item(const struct object_version_item *item, unsigned number,
                        struct upload_part *part) {
  size_t head = 2 * MD5_LEN + ID128_HEX_LEN, note = item->etag.len - MIN(head, item->etag.len);
  struct slice tail = item->class; /* PART_NOTE_TAIL_ATTR */
  *part = (struct upload_part){.number = number,
                               .size = item->size,
                               .mtime_ms = item->mtime_ms,
                               .compressed_len = item->compressed_len,
                               .op_id = item->op_id};
  if (item->etag.len < head || note + tail.len >= sizeof part->note) return ERR_CORRUPT;
  memcpy(part->md5, item->etag.data, 2 * MD5_LEN);
  if (note) memcpy(part->note, item->etag.data + head, note);
  if (tail.len) memcpy(part->note + note, tail.data, tail.len);
  if (item->size == 0) return 0; /* no data, no id */
  return hex_decode(slice_of(item->etag.data + 2 * MD5_LEN, ID128_HEX_LEN), part->data_id.bytes,
                    sizeof part->data_id.bytes);
}

/* Returns 1 if the page is full. */
static int parts_add(struct parts_read *r, const struct object_version_item *item) {
  struct upload_all *all = &r->all;
  struct id128 upload;
  unsigned partition, number;
  int err = part_key_parse(item->key, &partition, &upload, &number);
  if (err < 0 || item->marker) return err;
  if (all->count > 0 && all->parts[all->count - 1].number == number) {
    if (all->old_count == OLD_MAX) return 0;
    err = grow((void **)&all->old, all->old_count, &r->old_room, OLD_MAX, sizeof *all->old);
    if (err == 0) all->old[all->old_count++] = (struct upload_old){number, item->op_id};
    return err;
  }
  if (all->count == r->limit) {
    all->truncated = true;
    return 1;
  }
  err = grow((void **)&all->parts, all->count, &r->part_room, PART_NUMBER_MAX, sizeof *all->parts);
  if (err == 0) err = part_of_item(item, number, &all->parts[all->count]);
  if (err == 0) all->count++;
  return err;
}

static int parts_page(struct parts_read *r);

static void parts_listed(void *arg, const struct object_versions_result *page) {
  struct parts_read *r = arg;
  int err = page->err;
  for (unsigned i = 0; err == 0 && i < page->count; i++) err = parts_add(r, &page->items[i]);
  if (err == 0 && page->truncated) {
    const struct object_version_item *last = &page->items[page->count - 1];
    memcpy(r->marker, last->key.data, sizeof r->marker); /* parts_add has seen that it is one */
    r->id_marker = last->op_id;
    r->has_id_marker = true;
    err = parts_page(r);
    if (err == 0) return;
  }
  parts_end(r, MIN(err, 0));
}

static int parts_page(struct parts_read *r) {
  struct object_versions_args args = {.bucket = &r->parts,
                                      .prefix = slice_of(r->prefix, sizeof r->prefix),
                                      .key_marker = slice_of(r->marker, sizeof r->marker),
                                      .has_id_marker = r->has_id_marker,
                                      .id_marker = r->id_marker,
                                      .limit = PARTS_PAGE};
  return object_versions_start(r->o, &args, parts_listed, r, nullptr);
}

int upload_all_start(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                     const struct id128 *upload, unsigned after, unsigned limit, upload_all_cb cb,
                     void *arg) {
  if (limit == 0 || limit > PART_NUMBER_MAX || after > PART_NUMBER_MAX) return ERR_INVALID;
  struct parts_read *r = calloc(1, sizeof *r);
  if (!r) return -ENOMEM;
  unsigned partition = placement_partition(&bucket->uuid, key);
  r->o = o;
  r->parts = upload_space(bucket, SPACE_PARTS);
  parts_prefix(partition, upload, r->prefix);
  part_key(partition, upload, after, r->marker);
  r->limit = limit;
  r->cb = cb;
  r->arg = arg;
  int err = parts_page(r);
  if (err < 0) {
    free(r);
    return err;
  }
  o->running++;
  return 0;
}

/* ---- without what is old ---- */

struct parts_tell {
  upload_parts_cb cb;
  void *arg;
};

static void parts_told(void *arg, int err, const struct upload_all *all) {
  struct parts_tell *t = arg;
  t->cb(t->arg, err, all->parts, all->count, all->truncated);
  free(all->parts);
  free(all->old);
  free(t);
}

int upload_parts_start(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                       const struct id128 *upload, unsigned after, unsigned limit,
                       upload_parts_cb cb, void *arg) {
  struct parts_tell *t = calloc(1, sizeof *t);
  if (!t) return -ENOMEM;
  *t = (struct parts_tell){cb, arg};
  int err = upload_all_start(o, bucket, key, upload, after, limit, parts_told, t);
  if (err < 0) free(t);
  return err;
}
