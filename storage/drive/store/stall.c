/* stall.c: see stall.h. */
#include "storage/drive/store/stall.h"

#include <pthread.h>

#include "config/base/log_limit.h"

/* Takeovers are rare, so one mutex guards the lists of all drives. */
static pthread_mutex_t takeovers_mutex = PTHREAD_MUTEX_INITIALIZER;

static struct stall_takeover **takeover_link(struct stall_watch *w,
                                             const struct stall_takeover *t) {
  struct stall_takeover **link = &w->takeovers;
  while (*link != t) link = &(*link)->next;
  return link;
}

static void job_ended(struct stall_watch *w, uint64_t took_ms, uint64_t now_ms) {
  if (took_ms < STALL_SLOW_MS) return;
  w->slow_jobs++;
  if (now_ms - atomic_exchange(&w->slow_ms, now_ms) >= STALL_SLOW_SHOWN_MS || w->slow_jobs == 1)
    log_warn("drive", "%s: slow: an operation took %.1f s", w->name, (double)took_ms / 1000);
}

/* A drive that stays slow gets one line. */
static void job_is_slow(struct stall_watch *w, uint64_t busy_ms, uint64_t now_ms) {
  const uint64_t seen_ms = atomic_exchange(&w->slow_seen_ms, now_ms);
  if (!seen_ms || now_ms >= seen_ms + STALL_SLOW_SHOWN_MS)
    log_warn("drive", "%s: slow: an operation has not ended in %u s", w->name,
             (unsigned)(busy_ms / 1000));
}

void stall_begin(struct stall_watch *w, unsigned lane, uint64_t now_ms) {
  atomic_store_explicit(&w->began_ms[lane], now_ms, memory_order_relaxed);
}

void stall_end(struct stall_watch *w, unsigned lane, bool wrote, uint64_t now_ms) {
  uint64_t took_ms = now_ms - atomic_exchange_explicit(&w->began_ms[lane], 0, memory_order_relaxed);
  if (wrote) atomic_store_explicit(&w->wrote_ms, now_ms, memory_order_relaxed);
  job_ended(w, took_ms, now_ms);
}

void stall_takeover_begin(struct stall_watch *w, struct stall_takeover *t, uint64_t now_ms) {
  *t = (struct stall_takeover){.began_ms = now_ms};
  pthread_mutex_lock(&takeovers_mutex);
  *takeover_link(w, nullptr) = t;
  w->takeover_began_ms = w->takeovers->began_ms;
  pthread_mutex_unlock(&takeovers_mutex);
  w->takeover_count++;
  /* This is no warning, because a machine that is short of CPU time causes takeovers too. */
  log_limited(LOG_INFO, STALL_SLOW_SHOWN_MS, nullptr, "drive",
              "%s: a read has blocked an event loop, and another thread has taken the loop over",
              w->name);
}

void stall_takeover_end(struct stall_watch *w, struct stall_takeover *t, uint64_t now_ms) {
  pthread_mutex_lock(&takeovers_mutex);
  *takeover_link(w, t) = t->next;
  w->takeover_began_ms = w->takeovers ? w->takeovers->began_ms : 0;
  pthread_mutex_unlock(&takeovers_mutex);
  job_ended(w, now_ms - t->began_ms, now_ms);
}

struct stall stall_of(struct stall_watch *w, uint64_t now_ms) {
  uint64_t oldest_ms = now_ms, wrote_ms = w->wrote_ms, slow_ms = w->slow_ms;
  const uint64_t takeover_ms = w->takeover_began_ms;
  if (takeover_ms) oldest_ms = MIN(oldest_ms, takeover_ms);
  for (unsigned i = 0; i < w->lane_count; i++) {
    uint64_t began_ms = atomic_load_explicit(&w->began_ms[i], memory_order_relaxed);
    if (began_ms) oldest_ms = MIN(oldest_ms, began_ms);
  }
  struct stall s = {
      .busy_ms = now_ms - oldest_ms, .slow_jobs = w->slow_jobs, .takeovers = w->takeover_count};
  if (s.busy_ms >= STALL_SLOW_MS) job_is_slow(w, s.busy_ms, now_ms);
  s.stalled_ms = now_ms - MIN(MAX(oldest_ms, wrote_ms), now_ms);
  s.slow = s.busy_ms >= STALL_SLOW_MS || (slow_ms && now_ms < slow_ms + STALL_SLOW_SHOWN_MS);
  s.hangs = s.busy_ms >= STALL_HANGS_MS;
  if (s.hangs == w->hang_told || atomic_exchange(&w->hang_told, s.hangs) == s.hangs) return s;
  if (s.hangs)
    log_error("drive", "%s: hangs: an operation has not ended in %u s; it gets no more requests",
              w->name, (unsigned)(s.busy_ms / 1000));
  else
    log_info("drive", "%s: answers again", w->name);
  return s;
}
