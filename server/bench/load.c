/* load.c: single requests of a benchmark, and a fixed load over many connections.
 *
 * Each connection has one thread and one blocking client. An answer that is not 2xx, or that has
 * the wrong length, counts as an error. */
#include <errno.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/bench/system.h"

#define PATTERN_BYTES (256u << 10)
#define LOAD_ERRORS_MAX 16 /* of all connections: then the load ends */
#define ANSWER_BYTES_MAX (64u << 20)
#define LATENCIES_MAX (1u << 20)

int bench_http(const struct http_address *to, const char *method, const char *path,
               const char *head, const void *body, size_t len, char *answer, size_t cap) {
  struct byte_writer whole = {.max = ANSWER_BYTES_MAX};
  struct http_call call = {.method = method,
                           .path = path,
                           .headers = head,
                           .body = slice_of(body, len),
                           .length = len,
                           .answer = &whole};
  struct http_client *client = http_client_new(to, &bench_stop);
  int status = client ? http_client_call(client, &call) : -ENOMEM;
  snprintf(answer, cap, "%.*s", (int)whole.len, whole.data ? (const char *)whole.data : "");
  byte_writer_free(&whole);
  http_client_free(client);
  return status;
}

/* ---- the load ---- */

struct load_shared {
  const struct bench_load *load;
  const uint8_t *pattern;
  uint64_t end_ns;
  uint64_t next, requests, errors; /* atomic */
  uint32_t *latency_us;            /* one for each request */
  pthread_mutex_t lock;
  char error[160];
};

struct load_thread {
  pthread_t thread;
  struct load_shared *shared;
  struct http_client *client;
};

static void load_failed(struct load_shared *s, const char *fmt, ...) _printf_(2, 3);
static void load_failed(struct load_shared *s, const char *fmt, ...) {
  va_list ap;
  va_start(ap, fmt);
  pthread_mutex_lock(&s->lock);
  if (s->errors == 0) vsnprintf(s->error, sizeof s->error, fmt, ap);
  __atomic_fetch_add(&s->errors, 1, __ATOMIC_RELAXED);
  pthread_mutex_unlock(&s->lock);
  va_end(ap);
}

static int load_request(struct load_thread *t, uint64_t n) {
  const struct bench_load *load = t->shared->load;
  char path[BENCH_PATH_BYTES + sizeof "18446744073709551615"];
  snprintf(path, sizeof path, "%s%llu", load->path, (unsigned long long)n);
  struct http_call call = {.method = load->method,
                           .path = path,
                           .headers = load->head,
                           .body = slice_of(t->shared->pattern, PATTERN_BYTES),
                           .length = strcmp(load->method, "PUT") == 0 ? load->size : 0};
  int status = http_client_call(t->client, &call);
  if (status < 0)
    load_failed(t->shared, "%s %s: %s", load->method, path, err_words(status));
  else if (status >= 300)
    load_failed(t->shared, "%s %.60s: status %d", load->method, load->path, status);
  else if (strcmp(load->method, "GET") == 0 && call.answer_length != load->size)
    load_failed(t->shared, "GET %.60s: %llu bytes instead of %llu", load->path,
                (unsigned long long)call.answer_length, (unsigned long long)load->size);
  else
    return 0;
  return ERR_INVALID;
}

static void *load_main(void *arg) {
  struct load_thread *t = arg;
  struct load_shared *s = t->shared;
  while (!bench_stop && bench_now_ns() < s->end_ns &&
         __atomic_load_n(&s->errors, __ATOMIC_RELAXED) < LOAD_ERRORS_MAX) {
    uint64_t n = __atomic_fetch_add(&s->next, 1, __ATOMIC_RELAXED);
    if (n >= s->load->objects * s->load->passes) break;
    uint64_t begin = bench_now_ns();
    if (load_request(t, n % s->load->objects) < 0) continue;
    uint64_t done = __atomic_fetch_add(&s->requests, 1, __ATOMIC_RELAXED);
    if (done < LATENCIES_MAX)
      s->latency_us[done] = (uint32_t)MIN((bench_now_ns() - begin) / 1000, UINT32_MAX);
  }
  return NULL;
}

static int compare_latency(const void *a, const void *b) {
  uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
  return (x > y) - (x < y);
}

static uint8_t *load_pattern(void) {
  uint8_t *p = malloc(PATTERN_BYTES);
  uint64_t x = UINT64_C(0x9e3779b97f4a7c15);
  for (size_t i = 0; p && i < PATTERN_BYTES; i += 8) {
    x ^= x << 13;
    x ^= x >> 7;
    x ^= x << 17;
    memcpy(p + i, &x, 8);
  }
  return p;
}

static void load_finish(struct load_shared *s, uint64_t ns, struct bench_load_result *ret) {
  struct bench_load_result r = {.seconds = (double)MAX(ns, 1u) / 1e9,
                                .requests = s->requests,
                                .bytes = s->requests * s->load->size,
                                .errors = s->errors};
  size_t n = (size_t)MIN(s->requests, LATENCIES_MAX);
  qsort(s->latency_us, n, sizeof *s->latency_us, compare_latency);
  if (n > 0) {
    size_t p50 = n / 2, p99 = n * 99 / 100;
    r.p50_ms = s->latency_us[p50] / 1e3;
    r.p99_ms = s->latency_us[p99] / 1e3;
  }
  memcpy(r.error, s->error, sizeof r.error);
  *ret = r;
}

int bench_load_run(const struct bench_load *load, struct bench_load_result *ret_result) {
  unsigned count = (unsigned)MIN(load->connections, load->objects), started = 0;
  struct load_shared s = {.load = load};
  struct load_thread *threads = calloc(count, sizeof *threads);
  uint8_t *pattern = load_pattern();
  int err = 0;
  s.pattern = pattern;
  s.latency_us = calloc(MIN(load->objects * load->passes, LATENCIES_MAX), sizeof *s.latency_us);
  pthread_mutex_init(&s.lock, NULL);
  uint64_t begin = bench_now_ns();
  s.end_ns = begin + (uint64_t)(load->seconds * 1e9);
  if (!threads || !pattern || !s.latency_us) err = -ENOMEM;
  for (unsigned i = 0; i < count && err == 0; i++) {
    threads[i].shared = &s;
    threads[i].client = http_client_new(&load->addresses[i % load->address_count], &bench_stop);
    err = threads[i].client ? -pthread_create(&threads[i].thread, NULL, load_main, &threads[i])
                            : -ENOMEM;
    if (err == 0) started++;
  }
  if (err < 0) __atomic_store_n(&s.next, load->objects * load->passes, __ATOMIC_RELAXED);
  for (unsigned i = 0; i < started; i++) pthread_join(threads[i].thread, NULL);
  uint64_t ns = bench_now_ns() - begin;
  for (unsigned i = 0; threads && i < count; i++) http_client_free(threads[i].client);
  if (err == 0) load_finish(&s, ns, ret_result);
  pthread_mutex_destroy(&s.lock);
  free(s.latency_us);
  free(pattern);
  free(threads);
  return err;
}
