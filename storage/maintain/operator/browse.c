/* browse.c: see browse.h. */
#include "storage/maintain/operator/browse.h"

#include "config/base/err.h"

#define HEAL_PAGE_ENTRIES 500

static void heal_page_answered(struct peer_call *call) {
  struct heal_page *p = container_of(call, struct heal_page, call);
  struct byte_reader r = byte_reader_of(slice_of(call->reply.body, call->reply.body_len));
  struct peer_key_entry e;
  int err = call->reply.err;
  if (err == 0)
    while ((err = peer_keys_next(&r, &e)) == 1) p->entry(p, &e);
  const struct slice cursor = err == 0 ? peer_keys_cursor(&r) : (struct slice){0};
  if (cursor.len > sizeof p->cursor) err = ERR_PROTOCOL;
  p->cursor_len = err == 0 ? cursor.len : 0;
  if (p->cursor_len) memcpy(p->cursor, cursor.data, cursor.len);
  peer_call_release(call);
  p->done(p, err);
}

void heal_page_read(struct heal_page *p, struct object_layer *o, unsigned drive) {
  p->call = (struct peer_call){.done = heal_page_answered};
  p->call.req = (struct peer_request){
      .verb = PEER_HEAL_LIST,
      .epoch = o->placement->epoch,
      .timeout_ms = o->peer_timeout_ms,
      .keys = {.cursor = slice_of(p->cursor, p->cursor_len), .limit = HEAL_PAGE_ENTRIES}};
  peer_send(o->peers[drive], &p->call);
}

static void next_key_answered(struct peer_call *call) {
  struct next_key *n = container_of(call, struct next_key, call);
  struct peer_list list;
  struct peer_list_entry e = {0};
  int got = call->reply.err;
  if (got == 0) got = peer_list_open(slice_of(call->reply.body, call->reply.body_len), &list);
  if (got == 0) got = peer_list_next(&list, &e);
  if (got > 0 && e.key.len > sizeof n->found) got = ERR_PROTOCOL;
  const size_t len = got > 0 ? e.key.len : 0;
  if (len) memcpy(n->found, e.key.data, len);
  peer_call_release(call);
  n->done(n, MIN(got, 0), slice_of(n->found, len));
}

void next_key_read(struct next_key *n, struct object_layer *o, unsigned drive,
                   const struct id128 *bucket, struct slice prefix, struct slice after) {
  n->call = (struct peer_call){.done = next_key_answered};
  n->call.req =
      (struct peer_request){.verb = PEER_LIST,
                            .epoch = object_layer_epoch(o, o->peers[drive]),
                            .timeout_ms = o->peer_timeout_ms,
                            .bucket = *bucket,
                            .list = {.prefix = prefix, .from = after, .after = true, .limit = 1}};
  peer_send(o->peers[drive], &n->call);
}
