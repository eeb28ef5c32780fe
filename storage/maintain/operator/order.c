/* order.c: see order.h. */
#include "storage/maintain/operator/order.h"

_waits_ void operator_order_send(struct object_layer *o, unsigned first, unsigned count,
                                 struct maintain_request order, int *ret_errors) {
  const struct peer_request req = {
      .verb = PEER_MAINTAIN, .timeout_ms = o->peer_timeout_ms, .maintain = order};
  _cleanup_free_ struct peer_call *calls = xcalloc(count, sizeof *calls);
  for (unsigned i = 0; i < count; i++)
    calls[i] = (struct peer_call){req, .peer = o->peers[first + i]};
  await_peers(calls, count);
  for (unsigned i = 0; i < count; i++) {
    ret_errors[i] = calls[i].reply.err;
    peer_call_release(&calls[i]);
  }
}
