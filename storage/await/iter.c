/* iter.c: see iter.h. The iterator owns a copy of one page, whose last item marks the next. */
#include "storage/await/iter.h"

#define ITEM_STRINGS_MAX 4

void iter_free(struct iter *it) {
  while (it->string_count) free(it->strings[--it->string_count]);
  free(TAKE(it->strings));
  free(TAKE(it->items));
  free((void *)it->undecided.data);
  it->undecided = (struct slice){0};
}

/* Completes the wait, and copies the page. Returns how many new items there are, whose slices the
 * caller passes to string_keep. After an error the old page stays. */
static unsigned page_take(struct fiber_wait *wait, int err, const void *items, size_t item_size,
                          unsigned count, bool truncated) {
  struct iter *it = wait->result;
  if (err == 0 && truncated && count == 0) err = ERR_UNAVAILABLE; /* It has no marker. */
  fiber_done(wait, err);
  if (err < 0) return 0;
  iter_free(it);
  it->items = xmemdup(items, count * item_size);
  it->strings = xcalloc(count, ITEM_STRINGS_MAX * sizeof *it->strings);
  it->next = 0;
  it->last_page = !truncated;
  return it->count = count;
}

static void string_keep(struct iter *it, struct slice *s) {
  if (s->data) s->data = it->strings[it->string_count++] = xmemdup(s->data, s->len);
}

static void undecided_keep(struct iter *it, struct slice key) {
  free((void *)it->undecided.data);
  it->undecided = slice_of(key.len ? xmemdup(key.data, key.len) : nullptr, key.len);
}

/* `list` starts the list of the page behind `last`, which is NULL at first. */
static _waits_ const void *iter_next(struct iter *it, size_t item_size,
                                     int (*list)(struct iter *it, const void *last,
                                                 struct fiber_wait *wait)) {
  if (it->err == 0 && fiber_cancelled()) it->err = ERR_CANCELLED;
  if (it->err == 0 && it->next == it->count && !it->last_page) {
    struct fiber_wait wait = FIBER_WAIT(it);
    const void *last = it->count ? (char *)it->items + (it->count - 1) * item_size : nullptr;
    if (!it->page_items) it->page_items = ITER_PAGE_ITEMS;
    it->err = fiber_await(&wait, list(it, last, &wait));
  }
  return it->err < 0 || it->next == it->count ? nullptr
                                              : (char *)it->items + it->next++ * item_size;
}

/* ---- buckets ---- */

static void buckets_listed(void *wait, int err, const struct bucket_info *items, unsigned count,
                           bool truncated) {
  page_take(wait, err, items, sizeof *items, count, truncated);
}

static int buckets_list(struct iter *it, const void *last_item, struct fiber_wait *wait) {
  const struct bucket_info *last = last_item;
  const struct slice after = last ? slice_str(last->name) : it->after;
  if (it->with_deleting)
    bucket_list_any(it->o, after, it->page_items, buckets_listed, wait);
  else
    bucket_list(it->o, after, it->prefix, it->page_items, buckets_listed, wait);
  return 0;
}

_waits_ const struct bucket_info *iter_next_bucket(struct iter *it) {
  return iter_next(it, sizeof(struct bucket_info), buckets_list);
}

/* ---- objects and documents ---- */

static void objects_listed(void *wait, const struct object_list_result *r) {
  struct iter *it = ((struct fiber_wait *)wait)->result;
  unsigned left = page_take(wait, r->err, r->items, sizeof *r->items, r->count, r->truncated);
  undecided_keep(it, r->undecided);
  for (struct object_list_item *item = it->items; left > 0; left--, item++) {
    string_keep(it, &item->key);
    string_keep(it, &item->etag);
    string_keep(it, &item->class);
  }
}

static void objects_cancel(void *list) {
  object_list_cancel(list);
}

static int objects_list(struct iter *it, const void *last_item, struct fiber_wait *wait) {
  const struct object_list_item *last = last_item;
  const struct object_list_args args = {
      it->bucket, it->prefix, .from = last ? last->key : it->after, .limit = it->page_items};
  struct object_list *list = nullptr;
  const int err = it->set ? doc_list_start(it->o, it->set, args.prefix, args.from, args.limit,
                                           objects_listed, wait, &list)
                          : object_list_start(it->o, &args, objects_listed, wait, &list);
  wait->cancel = objects_cancel;
  wait->op = list;
  return err;
}

_waits_ const struct object_list_item *iter_next_object(struct iter *it) {
  return iter_next(it, sizeof(struct object_list_item), objects_list);
}

/* ---- versions ---- */

static void versions_listed(void *wait, const struct object_versions_result *r) {
  struct iter *it = ((struct fiber_wait *)wait)->result;
  unsigned left = page_take(wait, r->err, r->items, sizeof *r->items, r->count, r->truncated);
  undecided_keep(it, r->undecided);
  for (struct object_version_item *item = it->items; left > 0; left--, item++) {
    string_keep(it, &item->key);
    string_keep(it, &item->etag);
    string_keep(it, &item->class);
    string_keep(it, &item->foreign_id);
  }
}

static void versions_cancel(void *list) {
  object_versions_cancel(list);
}

static int versions_list(struct iter *it, const void *last_item, struct fiber_wait *wait) {
  const struct object_version_item *last = last_item;
  const struct id128 *op_id = last ? &last->op_id : it->after_op_id;
  const struct object_versions_args args = {.bucket = it->bucket,
                                            .prefix = it->prefix,
                                            .key_marker = last ? last->key : it->after,
                                            .has_id_marker = op_id != nullptr,
                                            .id_marker = op_id ? *op_id : (struct id128){{0}},
                                            .limit = it->page_items,
                                            .shows_undecided = it->shows_undecided};
  struct object_versions *list = nullptr;
  const int err = object_versions_start(it->o, &args, versions_listed, wait, &list);
  wait->cancel = versions_cancel;
  wait->op = list;
  return err;
}

_waits_ const struct object_version_item *iter_next_version(struct iter *it) {
  return iter_next(it, sizeof(struct object_version_item), versions_list);
}

/* ---- uploads ---- */

static void uploads_listed(void *wait, int err, const struct upload_item *items, unsigned count,
                           bool truncated) {
  struct iter *it = ((struct fiber_wait *)wait)->result;
  unsigned left = page_take(wait, err, items, sizeof *items, count, truncated);
  for (struct upload_item *item = it->items; left > 0; left--, item++) string_keep(it, &item->key);
}

static int uploads_list(struct iter *it, const void *last_item, struct fiber_wait *wait) {
  const struct upload_item *last = last_item;
  const struct upload_list_args args = {.bucket = it->bucket,
                                        .prefix = it->prefix,
                                        .key_marker = last ? last->key : it->after,
                                        .upload_marker = last ? &last->upload : it->after_op_id,
                                        .limit = it->page_items};
  return upload_list_start(it->o, &args, uploads_listed, wait);
}

_waits_ const struct upload_item *iter_next_upload(struct iter *it) {
  return iter_next(it, sizeof(struct upload_item), uploads_list);
}
