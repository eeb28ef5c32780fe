/* list.c: the buckets in name order: a listing of the system pool's keys with their attributes.
 *
 * Rows that come without those are read, BUCKET_LIST_READS_MAX at a time. Buckets that are being
 * deleted or vanished meanwhile are left out, and the next page fills their place. A row that
 * cannot be read makes the answer an error, never shorter. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/bucket/row.h"
#include "storage/object/origin.h"
#include "storage/object/quorum/key_read.h"

#define BUCKET_LIST_READS_MAX 16
#define BUCKET_LIST_LIMIT_MAX 1000

struct bucket_list;

struct listed {
  struct bucket_list *owner;
  struct bucket_info info; /* at first only the name */
  bool known, active;
};

struct bucket_list {
  struct object_layer *o;
  bucket_list_cb cb;
  void *arg;
  uint8_t from_bytes[KEY_BYTES_MAX], prefix_bytes[KEY_BYTES_MAX];
  struct slice from, prefix;
  unsigned limit;
  struct bucket_info *found;
  unsigned found_count;
  struct listed *page;
  unsigned page_count, next, reading;
  bool any_state, truncated;
  bool background; /* the origin of its caller */
  int err;
  struct env_timer soon;
};

static void blist_advance(struct bucket_list *l);

static void blist_report(struct bucket_list *l) {
  l->o->running--;
  bool ok = l->err == 0;
  l->cb(l->arg, l->err, ok ? l->found : nullptr, ok ? l->found_count : 0, ok && l->truncated);
  free(l->found);
  free(l->page);
  free(l);
}

static void blist_take_row(struct listed *item, int err, const struct row *row) {
  struct bucket_list *l = item->owner;
  struct bucket_row bucket;
  item->known = true;
  if (err == 0) err = bucket_row_parse(l->o, slice_str(item->info.name), row, &bucket);
  item->active = err == 0 && (l->any_state || bucket.info.state == BUCKET_ACTIVE);
  if (item->active) item->info = bucket.info;
  if (err < 0 && err != ERR_NO_SUCH_KEY && l->err == 0) l->err = err;
}

static void blist_read(void *arg, int err, const struct row *row) {
  struct listed *item = arg;
  item->owner->reading--;
  blist_take_row(item, err, row);
  blist_advance(item->owner);
}

static void blist_listed(void *arg, const struct object_list_result *result) {
  struct bucket_list *l = arg;
  l->err = result->err;
  l->truncated = result->truncated;
  l->page_count = l->next = 0;
  for (unsigned i = 0; i < result->count; i++) {
    struct slice name = result->items[i].key;
    l->from = slice_copy(l->from_bytes, name);
    if (!bucket_name_fits(name)) continue;
    struct listed *item = &l->page[l->page_count++];
    *item = (struct listed){.owner = l};
    bucket_name_copy(item->info.name, name);
    const struct row row = {.kind = ROW_PUT, .attrs_raw = result->items[i].attrs};
    if (row_attr_find(&row, "uuid").data) blist_take_row(item, 0, &row);
  }
  blist_advance(l);
}

static void blist_next_page(struct bucket_list *l) {
  struct bucket_info system = bucket_of_set(&bucket_system_uuid);
  struct object_list_args args = {.bucket = &system,
                                  .prefix = l->prefix,
                                  .from = l->from,
                                  .limit = l->limit - l->found_count,
                                  .with_attrs = true};
  const bool outer = origin_set_background(l->background);
  l->err = object_list_start(l->o, &args, blist_listed, l, nullptr);
  origin_set_background(outer);
}

static void blist_read_rows(struct bucket_list *l) {
  const bool outer = origin_set_background(l->background);
  while (l->err == 0 && l->next < l->page_count && l->reading < BUCKET_LIST_READS_MAX) {
    struct listed *item = &l->page[l->next++];
    if (item->known) continue;
    l->err = key_read_start(l->o, MAP_POOL_SYSTEM, &bucket_system_uuid, slice_str(item->info.name),
                            blist_read, item, nullptr);
    l->reading += l->err == 0;
  }
  origin_set_background(outer);
}

static void blist_take_page(struct bucket_list *l) {
  for (unsigned i = 0; i < l->page_count; i++)
    if (l->page[i].active) l->found[l->found_count++] = l->page[i].info;
  l->page_count = l->next = 0;
}

static void blist_advance(struct bucket_list *l) {
  blist_read_rows(l);
  if (l->reading > 0) return;
  blist_take_page(l);
  if (l->err == 0 && l->truncated && l->found_count < l->limit) {
    blist_next_page(l);
    if (l->err == 0) return;
  }
  blist_report(l);
}

static void blist_soon(struct env_timer *timer) {
  struct bucket_list *l = container_of(timer, struct bucket_list, soon);
  if (l->err == 0) blist_next_page(l);
  if (l->err < 0) blist_report(l);
}

static void blist_start(struct object_layer *o, struct slice from, struct slice prefix,
                        unsigned limit, bool any_state, bucket_list_cb cb, void *arg) {
  struct bucket_list *l = calloc(1, sizeof *l);
  if (!l) {
    cb(arg, -ENOMEM, nullptr, 0, false); /* the one answer that cannot wait */
    return;
  }
  l->o = o;
  l->cb = cb;
  l->arg = arg;
  l->limit = limit;
  l->any_state = any_state;
  l->background = origin_is_background();
  l->soon.fire = blist_soon;
  o->running++;
  if (limit == 0 || limit > BUCKET_LIST_LIMIT_MAX || from.len > sizeof l->from_bytes ||
      prefix.len > sizeof l->prefix_bytes) {
    l->err = ERR_INVALID;
  } else {
    l->from = slice_copy(l->from_bytes, from);
    l->prefix = slice_copy(l->prefix_bytes, prefix);
    l->found = calloc(limit, sizeof *l->found);
    l->page = calloc(limit, sizeof *l->page);
    if (!l->found || !l->page) l->err = -ENOMEM;
  }
  env_timer_start(o->env, &l->soon, 0);
}

void bucket_list(struct object_layer *o, struct slice from, struct slice prefix, unsigned limit,
                 bucket_list_cb cb, void *arg) {
  blist_start(o, from, prefix, limit, false, cb, arg);
}

void bucket_list_any(struct object_layer *o, struct slice from, unsigned limit, bucket_list_cb cb,
                     void *arg) {
  blist_start(o, from, (struct slice){0}, limit, true, cb, arg);
}
