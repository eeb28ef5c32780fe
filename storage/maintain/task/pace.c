/* pace.c: see pace.h. */
#include "storage/maintain/task/task.h"

#define PACE_CREDIT_US 50000u /* A fixed bandwidth may catch up with this much lost time. */
#define PERMIT_FILE_BYTES (1u << 20)
#define PERMITS_PER_FILE_MAX 8u /* A longer chunk is streamed, so it needs no more memory. */

struct permit_wait {
  struct list link;
  struct fiber_cond granted;
  unsigned count, most, step;
};

static const unsigned permits_max[PERMITS] = {128, 64};

static uint64_t pace_pause_ms(const struct runner *r) {
  uint64_t now = env_now_ms(r->o->env), resume = r->pace.resume_us / 1000;
  return resume <= now ? 0 : resume - now;
}

static bool pace_has_permit(const struct runner *r, enum permit kind) {
  const struct pace *p = &r->pace;
  uint64_t most = permits_max[kind];
  /* Bytes count only once they are read, so a low bandwidth must not start many chunks. */
  if (kind == PERMIT_FILE) most = MIN(most, MAX(p->rate / PERMIT_FILE_BYTES, PERMITS_PER_FILE_MAX));
  return p->bandwidth && !list_empty(&p->waiting[kind]) && p->held[kind] < most;
}

static void pace_arm(struct runner *r) {
  if (pace_has_permit(r, PERMIT_ROW) || pace_has_permit(r, PERMIT_FILE))
    env_timer_start(r->o->env, &r->pace.timer, pace_pause_ms(r));
}

static void pace_grant(struct env_timer *t) {
  struct runner *r = container_of(t, struct runner, pace.timer);
  for (enum permit kind = 0; kind < PERMITS; kind++) {
    while (pace_has_permit(r, kind) && pace_pause_ms(r) == 0) {
      struct list *first = list_pop_front(&r->pace.waiting[kind]);
      struct permit_wait *w = container_of(first, struct permit_wait, link);
      r->pace.held[kind] += w->step;
      w->count += w->step;
      if (w->count < w->most) list_push_back(&r->pace.waiting[kind], &w->link);
      fiber_cond_broadcast(&w->granted);
    }
  }
  pace_arm(r);
}

void pace_open(struct runner *r) {
  r->pace.bandwidth = r->options.bandwidth;
  r->pace.rate = r->options.bandwidth ? r->options.bandwidth : BANDWIDTH_AUTO;
  r->pace.timer.fire = pace_grant;
  for (enum permit kind = 0; kind < PERMITS; kind++) list_init(&r->pace.waiting[kind]);
}

unsigned pace_file_permits(uint64_t chunk_bytes) {
  return (unsigned)MIN((MAX(chunk_bytes, 1u) - 1) / PERMIT_FILE_BYTES + 1, PERMITS_PER_FILE_MAX);
}

_waits_ unsigned pace_take(struct runner *r, enum permit kind, unsigned most) {
  struct permit_wait w = {.most = most, .step = kind == PERMIT_FILE ? most : 1};
  list_push_back(&r->pace.waiting[kind], &w.link);
  pace_arm(r);
  fiber_cond_wait(&w.granted, FIBER_FOREVER);
  list_remove(&w.link);
  return w.count;
}

void pace_give(struct runner *r, enum permit kind, unsigned count) {
  r->pace.held[kind] -= count;
  if (count) pace_arm(r);
}

uint64_t pace_spend(struct runner *r, uint64_t bytes) {
  struct pace *p = &r->pace;
  uint64_t now_us = env_now_ms(r->o->env) * 1000;
  if (p->rate != BANDWIDTH_AUTO) {
    p->resume_us = MAX(p->resume_us, now_us - MIN(now_us, PACE_CREDIT_US));
    p->resume_us += bytes * 1000000 / p->rate;
  }
  p->spent_bytes += bytes;
  return pace_pause_ms(r);
}

bool pace_is_throttled(const struct runner *r, uint64_t spent_bytes, uint64_t ms) {
  return (double)spent_bytes > (double)r->pace.rate * (double)ms / 1000 * 3 / 4;
}

void pace_set(struct runner *r, uint64_t bandwidth) {
  struct pace *p = &r->pace;
  if (bandwidth && bandwidth != p->bandwidth) p->resume_us = env_now_ms(r->o->env) * 1000;
  if (bandwidth) p->rate = bandwidth;
  p->bandwidth = bandwidth;
  pace_arm(r);
}
