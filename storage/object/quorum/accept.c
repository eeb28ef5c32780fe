/* accept.c: see accept.h. */
#include "storage/object/quorum/accept.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/quorum/latch.h"
#include "storage/object/quorum/oneway.h"
#include "storage/object/quorum/settle.h"
#include "storage/protocol/slots.h"

int accept_open(struct accept *a, struct object_layer *o, const struct key_place *place,
                struct slice key, uint8_t *bytes, size_t len, void (*changed)(void *arg),
                void *arg) {
  *a = (struct accept){.o = o, .place = place, .key = key, .changed = changed, .arg = arg};
  object_layer_epochs(o, place, a->epochs);
  int err = row_decode(slice_of(bytes, len), &place->bucket, key, &a->row);
  if (err < 0) return err;
  a->slots = calloc(place->n, sizeof *a->slots);
  if (!a->slots) return -ENOMEM;
  for (unsigned i = 0; i < place->n; i++) a->slots[i].accept = a;
  a->bytes = bytes;
  a->bytes_len = len;
  return 0;
}

void accept_close(struct accept *a) {
  if (a->slots)
    for (unsigned i = 0; i < a->place->n; i++) peer_call_release(&a->slots[i].call);
  free(a->slots);
  free(a->bytes);
  free(a->confirm.bytes);
  *a = (struct accept){0};
}

/* After these the drive has said that it did not store the row, and no copy of the message is left
 * that could still be stored. After anything else (a timeout, a lost connection, a failed drive)
 * the row may be there. */
static bool accept_is_refusal(int err) {
  switch (err) {
    case ERR_PROMISED:
    case ERR_FLOOR:
    case ERR_CLOCK:
    case ERR_STALE_EPOCH:
    case ERR_NO_VOTE:
    case ERR_NO_REGISTER:
    case ERR_VER_REUSED:
    case ERR_BUCKET_DELETING:
    case ERR_BUCKET_MOVING:
    case ERR_UPLOAD_OVER:
    case ERR_NO_SPACE:
    case ERR_NO_CHUNK:
    case ERR_CORRUPT:
    case ERR_TOO_LARGE:
    case ERR_INVALID:
      return true;
    default:
      return false;
  }
}

static void accept_done(struct peer_call *call) {
  struct accept_slot *s = container_of(call, struct accept_slot, call);
  struct accept *a = s->accept;
  uint32_t bit = 1u << (s - a->slots);
  a->pending &= ~bit;
  s->err = call->reply.err;
  if (s->err == 0) {
    a->confirm.acked |= bit & a->confirm.asked;
    a->acked |= bit;
    if (call->reply.accept.superseded) a->superseded |= bit;
    if (call->reply.accept.killed) a->killed |= bit;
  } else if (a->confirm.asked & bit) { /* The drive keeps the row that it has acked. */
    if (s->err == ERR_CONFLICT || s->err == ERR_PROMISED || s->err == ERR_FLOOR) a->promised = true;
  } else if (accept_is_refusal(s->err)) {
    a->refused |= bit;
    if (s->err == ERR_PROMISED || s->err == ERR_FLOOR) a->promised = true;
    version_raise(&a->nack, &call->reply.highest);
    object_layer_saw(a->o, &a->nack);
  } else {
    a->failed |= bit;
    if (s->err == ERR_CONFLICT) {
      a->overtaken |= bit;
      a->promised = true;
    }
  }
  peer_call_release(call);
  a->changed(a->arg);
}

static void accept_call(struct accept *a, unsigned slot, struct slice row,
                        const struct peer_unit *units, unsigned unit_count) {
  struct accept_slot *s = &a->slots[slot];
  s->call = (struct peer_call){.done = accept_done};
  object_layer_request(a->o, a->place, slot, a->key, PEER_ACCEPT, &s->call);
  struct peer_request *req = &s->call.req;
  req->to_segment = unit_count && a->to_segment;
  if (a->imports) req->origin = ORIGIN_IMPORT;
  req->epoch = a->epochs[slot];
  req->accept = a->ask;
  req->accept.upload = a->upload;
  req->row = row;
  req->ver = a->row.ver;
  req->accept.data_id = a->row.data_id;
  req->accept.profile = a->row.profile;
  req->unit_count = unit_count;
  for (unsigned i = 0; i < unit_count; i++) req->units[i] = units[i];
  a->pending |= 1u << slot;
  peer_send(a->place->peers[slot], &s->call);
}

