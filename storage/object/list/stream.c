/* stream.c: paging through one drive. The order of keys is checked here: a drive that breaks
 * it would make the merge lose keys, so it is no replier any more. */
#include "storage/object/list/stream.h"

#include <assert.h>

#include "config/base/err.h"

bool key_after_prefix(struct slice prefix, uint8_t *out, size_t *ret_len) {
  size_t len = prefix.len;
  while (len > 0 && prefix.data[len - 1] == 0xff) len--;
  if (len == 0) return false;
  memcpy(out, prefix.data, len);
  out[len - 1]++;
  *ret_len = len;
  return true;
}

struct slice key_common_prefix(struct slice key, struct slice prefix, struct slice delimiter) {
  if (delimiter.len == 0 || key.len == 0 || !slice_starts_with(key, prefix))
    return (struct slice){0};
  const uint8_t *at =
      memmem(key.data + prefix.len, key.len - prefix.len, delimiter.data, delimiter.len);
  if (!at) return (struct slice){0};
  return slice_of(key.data, (size_t)(at - key.data) + delimiter.len);
}

static void stream_position(struct list_stream *s, struct slice from, bool after) {
  assert(from.len <= sizeof s->from_bytes);
  s->from = slice_copy(s->from_bytes, from);
  s->from_after = after;
  s->from_ver = (struct version){0};
}

/* Sets the position after row number `row` of the current entry, or after the whole key if it is
 * unreadable. */
static void stream_position_row(struct list_stream *s, unsigned row) {
  bool inside = s->query->versions && row < s->entry.row_count;
  stream_position(s, s->entry.key, !inside);
  if (inside) s->from_ver = s->entry.rows[row].ver;
}

static bool stream_row_in_order(const struct list_stream *s, int order) {
  if (order != 0 || version_is_zero(&s->from_ver)) return s->from_after ? order > 0 : order >= 0;
  return s->entry.row_count == 0 || version_cmp(&s->entry.rows[0].ver, &s->from_ver) < 0;
}

static bool stream_in_order(const struct list_stream *s) {
  int order = slice_cmp(s->entry.key, s->from);
  return stream_row_in_order(s, order) &&
         (!s->query->versions || s->entry.row_count > 0 || s->entry.corrupt) &&
         slice_starts_with(s->entry.key, s->query->prefix) &&
         !(s->page_is_rewound && s->entry.skipped);
}

/* The next entry of the page at hand becomes current. */
static void stream_read(struct list_stream *s) {
  int got = peer_list_next(&s->page, &s->entry);
  if (got == 0) {
    s->state = s->page.end ? LIST_STREAM_END : LIST_STREAM_EMPTY;
    return;
  }
  s->state = LIST_STREAM_ENTRY;
  s->row = 0;
  if (got < 0 || !stream_in_order(s)) list_stream_fail(s);
}

static void stream_page(struct peer_call *call) {
  struct list_stream *s = container_of(call, struct list_stream, call);
  s->pending = false;
  if (s->state == LIST_STREAM_ASKING) {
    int err = call->reply.err;
    if (err == 0 && object_layer_outlasted(s->o, s->began_ms)) err = ERR_TIMEOUT;
    if (err == 0) err = peer_list_open(slice_of(call->reply.body, call->reply.body_len), &s->page);
    /* A page that is empty and not the last would be asked for ever. */
    if (err == 0 && s->page.count == 0 && !s->page.end) err = ERR_PROTOCOL;
    if (err < 0)
      list_stream_fail(s);
    else
      stream_read(s);
  }
  s->changed(s);
}

void list_stream_init(struct list_stream *s, struct object_layer *o, struct peer *peer,
                      const struct list_query *query, struct slice from, bool after,
                      void (*changed)(struct list_stream *s)) {
  s->o = o;
  s->peer = peer;
  s->epoch = object_layer_epoch(o, peer);
  s->began_ms = env_now_ms(o->env);
  s->query = query;
  s->changed = changed;
  s->state = LIST_STREAM_EMPTY;
  stream_position(s, from, after);
}

void list_stream_ask(struct list_stream *s) {
  assert(s->state == LIST_STREAM_EMPTY && !s->pending);
  peer_call_release(&s->call);
  s->page_is_rewound = s->rewinding;
  s->rewinding = false;
  s->call.done = stream_page;
  struct peer_request *req = &s->call.req;
  *req = (struct peer_request){.verb = PEER_LIST,
                               .origin = s->query->no_client ? ORIGIN_BACKGROUND : ORIGIN_CLIENT,
                               .pool = (uint8_t)s->query->pool,
                               .epoch = s->epoch,
                               .timeout_ms = s->o->peer_timeout_ms,
                               .bucket = s->query->bucket,
                               .list = {.from = s->from,
                                        .after = s->from_after,
                                        .prefix = s->query->prefix,
                                        .delimiter = s->query->delimiter,
                                        .limit = s->query->page_entries,
                                        .with_attrs = s->query->with_attrs}};
  if (s->query->versions) {
    req->list.versions = true;
    req->list.below = s->from_ver;
  }
  if (s->page_is_rewound) {
    req->list.delimiter = (struct slice){0};
    req->list.limit = MIN(req->list.limit, LIST_REWIND_ENTRIES);
  }
  s->state = LIST_STREAM_ASKING;
  s->pending = true;
  peer_send(s->peer, &s->call);
}

void list_stream_next(struct list_stream *s) {
  assert(s->state == LIST_STREAM_ENTRY);
  stream_position_row(s, s->entry.row_count ? s->entry.row_count - 1 : 0);
  stream_read(s);
}

void list_stream_next_row(struct list_stream *s) {
  assert(s->state == LIST_STREAM_ENTRY);
  stream_position_row(s, s->row);
  if (++s->row >= s->entry.row_count) stream_read(s);
}

void list_stream_skip(struct list_stream *s, struct slice prefix) {
  while (s->state == LIST_STREAM_ENTRY && slice_starts_with(s->entry.key, prefix))
    list_stream_next(s);
  uint8_t after[KEY_BYTES_MAX];
  size_t len = 0;
  if (s->state != LIST_STREAM_EMPTY) return;
  if (key_after_prefix(prefix, after, &len))
    stream_position(s, slice_of(after, len), false);
  else
    s->state = LIST_STREAM_END;
}

void list_stream_rewind(struct list_stream *s) {
  assert(s->state == LIST_STREAM_ENTRY && s->entry.skipped);
  stream_position_row(s, s->row);
  s->rewinding = true;
  s->state = LIST_STREAM_EMPTY;
}

void list_stream_fail(struct list_stream *s) {
  s->state = LIST_STREAM_FAILED;
  if (s->pending) peer_cancel(&s->call);
}

void list_stream_release(struct list_stream *s) {
  assert(!s->pending);
  peer_call_release(&s->call);
}
