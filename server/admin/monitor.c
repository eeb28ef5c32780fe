/* monitor.c: the routes that monitors poll: whether this host lives, can read or write, and may
 * stop; and its metrics. */
#include "config/base/fd_limit.h"
#include "server/admin/handlers.h"
#include "server/admin/metrics/metrics.h"
#include "server/identity/users_admission.h"

#define STATUS_REUSE_MS 5000
#define STATUS_WAIT_MS 250
#define STATUS_OVERDUE_MS 10000

struct admin_reply admin_live(struct worker *w, struct http_request *req) {
  return admin_message(200, "live");
}

static _waits_ struct admin_reply ready_for_room(struct worker *w) {
  _cleanup_(health_freep) struct health *health = admin_health_query(w, POLL_QUICK);
  const struct cluster_map *map = w->objects.map;
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < map->pool_count; i++) {
    if (pool_is_removed(map, i)) continue;
    unsigned writable = health->pools[i].writable;
    if (writable >= map->pools[i].w) continue;
    return admin_message(503,
                         "pool %s: drives or their indexes are full: %u of its worst partition "
                         "have room, %u are needed",
                         map->pools[i].name, writable, map->pools[i].w);
  }
  return admin_message(200, "ready");
}

static _waits_ struct admin_reply ready_for_stop(struct worker *w) {
  json_t *words;
  const enum stop_answer answer = admin_check_stop(w, &words);
  if (answer != STOP_APPROVED)
    return admin_json(
        503, json_pack("{s:o?, s:b, s:b, s:b}", "error", words, "after_heal",
                       answer == STOP_AFTER_HEAL, "needs_space", answer == STOP_NEEDS_SPACE,
                       "always_needed", answer == STOP_ALWAYS_NEEDED));
  return admin_json(200, json_pack("{s:s, s:o*}", "status", "ready", "warning", words));
}

json_t *admin_quorum_obstacle(const struct worker *w, bool for_write) {
  const struct cluster_map *map = w->objects.map;
  for (unsigned i = 0; i < map->pool_count; i++) {
    if (pool_is_removed(map, i)) continue;
    const struct map_pool *pool = &map->pools[i];
    unsigned needed = for_write ? pool->w : MAX(pool->d, pool->r), up = admin_pool_up(w, i);
    if (up >= needed) continue;
    return alloc_checked(
        admin_words("pool %s: %u drives of its worst partition are reachable, %u are needed",
                    pool->name, up, needed));
  }
  return nullptr;
}

bool admin_is_starting(const struct worker *w) {
  return users_are_outdated(w->users) ||
         catalog_jobs_delay_ready(&w->host->workers[0].catalog_jobs, w->host->config);
}

/* Without parameters this runs outside a fiber, and must not wait. */
_waits_ struct admin_reply admin_ready(struct worker *w, struct http_request *req) {
  char what[16];
  const bool given = admin_param_text(req, "for", what, sizeof what) != ERR_NOT_FOUND;
  const bool for_stop = strcmp(what, "stop") == 0, for_write = strcmp(what, "write") == 0;
  if (given && !for_stop && !for_write && strcmp(what, "read") != 0)
    return admin_message(400, "`for` is read, write or stop");
  if (for_stop) return ready_for_stop(w);
  json_t *obstacle = admin_quorum_obstacle(w, for_write);
  if (!obstacle && admin_is_starting(w))
    obstacle = alloc_checked(admin_text(
        users_are_outdated(w->users) ? "the host is catching up with the cluster's configuration"
                                     : "the host is applying server.catalog_file"));
  if (!obstacle && !fd_admits_clients())
    obstacle = alloc_checked(admin_words("the host has no file descriptor for another client"));
  if (obstacle) http_header_add(req, "Retry-After", "1");
  if (obstacle) return admin_json(503, json_pack("{s:o}", "error", obstacle));
  return for_write ? ready_for_room(w) : admin_message(200, "ready");
}

static _waits_ void status_check_run(void *worker) {
  struct worker *w = worker;
  w->status_check.began_ms = env_now_ms(fiber_env());
  json_auto_t *status = admin_status_json(w, POLL_QUICK);
  w->status_check.healthy =
      strcmp(text_of(json_object_get(status, "summary"), "verdict"), "healthy") == 0;
}

/* The status can wait for hosts that hang, and a scrape must not. It therefore runs in a fiber of
 * its own, and a slow one leaves its result to the next scrape. */
_waits_ bool admin_status_is_healthy(struct worker *w) {
  struct status_check *check = &w->status_check;
  struct env *env = w->objects.env;
  if (check->running.count > 0)
    return check->healthy && env_now_ms(env) - check->began_ms < STATUS_OVERDUE_MS;
  if (check->began_ms && env_now_ms(env) - check->began_ms < STATUS_REUSE_MS) return check->healthy;
  if (fiber_start(env, &check->running, "status check", status_check_run, w) < 0) return false;
  if (check->running.count > 0) fiber_cond_wait(&check->running.member_ended, STATUS_WAIT_MS);
  return check->healthy;
}

_waits_ struct admin_reply admin_metrics(struct worker *w, struct http_request *req) {
  _cleanup_(byte_writer_free) struct byte_writer out = {.max = ADMIN_ANSWER_BYTES_MAX};
  admin_metrics_write(w, admin_status_is_healthy(w), &out);
  if (out.failed) return admin_json(503, nullptr);
  http_header_add(req, "Content-Type", "text/plain; version=0.0.4");
  http_respond(req, 200, slice_of(out.data, out.len));
  return ADMIN_ANSWERED;
}
