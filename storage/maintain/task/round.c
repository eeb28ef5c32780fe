/* round.c: see round.h. */
#include "storage/maintain/task/round.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/invariant.h"
#include "config/base/sim_mutant.h"
#include "storage/protocol/slots.h"

static void round_over(struct env_timer *t) {
  struct round *rd = container_of(t, struct round, timer);
  list_remove(&rd->link);
  rd->done(rd->arg);
}

int round_open(struct round *rd, struct runner *r, unsigned count, void *arg) {
  *rd = (struct round){.runner = r, .arg = arg, .timer.fire = round_over};
  rd->calls = calloc(count, sizeof *rd->calls);
  if (!rd->calls) return -ENOMEM;
  rd->count = count;
  return 0;
}

void round_close(struct round *rd) {
  INVARIANT(rd->pending == 0);
  for (unsigned i = 0; i < rd->count; i++) peer_call_release(&rd->calls[i].call);
  free(rd->calls);
}

static void round_answered(struct peer_call *call) {
  struct round_call *c = container_of(call, struct round_call, call);
  c->pending = false;
  if (--c->round->pending == 0) round_over(&c->round->timer);
}

void round_ask(struct round *rd, unsigned i, struct peer *peer, const struct peer_request *req) {
  struct round_call *c = &rd->calls[i];
  peer_call_release(&c->call);
  *c = (struct round_call){.call = {.req = *req, .done = round_answered}, .round = rd};
  c->call.req.timeout_ms = rd->runner->o->peer_timeout_ms;
  if (rd->runner->stopping || peer->suspect || (!peer->up && !peer->local)) {
    c->call.reply.err = rd->runner->stopping ? ERR_SHUTDOWN : ERR_PEER_DOWN;
    return;
  }
  c->pending = true;
  rd->pending++;
  peer_send(peer, &c->call);
}

void round_ask_slots(struct round *rd, const struct key_place *place, struct slice key,
                     uint32_t slots, struct peer_request req) {
  req.pool = (uint8_t)place->pool;
  req.partition = (uint16_t)place->partition;
  req.bucket = place->bucket;
  req.key = key;
  slots_foreach(i, slots & slots_all(place->n)) {
    req.slot = (uint8_t)i;
    req.epoch = place->epochs[i];
    /* Make a witness refuse, since it may lack chosen rows and may still have purged ones. */
    if (key_place_is_witness(place, i) && req.verb != PEER_HEALED && !MUTANT(WITNESS_HEALS))
      req.epoch |= place->resizing;
    round_ask(rd, i, place->peers[i], &req);
  }
}

void round_sleep(struct round *rd, uint64_t ms, void (*done)(void *arg)) {
  rd->done = done;
  list_push_back(&rd->runner->rounds, &rd->link);
  if (!rd->pending) env_timer_start(rd->runner->o->env, &rd->timer, rd->runner->stopping ? 0 : ms);
}

void round_wait(struct round *rd, void (*done)(void *arg)) {
  round_sleep(rd, 0, done);
}

void round_cancel(struct round *rd) {
  if (rd->timer.armed) env_timer_start(rd->runner->o->env, &rd->timer, 0);
  for (unsigned i = 0; i < rd->count; i++)
    if (rd->calls[i].pending) peer_cancel(&rd->calls[i].call);
}
