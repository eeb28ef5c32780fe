/* stream.c: streams a range of an object into a PUT, or into checksums.
 *
 *   a fiber that reads -> a ring of 1 MiB -> a fiber that sends, or sums on a CPU thread
 *
 * Only STREAMS_MAX streams of a copy run at once, and the others wait in order. */
#include "config/util/backoff.h"
#include "server/copy/transfer.h"
#include "storage/await/await.h"

#define STREAMS_MAX 16
#define PUT_TRIES_MAX 8
#define RETRY_FIRST_MS 50
#define RETRY_MAX_MS 3200

struct stream {
  struct transfer *t;
  const struct copy_object *object;
  uint64_t offset, length;
  char *why;
  struct checksum *const *sums; /* NULL: the bytes go to `put` */
  struct remote_call put;

  struct list link; /* in the state's queue */
  struct fiber_cond admitted;
  struct ring ring;
  struct slice summing;
  struct fiber_group consumer;
  enum outcome outcome; /* of the read */
};

/* A cancelled stream is admitted at once, and ends at once. */
static _waits_ void stream_admit(struct stream *s) {
  struct copy_state *state = s->t->copy->state;
  list_push_back(&state->stream_queue, &s->link);
  if (state->streams >= STREAMS_MAX) fiber_cond_wait(&s->admitted, FIBER_FOREVER);
  if (list_linked(&s->link)) state->streams++; /* Otherwise another has handed its place over. */
  list_remove(&s->link);
}

static void stream_leave(struct copy_state *state) {
  struct list *next = state->streams > STREAMS_MAX ? nullptr : list_pop_front(&state->stream_queue);
  if (next)
    fiber_cond_broadcast(&container_of(next, struct stream, link)->admitted);
  else
    state->streams--;
}

static _waits_ void stream_read(void *arg) {
  struct stream *s = arg;
  s->outcome = s->object->store->ops->read(s->object, s->offset, s->length, &s->ring, s->why);
  INVARIANT(s->outcome || s->ring.filled == s->length);
  if (s->outcome) fiber_group_cancel(&s->consumer);
}

/* Returns false if the stream is cancelled first. */
static _waits_ bool stream_await_bytes(struct stream *s) {
  while (!fiber_cancelled() && s->ring.drained < s->length && !ring_peek(&s->ring).len)
    fiber_cond_wait(&s->ring.has_bytes, FIBER_FOREVER);
  return !fiber_cancelled();
}

static size_t put_give(struct remote_call *call, uint8_t *bytes, size_t len) {
  struct stream *s = container_of(call, struct stream, put);
  const struct slice ready = ring_peek(&s->ring);
  len = MIN(len, ready.len);
  memcpy(bytes, ready.data, len);
  ring_drain(&s->ring, len);
  transfer_advance(s->t, len);
  return len;
}

static _waits_ void put_consume(void *arg) {
  struct stream *s = arg;
  if (!stream_await_bytes(s)) return;
  s->put.give = put_give;
  s->put.give_length = s->length;
  s->ring.put = &s->put;
  request_send(s->t->target.store, REMOTE_PUT, &s->put);
}

static int sums_update(void *arg) {
  const struct stream *s = arg;
  for (struct checksum *const *sum = s->sums; *sum; sum++)
    checksum_update(*sum, s->summing.data, s->summing.len);
  return 0;
}

static void sums_advance(struct stream *s) {
  if (s->object == &s->t->source && s->t->copy->mode != COPY_WRITE)
    transfer_advance(s->t, s->summing.len);
}

static void sums_sink(struct ring *ring, struct slice bytes) {
  struct stream *s = container_of(ring, struct stream, ring);
  s->summing = bytes;
  sums_update(s);
  sums_advance(s);
}

static _waits_ void sums_consume(void *arg) {
  struct stream *s = arg;
  while (stream_await_bytes(s) && s->ring.drained < s->length) {
    s->summing = ring_peek(&s->ring);
    await_work(sums_update, s, s->summing.len);
    ring_drain(&s->ring, s->summing.len);
    sums_advance(s);
  }
}

static _waits_ enum outcome stream_run(struct stream *s, fiber_fn *consume) {
  struct copy *copy = s->t->copy;
  const size_t size = MAX(MIN(s->length, RING_BYTES), 1);
  stream_admit(s);
  s->ring = (struct ring){malloc(size), size};
  if (s->object == &s->t->source) s->ring.moved = &copy->progress.bytes_moved;
  /* This hash costs the loop less than a copy into the ring would. */
  if (s->sums && s->sums[0]->kind == CHECKSUM_XXHASH128 && !s->sums[1]) s->ring.sink = sums_sink;
  s->outcome = OUTCOME_OK;
  if (fiber_cancelled() || !s->ring.bytes ||
      fiber_start(fiber_env(), &s->consumer, "copy", consume, s) < 0 ||
      fiber_start(fiber_env(), &s->ring.reader, "copy", stream_read, s) < 0) {
    s->outcome = explain(OUTCOME_FAILED, s->why, "there is not enough memory");
    fiber_group_cancel(&s->consumer);
  }
  fiber_join(&s->consumer);
  const enum outcome outcome = s->outcome; /* A failure that the next line causes does not count. */
  /* A GET that has brought all its bytes is about to end, and its connection is worth keeping. */
  if (s->ring.filled < s->length) fiber_group_cancel(&s->ring.reader);
  fiber_join(&s->ring.reader);
  s->t->source.unproven |= s->ring.unproven;
  free(s->ring.bytes);
  stream_leave(copy->state);
  return fiber_cancelled() ? explain(OUTCOME_FAILED, s->why, "%s", err_words(ERR_CANCELLED))
                           : outcome;
}

/* The remote cannot retry a PUT whose body has begun, so that is done here. */
_waits_ enum outcome stream_put(struct transfer *t, const struct part *part,
                                struct remote_call *put, char *why) {
  struct stream s = {t,   &t->source, part ? part->offset : 0, part ? part->size : t->source.size,
                     why, .put = *put};
  for (unsigned tries = 1;; tries++) {
    const enum outcome outcome = stream_run(&s, put_consume);
    *put = s.put;
    if (outcome || tries == PUT_TRIES_MAX || !put->streamed || put->once ||
        !remote_call_may_pass(put))
      return outcome;
    t->bytes_done -= s.ring.drained;
    fiber_sleep(backoff_ms(RETRY_FIRST_MS, RETRY_MAX_MS, tries - 1));
  }
}

_waits_ enum outcome stream_sum(struct transfer *t, const struct copy_object *o,
                                const struct part *part, struct checksum *const *sums, char *why) {
  struct stream s = {t, o, part ? part->offset : 0, part ? part->size : o->size, why, sums};
  return stream_run(&s, sums_consume);
}

struct checksum *sum_begin(struct checksum *sum, enum checksum_kind kind) {
  return alloc_checked(checksum_begin(sum, kind) == 0 ? sum : nullptr);
}
