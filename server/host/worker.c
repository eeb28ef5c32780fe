/* worker.c: sets one worker up on its loop, and takes it down again in order. */
#include "config/base/err.h"
#include "config/config.h"
#include "server/host/adopt.h"
#include "server/host/first_buckets.h"
#include "server/host/handover.h"
#include "server/host/migrations.h"
#include "server/host/observe.h"
#include "server/host/secrets.h"
#include "server/host/services.h"
#include "server/host/worker_run.h"
#include "server/identity/directory/configured.h"
#include "server/identity/directory/tombstones.h"
#include "server/identity/sts/tokens.h"
#include "server/identity/users.h"
#include "server/identity/users_admission.h"
#include "server/identity/users_root.h"
#include "server/replicate/replicate.h"
#include "server/replicate/state/damage.h"
#include "server/s3/dispatch.h"
#include "server/s3/format/sse_seal.h"
#include "storage/cluster/report.h"
#include "storage/fiber/fiber.h"
#include "storage/maintain/heal/heal.h"
#include "storage/object/bucket_cache.h"
#include "storage/object/quota/quota.h"

#define WORKER_POLL_MS 10
#define WORKER_MEET_MS 500      /* Clients wait no longer than this for a host that is silent. */
#define WORKER_BUCKETS_MS 10000 /* and no longer than this for the buckets of a single host */
#define WORKER_REFRESH_MS 500
#define STALLED_AFTER_MS 900000 /* The heal tries again every ten minutes. */
#define EPOCH_GRACE_MS 3500     /* a little longer than any loop waits for its next PONG */
#define TRANCHE_GRACE_MS 500    /* for a layout to reach every loop */
#define TRANCHE_ROWS 10000

static struct http_limits worker_limits(const struct config *s, const struct host *h) {
  return (struct http_limits){.header_timeout_ms = s->server.header_timeout_ms,
                              .idle_timeout_ms = s->server.idle_timeout_ms,
                              .body_timeout_ms = s->server.body_timeout_ms,
                              .trusted_proxies = &s->server.trusted_proxies,
                              .connections_max = DIV_UP(h->connections_max, h->worker_count)};
}

#ifdef KOFN_TEST_SWITCHES
static void worker_switches(struct object_layer *o) {
  const char *stop = getenv("KOFN_TEST_STOP_AFTER_ACCEPTS");
  if (stop) o->test_stop_after_accepts = (unsigned)strtoul(stop, nullptr, 10);
  o->test_skip_promise = getenv("KOFN_TEST_SKIP_PROMISE") != nullptr;
}
#endif

void managed_test_step(const char *step) {
#ifdef KOFN_TEST_SWITCHES
  if (strcmp(getenv("KOFN_TEST_DIE_AT") ?: "", step) == 0) raise(SIGKILL);
#endif
}

static void worker_report_work(struct worker *w) {
  w->work = progress_report(w->maintenance);
  w->work.stalls[KIND_LIFECYCLE] = lifecycle_stall(&w->lifecycle);
  cluster_set_work(w->host->cluster, &w->work);
}

/* No request goes to a drive that is down, so the loop must look whether it is back. */
static void worker_refresh(struct env_timer *t) {
  struct worker *w = container_of(t, struct worker, refresh);
  if (!w->objects.env->fibers.stopping) worker_follow(w);
  if (!w->objects.env->fibers.stopping && w->maintenance) worker_report_work(w);
  env_timer_start(w->objects.env, t, w->refresh_ms);
}

static void worker_s3_handle(void *arg, struct http_request *req) {
  struct worker *w = container_of((struct s3 *)arg, struct worker, s3);
  if (w->host->fronts.before_s3(w, req)) return;
  if (users_are_outdated(w->users))
    s3_handle_unready(arg, req, "This host is catching up with the cluster's configuration.");
  else
    s3_handle(arg, req);
}