void accept_send(struct accept *a, unsigned slot, const struct peer_unit *units,
                 unsigned unit_count) {
  uint32_t bit = 1u << slot;
  a->refused &= ~bit;
  if (a->place->peers[slot]->up) {
    accept_call(a, slot, slice_of(a->bytes, a->bytes_len), units, unit_count);
  } else {
    a->slots[slot].err = ERR_PEER_DOWN;
    a->refused |= bit;
  }
}

unsigned accept_confirm(struct accept *a) {
  uint32_t to = a->acked & ~a->confirm.asked;
  a->confirm.asked |= to;
  if (!a->confirm.bytes) {
    struct row row = a->row;
    row_confirm(&row);
    if (row_encode(&row, nullptr, 0, &a->place->bucket, a->key, &a->confirm.bytes,
                   &a->confirm.bytes_len) < 0)
      return 0;
    STAT_ADD(a->o->stats.confirms, 1);
  }
  slots_foreach(i, to)
      accept_call(a, i, slice_of(a->confirm.bytes, a->confirm.bytes_len), nullptr, 0);
  return slots_count(to);
}

void accept_cancel(struct accept *a, uint32_t slots) {
  slots_foreach(i, slots & a->pending) peer_cancel(&a->slots[i].call);
}

static bool accept_is_enough(const struct accept *a, uint32_t acked, uint32_t confirmed) {
  const struct key_place *place = a->place;
  if (a->row.kind == ROW_KILLED) return slots_count(acked) >= place->q;
  if (a->row.rule == RULE_FIRST_W) return slots_count(acked) >= place->w_first;
  if (a->row.rule == RULE_CONFIRMED || MUTANT(ACK_AT_W)) return slots_count(acked) >= place->q;
  return !(a->row.holders & ~acked) || slots_count(confirmed) >= place->q;
}

bool accept_chosen(const struct accept *a) {
  return accept_is_enough(a, a->acked, a->confirm.acked);
}

bool accept_may_be_chosen(const struct accept *a, uint32_t coming) {
  uint32_t unconfirmed = a->confirm.asked & ~a->confirm.acked & ~a->pending;
  return accept_is_enough(a, a->acked | coming, (a->acked | coming) & ~unconfirmed);
}

void accept_commit(struct accept *a, uint32_t missing) {
  if (!accept_chosen(a) && !MUTANT(EARLY_COMMIT)) return;
  /* A drive that acked "superseded" has no row to flag, and one was chosen above this: nothing of
   * this version is worth healing. */
  if (a->superseded & ~a->killed) missing = 0;
  if (MUTANT(PENDING_UNNAMED)) missing &= ~a->pending;
  const bool of_mark = a->row.kind == ROW_KILLED;
  struct peer_request commit = {
      .verb = PEER_COMMIT, .ver = a->row.ver, .commit = {.missing = missing, .of_mark = of_mark}};
  struct peer_request healed = {
      .verb = PEER_HEALED, .ver = a->row.ver, .healed = {.of_mark = of_mark, .lazy = true}};
  uint32_t to = a->acked & ~a->superseded & ~a->committed, stale = 0;
  slots_foreach(i, a->pending ? 0 : a->committed) {
    if (missing & ~a->slots[i].told) to |= 1u << i;
    if (a->slots[i].told & ~missing) stale |= 1u << i;
    healed.healed.slots |= a->slots[i].told & ~missing;
  }
  slots_foreach(i, to | stale) a->slots[i].told = missing;
  a->committed |= to;
  latch_release_with(TAKE(a->latch), &commit, to);
  (void)oneway_send(a->o, a->place, a->key, &commit, to, nullptr, nullptr);
  (void)oneway_send(a->o, a->place, a->key, &healed, stale, nullptr, nullptr);
}
