/* round.c: see round.h. */
#include "storage/maintain/task/round.h"

#include "storage/protocol/slots.h"

struct round round_of(struct object_layer *o, unsigned count) {
  return (struct round){o, xcalloc(count, sizeof(struct peer_call)), count};
}

void round_free(struct round *rd) {
  for (unsigned i = 0; i < rd->count; i++) peer_call_release(&rd->calls[i]);
  free(rd->calls);
}

void round_add(struct round *rd, unsigned i, struct peer *peer, const struct peer_request *req) {
  struct peer_call *call = &rd->calls[i];
  peer_call_release(call);
  *call = (struct peer_call){*req, {.err = fiber_cancelled() ? ERR_SHUTDOWN : ERR_PEER_DOWN}};
  call->req.timeout_ms = rd->o->peer_timeout_ms;
  if (!fiber_cancelled() && !peer->suspect && (peer->up || peer->local)) call->peer = peer;
}

_waits_ void round_ask(struct round *rd) {
  await_peers(rd->calls, rd->count);
  for (unsigned i = 0; i < rd->count; i++) rd->calls[i].peer = NULL;
}

_waits_ void round_ask_slots(struct round *rd, const struct key_place *place,
                             const struct peer_work *e, uint32_t slots, struct peer_request req) {
  req.pool = (uint8_t)place->pool;
  req.partition = (uint16_t)place->partition;
  req.bucket = place->bucket;
  req.key = e->key;
  req.ver = e->ver;
  slots_foreach(i, slots & slots_all(place->n)) {
    req.slot = (uint8_t)i;
    req.epoch = place->epochs[i];
    /* Make a witness refuse, since it may lack chosen rows and may still have purged ones. */
    if (key_place_is_witness(place, i) && req.verb != PEER_HEALED && !MUTANT(WITNESS_HEALS))
      req.epoch |= place->resizing;
    round_add(rd, i, place->peers[i], &req);
  }
  round_ask(rd);
}

_waits_ struct peer_reply drive_ask(struct object_layer *o, struct peer *peer,
                                    const struct peer_request *req) {
  struct peer_call call = {0};
  struct round one = {o, &call, 1};
  round_add(&one, 0, peer, req);
  round_ask(&one);
  peer_call_release(&call);
  return call.reply;
}

_waits_ struct peer_reply local_maintain(const struct local_drive *local, uint64_t epoch,
                                         struct maintain_request maintain) {
  const struct peer_request req = {.verb = PEER_MAINTAIN, .epoch = epoch, .maintain = maintain};
  return drive_ask(local->runner->o, local->peer, &req);
}
