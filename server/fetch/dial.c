/* dial.c: see dial.h. */
#include "server/fetch/dial.h"

#include <pthread.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/invariant.h"
#include "storage/loop/env_uv_fiber.h"

#define LOOKUP_GOOD_MS 60000

/* A name lookup cannot be interrupted, so the thread may outlive the dial and even the loop. */
struct dial_job {
  struct dial *dial;
  int (*prepare)(struct dial *dial);
  struct env *env;
  pthread_t thread;
  uv_async_t ended;
  struct http_address address;
  unsigned turn;
  bool cached;
  int fd;
  int stop, refs; /* atomic */
  bool abandoned; /* under abandon_lock */
};

static pthread_mutex_t abandon_lock = PTHREAD_MUTEX_INITIALIZER;

static void job_unref(struct dial_job *job) {
  if (__atomic_sub_fetch(&job->refs, 1, __ATOMIC_ACQ_REL) > 0) return;
  if (job->fd >= 0) close(job->fd);
  free(job);
}

static int job_connect(struct dial_job *job) {
  const int err = job->prepare ? job->prepare(job->dial) : 0;
  if (err < 0) return err;
  if (!job->cached && http_address_parse(job->address.text, &job->address) < 0)
    return DIAL_UNKNOWN_NAME;
  job->address.first = job->turn;
  return http_address_connect(&job->address, &job->stop);
}

static void *job_thread(void *arg) {
  struct dial_job *job = arg;
  job->fd = job_connect(job);
  pthread_mutex_lock(&abandon_lock);
  if (!job->abandoned) uv_async_send(&job->ended);
  pthread_mutex_unlock(&abandon_lock);
  job_unref(job);
  return nullptr;
}

static void job_closed(uv_handle_t *handle) {
  job_unref(container_of(handle, struct dial_job, ended));
}

static void job_ended(uv_async_t *async) {
  struct dial_job *job = container_of(async, struct dial_job, ended);
  struct dial *dial = job->dial;
  pthread_join(job->thread, nullptr);
  const int fd = job->fd;
  if (fd < 0) {
    dial->route->expires_ms = 0;
  } else if (!job->cached) {
    dial->route->address = job->address;
    dial->route->expires_ms = env_now_ms(job->env) + LOOKUP_GOOD_MS;
  }
  job->fd = -1;
  dial->job = nullptr;
  uv_close((uv_handle_t *)async, job_closed);
  dial->done(dial, fd);
}

int dial_start(struct dial *dial, struct env *env, const char *address) {
  const struct dial_route *route = dial->route;
  if (strlen(address) >= sizeof route->address.text) return DIAL_UNKNOWN_NAME;
  struct dial_job *job = xcalloc(1, sizeof *job);
  *job =
      (struct dial_job){dial, dial->prepare, env, .address = route->address, .fd = -1, .refs = 2};
  job->turn = dial->turn = route->turn;
  job->cached = env_now_ms(env) < route->expires_ms && strcmp(address, route->address.text) == 0;
  memcpy(job->address.text, address, strlen(address) + 1);
  int err = uv_async_init(env_uv_loop(env_uv_of(env)), &job->ended, job_ended);
  if (err < 0) {
    free(job);
    return err;
  }
  err = -pthread_create(&job->thread, nullptr, job_thread, job);
  if (err < 0) {
    job->refs = 1;
    uv_close((uv_handle_t *)&job->ended, job_closed);
    return err;
  }
  dial->job = job;
  return 0;
}

void dial_interrupt(struct dial *dial) {
  __atomic_store_n(&dial->job->stop, 1, __ATOMIC_RELAXED);
}

void dial_abandon(struct dial *dial) {
  if (!dial->job) return;
  INVARIANT(!dial->prepare);
  dial_interrupt(dial);
  struct dial_job *job = TAKE(dial->job);
  pthread_mutex_lock(&abandon_lock);
  job->abandoned = true;
  pthread_mutex_unlock(&abandon_lock);
  pthread_detach(job->thread);
  uv_close((uv_handle_t *)&job->ended, job_closed);
}

const char *dial_words(int err) {
  return err == DIAL_UNKNOWN_NAME ? "its hostname is unknown" : err_words(err);
}