static int worker_open_s3(struct worker *w, const struct http_limits *limits) {
  const struct config *s = w->host->config;
  const struct transport_ops *best = w->host->tls ? &w->host->tls->required.ops : &transport_tcp;
  struct http_handler s3 = s3_handler(&w->s3);
  s3.handle = worker_s3_handle;
  const char *address = s->server.s3_listen;
  int err = http_server_start(w->env, address, s->server.s3_tls_listen ? &transport_tcp : best, &s3,
                              limits, &w->s3_server);
  if (err == 0 && s->server.s3_tls_listen) {
    address = s->server.s3_tls_listen;
    err = http_server_listen(w->s3_server, address, best);
  }
  if (err < 0) log_error("server", "cannot listen on %s for S3: %s", address, err_words(err));
  return err;
}

/* It opens last, so that a default address gives way to the host's other ports. */
static int worker_open_console(struct worker *w, struct http_limits limits) {
  struct host_console *console = w->host->fronts.console;
  if (!console) return 0;
  const struct http_handler handler = console->handler(console, w);
  limits.throttle = w->host->throttle;
  limits.uses_reserve = false;
  int err = http_server_start(w->env, console->address,
                              w->host->tls ? &w->host->tls->optional.ops : &transport_tcp, &handler,
                              &limits, &w->console_server);
  if (err < 0 && console->optional) {
    log_warn("server", "no console on %s: %s; set server.console_listen to another port or to off",
             console->address, err_words(err));
    return 0;
  }
  if (err < 0)
    log_error("server", "server.console_listen: cannot listen on %s: %s", console->address,
              err_words(err));
  return err;
}

static int worker_open_servers(struct worker *w) {
  const struct config *s = w->config;
  struct http_limits limits = worker_limits(s, w->host);
  limits.throttle = w->host->throttle;
  w->objects.digest_keys = s3_digest_keys(s);
  w->s3 = (struct s3){.objects = &w->objects,
                      .config = s,
                      .users = w->users,
                      .cluster_id = *cluster_id(w->host->cluster),
                      .throttle = w->host->throttle,
                      .board = &w->host->board,
                      .buffer_bytes = w->host->loop_buffer_bytes};
  s3_report_start(&w->report, &w->s3, &w->host->logs);
  w->s3.tokens = tokens_new(&w->objects, s, w->users);
  w->s3.openid = openid_new(w->objects.env, s);
  int err = worker_open_s3(w, &limits);
  if (err < 0 || w->index != 0) return err;
  limits.throttle = nullptr; /* Health checks must get through. */
  limits.uses_reserve = true;
  struct http_handler admin = w->host->fronts.admin(w);
  err = http_server_start(w->env, s->server.admin_listen,
                          w->host->tls ? &w->host->tls->optional.ops : &transport_tcp, &admin,
                          &limits, &w->admin_server);
  if (err < 0) {
    log_error("server", "cannot listen on %s for admin: %s", s->server.admin_listen,
              err_words(err));
    return err;
  }
  err = worker_open_console(w, limits);
  if (err < 0) return err;
  if (s->user_count == 0 && !s->server.anonymous) {
    err = users_root_start(w->users);
    if (err < 0) return err;
  }
  err = fiber_start(w->objects.env, nullptr, "first buckets", first_buckets_make, w);
  if (err == 0) err = fiber_start(w->objects.env, nullptr, "secrets", secrets_watch, w);
  if (err == 0 && s->cluster.managed)
    err = fiber_start(w->objects.env, nullptr, "configuration", managed_watch, w);
  if (err == 0)
    err = fiber_start(w->objects.env, &w->recorder, "names", configured_users_record, w->users);
  if (err == 0) err = fiber_start(w->objects.env, nullptr, "migrations", migrations_run, w);
  if (err == 0)
    err = fiber_start(w->objects.env, nullptr, "root", tombstones_survey_root, w->users);
  if (err == 0 && w->host->fronts.space_watch)
    err = fiber_start(w->objects.env, nullptr, "free space", w->host->fronts.space_watch, w);
  if (err < 0) return err;
  bool sweeps = true;
#ifdef KOFN_TEST_SWITCHES
  sweeps = !getenv("KOFN_TEST_NO_SWEEP");
#endif
  if (sweeps) err = sweep_start(&w->objects, nullptr);
  w->erase_guard = erase_guard_new(w);
  struct runner_options options = {
      s->repair.bandwidth_bytes,
      s->repair.scrub_every_ms,
      EPOCH_GRACE_MS,
      .tranche_grace_ms = TRANCHE_GRACE_MS,
      .bucket_grace_ms = BUCKET_CACHE_FRESH_MS + BUCKET_CACHE_FRESH_MS / 4,
      .replace_after_ms = s->cluster.replace_after_ms,
      .tranche_rows = TRANCHE_ROWS,
      .guard = w->erase_guard,
      .first_sizes = cluster_first_sizes(w->host->cluster)};
  if (err == 0) err = damage_watch_start(&w->s3);
  if (err == 0) err = maintenance_start(&w->objects, &options, &w->maintenance);
  if (err == 0) err = catalog_jobs_open(&w->catalog_jobs, &w->s3, &w->host->logs);
  if (err == 0) err = services_start(w);
  return err < 0 || w->host->fronts.private_ready ? err : lifecycle_start(&w->lifecycle, &w->s3);
}

