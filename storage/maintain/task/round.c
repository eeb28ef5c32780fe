/* round.c: see round.h. */
#include "storage/maintain/task/round.h"

#include "storage/protocol/slots.h"

struct round round_of(struct object_layer *o, unsigned count) {
  return (struct round){o, xcalloc(count, sizeof(struct round_call)), count};
}

void round_free(struct round *rd) {
  for (unsigned i = 0; i < rd->count; i++) peer_call_release(&rd->calls[i].call);
  free(rd->calls);
}

static void round_answered(struct peer_call *call) {
  struct round_call *c = container_of(call, struct round_call, call);
  struct round *rd = TAKE(c->round);
  if (--rd->pending == 0) fiber_done(&rd->wait, 0);
}

static void round_cancel(void *arg) {
  struct round *rd = arg;
  for (unsigned i = 0; i < rd->count; i++)
    if (rd->calls[i].round) peer_cancel(&rd->calls[i].call);
}

void round_send(struct round *rd, unsigned i, struct peer *peer, const struct peer_request *req) {
  struct peer_call *call = &rd->calls[i].call;
  peer_call_release(call);
  *call = (struct peer_call){*req, .done = round_answered};
  call->req.timeout_ms = rd->o->peer_timeout_ms;
  const bool silent = peer->suspect && !(peer->local && peer->up);
  if (fiber_cancelled() || silent || (!peer->up && !peer->local)) {
    call->reply.err = fiber_cancelled() ? ERR_SHUTDOWN : ERR_PEER_DOWN;
    return;
  }
  rd->calls[i].round = rd;
  rd->pending++;
  peer_send(peer, call);
}

_waits_ void round_wait(struct round *rd) {
  rd->wait = FIBER_WAIT(nullptr, round_cancel, rd);
  if (rd->pending) fiber_await(&rd->wait, 0);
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
    round_send(rd, i, place->peers[i], &req);
  }
  round_wait(rd);
}

_waits_ struct peer_reply drive_ask(struct object_layer *o, struct peer *peer,
                                    const struct peer_request *req) {
  struct round_call c = {0};
  struct round one = {o, &c, 1};
  round_send(&one, 0, peer, req);
  round_wait(&one);
  peer_call_release(&c.call);
  return c.call.reply;
}

_waits_ struct peer_reply local_maintain(const struct local_drive *local, uint64_t epoch,
                                         struct maintain_request maintain) {
  const struct peer_request req = {.verb = PEER_MAINTAIN, .epoch = epoch, .maintain = maintain};
  return drive_ask(local->runner->o, local->peer, &req);
}
