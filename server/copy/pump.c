/* pump.c: see pump.h. Callbacks record, and pump_advance decides. */
#include "server/copy/pump.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define RING_BYTES (1u << 20)
#define TRIES_MAX 8
#define PAUSE_FIRST_MS 50

static struct env *env_of(const struct pump *p) {
  return p->job->copy->state->env;
}

static void pump_later(struct pump *p) {
  if (!p->timer.armed) env_timer_start(env_of(p), &p->timer, 0);
}

/* A store may ignore the range, and the object may have been replaced. */
static bool pump_head_is_good(const struct pump *p) {
  const struct remote_call *call = &p->get.call;
  const uint64_t from = p->offset + p->taken;
  char range[64];
  snprintf(range, sizeof range, "bytes %" PRIu64 "-%" PRIu64 "/", from, p->offset + p->asked - 1);
  const bool all = from == 0 && p->asked == p->job->version[SOURCE]->size;
  return (all || slice_starts_with(remote_call_answer(call, "content-range"), slice_str(range))) &&
         slice_eq(etag_bare(remote_call_answer(call, "etag")), job_fact(p->job, p->side, "etag"));
}

static size_t pump_take(struct remote_call *call, const uint8_t *bytes, size_t len) {
  struct pump *p = container_of(call, struct pump, get.call);
  size_t done = 0;
  p->head_is_good = p->head_is_good || pump_head_is_good(p);
  if (!p->head_is_good || len > p->asked - p->taken) p->changed = true;
  while (!p->changed && done < len && p->taken - p->given < p->ring_bytes) {
    const size_t at = p->taken % p->ring_bytes, room = p->ring_bytes - (p->taken - p->given);
    const size_t n = MIN(MIN(len - done, room), p->ring_bytes - at);
    memcpy(p->ring + at, bytes + done, n);
    done += n;
    p->taken += n;
  }
  if (p->side == SOURCE) p->job->copy->progress.bytes_moved += done;
  if (p->put_started && !p->changed)
    remote_resume(&p->put.call);
  else
    pump_later(p);
  return done;
}

static size_t pump_ready(const struct pump *p) {
  return MIN(p->taken - p->given, p->ring_bytes - p->given % p->ring_bytes);
}

/* Returns how many bytes a new GET may ask for. A replica's source is the host itself, where a GET
 * that waits for a slow line would keep stripe buffers from the clients. */
static uint64_t pump_appetite(const struct pump *p) {
  const uint64_t left = p->length - p->taken, room = p->ring_bytes - (p->taken - p->given);
  if (left <= room || !p->job->copy->replica || p->side == TARGET) return left;
  return room - room % (RING_BYTES / 2);
}

static void pump_gave(struct pump *p, size_t len) {
  struct job *job = p->job;
  p->given += len;
  if (!p->get.call.running && pump_appetite(p)) pump_later(p);
  if (p->taken - p->given <= p->ring_bytes / 2) remote_resume(&p->get.call);
  if (p->side == TARGET || (p->sums[0] && job->copy->mode == COPY_WRITE)) return;
  job->bytes_done += len;
  job_show_bytes(job, job->bytes_done);
}

static size_t pump_give(struct remote_call *call, uint8_t *bytes, size_t len) {
  struct pump *p = container_of(call, struct pump, put.call);
  len = p->changed ? 0 : MIN(len, pump_ready(p));
  memcpy(bytes, p->ring + p->given % p->ring_bytes, len);
  pump_gave(p, len);
  return len;
}

static void pump_sum(struct env_work *w) {
  struct pump *p = container_of(w, struct pump, work);
  for (size_t i = 0; i < PUMP_SUMS_MAX && p->sums[i]; i++)
    checksum_update(p->sums[i], p->ring + p->given % p->ring_bytes, p->summing);
}

static void pump_summed(struct env_work *w) {
  struct pump *p = container_of(w, struct pump, work);
  pump_gave(p, p->summing);
  p->summing = 0;
  pump_later(p);
}

static void pump_stop(struct pump *p, const struct ask *failed) {
  if (!p->over) p->failed = failed;
  p->over = true;
}

static void pump_got(struct ask *ask) {
  struct pump *p = container_of(ask, struct pump, get);
  p->get_tries = p->taken > p->taken_before ? 0 : p->get_tries + 1;
  const bool was_cut =
      remote_call_ok(&ask->call) || (ask->call.streamed && remote_call_may_pass(&ask->call));
  if (p->taken < p->length && (!was_cut || p->get_tries >= TRIES_MAX)) pump_stop(p, ask);
  pump_later(p);
}

