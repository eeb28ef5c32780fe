/* plan.c: makes the next layout from a topology or a destroyed drive, and stores it if asked to.
 *
 *   read the file -> weigh the pools -> ask the drives -> draft -> survey new drives
 *     -> assign the slots and forecast, on a CPU thread -> ask the hosts for their layouts
 *     -> check that the pools to remove are empty -> compare-and-swap -> wait for it -> answer
 *
 * After a conflict, a new attempt begins by asking the drives. */
#include "config/base/invariant.h"
#include "config/cluster_members.h"
#include "config/config.h"
#include "config/managed.h"
#include "config/topology.h"
#include "server/admin/draft.h"
#include "server/admin/handlers.h"
#include "server/admin/request/broadcast.h"
#include "storage/await/layout.h"
#include "storage/cluster/moved.h"
#include "storage/cluster/survey.h"
#include "storage/maintain/rebalance/removal.h"
#include "storage/maintain/task/guard.h"
#include "storage/protocol/assign.h"
#include "storage/protocol/copies.h"

#define PLAN_POLL_MS 100
#define PLAN_JOIN_MS 4000 /* for new hosts to answer */
#define PLAN_QUORUM_MS 10000
#define PLAN_SILENT_MS 8000 /* After this silence, --force takes a connected host for stopped. */
#define PLAN_SILENT_AGAIN_MS 500 /* the same, in the attempts that follow */
#define PLAN_MS 20000            /* The command waits for 30 s. */

struct plan {
  struct worker *worker;
  bool stores, force;
  const struct config *wanted; /* NULL: the drive `destroyed` is meant */
  unsigned destroyed;
  bool adds_only; /* for a join, which must not undo another one */
  uint64_t began_ms;
  struct weight weight;
  bool *timed_out; /* for each host: it did not answer when it was last asked for its layout */

  /* Each attempt fills the rest in a copy of its own. */
  struct health *health;
  struct state_poll *poll; /* of `health` */
  struct cluster_map *merged;
  struct draft draft;
  struct config_error error; /* after the draft: why only --force applies it, or "" */
  json_t *forecast;
};

static void plan_free(struct plan *p) {
  health_freep(&p->health);
  cluster_map_free(p->merged);
  placement_free(p->draft.next);
  json_decref(p->forecast);
}

static uint64_t plan_age_ms(const struct plan *p) {
  return env_now_ms(p->worker->objects.env) - p->began_ms;
}

/* ---- the draft ---- */

static uint32_t mib_of(uint64_t bytes) {
  return (uint32_t)MIN(bytes >> 20, UINT32_MAX);
}

static void draft_drives(struct draft *d, const struct config *wanted) {
  const struct cluster_map *now = d->poll->map;
  bool used[MAP_DRIVES_MAX];
  layout_drives_used(d->next, used);
  for (unsigned i = 0; i < d->map->drive_count; i++) {
    const struct peer_state *state = state_of(d->poll, i);
    struct placed_drive *placed = &d->next->drives[i];
    if (now->drives[i].removed && !used[i]) { /* Another disk may take its name. */
      if (!d->map->drives[i].removed || placed->status != PLACED_DESTROYED)
        placed->status = PLACED_IN;
      placed->size_mib = 0;
    }
    if (state_poll_votes(d->poll, i) && !guard_holds_destroyed(d->poll, d->next, i))
      placed->status = PLACED_IN; /* The mover may not know yet. */
    if (state && state->total_bytes) placed->size_mib = mib_of(state->total_bytes);
    if (!state && used[i] && d->map->drives[i].removed && placed->status == PLACED_IN)
      placed->status = PLACED_OUT;
  }
  for (const struct config_host *h = wanted->hosts; h < wanted->hosts + wanted->host_count; h++) {
    unsigned host = (unsigned)cluster_map_find_host(d->map, h->id);
    for (const struct config_drive *given = h->drives; given < h->drives + h->drive_count;
         given++) {
      int i = cluster_map_match_drive(d->map, host, given->name);
      if (i >= 0 && given->size_bytes != UINT64_MAX)
        d->next->drives[i].size_mib = mib_of(given->size_bytes);
    }
  }
}

static bool draft_adds(const struct draft *d, unsigned drive) {
  const struct cluster_map *now = d->poll->map;
  return !d->map->drives[drive].removed && (drive >= now->drive_count || now->drives[drive].gone);
}

static bool draft_adds_any(const struct draft *d) {
  for (unsigned i = 0; i < d->map->drive_count; i++)
    if (draft_adds(d, i)) return true;
  return false;
}

