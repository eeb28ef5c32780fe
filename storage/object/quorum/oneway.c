/* oneway.c: see oneway.h; and commit_send of settle.h. */
#include "storage/object/quorum/oneway.h"

#include <stdlib.h>

#include "config/base/log_limit.h"
#include "storage/object/quorum/settle.h"
#include "storage/protocol/slots.h"

struct oneway_op;
struct oneway_slot {
  struct peer_call call;
  struct oneway_op *op;
};
struct oneway_op {
  struct object_layer *o;
  unsigned pending;
  void (*done)(void *arg);
  void *arg;
  struct oneway_slot slots[]; /* The copy of the key follows them. */
};

static void oneway_done(struct peer_call *call) {
  struct oneway_op *op = container_of(call, struct oneway_slot, call)->op;
  peer_call_release(call);
  if (--op->pending) return;
  op->o->running--;
  if (op->done) op->done(op->arg);
  free(op);
}

unsigned oneway_send(struct object_layer *o, const struct key_place *place, struct slice key,
                     const struct peer_request *what, uint32_t to, void (*done)(void *arg),
                     void *arg) {
  uint32_t up = 0;
  slots_foreach(i, to & slots_all(place->n)) {
    /* No connection ends that would take the stage from a local drive that has hung. */
    const struct peer *peer = place->peers[i];
    if (peer->up || (peer->local && what->verb == PEER_DROP)) up |= 1u << i;
  }
  unsigned count = slots_count(up);
  if (!count) return 0;
  struct oneway_op *op = calloc(1, sizeof *op + count * sizeof *op->slots + key.len);
  if (!op) return 0; /* Losing any of these messages is safe. */
  *op = (struct oneway_op){.o = o, .pending = count, .done = done, .arg = arg};
  key = slice_copy(op->slots + count, key);
  o->running++;
  struct oneway_slot *s = op->slots;
  uint64_t epochs[MAP_SLOTS_MAX];
  object_layer_epochs(o, place, epochs);
  slots_foreach(i, up) {
    s->op = op;
    s->call.req = *what;
    object_layer_request(o, place, i, key, what->verb, &s->call);
    if (what->verb == PEER_COMMIT) s->call.req.epoch = epochs[i];
    s->call.done = oneway_done;
    peer_send(place->peers[i], &s->call);
    s++;
  }
  /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the last reply frees `op`. */
  return count;
}

void commit_send(struct object_layer *o, const struct key_place *place, struct slice key,
                 const struct version *ver, uint32_t missing, uint32_t to) {
  struct peer_request commit = {.verb = PEER_COMMIT, .ver = *ver, .commit.missing = missing};
  (void)oneway_send(o, place, key, &commit, to, nullptr, nullptr);
}

void commit_send_seen(struct object_layer *o, const struct key_place *place, struct slice key,
                      const struct row *row, uint32_t whole, uint32_t to) {
  struct peer_request commit = {.verb = PEER_COMMIT,
                                .ver = row->ver,
                                .commit = {.missing = slots_all(place->n) & ~whole,
                                           .of_mark = row->kind == ROW_KILLED,
                                           .if_first = true}};
  (void)oneway_send(o, place, key, &commit, to, nullptr, nullptr);
}

void damage_log(const struct object_layer *o, const struct key_place *place, struct slice key,
                uint32_t missing) {
  slots_foreach(i, missing) {
    const char *name = o->map->drives[place->peers[i]->drive].name;
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, name, "heal",
                "a read found a chunk missing or damaged on drive %s, and has queued it for "
                "healing: key %.*s",
                name, (int)key.len, (const char *)key.data);
  }
}

void commit_send_damage(struct object_layer *o, const struct key_place *place, struct slice key,
                        const struct version *ver, uint32_t missing) {
  damage_log(o, place, key, missing);
  commit_send(o, place, key, ver, missing, slots_all(place->n));
}
