/* load.c: a fixed load over many connections.
 *
 * Each connection of the load has a thread and a plain socket. libcurl would nearly triple the CPU
 * time of a small request, and take that from the hosts under test. An answer that is not 2xx, or
 * that has the wrong length, counts as an error. */
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "server/bench/system.h"

#define PATTERN_BYTES (256u << 10)
#define LOAD_ERRORS_MAX 16 /* of all connections: then the load ends */
#define LATENCIES_MAX (1u << 20)

struct load_shared {
  const struct bench_load *load;
  uint8_t *pattern;
  uint64_t end_ns;
  uint64_t next, requests, errors; /* atomic */
  uint32_t *latency_us;            /* one for each request */
  char error[160];                 /* Only the first to fail writes it. */
};

struct load_thread {
  pthread_t thread;
  struct load_shared *shared;
  const struct http_address *to;
  int fd;                     /* -1 while there is no connection */
  char buffer[PATTERN_BYTES]; /* the request's head, then the answer */
};

_printf_(2, 3) static void load_failed(struct load_shared *s, const char *fmt, ...) {
  va_list ap;
  va_start(ap, fmt);
  if (__atomic_fetch_add(&s->errors, 1, __ATOMIC_RELAXED) == 0)
    vsnprintf(s->error, sizeof s->error, fmt, ap);
  va_end(ap);
}

static int load_connect(struct load_thread *t) {
  const struct timeval limit = {.tv_sec = HTTP_CLIENT_TIMEOUT_S};
  const int on = 1, fd = http_address_connect(t->to, &bench_stop);
  if (fd < 0) return fd;
  setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
  setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  t->fd = fd;
  return fcntl(fd, F_SETFL, 0) < 0 ? -errno : 0; /* It blocks from here on. */
}

static void load_disconnect(struct load_thread *t) {
  if (t->fd >= 0) close(t->fd);
  t->fd = -1;
}

/* Turns the result of a send or recv into the bytes moved, which may be none, or an error. */
static int bytes_moved(ssize_t result) {
  if (result >= 0) return result > 0 ? (int)result : -ECONNRESET;
  if (errno == EINTR && !bench_stop) return 0;
  return errno == EAGAIN ? -ETIMEDOUT : -errno;
}

/* The body of a PUT is the pattern, repeated. */
static int load_send(struct load_thread *t, const char *path) {
  const struct bench_load *load = t->shared->load;
  const uint64_t length = strcmp(load->method, "PUT") == 0 ? load->size : 0;
  const size_t head_len = (size_t)snprintf(
      t->buffer, sizeof t->buffer, "%s %s HTTP/1.1\r\nHost: %s\r\n%sContent-Length: %llu\r\n\r\n",
      load->method, path, t->to->text, load->head, (unsigned long long)length);
  for (uint64_t sent = 0; sent < head_len + length;) {
    const uint64_t head_sent = MIN(sent, head_len), body_sent = sent - head_sent;
    const size_t at = body_sent % PATTERN_BYTES;
    struct iovec iov[] = {{t->buffer + head_sent, head_len - head_sent},
                          {t->shared->pattern + at, MIN(length - body_sent, PATTERN_BYTES - at)}};
    const struct msghdr message = {.msg_iov = iov, .msg_iovlen = ARRAY_LEN(iov)};
    const int n = bytes_moved(sendmsg(t->fd, &message, MSG_NOSIGNAL));
    if (n < 0) return n;
    sent += (uint64_t)n;
  }
  return 0;
}

/* Returns the status, and drops the body. kofn sends every object with a Content-Length. */
static int load_read_answer(struct load_thread *t, uint64_t *ret_length) {
  static const char length_name[] = "\r\ncontent-length:";
  char *head = t->buffer, *end;
  uint64_t got = 0;
  while (!(end = memmem(head, got, "\r\n\r\n", 4))) {
    if (got == sizeof t->buffer) return ERR_INVALID;
    const int n = bytes_moved(recv(t->fd, head + got, sizeof t->buffer - got, 0));
    if (n < 0) return n;
    got += (uint64_t)n;
  }
  *end = 0;
  const char *space = strchr(head, ' '), *length = strcasestr(head, length_name);
  const long status = space && strncmp(head, "HTTP/1.", 7) == 0 ? strtol(space, nullptr, 10) : 0;
  if (status < 200 || status > 599) return ERR_INVALID;
  const bool closes =
      head[7] == '0' || (!length && status != 204) || strcasestr(head, "\r\nconnection: close");
  *ret_length = length ? strtoull(length + strlen(length_name), nullptr, 10) : 0;
  for (got -= (uint64_t)(end + 4 - head); got < *ret_length;) {
    const int n = bytes_moved(recv(t->fd, t->buffer, MIN(sizeof t->buffer, *ret_length - got), 0));
    if (n < 0) return n;
    got += (uint64_t)n;
  }
  if (closes) load_disconnect(t);
  return (int)status;
}

static int load_request(struct load_thread *t, uint64_t n) {
  const struct bench_load *load = t->shared->load;
  char path[BENCH_PATH_BYTES + sizeof "18446744073709551615"];
  snprintf(path, sizeof path, "%s%llu", load->path, (unsigned long long)n);
  uint64_t length = 0;
  int status = t->fd < 0 ? load_connect(t) : 0;
  if (status == 0) status = load_send(t, path);
  if (status == 0) status = load_read_answer(t, &length);
  if (status < 0) load_disconnect(t);
  if (status < 0)
    load_failed(t->shared, "%s %s: %s", load->method, path, err_words(status));
  else if (status >= 300)
    load_failed(t->shared, "%s %.60s: status %d", load->method, load->path, status);
  else if (strcmp(load->method, "GET") == 0 && length != load->size)
    load_failed(t->shared, "GET %.60s: %llu bytes instead of %llu", load->path,
                (unsigned long long)length, (unsigned long long)load->size);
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
  load_disconnect(t);
  return nullptr;
}

static int compare_latency(const void *a, const void *b) {
  uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
  return (x > y) - (x < y);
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
  _cleanup_free_ struct load_thread *threads = calloc(count, sizeof *threads);
  _cleanup_free_ uint8_t *pattern = malloc(PATTERN_BYTES);
  _cleanup_free_ uint32_t *latency_us =
      calloc(MIN(load->objects * load->passes, LATENCIES_MAX), sizeof *latency_us);
  /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyzer does not know _cleanup_. */
  if (!threads || !pattern || !latency_us) return -ENOMEM;
  bench_fill(pattern, PATTERN_BYTES);
  struct load_shared s = {load, pattern, .latency_us = latency_us};
  int err = 0;
  uint64_t begin = bench_now_ns();
  s.end_ns = begin + (uint64_t)(load->seconds * 1e9);
  for (unsigned i = 0; i < count && err == 0; i++) {
    threads[i].shared = &s;
    threads[i].to = &load->addresses[i % load->address_count];
    threads[i].fd = -1;
    err = -pthread_create(&threads[i].thread, nullptr, load_main, &threads[i]);
    if (err == 0) started++;
  }
  if (err < 0) __atomic_store_n(&s.next, load->objects * load->passes, __ATOMIC_RELAXED);
  for (unsigned i = 0; i < started; i++) pthread_join(threads[i].thread, nullptr);
  uint64_t ns = bench_now_ns() - begin;
  if (err == 0) load_finish(&s, ns, ret_result);
  return err;
}