/* Notes a refusal if a W rises beyond the drives that take writes now. */
static void draft_quorums(struct plan *p) {
  const struct state_poll *c = p->poll;
  bool up[MAP_DRIVES_MAX];
  for (unsigned d = 0; d < MAP_DRIVES_MAX; d++) up[d] = state_of(c, d) != nullptr;
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < c->map->pool_count; i++) {
    const struct map_pool *pool = &p->merged->pools[i];
    if (pool->w <= c->map->pools[i].w || !placement_is_open(c->placement, i)) continue;
    unsigned count = pool->w;
    while (!placement_covered(c->placement, i, up, count)) count--;
    if (count < pool->w)
      map_refuse(&p->error, p->wanted, 0,
                 "pools[%s].write_quorum: %u would stop writes, because some objects have only %u "
                 "of their %u "
                 "drives in service now; wait for the others, which `kofn cluster status` names, "
                 "or give --force",
                 pool->name, pool->w, count, pool->n);
  }
}

static bool lists_drives(const struct config *wanted, const char *pool) {
  for (unsigned i = 0; i < wanted->pool_count; i++)
    if (strcmp(wanted->pools[i].name, pool) == 0) return wanted->pools[i].drives != nullptr;
  return false;
}

/* Notes a refusal if data without redundancy would spread from one drive over several. */
static void draft_striping(struct plan *p) {
  const struct cluster_map *now = p->poll->map;
  for (unsigned i = 0; i < now->pool_count && !p->wanted->cluster.allow_unsafe_layout; i++) {
    const struct map_pool *pool = &p->merged->pools[i];
    const bool bare = i == MAP_POOL_SYSTEM ? cluster_map_copies_due(p->merged) == 1
                                           : !lists_drives(p->wanted, pool->name);
    if (bare && now->pools[i].drive_count == 1 && pool->drive_count > 1)
      map_refuse(&p->error, p->wanted, 0,
                 "pool %s has no redundancy, and would spread over %u drives, so that the loss of "
                 "any of them loses data. `kofn cluster grow DIR...` adds drives with redundancy; "
                 "--force accepts the risk",
                 pool->name, pool->drive_count);
  }
}

static int draft_members(struct plan *p) {
  struct draft *d = &p->draft;
  int err = cluster_map_merge(d->map, p->wanted, &p->merged, &p->error);
  if (err < 0) return err;
  for (unsigned i = d->map->pool_count; i < p->merged->pool_count; i++) {
    const struct map_pool *pool = &p->merged->pools[i];
    char why[256];
    if (codec_check(&pool->profile, why, sizeof why) < 0)
      return map_refuse(&p->error, p->wanted, 0, "pools[%s].technique: %s", pool->name, why);
  }
  for (unsigned i = 0; p->adds_only && i < d->map->drive_count; i++)
    if (p->merged->drives[i].removed && !d->map->drives[i].removed)
      return map_refuse(&p->error, p->wanted, 0,
                        "the cluster has changed meanwhile; repeat the command");
  copies_aim(d->next, cluster_map_copies_due(p->merged));
  draft_quorums(p);
  draft_striping(p);
  d->map = p->merged;
  draft_drives(d, p->wanted);
  free(TAKE(d->next->members));
  return cluster_map_encode(d->map, &d->next->members, &d->next->members_len);
}

static int draft_destruction(struct plan *p) {
  struct draft *d = &p->draft;
  d->next->drives[p->destroyed].status = PLACED_DESTROYED;
  if (!state_of(d->poll, p->destroyed) && !admin_drive_up(p->worker, p->destroyed)) return 0;
  snprintf(
      p->error.text, sizeof p->error.text,
      "%.700s answers, so it is not destroyed; to drain it, leave it out of the file for `kofn "
      "cluster apply`",
      d->map->drives[p->destroyed].name);
  return ERR_CONFIG;
}

/* ---- the steps ---- */

/* Returns whether all hosts of new drives have answered. A silent host's drive is part of the plan,
 * but is added only if the file gives its size. */
static _waits_ bool plan_survey(struct plan *p) {
  const struct worker *w = p->worker;
  struct draft *d = &p->draft;
  _cleanup_free_ struct surveyed_drive *found =
      survey_drives(w->host->cluster, w->env, w->peer_hosts, p->merged);
  bool all_heard = true;
  for (unsigned i = 0; i < d->map->drive_count; i++) {
    uint32_t *size_mib = &d->next->drives[i].size_mib;
    /* A destroyed disk that is added again must pass the guard before it erases its old data. */
    if (draft_adds(d, i) && d->poll->placement->drives[i].status == PLACED_DESTROYED &&
        !found[i].is_empty)
      d->next->drives[i].status = PLACED_DESTROYED;
    if (!draft_adds(d, i) || (!found[i].heard && *size_mib)) continue;
    if (!*size_mib) *size_mib = mib_of(found[i].size_bytes);
    d->surveyed[i] = found[i].usable;
    d->on_system_disk[i] = found[i].on_system_disk;
    d->free_bytes[i] = found[i].free_bytes;
    d->facts[i].disks = found[i].disks;
    all_heard = all_heard && found[i].heard;
    if (!found[i].usable)
      map_refuse(&p->error, p->wanted, 0, "drive %s cannot be added: %s%s%s",
                 d->map->drives[i].name, found[i].trouble,
                 found[i].heard ? "" : "; start new hosts with the new configuration file first",
                 moved_drives_advise(d->poll->map, d->map, d->map->drives[i].host).text);
  }
  return all_heard;
}

