/* rebuild.c: see rebuild.h.
 *
 *   read a window -> CRC and digest (CPU work) -> stage at every slot still in -> next window
 *
 * A rebuild holds one window at a time. A healer gets its speed from running several. */
#include "storage/object/quorum/rebuild.h"

#include <errno.h>
#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/quorum/oneway.h"
#include "storage/protocol/slots.h"

struct rebuild_slot {
  struct peer_call call;
  struct rebuild *rebuild;
  struct chunk_digest digest;
  uint32_t crcs[PEER_UNITS_MAX]; /* of the window */
  uint8_t *bytes;                /* inline: the chunk */
  size_t len;
  struct peer_unit units[PEER_UNITS_MAX]; /* inline: in bytes */
};

enum rebuild_state { REBUILD_READING, REBUILD_WORKING, REBUILD_STAGING, REBUILD_DONE };

struct rebuild {
  struct object_layer *o;
  const struct key_place *place;
  struct slice key;
  const struct row *row;
  struct stripe_geometry g;
  bool is_inline, mismatched;
  uint32_t want, alive, staged, pending;
  uint64_t (*pause_ms)(void *arg, uint64_t bytes);
  rebuild_cb cb;
  void *arg;
  struct stripe_reader *reader;
  struct stripe_window window;
  uint64_t next; /* stripes before this one are done */
  enum rebuild_state state;
  struct env_work work;
  struct env_timer start;
  int err;
  struct rebuild_slot slots[]; /* place->n */
};

bool object_is_inline(const struct object_layer *o, const struct stripe_geometry *g) {
  uint64_t max = MIN(o->inline_max_bytes, (uint64_t)PEER_INLINE_BYTES_MAX);
  return g->stripe_count <= PEER_UNITS_MAX && stripe_chunk_len_max(g) <= max;
}

bool object_is_appended(const struct object_layer *o, const struct stripe_geometry *g) {
  return g->stripe_count <= PEER_UNITS_MAX && stripe_chunk_len_max(g) <= o->append_max_bytes &&
         !object_is_inline(o, g);
}

static void rebuild_window_put(struct rebuild *rb) {
  if (rb->window.buf.data) env_buf_put(rb->o->env, &rb->window.buf);
}

static void rebuild_drop(struct rebuild *rb, uint32_t slots) {
  struct peer_request drop = {.verb = PEER_DROP,
                              .chunk = {.data_id = rb->row->data_id, .profile = rb->row->profile}};
  (void)oneway_send(rb->o, rb->place, rb->key, &drop, slots & rb->staged, nullptr, nullptr);
  rb->staged &= ~slots;
}

/* Returns the chunk whose digest vouches for a slot's. See row_takes_digest. */
static unsigned rebuild_model(const struct rebuild *rb, unsigned slot) {
  return slot < profile_n(&rb->row->profile) ? slot : 0;
}

/* Returns the slots whose finished chunk matches the row's digest. */
static uint32_t rebuild_verify(struct rebuild *rb) {
  uint32_t ready = 0;
  slots_foreach(i, rb->alive) {
    struct id128 digest;
    chunk_digest_end(&rb->slots[i].digest, &digest);
    if (id128_eq(&digest, &rb->row->digests[rebuild_model(rb, i)]) || MUTANT(DIGEST_UNCOMPARED))
      ready |= 1u << i;
  }
  rebuild_drop(rb, rb->want & ~ready);
  return ready;
}

static void rebuild_end(struct rebuild *rb) {
  rebuild_window_put(rb);
  rb->state = REBUILD_DONE;
  uint32_t ready = 0;
  if (rb->err == 0) {
    ready = rebuild_verify(rb);
    rb->mismatched = !ready;
    if (!ready) rb->err = ERR_UNAVAILABLE;
  } else {
    rebuild_drop(rb, rb->want);
  }
  stripe_reader_close(TAKE(rb->reader));
  rb->cb(rb->arg, rb->err, ready);
}

