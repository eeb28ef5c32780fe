/* keys.c: one page of a listing (PROTOCOL.md 12).
 *
 *   streams of all drives -> smallest key -> CLASSIFY at its slots -> live | dead | read it
 *
 * A drive that fails or breaks its order is no replier from then on; with fewer than R repliers in
 * any partition the page is ERR_UNAVAILABLE, never short. A key that CLASSIFY cannot decide is read
 * by itself. Behind a key with a common prefix the drive may have skipped the rest of the prefix:
 * if the key turns out dead, that drive is rewound; if it is live, all drives skip. So a page costs
 * O(page) requests and memory, however many keys a prefix hides. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/list/merge.h"
#include "storage/object/quorum/key_read.h"

#define LIST_ITEM_BYTES_MAX (KEY_BYTES_MAX + ETAG_BYTES_MAX + ATTR_CLASS_BYTES_MAX)

/* Offsets, for the text moves while it grows. */
struct list_item {
  size_t key_at, key_len, etag_at, etag_len, class_len; /* the class stands behind the ETag */
  uint64_t size, mtime_ms;
  bool is_prefix;
};

struct object_list {
  struct list_merge merge;
  struct object_layer *o;
  object_list_cb cb;
  void *arg;
  unsigned limit;
  struct list_item *items;
  unsigned item_count;
  struct byte_writer text;
  struct key_read *read; /* the smallest key is being read by itself */
  struct env_timer soon;
  bool truncated, finished;
  int cancel_err;
};

static void list_free(struct object_list *l) {
  list_merge_close(&l->merge);
  l->o->running--;
  byte_writer_free(&l->text);
  free(l->items);
  free(l);
}

static void list_idle(struct list_merge *m) {
  list_free(container_of(m, struct object_list, merge));
}

/* Reports, and calls off what still runs; the last report frees. */
static void list_finish(struct object_list *l, int err) {
  struct object_list_item *items = NULL;
  l->finished = true;
  env_timer_stop(l->o->env, &l->soon);
  key_read_close(TAKE(l->read));
  list_merge_stop(&l->merge);
  if (err == 0 && l->text.failed) err = -ENOMEM;
  if (err == 0) {
    items = calloc(l->item_count + 1, sizeof *items);
    if (!items) err = -ENOMEM;
  }
  for (unsigned i = 0; err == 0 && i < l->item_count; i++) {
    const struct list_item *from = &l->items[i];
    items[i] =
        (struct object_list_item){.key = slice_of(l->text.data + from->key_at, from->key_len),
                                  .is_prefix = from->is_prefix,
                                  .size = from->size,
                                  .mtime_ms = from->mtime_ms};
    items[i].etag = slice_of(l->text.data + from->etag_at, from->etag_len);
    items[i].class = slice_of(l->text.data + from->etag_at + from->etag_len, from->class_len);
  }
  if (err == ERR_UNAVAILABLE) STAT_ADD(l->o->stats.unavailable, 1);
  struct object_list_result result = {.err = err,
                                      .truncated = err == 0 && l->truncated,
                                      .count = err == 0 ? l->item_count : 0,
                                      .items = items};
  l->cb(l->arg, &result);
  free(items);
  list_merge_drop(&l->merge);
}

/* What a drive's stream says of a key. */
static void list_reply(const struct list_stream *s, struct slice key, bool *ret_replied,
                       struct peer_rows *rows) {
  *ret_replied = list_reply_begin(s, key, rows);
  if (!list_is_at_key(s, key)) return;
  rows->more = s->entry.more;
  for (unsigned i = 0; i < s->entry.row_count; i++) list_reply_row(&s->entry.rows[i], rows);
  list_reply_end(rows);
}

static void list_classify(struct object_list *l, struct slice key, struct classification *c) {
  struct list_merge *m = &l->merge;
  struct key_place place = object_layer_place(l->o, m->pool, &m->query.bucket, key);
  for (unsigned s = 0; s < place.n; s++) {
    const struct list_stream *stream = &m->streams[m->stream_of[place.peers[s]->drive]];
    list_reply(stream, key, &m->replies->replied[s], &m->replies->rows[s]);
  }
  classify(&place, m->replies, c);
}

static void list_add(struct object_list *l, struct slice key, const struct row *row) {
  struct list_item *item = &l->items[l->item_count++];
  *item = (struct list_item){.key_at = l->text.len, .key_len = key.len, .is_prefix = !row};
  put_bytes(&l->text, key);
  item->etag_at = l->text.len;
  if (!row) return;
  item->etag_len = row->etag.len;
  item->size = row->size;
  item->mtime_ms = row->mtime_ms;
  put_bytes(&l->text, row->etag);
  struct slice class = row_attr_find(row, ATTR_CLASS);
  item->class_len = class.len <= ATTR_CLASS_BYTES_MAX ? class.len : 0;
  put_bytes(&l->text, slice_of(class.data, item->class_len));
}

