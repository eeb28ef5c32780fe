/* call.c: see call.h. */
#include "storage/object/feed/call.h"

#include "config/base/alloc.h"

static void call_answered(struct peer_call *call) {
  struct feed_call *c = container_of(call, struct feed_call, call);
  c->pending = false;
  c->o->running--;
  if (c->done)
    c->done(c->arg);
  else
    feed_call_close(c);
}

struct feed_call *feed_call_start(struct object_layer *o, unsigned drive,
                                  const struct peer_request *req, void (*done)(void *arg),
                                  void *arg) {
  const bool lists = req->verb == PEER_FEED_LIST;
  const struct slice more = lists ? req->keys.cursor : req->feed_ack.acks;
  struct feed_call *c = xcalloc(1, sizeof *c + req->key.len + more.len);
  *c = (struct feed_call){{.req = *req, .done = call_answered}, o, done, arg, .pending = true};
  struct peer_request *own = &c->call.req;
  own->timeout_ms = o->peer_timeout_ms;
  own->epoch = object_layer_epoch(o, o->peers[drive]);
  own->key.data = memcpy(c->bytes, req->key.data, req->key.len);
  if (more.len) memcpy(c->bytes + req->key.len, more.data, more.len);
  (lists ? &own->keys.cursor : &own->feed_ack.acks)->data = c->bytes + req->key.len;
  o->running++;
  peer_send(o->peers[drive], &c->call);
  return c;
}

void feed_call_close(struct feed_call *c) {
  if (feed_call_is_pending(c)) {
    c->done = nullptr;
    peer_cancel(&c->call);
  } else if (c) {
    peer_call_release(&c->call);
    free(c);
  }
}
