/* host.c: starts the workers, waits for a signal, drains.
 *
 *   SIGTERM -> each worker: drain HTTP -> hand over -> stop sweep -> wait for operations
 *           -> stop chunk server -> close peers -> free
 *
 * The main thread waits, reads the files of a reload, renews certificates, watches the clocks and
 * records the traffic. Only a worker's own thread touches its loop. */
#include "server/host/host.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <time.h>

#include "config/base/alloc.h"
#include "config/base/fd_limit.h"
#include "config/config.h"
#include "config/util/clock.h"
#include "server/host/adopt.h"
#include "server/host/clock_watch.h"
#include "server/host/observe.h"
#include "server/host/reload.h"
#include "server/host/supervisor.h"
#include "server/host/traffic.h"
#include "server/host/worker_run.h"
#include "storage/cluster/report.h"

static void counters_add(void *to, const void *from, size_t bytes) {
  static_assert(sizeof(struct object_layer_stats) % sizeof(uint64_t) == 0, "counters only");
  static_assert(sizeof(struct http_stats) % sizeof(uint64_t) == 0, "counters only");
  static_assert(sizeof(struct s3_stats) % sizeof(uint64_t) == 0, "counters only");
  static_assert(sizeof(struct env_uv_stats) % sizeof(uint64_t) == 0, "counters only");
  uint64_t *t = to;
  const uint64_t *f = from;
  for (size_t i = 0; i < bytes / sizeof *t; i++) t[i] += __atomic_load_n(&f[i], __ATOMIC_RELAXED);
}

bool host_look_begin(struct host *h) {
  pthread_mutex_lock(&h->look);
  if (h->serving) return true;
  pthread_mutex_unlock(&h->look);
  return false;
}

void host_look_end(struct host *h) {
  pthread_mutex_unlock(&h->look);
}

static void host_set_serving(struct host *h, bool serving) {
  pthread_mutex_lock(&h->look);
  h->serving = serving;
  pthread_mutex_unlock(&h->look);
}

void host_stats_sum(struct host *h, struct object_layer_stats *objects, struct http_stats *http,
                    struct s3_stats *s3, struct env_uv_stats *env) {
  memset(objects, 0, sizeof *objects);
  memset(http, 0, sizeof *http);
  memset(s3, 0, sizeof *s3);
  memset(env, 0, sizeof *env);
  if (!host_look_begin(h)) return;
  for (unsigned i = 0; i < h->worker_count; i++) {
    const struct worker *w = &h->workers[i];
    struct http_stats http_one;
    struct env_uv_stats env_one;
    counters_add(objects, &w->objects.stats, sizeof *objects);
    http_stats_get(w->s3_server, &http_one);
    counters_add(http, &http_one, sizeof *http);
    counters_add(s3, &w->s3.stats, sizeof *s3);
    env_uv_stats_get(w->env, &env_one);
    counters_add(env, &env_one, sizeof *env);
  }
  env->buffer_bytes_max += h->buffer_reserve.bytes;
  env->buffer_bytes_peak += __atomic_load_n(&h->buffer_reserve.lent_max, __ATOMIC_RELAXED);
  host_look_end(h);
}

/* Workers tell how their start went; the main thread waits for all. */
static int host_wait_started(struct host *h, struct worker_run *runs) {
  int err = 0;
  for (unsigned i = 0; i < h->worker_count; i++) {
    int one = worker_run_started(&runs[i]);
    if (one < 0 && err == 0) err = one;
  }
  return err;
}

static void host_divide_descriptors(const struct capacity *capacity) {
  const unsigned long long clients = fd_limit_begin_serving(capacity->peer_descriptors);
  if (clients >= capacity->connections_max) return;
  log_warn("server",
           "the limit of %llu file descriptors allows at most %llu client connections, not the %u "
           "of server.connections_max; raise the hard limit",
           (unsigned long long)fd_limit(), clients, capacity->connections_max);
}

static void host_say_ports(const struct host *h) {
  const struct config *s = h->config;
  if (h->tls)
    log_info("server", "HTTPS on %s",
             s->server.s3_tls_listen ? s->server.s3_tls_listen : s->server.s3_listen);
  if (h->workers[0].console_server)
    log_info("server", "console on %s://%s%s", h->tls ? "https" : "http",
             h->fronts.console->address[0] == ':' ? "localhost" : "", h->fronts.console->address);
  if (s->server.dialect == DIALECT_MINIO) /* Testcontainers waits for this line of MinIO's. */
    log_info("server", "API: %s://%s%s", h->tls && !s->server.s3_tls_listen ? "https" : "http",
             s->server.s3_listen[0] == ':' ? "localhost" : "", s->server.s3_listen);
  log_info("server", "serving S3 on %s, admin on %s, %u workers", s->server.s3_listen,
           s->server.admin_listen, h->worker_count);
}