/* The smallest key is live (`row`), or dead (NULL). Puts all streams behind what it settles. */
static void list_settle_key(struct object_list *l, const struct row *row) {
  struct slice key = list_merge_key(&l->merge);
  struct slice common = key_common_prefix(key, l->merge.query.prefix, l->merge.query.delimiter);
  if (row && l->item_count == l->limit) {
    l->truncated = true;
    return;
  }
  if (row) list_add(l, common.len ? common : key, common.len ? NULL : row);
  for (unsigned i = 0; i < l->merge.stream_count; i++) {
    struct list_stream *s = &l->merge.streams[i];
    if (row && common.len)
      list_stream_skip(s, common);
    else if (list_is_at_key(s, key) && s->entry.skipped)
      list_stream_rewind(s);
    else if (list_is_at_key(s, key))
      list_stream_next(s);
  }
}

static void list_advance(struct object_list *l);

static void list_key_read(void *arg, int err, const struct row *row) {
  struct object_list *l = arg;
  l->read = NULL;
  if (err < 0 && err != ERR_NO_SUCH_KEY) {
    list_finish(l, ERR_UNAVAILABLE);
    return;
  }
  list_settle_key(l, err == 0 ? row : NULL);
  list_advance(l);
}

/* Decides the smallest key now (0), later (1), or not at all. */
static int list_decide(struct object_list *l) {
  struct classification c;
  list_classify(l, list_merge_key(&l->merge), &c);
  if (MUTANT(LIST_FLAGS_ONLY) && !c.flagged) c.verdict = VERDICT_ABSENT;
  if (c.verdict == VERDICT_CHOSEN || c.verdict == VERDICT_ABSENT) {
    bool live = c.verdict == VERDICT_CHOSEN && c.row.kind == ROW_PUT;
    list_settle_key(l, live ? &c.row : NULL);
    return 0;
  }
  if (l->merge.is_frozen) return ERR_UNAVAILABLE; /* others would have to be asked */
  int err = key_read_start(l->o, l->merge.pool, &l->merge.query.bucket, list_merge_key(&l->merge),
                           list_key_read, l, &l->read);
  return err < 0 ? err : 1;
}

static void list_advance(struct object_list *l) {
  while (!l->finished && !l->read) {
    int err = l->cancel_err;
    if (err == 0 && !list_merge_covered(&l->merge)) err = ERR_UNAVAILABLE;
    if (err < 0 || l->truncated) {
      list_finish(l, err);
      return;
    }
    if (list_merge_waits(&l->merge)) return;
    if (!list_merge_smallest(&l->merge)) {
      list_finish(l, 0);
      return;
    }
    err = list_decide(l);
    if (err < 0) list_finish(l, err);
  }
}

static void list_soon(struct env_timer *timer) {
  struct object_list *l = container_of(timer, struct object_list, soon);
  if (l->cancel_err) key_read_close(TAKE(l->read));
  list_advance(l);
}

static void list_changed(struct list_merge *m) {
  struct object_list *l = container_of(m, struct object_list, merge);
  if (!l->finished) list_advance(l);
}

int object_list_start(struct object_layer *o, const struct object_list_args *args,
                      object_list_cb cb, void *arg, struct object_list **ret_list) {
  struct object_list *l = calloc(1, sizeof *l);
  if (!l) return -ENOMEM;
  struct list_merge_args merge = {.bucket = args->bucket,
                                  .prefix = args->prefix,
                                  .delimiter = args->delimiter,
                                  .from = args->from,
                                  .limit = args->limit,
                                  .frozen = args->frozen};
  l->o = o;
  l->cb = cb;
  l->arg = arg;
  l->limit = args->limit;
  l->text.max = (size_t)args->limit * LIST_ITEM_BYTES_MAX;
  l->soon.fire = list_soon;
  l->merge.changed = list_changed;
  l->merge.idle = list_idle;
  o->running++;
  int err = list_merge_open(&l->merge, o, &merge);
  if (err == 0) l->items = calloc(args->limit, sizeof *l->items);
  if (err == 0 && !l->items) err = -ENOMEM;
  if (err < 0) {
    list_free(l);
    return err;
  }
  STAT_ADD(o->stats.lists, 1);
  env_timer_start(o->env, &l->soon, 0);
  *ret_list = l;
  return 0;
}

void object_list_cancel(struct object_list *l) {
  l->cancel_err = ERR_CANCELLED;
  env_timer_start(l->o->env, &l->soon, 0);
}
