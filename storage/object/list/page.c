/* page.c: runs the steps of a list, collects its items and reports them; see page.h. */
#include "storage/object/list/page.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/digests.h"
#include "storage/protocol/slots.h"

#define LIST_ITEM_BYTES_MAX                                                       \
  (KEY_BYTES_MAX + ETAG_BYTES_MAX + ATTR_CLASS_BYTES_MAX + VERSION_ID_BYTES_MAX + \
   ROW_LISTED_ALL_BYTES_MAX)

/* ---- the items ---- */

void list_page_classify(struct list_page *page, struct classification *ret) {
  struct list_merge *m = &page->merge;
  struct slice key = m->key;
  struct key_place place =
      object_layer_place_in(page->o, m->map, m->placement, m->pool, &m->query.bucket, key);
  const uint16_t *drives = placement_slots(m->placement, m->pool, place.partition);
  uint32_t arriving =
      MUTANT(ARRIVING_LISTS) ? 0 : placement_arriving(m->placement, m->pool, place.partition);
  unsigned without = 0, newest = 0;
  for (unsigned slot = 0; slot < place.n; slot++) {
    const struct list_stream *s = &m->streams[m->stream_of[drives[slot]]];
    struct peer_rows *rows = &m->replies->rows[slot];
    m->replies->replied[slot] = list_reply_begin(s, key, rows) && !(arriving >> slot & 1);
    if (list_is_at_key(s, key))
      page->ops->reply(page, s, rows);
    else
      without += m->replies->replied[slot];
  }
  classify(&place, m->replies, ret);

  /* A drive that leaves the key out may have buried its tombstone. Of any R drives one would have
   * that tombstone above the row. */
  slots_foreach(slot, ret->acked) {
    const struct peer_list_entry *e = &m->streams[m->stream_of[drives[slot]]].entry;
    newest += version_cmp(&e->rows[0].ver, &ret->row.ver) == 0;
  }
  page->maybe_buried =
      without && ret->verdict == VERDICT_CHOSEN && newest < place.r && !MUTANT(BURIED_IS_ABSENT);
}

bool list_page_overflows(struct list_page *page) {
  if (page->count == page->limit) page->truncated = true;
  return page->truncated;
}

static struct slice page_keep(struct list_page *page, struct slice text) {
  put_bytes(&page->text, text);
  return (struct slice){.len = text.len};
}

struct object_version_item *list_page_add(struct list_page *page, struct slice key,
                                          const struct row *row) {
  assert(page->count < page->limit);
  struct object_version_item *item = &page->items[page->count++];
  *item = (struct object_version_item){.key = page_keep(page, key), .is_prefix = !row};
  if (!row) return item;
  item->keep = row->keep;
  item->op_id = row->op_id;
  item->marker = row->kind == ROW_TOMB;
  item->size = row->size;
  item->compressed_len = row->compressed_len;
  item->sum = row_sum(row);
  item->mtime_ms = row->mtime_ms;
  char etag[ETAG_BYTES_MAX];
  item->etag = page_keep(page, digests_etag(&page->o->digest_keys, row->etag, etag));
  struct slice class = row_attr_find(row, ATTR_CLASS);
  if (class.len <= ATTR_CLASS_BYTES_MAX) item->class = page_keep(page, class);
  struct foreign foreign = {0};
  item->foreign = row_foreign(row, &foreign);
  item->replica = foreign.replica;
  item->foreign_id = page_keep(page, foreign.id);
  if (page->merge.query.with_attrs && row->attrs_raw.len <= ROW_LISTED_ALL_BYTES_MAX)
    item->attrs = page_keep(page, row->attrs_raw);
  return item;
}

const struct object_version_item *list_page_last_of(const struct list_page *page,
                                                    struct slice key) {
  if (page->count == 0 || page->text.failed) return nullptr;
  const struct object_version_item *last = &page->items[page->count - 1];
  size_t at = page->text.len - last->attrs.len - last->foreign_id.len - last->class.len -
              last->etag.len - last->key.len;
  return slice_eq(slice_of(page->text.data + at, last->key.len), key) ? last : nullptr;
}

