/* order.c: see order.h. */
#include "storage/maintain/operator/order.h"

#include <errno.h>
#include <stdlib.h>

struct sending {
  operator_order_cb cb;
  void *arg;
  unsigned pending;
  struct sent {
    struct peer_call call;
    struct sending *sending;
  } calls[];
};

static struct maintain_request request_of(struct operator_order order) {
  if (order.kind == OPERATOR_SCRUB)
    return (struct maintain_request){.op = MAINTAIN_SCRUB_START,
                                     .scrub_flags = SCRUB_CHUNKS | SCRUB_HURRIES};
  if (order.kind == OPERATOR_BANDWIDTH)
    return (struct maintain_request){.op = MAINTAIN_BANDWIDTH,
                                     .bytes_per_second = order.bytes_per_second};
  return (struct maintain_request){.op = MAINTAIN_WRITE_OFF};
}

static void order_answered(struct peer_call *call) {
  struct sending *s = container_of(call, struct sent, call)->sending;
  s->cb(s->arg, call->peer->drive, call->reply.err, --s->pending == 0);
  peer_call_release(call);
  if (s->pending == 0) free(s);
}

int operator_order_send(struct object_layer *o, unsigned drive, struct operator_order order,
                        operator_order_cb cb, void *arg) {
  const unsigned count = drive == ALL_DRIVES ? o->map->drive_count : 1;
  const struct peer_request req = {
      .verb = PEER_MAINTAIN, .timeout_ms = o->peer_timeout_ms, .maintain = request_of(order)};
  struct sending *s = malloc(sizeof *s + count * sizeof *s->calls);
  if (!s) return -ENOMEM;
  *s = (struct sending){cb, arg, count};
  unsigned i = 0;
  do {
    s->calls[i] = (struct sent){{.req = req, .done = order_answered}, s};
    peer_send(o->peers[drive == ALL_DRIVES ? i : drive], &s->calls[i].call);
  } while (++i < count);
  return 0;
}
