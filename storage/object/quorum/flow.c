/* flow.c: see flow.h. */
#include "storage/object/quorum/flow.h"

#include "storage/object/quorum/stripe_load.h"

#define FIRST_INTERVAL_MS 8 /* a window on 1 Gbit/s */
#define DELAY_MS_MIN 3 /* A shorter one is work of the CPUs, which working ahead cannot hide. */
#define SPARE_TIMES 4

void flow_trip(struct flow *p, uint64_t took_ms) {
  p->delay_ms = p->trips++ ? MIN(p->delay_ms, took_ms) : took_ms;
  p->slowest_ms = MAX(p->slowest_ms, took_ms);
}

void flow_pass(struct flow *p, uint64_t now_ms) {
  if (p->passes++ == 0)
    p->interval_ms = FIRST_INTERVAL_MS;
  else
    p->interval_ms = DIV_UP(3 * p->interval_ms + now_ms - p->passed_ms, 4);
  p->passed_ms = now_ms;
}

void flow_pass_read(struct flow *p, uint64_t now_ms, uint32_t sources) {
  flow_pass(p, now_ms);
  if (sources) p->sources = sources;
}

/* Until a window has come back, the delay is that of the farthest drive, or of its recent reads. */
static uint64_t flow_delay_ms(const struct flow *p, struct object_layer *o,
                              const struct key_place *place) {
  if (p->trips) return p->delay_ms;
  const uint64_t now_ms = env_now_ms(o->env);
  uint32_t us = 0;
  for (unsigned i = 0; i < place->n; i++)
    if (place->peers[i]->up) us = MAX(us, peer_latency_us(place->peers[i], now_ms));
  return MAX(us / 1000, key_place_farthest(place)->round_trip_ms);
}

bool flow_allows(const struct flow *p, struct object_layer *o, const struct key_place *place,
                 unsigned ahead, size_t buffer_bytes) {
  if (ahead >= FLOW_AHEAD_MAX || o->bytes_in_flight >= FLOW_LOOP_BYTES_MAX) return false;
  const uint64_t delay_ms = flow_delay_ms(p, o, place);
  const uint64_t interval_ms = p->passes ? p->interval_ms : FIRST_INTERVAL_MS;
  if (place->background || delay_ms < DELAY_MS_MIN) return false;
  /* On a slow line the delay is the time to send a window, and the last must keep its deadline. */
  if ((ahead + 2) * delay_ms > o->peer_timeout_ms / 2) return false;
  /* The number of windows is rounded to the nearest. */
  if (4 * delay_ms < (2 * ahead + 1) * interval_ms) return false;
  return env_buf_spare(o->env) >= SPARE_TIMES * buffer_bytes;
}

bool flow_allows_read(const struct flow *p, struct object_layer *o, const struct key_place *place,
                      size_t buffer_bytes) {
  return flow_allows(p, o, place, p->ahead, buffer_bytes) &&
         env_buf_is_plentiful(o->env, buffer_bytes);
}

unsigned flow_window_stripes(const struct flow *p, const struct profile *profile, uint64_t left) {
  if (p && p->room) left = MIN(left, p->room);
  return (unsigned)MIN(left, stripe_load_stripes_max(profile));
}

size_t flow_call_begin(struct object_layer *o, const struct peer_request *req) {
  size_t bytes = 0;
  for (unsigned i = 0; i < req->unit_count; i++) bytes += req->units[i].len;
  o->bytes_in_flight += bytes;
  return bytes;
}

void flow_call_end(struct object_layer *o, size_t bytes) {
  o->bytes_in_flight -= bytes;
}
