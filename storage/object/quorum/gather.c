/* gather.c: one round of READ or PROMISE.
 *
 * Memory: the replies (about 6 KiB a slot) are touched only where a drive answered. A gather is
 * freed when it is closed, no call is pending and no step is running: `holds` counts those. */
#include "storage/object/quorum/gather.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/invariant.h"
#include "storage/protocol/slots.h"

struct gather_call {
  struct peer_call call;
  struct gather *gather;
  struct peer_row *long_room;
  struct probe_call *probe; /* while it is pending */
};

/* A READ by op_id, for a mark that the slot's thinned reply may have left out. */
struct probe_call {
  struct peer_call call;
  struct gather *gather;
  struct mark_probe *result;
};

static void gather_free(struct gather *g) {
  for (unsigned i = 0; i < g->place.n; i++) {
    peer_call_release(&g->calls[i].call);
    free(g->calls[i].long_room);
  }
  g->o->running--;
  free(g->replies);
  free(g->calls);
  free(g);
}

static void gather_drop(struct gather *g) {
  assert(g->holds > 0);
  if (--g->holds == 0) gather_free(g);
}

/* The caller has a hold: the step may close the gather. */
static void gather_run_step(struct gather *g) {
  if (!g->stopped) g->args.step(g->args.arg, g);
}

static void gather_note_rows(struct gather *g, unsigned slot) {
  const struct peer_reply *reply = &g->calls[slot].call.reply;
  struct peer_rows *rows = &g->replies->rows[slot];
  int err = reply->err;
  if (err == 0 && object_layer_outlasted(g->o, g->began_ms)) err = ERR_TIMEOUT;
  if (err == 0)
    err = peer_rows_decode_long(slice_of(reply->body, reply->body_len), &g->place.bucket, g->key,
                                rows, &g->calls[slot].long_room);
  const bool promises = g->args.verb == PEER_PROMISE;
  bool witness = key_place_is_witness(&g->place, slot);
  if (MUTANT(WITNESS_IS_BASE) && promises) witness = false;
  if (MUTANT(WITNESS_IS_READ) && !promises) witness = false;
  if (err == 0 && witness) g->replies->witness = rows;
  if (err == 0 && witness && !promises) err = ERR_NO_VOTE;
  g->err[slot] = err;
  if (err == 0) {
    g->replied |= 1u << slot;
    g->replies->replied[slot] = !witness;
    object_layer_saw(g->o, &rows->promised);
    object_layer_saw(g->o, &rows->floor);
    if (rows->count > 0) object_layer_saw(g->o, &rows->rows[0].row.ver);
    return;
  }
  if (err == ERR_PROMISED || err == ERR_FLOOR || err == ERR_CLOCK) {
    g->nacked |= 1u << slot;
    version_raise(&g->nack_ver, &reply->highest);
    object_layer_saw(g->o, &reply->highest);
    return;
  }
  g->failed |= 1u << slot;
}

static void gather_probe_reply(struct peer_call *call);

/* Sends the probes that CLASSIFY needs. If one fails, the round stays without a verdict. */
static void gather_probe(struct gather *g) {
  struct key_replies *replies = g->replies;
  bool thinned = false;
  slots_foreach(i, g->replied) thinned |= replies->rows[i].thinned;
  if (!thinned || g->args.newest_only || MUTANT(MARK_UNASKED)) return;
  struct classification c;
  classify(&g->place, replies, &c);
  const unsigned at = key_replies_find_probe(replies, &c.unsaid_of);
  if (!c.unsaid || at == ARRAY_LEN(replies->probes)) return;
  /* "No mark" holds for the time of a reply only if the drive says so after that reply. */
  INVARIANT(!(c.unsaid & ~g->replied));
  if (at == replies->probe_count)
    replies->probes[replies->probe_count++] = (struct mark_probe){.op_id = c.unsaid_of};
  const uint32_t slots = c.unsaid & ~replies->probes[at].asked & ~g->pending;
  slots_foreach(i, slots) {
    struct probe_call *probe = g->calls[i].probe = malloc(sizeof *probe);
    if (!probe) return;
    *probe = (struct probe_call){{.done = gather_probe_reply}, g, &replies->probes[at]};
    object_layer_request(g->o, &g->place, i, g->key, PEER_READ, &probe->call);
    probe->call.req.read.by_op = true;
    probe->call.req.read.op_id = c.unsaid_of;
    probe->result->asked |= 1u << i;
    g->pending |= 1u << i;
    g->holds++;
    peer_send(g->place.peers[i], &probe->call);
  }
}

static void gather_note_probe(const struct gather *g, const struct probe_call *probe) {
  const struct peer_reply *reply = &probe->call.reply;
  struct peer_rows rows;
  if (reply->err < 0 || object_layer_outlasted(g->o, g->began_ms) ||
      peer_rows_decode(slice_of(reply->body, reply->body_len), &g->place.bucket, g->key, &rows) < 0)
    return;
  if (rows.killed_count || MUTANT(THINNED_IS_KILLED))
    probe->result->marked |= 1u << probe->call.req.slot;
  else
    probe->result->unmarked |= 1u << probe->call.req.slot;
}

static void gather_probe_reply(struct peer_call *call) {
  struct probe_call *probe = container_of(call, struct probe_call, call);
  struct gather *g = probe->gather;
  g->pending &= ~(1u << call->req.slot);
  g->calls[call->req.slot].probe = nullptr;
  if (!g->stopped) {
    gather_note_probe(g, probe);
    gather_probe(g);
    gather_run_step(g);
  }
  peer_call_release(call);
  free(probe);
  gather_drop(g);
}