/* Runs on a CPU thread. */
static int plan_assign(void *arg) {
  struct plan *p = arg;
  struct draft *d = &p->draft;
  int err = p->wanted ? assign_all(d->map, d->next) : assign_without(d->map, d->next, p->destroyed);
  if (err >= 0 && !(p->forecast = draft_forecast(d))) err = -ENOMEM;
  if (p->error.text[0]) json_object_set_new(p->forecast, "refusal", admin_text(p->error.text));
  return err;
}

/* Returns the layout that a host uses. Another host is asked only if a closed pool needs that. */
static _waits_ int64_t host_layout(const struct plan *p, const struct removal *r, size_t host) {
  const struct worker *w = p->worker;
  struct peer_host *peer = w->peer_hosts[host];
  if (host == r->poll->map->self) return cluster_layout_in_use(w->host->cluster);
  if (!peer || !peer_host_connected(peer)) return REMOVAL_SILENT;
  if (!removal_needs_layouts(r)) return 0;
  _cleanup_(byte_writer_free) struct byte_writer reply = {.max = ADMIN_BODY_BYTES_MAX};
  uint32_t timeout_ms = p->timed_out[host] ? PLAN_SILENT_AGAIN_MS : PLAN_SILENT_MS;
  if (!p->force) timeout_ms = MAX(timeout_ms, PLAN_MS - (uint32_t)MIN(plan_age_ms(p), PLAN_MS));
  const int err =
      cluster_control(w->host->cluster, peer, cluster_layout_in_use_request(), timeout_ms, &reply);
  p->timed_out[host] = err == ERR_TIMEOUT;
  peer = w->peer_hosts[host];
  if (err == ERR_TIMEOUT || (err < 0 && !(peer && peer_host_connected(peer))))
    return REMOVAL_SILENT;
  return err == 0 && reply.len >= sizeof(uint32_t) ? load_be32(reply.data) : 0;
}

struct layout_poll {
  const struct plan *plan;
  struct removal *removal;
};

static _waits_ int layout_ask(void *arg, size_t host) {
  const struct layout_poll *poll = arg;
  poll->removal->layout_of[host] = host_layout(poll->plan, poll->removal, host);
  return 0;
}

static void plan_warn_of_passed(struct plan *p, const struct removal *r) {
  const struct cluster_map *map = r->poll->map;
  for (unsigned h = 0; h < map->host_count; h++)
    if (removal_passes(r, h))
      json_array_append_new(
          json_object_get(p->forecast, "warnings"),
          admin_words("host %s does not answer, and --force takes it for stopped. If it is still "
                      "running, stop it now: it could make buckets in a pool that is removed",
                      map->hosts[h].id));
}

/* This and plan_attempt return ADMIN_CONTINUE to ask for another attempt. */
static _waits_ struct admin_reply plan_store(struct plan *p) {
  struct object_layer *o = &p->worker->objects;
  const struct placement *next = p->draft.next;
  /* The compare-and-swap must replace the very layout that the checks have seen. */
  INVARIANT(next->number == p->poll->placement->number + 1);
  int err = layout_change_check(o, next);
  if (err < 0) return admin_error(503, err);
  err = await_layout_change(o, next);
  if (err < 0 && plan_age_ms(p) < (err == ERR_UNAVAILABLE ? PLAN_QUORUM_MS : PLAN_MS))
    return ADMIN_CONTINUE;
  if (err < 0)
    return admin_message(503,
                         "too few drives have confirmed the change; it may still take effect, and "
                         "`kofn cluster status` says whether it has");
  /* The status that the caller asks for next must show the new layout. */
  while (o->placement->number < next->number && plan_age_ms(p) < PLAN_MS)
    if (fiber_sleep(PLAN_POLL_MS) < 0) break;
  json_object_set_new(p->forecast, "layout", json_integer(next->number));
  return admin_json(200, TAKE(p->forecast));
}

