/* fetch.c: see fetch.h. */
#include "server/fetch/fetch.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/fetch/transfer.h"
#include "server/http/pem.h"

#define FETCH_IDLE_S 1 /* A server may serve only one connection at a time. */

struct fetch {
  struct env_uv *env;
  pthread_t thread;
  bool started;
  struct env_timer deadline;
  fetch_cb cb;
  void *arg;

  pthread_mutex_t lock; /* guards this paragraph */
  pthread_cond_t wake;
  bool has_work, quit;

  /* These belong to the thread from fetch_start until the mail arrives. */
  struct fetch_request request;
  struct byte_writer body;
  struct transfer transfer;
  struct mail mail;
};

/* ---- on the thread ---- */

/* Returns true for a request, and false when the thread is to end. */
static bool fetch_wait(struct fetch *f) {
  struct timespec idle_at;
  clock_gettime(CLOCK_REALTIME, &idle_at);
  idle_at.tv_sec += FETCH_IDLE_S;
  pthread_mutex_lock(&f->lock);
  while (!f->has_work && !f->quit) {
    if (!f->transfer.curl) {
      pthread_cond_wait(&f->wake, &f->lock);
    } else if (pthread_cond_timedwait(&f->wake, &f->lock, &idle_at) == ETIMEDOUT) {
      pthread_mutex_unlock(&f->lock); /* The loop must not wait for the end of TLS. */
      transfer_close(&f->transfer);
      pthread_mutex_lock(&f->lock);
    }
  }
  bool has_work = f->has_work;
  f->has_work = false;
  pthread_mutex_unlock(&f->lock);
  return has_work;
}

static void *fetch_thread(void *arg) {
  struct fetch *f = arg;
  while (fetch_wait(f)) {
    transfer_run(&f->transfer, &f->request);
    if (f->request.last) transfer_close(&f->transfer);
    mailbox_post(env_uv_mailbox(f->env), &f->mail);
  }
  transfer_close(&f->transfer);
  return NULL;
}

/* ---- on the loop ---- */

static void fetch_returned(struct mail *m) {
  struct fetch *f = container_of(m, struct fetch, mail);
  struct transfer done = {.status = f->transfer.status, .body = f->transfer.body};
  memcpy(done.words, f->transfer.words, sizeof done.words);
  env_timer_stop(env_uv_env(f->env), &f->deadline);
  byte_writer_free(&f->body);
  f->cb(f->arg,
        &(struct fetch_answer){done.status, done.words, slice_of(done.body.data, done.body.len)});
  byte_writer_free(&done.body);
}

static void fetch_late(struct env_timer *t) {
  fetch_cancel(container_of(t, struct fetch, deadline));
}

const char *fetch_check_ca(const char *ca_file) {
  if (!ca_file) return NULL;
  X509_STORE *store = X509_STORE_new();
  const char *fault = store ? pem_trust(store, ca_file) : err_words(-ENOMEM);
  X509_STORE_free(store);
  return fault;
}

struct fetch *fetch_new(struct env_uv *env) {
  struct fetch *f = calloc(1, sizeof *f);
  if (!f) return NULL;
  f->env = env;
  f->deadline.fire = fetch_late;
  f->mail.deliver = fetch_returned;
  pthread_mutex_init(&f->lock, NULL);
  pthread_cond_init(&f->wake, NULL);
  return f;
}

int fetch_start(struct fetch *f, const struct fetch_request *request, fetch_cb cb, void *arg) {
  int err = f->started ? 0 : -pthread_create(&f->thread, NULL, fetch_thread, f);
  if (err < 0) return err;
  f->started = true;
  f->body = (struct byte_writer){.max = request->body.len};
  if (request->body.len) put_bytes(&f->body, request->body);
  if (f->body.failed) return -ENOMEM;
  f->request = *request;
  f->request.body = slice_of(f->body.data, f->body.len);
  f->cb = cb;
  f->arg = arg;
  __atomic_store_n(&f->transfer.cancelled, 0, __ATOMIC_RELAXED);
  env_timer_start(env_uv_env(f->env), &f->deadline, request->timeout_ms);
  pthread_mutex_lock(&f->lock);
  f->has_work = true;
  pthread_cond_signal(&f->wake);
  pthread_mutex_unlock(&f->lock);
  return 0;
}

void fetch_cancel(struct fetch *f) {
  __atomic_store_n(&f->transfer.cancelled, 1, __ATOMIC_RELAXED);
}

void fetch_free(struct fetch *f) {
  if (!f) return;
  pthread_mutex_lock(&f->lock);
  f->quit = true;
  pthread_cond_signal(&f->wake);
  pthread_mutex_unlock(&f->lock);
  if (f->started) pthread_join(f->thread, NULL);
  pthread_cond_destroy(&f->wake);
  pthread_mutex_destroy(&f->lock);
  free(f);
}