static void gather_reply(struct peer_call *call) {
  struct gather_call *gc = container_of(call, struct gather_call, call);
  struct gather *g = gc->gather;
  unsigned slot = call->req.slot;
  g->pending &= ~(1u << slot);
  if (!g->stopped) {
    latch_tried(g->args.latch, call);
    gather_note_rows(g, slot);
    gather_probe(g);
    if (g->failed >> slot & 1) gather_ask_more(g, gather_pick(&g->place, 1, g->spare));
    gather_run_step(g);
  }
  gather_drop(g);
}

static void gather_hedge(struct env_timer *timer) {
  struct gather *g = container_of(timer, struct gather, hedge);
  if (g->spare == 0) return;
  STAT_ADD(g->o->stats.hedges, 1);
  g->holds++;
  gather_ask_more(g, g->spare);
  gather_run_step(g);
  gather_drop(g);
}

static void gather_ask(struct gather *g, unsigned slot) {
  struct gather_call *gc = &g->calls[slot];
  gc->gather = g;
  gc->call.done = gather_reply;
  object_layer_request(g->o, &g->place, slot, g->key, g->args.verb, &gc->call);
  gc->call.req.ver = g->args.ver;
  gc->call.req.read.wants_inline = g->args.want_inline >> slot & 1;
  gc->call.req.read.takes_long = !g->args.newest_only;
  if (!id128_is_zero(&g->args.data_id))
    gc->call.req.read.data_id = slice_of(&g->args.data_id, sizeof g->args.data_id);
  if (g->args.by_op) {
    gc->call.req.read.by_op = true;
    gc->call.req.read.by_name = g->args.by_name;
    gc->call.req.read.beneath = g->args.beneath;
    gc->call.req.read.op_id = g->args.op_id;
  }
  latch_try_with(g->args.latch, &gc->call.req);
  g->pending |= 1u << slot;
  g->holds++;
  peer_send(g->place.peers[slot], &gc->call);
}

void gather_ask_more(struct gather *g, uint32_t slots) {
  slots &= slots_all(g->place.n) & ~g->asked;
  g->asked |= slots;
  g->spare &= ~slots;
  slots_foreach(i, slots) gather_ask(g, i);
}

int gather_start(struct object_layer *o, const struct gather_args *args,
                 struct gather **ret_gather) {
  assert((args->verb == PEER_READ || args->verb == PEER_PROMISE) && args->step);
  assert((args->ask & slots_all(args->place->n)) != 0 && args->key.len > 0);
  struct gather *g = calloc(1, sizeof *g + args->key.len);
  if (!g) return -ENOMEM;
  g->calls = calloc(args->place->n, sizeof *g->calls);
  g->replies =
      malloc(offsetof(struct key_replies, rows) + args->place->n * sizeof(struct peer_rows));
  if (!g->calls || !g->replies) {
    free(g->calls);
    free(g->replies);
    free(g);
    return -ENOMEM;
  }
  memset(g->replies->replied, 0, sizeof g->replies->replied);
  g->replies->under = (struct version){0};
  g->replies->witness = nullptr;
  g->replies->probe_count = 0;
  g->replies->settled_mark = (struct id128){{0}};
  g->replies->by_op = args->by_op && !id128_is_zero(&args->op_id);
  g->o = o;
  g->place = *args->place;
  object_layer_epochs(o, &g->place, g->place.epochs);
  g->began_ms = env_now_ms(o->env);
  g->key = slice_copy(g->key_bytes, args->key);
  g->args = *args;
  g->args.place = &g->place;
  g->args.key = g->key;
  g->hedge.fire = gather_hedge;
  g->holds = 1; /* until gather_close */
  o->running++;
  g->spare = args->spare & ~args->ask & slots_all(g->place.n);
  gather_ask_more(g, args->ask);
  if (args->hedge_ms && g->spare) env_timer_start(o->env, &g->hedge, args->hedge_ms);
  *ret_gather = g;
  return 0;
}

bool gather_needs_op_id(const struct gather *g, const struct classification *c) {
  if (c->verdict != VERDICT_CHOSEN && c->verdict != VERDICT_UNDETERMINED) return false;
  return g->args.by_name && c->row.kind != ROW_KILLED && !id128_eq(&c->row.op_id, &g->args.op_id) &&
         slots_count(c->acked) < g->place.r;
}

bool gather_forward_answers(const struct gather *g, const struct classification *c) {
  return c->row.kind != ROW_KILLED && !g->replies->by_op && version_is_zero(&g->replies->under) &&
         !MUTANT(FORWARD_REREADS);
}

bool gather_awaits_chunks(const struct gather *g, const struct classification *c) {
  return g->pending && c->replies < g->place.q && row_has_data(&c->row) &&
         !object_layer_decodable(g->o, &g->place, c->healthy);
}

void gather_stop(struct gather *g) {
  if (g->stopped) return;
  g->stopped = true;
  env_timer_stop(g->o->env, &g->hedge);
  for (unsigned i = 0; i < g->place.n; i++)
    if (g->pending >> i & 1)
      peer_cancel(g->calls[i].probe ? &g->calls[i].probe->call : &g->calls[i].call);
}

void gather_close(struct gather *g) {
  if (!g || g->closed) return;
  gather_stop(g);
  g->closed = true;
  gather_drop(g);
}

uint32_t gather_pick(const struct key_place *place, unsigned count, uint32_t among) {
  uint32_t picked = 0;
  for (unsigned rank = 0; rank < 4; rank++)
    for (unsigned i = 0; i < place->n && count > 0; i++) {
      const struct peer *peer = place->peers[i];
      unsigned is = !peer->up ? 3 : peer->suspect ? 2 : place->slow >> i & 1;
      if (is != rank || !(among >> i & 1)) continue;
      picked |= 1u << i;
      count--;
    }
  return picked;
}