static void page_point_at_text(struct list_page *page) {
  const uint8_t *at = page->text.data;
  for (unsigned i = 0; i < page->count; i++) {
    struct object_version_item *item = &page->items[i];
    item->key.data = at;
    item->etag.data = item->key.data + item->key.len;
    item->class.data = item->etag.data + item->etag.len;
    item->foreign_id.data = item->class.data + item->class.len;
    item->attrs.data = item->foreign_id.data + item->foreign_id.len;
    at = item->attrs.data + item->attrs.len;
  }
}

/* ---- start and end ---- */

void list_page_free(struct list_page *page) {
  list_merge_close(&page->merge);
  page->o->running--;
  byte_writer_free(&page->text);
  free(page->items);
  free(page);
}

static void page_finish(struct list_page *page, int err, struct slice undecided) {
  page->finished = true;
  env_timer_stop(page->o->env, &page->soon);
  key_read_close(TAKE(page->read));
  list_merge_stop(&page->merge);
  if (err == 0 && page->text.failed) err = -ENOMEM;
  if (err == ERR_UNAVAILABLE) STAT_ADD(page->o->stats.unavailable, 1);
  struct object_versions_result result = {.err = err, .undecided = undecided};
  if (err == 0) {
    page_point_at_text(page);
    result.truncated = page->truncated;
    result.count = page->count;
    result.items = page->items;
  }
  page->ops->report(page, &result);
  list_merge_drop(&page->merge);
}

void list_page_read_failed(struct list_page *page, struct slice key) {
  bool undecided = key_read_is_undecided(TAKE(page->read));
  page_finish(page, ERR_UNAVAILABLE, undecided ? key : (struct slice){0});
}

static int page_step(struct list_page *page) {
  if (page->finished || page->read) return LIST_STEP_WAIT;
  if (page->cancelled) return ERR_CANCELLED;
  if (!list_merge_covered(&page->merge)) return ERR_UNAVAILABLE;
  return page->truncated ? LIST_STEP_END : page->ops->step(page);
}

void list_page_advance(struct list_page *page) {
  int step = LIST_STEP_AGAIN;
  while (step == LIST_STEP_AGAIN) step = page_step(page);
  if (step != LIST_STEP_WAIT) page_finish(page, MIN(step, 0), (struct slice){0});
}

static void page_soon(struct env_timer *timer) {
  struct list_page *page = container_of(timer, struct list_page, soon);
  if (page->cancelled) key_read_close(TAKE(page->read));
  list_page_advance(page);
}

static void page_changed(struct list_merge *m) {
  list_page_advance(container_of(m, struct list_page, merge));
}

static void page_idle(struct list_merge *m) {
  list_page_free(container_of(m, struct list_page, merge));
}

int list_page_open(struct list_page *page, struct object_layer *o,
                   const struct list_merge_args *args, const struct list_page_ops *ops) {
  page->o = o;
  page->ops = ops;
  page->limit = args->limit;
  page->text.max = (size_t)args->limit * LIST_ITEM_BYTES_MAX;
  page->soon.fire = page_soon;
  page->merge.changed = page_changed;
  page->merge.idle = page_idle;
  o->running++;
  int err = list_merge_open(&page->merge, o, args);
  if (err < 0) return err;
  page->items = calloc(args->limit, sizeof *page->items);
  return page->items ? 0 : -ENOMEM;
}

void list_page_start(struct list_page *page) {
  STAT_ADD(page->o->stats.lists, 1);
  env_timer_start(page->o->env, &page->soon, 0);
}

void list_page_cancel(struct list_page *page) {
  page->cancelled = true;
  env_timer_start(page->o->env, &page->soon, 0);
}