static int worker_open(struct worker *w) {
  const struct config *s = w->host->config;
  int err = env_uv_open(&w->loop, w->host->cpu, w->host->loop_buffer_bytes, &w->env);
  if (err < 0) return err;
  env_uv_share_buffers(w->env, &w->host->buffer_reserve);
  struct object_layer *o = &w->objects;
  o->env = env_uv_env(w->env);
  o->trust = &w->host->trust;
  o->caches_send = observe_send_notice;
  o->level = cluster_level(w->host->cluster);
  o->full_ms = w->host->full_ms;
  o->host_hlc = &w->host->hlc;
  o->inline_max_bytes = s->drive.inline_max_bytes;
  o->append_max_bytes = s->drive.append_max_bytes;
  o->peer_timeout_ms = (uint32_t)s->server.peer_timeout_ms;
  o->buffer_wait_ms = s->server.buffer_wait_ms;
  o->purge_after_ms = s->repair.purge_after_ms;
  w->refresh_ms = WORKER_REFRESH_MS;
  w->refresh.fire = worker_refresh;
  env_timer_start(o->env, &w->refresh, WORKER_REFRESH_MS);
  w->stalled_after_ms = STALLED_AFTER_MS;
#ifdef KOFN_TEST_SWITCHES
  worker_switches(o);
  if (getenv("KOFN_TEST_QUICK_STALLS")) w->stalled_after_ms = 3000;
#endif
  err = worker_adopt(w);
  if (err == 0) err = quota_open(o);
  if (err == 0) w->config = xmemdup(s, sizeof *s);
  if (err == 0) err = users_new(o, w->config, &w->users);
  if (err != 0) return err;
  *users_admission(w->users) =
      (struct users_admission){configured_user_check, cluster_upgrade_is_pending(w->host->cluster),
                               s->cluster.managed ? &w->host->managed.confirmed_ms : nullptr};
  return worker_open_servers(w);
}

/* ---- the worker's own fiber ---- */

static bool all_workers_listen(struct host *h) {
  pthread_mutex_lock(&h->look);
  const bool serving = h->serving;
  pthread_mutex_unlock(&h->look);
  return serving;
}

static bool worker_is_ready(struct worker *w) {
  bool met = w->index == 0 || __atomic_load_n(&w->host->scouted, __ATOMIC_ACQUIRE);
  worker_follow(w);
  for (unsigned h = 0; h < w->objects.map->host_count; h++)
    if (w->peer_hosts[h] && peer_host_pending(w->peer_hosts[h])) met = false;
  if (met && w->index == 0) __atomic_store_n(&w->host->scouted, true, __ATOMIC_RELEASE);
  return met && all_workers_listen(w->host) && !users_are_outdated(w->users) &&
         (w->host->config->bucket_count == 0 ||
          __atomic_load_n(&w->host->buckets_made, __ATOMIC_ACQUIRE));
}

/* A client that came before the first connections to the other hosts would get 503, and one
 * that came before the buckets of the configuration would get 404. A loop that began before the
 * others listen would keep the whole backlog. */