static _waits_ struct admin_reply plan_attempt(struct plan *p) {
  struct worker *w = p->worker;
  p->health = admin_health_explain(w, POLL_PROBING);
  const struct state_poll *c = p->poll = p->health->poll;
  const uint64_t bandwidth = w->maintenance ? runner_bandwidth(w->maintenance) : 0;
  p->draft = (struct draft){
      c,          w->host->config,          bandwidth, c->map, layout_next(c->placement),
      &p->weight, p->health->reports->facts};
  int err = !p->draft.next ? -ENOMEM : p->wanted ? draft_members(p) : draft_destruction(p);
  if (err == ERR_CONFIG) return admin_message(409, "%s", p->error.text);
  if (err < 0) return admin_error(503, err);
  if (draft_adds_any(&p->draft) && !plan_survey(p) && plan_age_ms(p) < PLAN_JOIN_MS)
    return ADMIN_CONTINUE;

  err = await_work(plan_assign, p, PLACEMENT_BYTES_MAX);
  if (err < 0) return admin_error(503, err);
  const char *refusal = json_string_value(json_object_get(p->forecast, "refusal"));
  if (p->stores && refusal && !p->force) return admin_message(409, "%s", refusal);

  struct removal r = {c, p->draft.map, p->stores, p->force};
  err = fiber_for_each(c->map->host_count, MAP_HOSTS_MAX, layout_ask, &(struct layout_poll){p, &r});
  if (err < 0) return admin_error(503, ERR_SHUTDOWN);
  const enum removal_verdict verdict = removal_check(&r);
  if (verdict == REMOVAL_LATER && plan_age_ms(p) < PLAN_MS) return ADMIN_CONTINUE;
  if (verdict != REMOVAL_SAFE)
    return admin_message(verdict == REMOVAL_REFUSED ? 409 : 503, "%s", r.why);
  plan_warn_of_passed(p, &r);
  return p->stores ? plan_store(p) : admin_json(200, TAKE(p->forecast));
}

static _waits_ struct admin_reply plan_run(struct plan *p) {
  bool timed_out[MAP_HOSTS_MAX] = {0};
  p->began_ms = env_now_ms(fiber_env());
  p->weight = weight_measure(&p->worker->objects);
  do {
    _cleanup_(plan_free) struct plan attempt = *p;
    attempt.timed_out = timed_out;
    const struct admin_reply reply = plan_attempt(&attempt);
    if (reply.status) return reply;
  } while (fiber_sleep(PLAN_POLL_MS) == 0);
  return admin_error(503, ERR_SHUTDOWN);
}

/* ---- the routes ---- */

static _waits_ struct admin_reply topology_read(struct http_request *req,
                                                struct config **ret_config) {
  _cleanup_(admin_body_free) struct slice body = {0};
  char name[CONFIG_PATH_BYTES_MAX + 1];
  struct config_error error;
  if (!req->has_body)
    return admin_message(400, "the body is a configuration with hosts and pools, as YAML");
  const int err = admin_body_read(req, TOPOLOGY_BYTES_MAX, &body);
  if (err == ERR_TOO_LARGE) return admin_message(400, "the file is larger than 128 KiB");
  if (err < 0) return admin_error(400, err);
  const bool named = admin_param_text(req, "file", name, sizeof name) == 0;
  if (topology_parse(named ? name : "file", body, ret_config, &error) < 0)
    return admin_message(400, "%s", error.text);
  return ADMIN_CONTINUE;
}

static _waits_ struct admin_reply plan_topology(struct worker *w, struct http_request *req,
                                                bool stores) {
  struct plan plan = {w, stores, admin_param_is_true(req, "force"), w->host->config};
  plan.adds_only = admin_param_is_true(req, "adds_only");
  if (admin_param_is_true(req, "own"))
    return plan.wanted->cluster.managed ? admin_message(409, MANAGED_TOPOLOGY_WORDS)
                                        : plan_run(&plan);
  struct config *parsed = nullptr;
  struct admin_reply reply = topology_read(req, &parsed);
  if (parsed) moved_drives_match(parsed, w->objects.map);
  plan.wanted = parsed;
  if (!reply.status) reply = plan_run(&plan);
  config_free(parsed);
  return reply;
}

_waits_ struct admin_reply admin_cluster_plan(struct worker *w, struct http_request *req) {
  return plan_topology(w, req, false);
}

_waits_ struct admin_reply admin_cluster_apply(struct worker *w, struct http_request *req) {
  return plan_topology(w, req, true);
}

/* The plan is forced, because a lack of space does not bring the drive back. */
_waits_ struct admin_reply admin_drive_destroyed(struct worker *w, struct http_request *req) {
  struct plan plan = {w, .stores = req->method == HTTP_M_POST, .force = true};
  const struct admin_reply refusal = admin_drive_param(w, req, &plan.destroyed);
  if (refusal.status) return refusal;
  if (plan.destroyed == ALL_DRIVES) return admin_message(400, "wants ?drive=NAME");
  if (plan.stores && admin_drive_lacks_sources(&w->objects, plan.destroyed) &&
      admin_damage_announce(w) < 0)
    return admin_error(503, ERR_SLOW_DOWN);
  return plan_run(&plan);
}