static void pump_put(struct ask *ask) {
  struct pump *p = container_of(ask, struct pump, put);
  const struct remote_call *call = &ask->call;
  p->again = !p->over && call->streamed && !call->once && remote_call_may_pass(call) &&
             ++p->tries < TRIES_MAX;
  pump_stop(p, remote_call_ok(call) ? NULL : ask);
  pump_later(p);
}

static void pump_get(struct pump *p) {
  struct remote_call *call = job_address(p->job, &p->get, p->side);
  char range[64];
  p->asked = p->taken + pump_appetite(p);
  snprintf(range, sizeof range, "bytes=%" PRIu64 "-%" PRIu64, p->offset + p->taken,
           p->offset + p->asked - 1);
  remote_call_header(call, "range", slice_str(range));
  call->take = pump_take;
  p->head_is_good = false;
  p->taken_before = p->taken;
  ask_send(&p->get, REMOTE_GET, pump_got);
}

static void pump_end(struct pump *p) {
  struct copy_state *s = p->job->copy->state;
  struct list *next = list_pop_front(&s->stream_waiters);
  free(TAKE(p->ring));
  if (next) {
    struct waiter *w = container_of(next, struct waiter, link);
    w->go(w, true);
  } else {
    s->streams--;
  }
  p->done(p);
}

static void pump_wind_up(struct pump *p) {
  /* A GET that has brought all its bytes is about to end, and its connection is worth keeping. */
  if (p->taken < p->length || p->changed) remote_cancel(&p->get.call);
  remote_cancel(&p->put.call);
  if (p->get.call.running || p->put.call.running || p->summing) return;
  if (!p->again) {
    pump_end(p);
    return;
  }
  p->job->bytes_done -= p->given;
  p->taken = p->given = 0;
  p->put_started = p->over = p->again = false;
  env_timer_start(env_of(p), &p->timer, (uint64_t)PAUSE_FIRST_MS << (p->tries - 1));
}

static void pump_advance(struct env_timer *t) {
  struct pump *p = container_of(t, struct pump, timer);
  if (!p->ring && !(p->ring = malloc(p->ring_bytes))) {
    ask_prepare(&p->get, p->job->copy, p->side, p->job->key)->err = ERR_TOO_LARGE;
    snprintf(p->get.call.words, sizeof p->get.call.words, "%s", err_words(-ENOMEM));
    pump_stop(p, &p->get);
  }
  if (p->changed) pump_stop(p, &p->get);
  if (p->sums[0] && p->given == p->length) pump_stop(p, NULL);
  if (p->over) {
    pump_wind_up(p);
    return;
  }
  if (!p->get.call.running && pump_appetite(p)) pump_get(p);
  if (p->sums[0] && !p->summing && pump_ready(p)) {
    p->summing = p->work.cost_bytes = pump_ready(p);
    env_work(env_of(p), &p->work);
  } else if (!p->sums[0] && !p->put_started && (p->taken > 0 || p->length == 0)) {
    p->put_started = true;
    p->put.call.give = pump_give;
    p->put.call.give_length = p->length;
    ask_send(&p->put, REMOTE_PUT, pump_put);
  }
}

static void pump_go(struct waiter *w, bool good) {
  pump_later(container_of(w, struct pump, waiter));
}

void pump_start(struct pump *p) {
  struct copy_state *s = p->job->copy->state;
  p->failed = NULL;
  p->changed = p->put_started = p->over = p->again = false;
  p->taken = p->given = 0;
  p->tries = p->get_tries = 0;
  p->ring_bytes = MAX(MIN(p->length, RING_BYTES), 1);
  p->timer.fire = pump_advance;
  p->waiter.go = pump_go;
  p->work = (struct env_work){.run = pump_sum, .done = pump_summed};
  if (s->streams == PUMPS_MAX) {
    list_push_back(&s->stream_waiters, &p->waiter.link);
    return;
  }
  s->streams++;
  pump_later(p);
}

enum outcome pump_judge(struct pump *p) {
  if (!p->changed) return job_outcome(p->job, p->failed);
  snprintf(p->job->words, sizeof p->job->words, "it has changed while it was read");
  return STEP_AGAIN;
}

void pump_free(struct pump *p) {
  remote_call_reset(&p->get.call);
  remote_call_reset(&p->put.call);
}
