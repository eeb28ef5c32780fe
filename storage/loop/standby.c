/* standby.c: see standby.h.
 *
 *   spare -> watches the calls -> runs the loop -> is replaced in a call -> spare
 *
 * `calls` is odd during a call. Whichever thread makes it even again has the loop. */
#include "storage/loop/standby.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "config/base/list.h"

struct standby {
  enum standby_turn (*turn)(struct standby *s, void *arg);
  void *arg;
  _Atomic uint64_t calls;
  atomic_bool asleep; /* The watcher has seen no call for a while, and must be woken. */

  pthread_mutex_t mutex; /* for the members below */
  pthread_cond_t watcher_wake, spare_wake;
  bool watched, over;
  unsigned spares;
  struct list threads;
};

struct standby_thread {
  pthread_t thread;
  struct list link;
};

static void watch_pause(struct standby *s) {
  struct timespec at;
  clock_gettime(CLOCK_MONOTONIC, &at);
  const long ns = at.tv_nsec + STANDBY_AFTER_MS * 1000000L;
  at = (struct timespec){.tv_sec = at.tv_sec + ns / 1000000000, .tv_nsec = ns % 1000000000};
  while (!s->over && pthread_cond_clockwait(&s->watcher_wake, &s->mutex, CLOCK_MONOTONIC, &at) == 0)
    continue;
}

/* Returns true if this thread has taken the loop over, and false if the loop has ended. */
static bool watch(struct standby *s) {
  while (!s->over) {
    uint64_t seen = s->calls;
    watch_pause(s);
    if (seen % 2) {
      if (atomic_compare_exchange_strong(&s->calls, &seen, seen + 1)) return true;
      continue;
    }
    s->asleep = true;
    if (s->calls == seen && !s->over) pthread_cond_wait(&s->watcher_wake, &s->mutex);
    s->asleep = false;
  }
  return false;
}

static void *thread_main(void *arg);

/* Without a new thread, the loop has no watcher until a call returns. */
static void find_watcher(struct standby *s) {
  if (s->spares > 0) {
    pthread_cond_signal(&s->spare_wake);
    return;
  }
  struct standby_thread *t = malloc(sizeof *t);
  if (t && pthread_create(&t->thread, nullptr, thread_main, s) == 0)
    list_push_back(&s->threads, &t->link);
  else
    free(t);
}

static void lead(struct standby *s) {
  find_watcher(s);
  pthread_mutex_unlock(&s->mutex);
  enum standby_turn end = STANDBY_GO_ON;
  while (end == STANDBY_GO_ON) end = s->turn(s, s->arg);
  pthread_mutex_lock(&s->mutex);
  if (end == STANDBY_REPLACED) return;
  s->over = true;
  pthread_cond_signal(&s->watcher_wake);
  pthread_cond_broadcast(&s->spare_wake);
}

static void stand_by(struct standby *s) {
  while (!s->over) {
    if (s->watched) {
      s->spares++;
      pthread_cond_wait(&s->spare_wake, &s->mutex);
      s->spares--;
      continue;
    }
    s->watched = true;
    const bool leads = watch(s);
    s->watched = false;
    if (leads) lead(s);
  }
}

static void *thread_main(void *arg) {
  struct standby *s = arg;
  pthread_mutex_lock(&s->mutex);
  stand_by(s);
  pthread_mutex_unlock(&s->mutex);
  return nullptr;
}

void standby_run(enum standby_turn (*turn)(struct standby *s, void *arg), void *arg) {
  struct standby s = {.turn = turn,
                      .arg = arg,
                      .mutex = PTHREAD_MUTEX_INITIALIZER,
                      .watcher_wake = PTHREAD_COND_INITIALIZER,
                      .spare_wake = PTHREAD_COND_INITIALIZER};
  list_init(&s.threads);
  pthread_mutex_lock(&s.mutex);
  lead(&s);
  stand_by(&s);
  pthread_mutex_unlock(&s.mutex);
  list_foreach_safe(l, &s.threads) {
    struct standby_thread *t = container_of(l, struct standby_thread, link);
    pthread_join(t->thread, nullptr);
    free(t);
  }
  pthread_cond_destroy(&s.spare_wake);
  pthread_cond_destroy(&s.watcher_wake);
  pthread_mutex_destroy(&s.mutex);
}

bool standby_call(struct standby *s, void (*call)(void *arg), void *arg) {
  uint64_t mine = ++s->calls;
  if (s->asleep && atomic_exchange(&s->asleep, false)) {
    pthread_mutex_lock(&s->mutex);
    pthread_cond_signal(&s->watcher_wake);
    pthread_mutex_unlock(&s->mutex);
  }
  call(arg);
  return atomic_compare_exchange_strong(&s->calls, &mine, mine + 1);
}