static void rebuild_read_next(struct rebuild *rb) {
  rebuild_window_put(rb);
  if (rb->err == 0 && !rb->alive) rb->err = ERR_UNAVAILABLE;
  if (rb->err < 0 || rb->next == rb->g.stripe_count) {
    rebuild_end(rb);
    return;
  }
  rb->state = REBUILD_READING;
  stripe_reader_read(rb->reader, rb->next, rb->g.stripe_count - rb->next);
}

/* Runs on a CPU lane: touches the window, the digests and the inline chunks. */
static void rebuild_work_run(struct env_work *w) {
  struct rebuild *rb = container_of(w, struct rebuild, work);
  for (unsigned at = 0; at < rb->window.count; at++) {
    uint64_t stripe = rb->window.first + at;
    slots_foreach(i, rb->alive) {
      struct rebuild_slot *s = &rb->slots[i];
      uint32_t len = stripe_unit_len(&rb->g, stripe, i);
      const uint8_t *unit = stripe_window_unit(&rb->window, at, i);
      uint32_t crc = unit_crc(&rb->row->data_id, i, stripe, unit, len);
      s->crcs[at] = crc;
      const unsigned model = rebuild_model(rb, i);
      const uint32_t model_len = stripe_unit_len(&rb->g, stripe, model);
      chunk_digest_unit(
          &s->digest,
          model == i ? crc : unit_crc(&rb->row->data_id, model, stripe, unit, model_len),
          model_len);
      if (!rb->is_inline) continue;
      s->units[stripe] = (struct peer_unit){.data = s->bytes + s->len, .len = len, .crc = crc};
      if (len) memcpy(s->bytes + s->len, unit, len);
      s->len += len;
    }
  }
}

static void rebuild_stage_done(struct peer_call *call) {
  struct rebuild_slot *s = container_of(call, struct rebuild_slot, call);
  struct rebuild *rb = s->rebuild;
  uint32_t bit = 1u << (s - rb->slots);
  rb->pending &= ~bit;
  if (call->reply.err < 0) rb->alive &= ~bit;
  if (call->reply.err == ERR_NO_SPACE && !rb->alive && rb->err == 0) rb->err = ERR_NO_SPACE;
  peer_call_release(call);
  if (rb->pending) return;
  uint64_t bytes = 0;
  for (unsigned i = 0; i < call->req.unit_count; i++) bytes += call->req.units[i].len;
  uint64_t pause = rb->pause_ms ? rb->pause_ms(rb->arg, bytes * rb->row->profile.k) : 0;
  rebuild_window_put(rb);
  if (pause && rb->err == 0 && rb->next < rb->g.stripe_count)
    env_timer_start(rb->o->env, &rb->start, pause);
  else
    rebuild_read_next(rb);
}

static void rebuild_stage(struct rebuild *rb, unsigned slot) {
  struct rebuild_slot *s = &rb->slots[slot];
  s->call = (struct peer_call){.done = rebuild_stage_done};
  object_layer_request(rb->o, rb->place, slot, rb->key, PEER_STAGE, &s->call);
  struct peer_request *req = &s->call.req;
  req->chunk.data_id = rb->row->data_id;
  req->chunk.profile = rb->row->profile;
  req->chunk.unit_first = rb->window.first;
  req->unit_count = rb->window.count;
  for (unsigned at = 0; at < rb->window.count; at++)
    req->units[at] = (struct peer_unit){.data = stripe_window_unit(&rb->window, at, slot),
                                        .len = stripe_unit_len(&rb->g, rb->window.first + at, slot),
                                        .crc = s->crcs[at]};
  rb->pending |= 1u << slot;
  rb->staged |= 1u << slot;
  peer_send(rb->place->peers[slot], &s->call);
}

static void rebuild_work_done(struct env_work *w) {
  struct rebuild *rb = container_of(w, struct rebuild, work);
  rb->next = rb->window.first + rb->window.count;
  if (rb->err < 0 || rb->is_inline) {
    rebuild_read_next(rb);
    return;
  }
  rb->state = REBUILD_STAGING;
  slots_foreach(i, rb->alive) rebuild_stage(rb, i);
  if (!rb->pending) rebuild_read_next(rb);
}