/* A terminal may send SIGHUP just before it closes, so the host looks this many times. */
#define HANGUP_LOOKS 4

static void host_wait_signal(struct host *h, struct clock_watch *clocks) {
  static_assert(TLS_REFRESH_MS < CLOCKS_AWAKE_MS, "see wall_clock_tick");
  const struct timespec pause = {.tv_nsec = TLS_REFRESH_MS * 1000000L};
  struct reload *reload = h->fronts.reload;
  siginfo_t cause = {0};
  sigset_t set, blocked;
  pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
  sigemptyset(&set);
  sigaddset(&set, SIGINT);
  sigaddset(&set, SIGTERM);
  const sigset_t stops = set;
  if (sigismember(&blocked, SIGHUP)) sigaddset(&set, SIGHUP);
  if (reload) sigaddset(&set, RELOAD_SIGNAL);
  int got = 0;
  unsigned looks = 0;
  while (got != SIGINT && got != SIGTERM) {
    if (got == SIGHUP) looks = HANGUP_LOOKS;
    if (looks > 0 && supervisor_terminal_closed()) {
      log_info("server", "the terminal has closed: stopping");
      return;
    }
    if (looks > 0) looks--;
    const bool asked = got == SIGHUP || got == RELOAD_SIGNAL;
    if (h->tls) tls_refresh(h->tls, time(nullptr), asked);
    if (reload && asked) reload_begin(reload, &cause);
    /* The kernel prefers SIGHUP, so a stream of those would keep the host from stopping. */
    got = asked ? sigtimedwait(&stops, nullptr, &(struct timespec){0}) : -1;
    if (got < 0) got = sigtimedwait(&set, &cause, &pause);
    clock_watch_tick(clocks);
    observe_tick(h);
  }
  log_info("server", "%s: stopping", got == SIGINT ? "SIGINT" : "SIGTERM");
}

int host_run(const struct config *s, struct cluster *cluster, struct cpu_lanes *cpu,
             const struct capacity *capacity, struct tls *tls, const struct host_fronts *fronts) {
  struct host host = {.config = s, .cluster = cluster, .cpu = cpu, .fronts = *fronts};
  pthread_mutex_init(&host.look, nullptr);
  pthread_mutex_init(&host.board.lock, nullptr);
  host.tls = tls;
  host.worker_count = capacity->workers;
  host.connections_max = capacity->connections_max;
  host.loop_buffer_bytes = capacity->loop_buffer_bytes;
  host.buffer_reserve.bytes = capacity->reserve_bytes;
  _cleanup_free_ struct worker *workers =
      alloc_checked(calloc_sparse(host.worker_count, sizeof *workers));
  _cleanup_free_ struct worker_run *runs = xcalloc(host.worker_count, sizeof *runs);
  host.workers = workers;
  host.started_wall_ms = realtime_ms();
  int err = s3_logs_open(&host.logs, s);
  if (err < 0) {
    s3_logs_close(&host.logs);
    return err;
  }
  host.throttle = throttle_new(s, host.connections_max);
  observe_open(&host);
  struct clock_watch clocks;
  clock_watch_open(&clocks, cluster, s->server.state_dir);
  managed_open(&host.managed, s);
  if (fronts->reload) reload_attach(fronts->reload, &host);
  unsigned started = 0;
  for (; started < host.worker_count; started++) {
    host.workers[started].host = &host;
    host.workers[started].index = started;
    err = worker_run_start(&runs[started], &host.workers[started]);
    if (err < 0) break;
  }
  if (err == 0) err = host_wait_started(&host, runs);
  if (err == 0) {
    host_divide_descriptors(capacity);
    host_set_serving(&host, true);
    host_follow(&host, true);
    host_say_ports(&host);
    supervisor_serving(&host);
    if (fronts->private_ready) *fronts->private_ready = true;
    host_wait_signal(&host, &clocks);
    host_follow(&host, false);
    supervisor_stopping(&host);
  }
  host.stopping = true;
  /* The workers go at their own pace: from here on none may look at another. */
  host_set_serving(&host, false);
  for (unsigned i = 0; i < started; i++)
    worker_run_stop(&runs[i], err < 0 ? 0 : s->server.shutdown_grace_ms);
  for (unsigned i = 0; i < started; i++) worker_run_join(&runs[i]);
  clock_watch_close(&clocks);
  observe_close(&host);
  json_decref(host.managed.version);
  s3_logs_close(&host.logs);
  throttle_free(host.throttle);
  pthread_mutex_destroy(&host.look);
  pthread_mutex_destroy(&host.board.lock);
  if (err == 0) log_info("server", "stopped");
  return err;
}