static _waits_ void worker_hold_clients(struct worker *w) {
  if (!w->chunk_server && w->host->config->bucket_count == 0 && w->host->worker_count == 1) return;
  const uint64_t wait_ms = w->chunk_server ? WORKER_MEET_MS : WORKER_BUCKETS_MS;
  uv_update_time(&w->loop);
  http_server_pause(w->s3_server, wait_ms);
  const uint64_t deadline_ms = env_now_ms(fiber_env()) + wait_ms;
  while (!worker_is_ready(w))
    if (env_now_ms(fiber_env()) >= deadline_ms || fiber_sleep(WORKER_POLL_MS) < 0) return;
  http_server_pause(w->s3_server, 0);
}

static void part_closed(void *arg) {
  struct worker_run *run = arg;
  if (--run->closing == 0) fiber_cond_broadcast(&run->all_closed);
}

/* Returns the argument for one call of part_closed. */
static void *part_closing(struct worker_run *run) {
  run->closing++;
  return run;
}

static _waits_ bool parts_wait_closed(struct worker_run *run, uint64_t timeout_ms) {
  return run->closing == 0 || fiber_cond_wait(&run->all_closed, timeout_ms) == 0;
}

static _waits_ void worker_drain_http(struct worker_run *run) {
  const struct worker *w = run->worker;
  struct http_server *servers[] = {w->s3_server, w->admin_server, w->console_server};
  for (size_t i = 0; i < ARRAY_LEN(servers); i++)
    if (servers[i]) http_server_drain(servers[i], part_closed, part_closing(run));
  if (parts_wait_closed(run, run->grace_ms)) return;
  log_warn("server", "shutdown_grace is over: closing the connections that are left");
  for (size_t i = 0; i < ARRAY_LEN(servers); i++)
    if (servers[i]) http_server_abort(servers[i]);
  parts_wait_closed(run, FIBER_FOREVER);
}

/* All workers serve their drives until other hosts have healed what only this one can give them. */
static _waits_ void worker_hand_over(struct worker *w, uint64_t deadline_ms) {
  if (w->index == 0) {
    handover_wait(w, deadline_ms);
    __atomic_store_n(&w->host->handed_over, true, __ATOMIC_RELAXED);
  }
  while (!__atomic_load_n(&w->host->handed_over, __ATOMIC_RELAXED)) fiber_sleep(WORKER_POLL_MS);
}

/* Ends the background work, and waits for it and for the rest of answered operations. */
static _waits_ void worker_stop_work(struct worker_run *run) {
  struct worker *w = run->worker;
  fibers_stop(fiber_env());
  quota_stop(&w->objects);
  memset(w->senders, 0, sizeof w->senders);
  if (w->s3.report) s3_bucket_logs_stop(&w->report.bucket_logs);
  w->maintenance = nullptr; /* Its fiber frees it. */
  while (w->objects.running > 0 || w->s3.running > 0 || fiber_env()->fibers.count > 1)
    fiber_sleep(WORKER_POLL_MS);
  replicator_free(TAKE(w->replicator));
}

/* This fiber exists from the start, so that a stop never lacks a stack. Cancelling it stops the
 * worker. After a failed start it takes down what was set up. */
static _waits_ void worker_main(void *arg) {
  struct worker_run *run = arg;
  struct worker *w = run->worker;
  if (run->started == 0) {
    const struct host_fronts *fronts = &w->host->fronts;
    worker_hold_clients(w);
    if (w->index == 0 && fronts->serving) fronts->serving(fronts->serving_arg, w->s3_server);
    fiber_sleep(FIBER_FOREVER);
  }
  fiber_shield(true);
  const uint64_t deadline_ms = env_now_ms(fiber_env()) + run->grace_ms;
  worker_drain_http(run);
  /* No news is posted to a worker that stops, and its loop must notice the end of this fiber. */
  w->refresh_ms = WORKER_POLL_MS;
  env_timer_start(fiber_env(), &w->refresh, 0);
  if (run->grace_ms) worker_hand_over(w, deadline_ms);
  worker_stop_work(run);
  if (w->chunk_server) chunk_server_stop(TAKE(w->chunk_server), part_closed, part_closing(run));
  parts_wait_closed(run, FIBER_FOREVER);
  for (unsigned h = 0; h < MAP_HOSTS_MAX; h++)
    if (w->peer_hosts[h]) peer_host_close(TAKE(w->peer_hosts[h]), part_closed, part_closing(run));
  parts_wait_closed(run, FIBER_FOREVER);
}

