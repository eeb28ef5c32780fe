/* keys.c: one page of a listing (docs/internals/protocol.md 12).
 *
 *   streams of all drives -> smallest key -> CLASSIFY at its slots -> live | dead | read it
 *
 * A drive that fails or breaks its order is no replier from then on; with fewer than R repliers in
 * any partition the page is ERR_UNAVAILABLE, never short. A key that CLASSIFY cannot decide is read
 * by itself. Behind a key with a common prefix the drive may have skipped the rest of the prefix:
 * if the key turns out dead, that drive is rewound; if it is live, all drives skip. So a page costs
 * O(page) requests and memory, however many keys a prefix hides. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/list/page.h"

struct object_list {
  struct list_page page;
  object_list_cb cb;
  void *arg;
};
static_assert(offsetof(struct object_list, page) == 0, "the page frees its owner");

static void list_report(struct list_page *page, const struct object_versions_result *found) {
  struct object_list *l = container_of(page, struct object_list, page);
  struct object_list_item *items =
      found->err == 0 ? calloc(found->count + 1, sizeof *items) : nullptr;
  if (!items) {
    int err = found->err < 0 ? found->err : -ENOMEM;
    l->cb(l->arg, &(struct object_list_result){.err = err, .undecided = found->undecided});
    return;
  }
  for (unsigned i = 0; i < found->count; i++) {
    const struct object_version_item *from = &found->items[i];
    items[i] = (struct object_list_item){.key = from->key,
                                         .is_prefix = from->is_prefix,
                                         .size = from->size,
                                         .mtime_ms = from->mtime_ms,
                                         .etag = from->etag,
                                         .class = from->class,
                                         .sum = from->sum,
                                         .attrs = from->attrs};
  }
  struct object_list_result result = {
      .truncated = found->truncated, .count = found->count, .items = items};
  l->cb(l->arg, &result);
  free(items);
}

/* All rows of the entry count, as in the reply to a READ. */
static void list_reply(struct list_page *page, const struct list_stream *s,
                       struct peer_rows *rows) {
  rows->more = s->entry.more;
  for (unsigned i = 0; i < s->entry.row_count; i++) list_reply_row(&s->entry.rows[i], rows);
}

/* Records that the smallest key is live (`row`) or dead (NULL), and advances all streams past what
 * that settles. */
static void list_settle_key(struct object_list *l, const struct row *row) {
  struct slice key = l->page.merge.key;
  struct slice common =
      key_common_prefix(key, l->page.merge.query.prefix, l->page.merge.query.delimiter);
  if (row && list_page_overflows(&l->page)) return;
  if (row) list_page_add(&l->page, common.len ? common : key, common.len ? nullptr : row);
  for (unsigned i = 0; i < l->page.merge.stream_count; i++) {
    struct list_stream *s = &l->page.merge.streams[i];
    if (row && common.len)
      list_stream_skip(s, common);
    else if (list_is_at_key(s, key) && s->entry.skipped)
      list_stream_rewind(s);
    else if (list_is_at_key(s, key))
      list_stream_next(s);
  }
}

static void list_key_read(void *arg, int err, const struct row *row) {
  struct object_list *l = arg;
  if (err < 0 && err != ERR_NO_SUCH_KEY) {
    list_page_read_failed(&l->page, l->page.merge.key);
    return;
  }
  l->page.read = nullptr;
  list_settle_key(l, err == 0 ? row : nullptr);
  list_page_advance(&l->page);
}

/* Decides the smallest key now, or starts the read that will decide it. */
static int list_decide(struct object_list *l) {
  struct classification c;
  list_page_classify(&l->page, &c);
  if (MUTANT(LIST_FLAGS_ONLY) && !c.flagged) c.verdict = VERDICT_ABSENT;
  bool live = c.verdict == VERDICT_CHOSEN && c.row.kind == ROW_PUT;
  bool unsure = live && l->page.maybe_buried;
  if ((c.verdict == VERDICT_CHOSEN && !unsure) || c.verdict == VERDICT_ABSENT) {
    list_settle_key(l, live ? &c.row : nullptr);
    return 0;
  }
  if (l->page.merge.is_frozen && !unsure)
    return ERR_UNAVAILABLE; /* others would have to be asked */
  return key_read_start(l->page.o, l->page.merge.pool, &l->page.merge.query.bucket,
                        l->page.merge.key, list_key_read, l, &l->page.read);
}

static int list_step(struct list_page *page) {
  if (list_merge_waits(&page->merge)) return LIST_STEP_WAIT;
  if (!list_merge_smallest(&page->merge)) return LIST_STEP_END;
  int err = list_decide(container_of(page, struct object_list, page));
  return err < 0 ? err : LIST_STEP_AGAIN;
}

static const struct list_page_ops list_ops = {list_step, list_reply, list_report};

int object_list_start(struct object_layer *o, const struct object_list_args *args,
                      object_list_cb cb, void *arg, struct object_list **ret_list) {
  struct object_list *l = calloc(1, sizeof *l);
  if (!l) return -ENOMEM;
  struct list_merge_args merge = {.bucket = args->bucket,
                                  .prefix = args->prefix,
                                  .delimiter = args->delimiter,
                                  .from = args->from,
                                  .limit = args->limit,
                                  .with_attrs = args->with_attrs,
                                  .frozen = args->frozen};
  l->cb = cb;
  l->arg = arg;
  int err = list_page_open(&l->page, o, &merge, &list_ops);
  if (err < 0) {
    list_page_free(&l->page);
    return err;
  }
  list_page_start(&l->page);
  if (ret_list) *ret_list = l;
  return 0;
}

void object_list_cancel(struct object_list *list) {
  list_page_cancel(&list->page);
}