static void rebuild_window(void *arg, int err, struct stripe_window *window) {
  struct rebuild *rb = arg;
  if (err == 0) rb->window = *window;
  if (rb->err == 0) rb->err = err;
  if (rb->err < 0) {
    rebuild_end(rb);
    return;
  }
  rb->state = REBUILD_WORKING;
  rb->work.run = rebuild_work_run;
  rb->work.done = rebuild_work_done;
  rb->work.cost_bytes =
      (size_t)rb->window.count * rb->row->profile.unit_bytes * slots_count(rb->alive);
  env_work(rb->o->env, &rb->work);
}

static void rebuild_started(struct env_timer *t) {
  rebuild_read_next(container_of(t, struct rebuild, start));
}

void rebuild_close(struct rebuild *rb) {
  if (!rb) return;
  for (unsigned i = 0; i < rb->place->n; i++) {
    chunk_digest_abort(&rb->slots[i].digest);
    free(rb->slots[i].bytes);
  }
  rb->o->running--;
  free(rb);
}

static int rebuild_slot_open(struct rebuild *rb, unsigned slot) {
  struct rebuild_slot *s = &rb->slots[slot];
  if (rb->is_inline) {
    s->bytes = malloc((size_t)stripe_chunk_len(&rb->g, slot) + 1);
    if (!s->bytes) return -ENOMEM;
  }
  return chunk_digest_begin(&s->digest, &rb->row->data_id, rebuild_model(rb, slot));
}

int rebuild_start(struct object_layer *o, const struct rebuild_args *args,
                  struct rebuild **ret_rebuild) {
  const struct key_place *place = args->place;
  const struct row *row = args->row;
  uint32_t want = args->want;
  struct rebuild *rb = calloc(1, sizeof *rb + place->n * sizeof *rb->slots);
  if (!rb) return -ENOMEM;
  rb->o = o;
  rb->place = place;
  rb->key = args->key;
  rb->row = row;
  rb->g = row_geometry(row);
  rb->is_inline = object_is_inline(o, &rb->g) || (args->appends && object_is_appended(o, &rb->g));
  rb->want = rb->alive = want;
  rb->pause_ms = args->pause_ms;
  rb->cb = args->cb;
  rb->arg = args->arg;
  rb->start.fire = rebuild_started;
  for (unsigned i = 0; i < place->n; i++) rb->slots[i].rebuild = rb;
  o->running++;
  int err = 0;
  slots_foreach(i, want) if (err == 0) err = rebuild_slot_open(rb, i);
  if (err == 0)
    err = stripe_reader_open(o, place, row, args->healthy, want, args->inline_chunks,
                             rebuild_window, rb, &rb->reader);
  if (err < 0) {
    rebuild_close(rb);
    return err;
  }
  stripe_reader_avoid(rb->reader, args->avoid);
  env_timer_start(o->env, &rb->start, 0);
  *ret_rebuild = rb;
  return 0;
}

bool rebuild_mismatched(const struct rebuild *rb) {
  return rb->mismatched;
}

void rebuild_cancel(struct rebuild *rb) {
  if (rb->state == REBUILD_DONE || rb->err < 0) return;
  rb->err = ERR_CANCELLED;
  if (rb->start.armed) env_timer_start(rb->o->env, &rb->start, 0);
  slots_foreach(i, rb->pending) peer_cancel(&rb->slots[i].call);
  if (rb->state == REBUILD_READING && !rb->start.armed) stripe_reader_cancel(rb->reader);
}

const struct peer_unit *rebuild_units(const struct rebuild *rb, unsigned slot,
                                      unsigned *ret_count) {
  *ret_count = rb->is_inline ? (unsigned)rb->g.stripe_count : 0;
  return rb->is_inline ? rb->slots[slot].units : nullptr;
}

void rebuild_discard(struct rebuild *rb) {
  rebuild_drop(rb, rb->want);
}