/* ---- the thread ---- */

static void worker_stop_mail(struct mail *m) {
  fiber_group_cancel(&container_of(m, struct worker_run, stop_mail)->main);
}

static void worker_free(struct worker *w) {
  if (w->env) env_timer_stop(w->objects.env, &w->refresh);
  http_server_free(w->s3_server);
  http_server_free(w->admin_server);
  http_server_free(TAKE(w->console_server));
  w->s3_server = w->admin_server = nullptr;
  openid_unref(&w->s3.openid);
  tokens_free(TAKE(w->s3.tokens));
  users_free(TAKE(w->users));
  s3_close(&w->s3);
  quota_close(&w->objects);
  free(TAKE(w->catalogue));
  free(TAKE(w->erase_guard));
  if (w->objects.map) object_layer_close(&w->objects);
  for (unsigned d = 0; d < MAP_DRIVES_MAX; d++) peer_local_free(TAKE(w->local[d]));
  if (w->env) env_uv_close(w->env);
  uv_run(&w->loop, UV_RUN_DEFAULT);
  uv_loop_close(&w->loop);
  if (!w->config) return;
  config_unpin(&w->config->owner);
  explicit_bzero(w->config, sizeof *w->config);
  free(TAKE(w->config));
}

static void worker_tell(struct worker_run *run, int err) {
  pthread_mutex_lock(&run->lock);
  run->started = err;
  run->told = true;
  pthread_cond_signal(&run->cond);
  pthread_mutex_unlock(&run->lock);
}

static bool worker_is_done(void *arg) {
  const struct worker_run *run = arg;
  return run->main.count == 0;
}

static void *worker_thread(void *arg) {
  struct worker_run *run = arg;
  struct worker *w = run->worker;
  int err = uv_loop_init(&w->loop);
  if (err < 0) {
    worker_tell(run, err);
    return nullptr;
  }
  worker_tell(run, worker_open(w));
  if (w->env && fiber_start(w->objects.env, &run->main, "worker", worker_main, run) < 0)
    alloc_checked(nullptr);
  if (w->env) env_uv_run(w->env, worker_is_done, run);
  worker_free(w);
  return nullptr;
}

int worker_run_start(struct worker_run *run, struct worker *w) {
  run->worker = w;
  run->stop_mail.deliver = worker_stop_mail;
  pthread_mutex_init(&run->lock, nullptr);
  pthread_cond_init(&run->cond, nullptr);
  return -pthread_create(&run->thread, nullptr, worker_thread, run);
}

int worker_run_started(struct worker_run *run) {
  pthread_mutex_lock(&run->lock);
  while (!run->told) pthread_cond_wait(&run->cond, &run->lock);
  int err = run->started;
  pthread_mutex_unlock(&run->lock);
  if (err < 0) log_error("server", "worker %u: %s", run->worker->index, err_words(err));
  return err;
}

void worker_run_stop(struct worker_run *run, uint64_t grace_ms) {
  pthread_mutex_lock(&run->lock);
  while (!run->told) pthread_cond_wait(&run->cond, &run->lock);
  bool send = run->started == 0 && !run->stop_sent;
  run->stop_sent = true;
  pthread_mutex_unlock(&run->lock);
  if (!send) return;
  run->grace_ms = grace_ms;
  mailbox_post(env_uv_mailbox(run->worker->env), &run->stop_mail);
}

void worker_run_join(struct worker_run *run) {
  pthread_join(run->thread, nullptr);
  pthread_mutex_destroy(&run->lock);
  pthread_cond_destroy(&run->cond);
}
