/* plan.c: makes the next layout from a topology or a destroyed drive, and stores it if asked to.
 *
 *   read the file -> weigh the pools -> ask the drives -> draft -> survey new drives
 *     -> assign the slots and forecast, on a CPU thread -> ask the hosts for their layouts
 *     -> check that the pools to remove are empty -> compare-and-swap -> wait for it -> answer
 *
 * After a conflict, a new attempt begins by asking the drives. */
#include <errno.h>
#include <stdlib.h>

#include "config/cluster_members.h"
#include "config/config.h"
#include "config/topology.h"
#include "server/admin/draft.h"
#include "server/admin/handlers.h"
#include "storage/cluster/survey.h"
#include "storage/maintain/rebalance/removal.h"
#include "storage/object/doc/layout.h"
#include "storage/protocol/assign.h"
#include "storage/protocol/copies.h"

#define PLAN_POLL_MS 100
#define PLAN_JOIN_MS 4000 /* for new hosts to answer */
#define PLAN_QUORUM_MS 10000
#define PLAN_MS 20000 /* The command waits for 30 s. */

struct plan {
  struct worker *worker;
  struct http_request *req;
  bool stores, force;
  const struct config *wanted; /* NULL: the drive `destroyed` is meant */
  struct config *parsed;
  unsigned destroyed;
  uint64_t began_ms;
  struct env_timer timer;
  struct weight weight;
  uint32_t stored; /* the number of the layout that it has stored */

  struct plan_attempt {
    struct env_work work;
    struct state_poll *poll;
    struct cluster_map *merged;
    struct draft draft;
    int err;
    struct config_error error; /* after the draft: why only --force applies it, or "" */
    json_t *forecast;
    struct removal removal;
    unsigned asked; /* the host that is to say which layout it uses */
  } attempt;
  uint8_t body[TOPOLOGY_BYTES_MAX + 1];
};

static void plan_body_read(void *arg, int err, size_t len);
static void plan_weighed(struct weight *weight);
static void plan_ask_drives(struct env_timer *timer);
static void plan_draft(void *arg, struct state_poll *c);
static void plan_surveyed(void *arg, const struct surveyed_drive *found);
static void plan_assign(struct env_work *work);
static void plan_assigned(struct env_work *work);
static void plan_ask_hosts(struct plan *p);
static void plan_host_answered(void *arg, int err, struct slice reply);
static void plan_store(struct removal *r, enum removal_verdict verdict);
static void plan_stored(void *arg, int err);
static void plan_finish(struct env_timer *timer);

static void plan_forget_attempt(struct plan *p) {
  state_poll_close(p->attempt.poll);
  cluster_map_free(p->attempt.merged);
  placement_free(p->attempt.draft.next);
  json_decref(p->attempt.forecast);
  p->attempt = (struct plan_attempt){0};
}

static void plan_answer(struct plan *p, int status, json_t *doc) {
  admin_answer_json(p->req, status, doc);
  plan_forget_attempt(p);
  config_free(p->parsed);
  p->worker->objects.running--;
  free(p);
}

static void plan_refuse(struct plan *p, int status, const char *words) {
  plan_answer(p, status, json_pack("{s:o}", "error", admin_text(words)));
}

static uint64_t plan_age_ms(const struct plan *p) {
  return env_now_ms(p->worker->objects.env) - p->began_ms;
}

static void plan_later(struct plan *p, void (*step)(struct env_timer *)) {
  p->timer.fire = step;
  env_timer_start(p->worker->objects.env, &p->timer, PLAN_POLL_MS);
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
      placed->status = PLACED_IN;
      placed->size_mib = 0;
    }
    if (state_poll_votes(d->poll, i)) placed->status = PLACED_IN; /* The mover may not know yet. */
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

/* A gateway of an earlier release could not follow a change of N. */
static int draft_copies(struct plan *p) {
  const struct map_pool *system = &p->attempt.merged->pools[MAP_POOL_SYSTEM];
  if (object_layer_level(&p->worker->objects) >= LEVEL_HOLDERS)
    copies_aim(p->attempt.draft.next, cluster_map_copies_due(p->attempt.merged));
  else if (system->drive_count < system->n)
    return map_refuse(&p->attempt.error, p->wanted, 0,
                      "hosts: %u drives are too few for the %u copies of buckets and users, whose "
                      "number can change once every host has been seen to run this release",
                      system->drive_count, system->n);
  return 0;
}

/* Notes a refusal if a W rises beyond the drives that take writes now. */
static void draft_quorums(struct plan *p) {
  const struct state_poll *c = p->attempt.poll;
  bool up[MAP_DRIVES_MAX];
  for (unsigned d = 0; d < MAP_DRIVES_MAX; d++) up[d] = state_of(c, d) != NULL;
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < c->map->pool_count; i++) {
    const struct map_pool *pool = &p->attempt.merged->pools[i];
    if (pool->w <= c->map->pools[i].w || !placement_is_open(c->placement, i)) continue;
    unsigned count = pool->w;
    while (!placement_covered(c->placement, i, up, count)) count--;
    if (count < pool->w)
      map_refuse(&p->attempt.error, p->wanted, 0,
                 "pools[%s].write_quorum: %u would stop writes, because some objects have only %u "
                 "of their %u "
                 "drives in service now; wait for the others, which `kofn cluster status` names, "
                 "or give --force",
                 pool->name, pool->w, count, pool->n);
  }
}

static int draft_members(struct plan *p) {
  struct draft *d = &p->attempt.draft;
  int err = cluster_map_merge(d->map, p->wanted, &p->attempt.merged, &p->attempt.error);
  if (err < 0) return err;
  for (unsigned i = d->map->pool_count; i < p->attempt.merged->pool_count; i++) {
    const struct map_pool *pool = &p->attempt.merged->pools[i];
    char why[256];
    if (codec_check(&pool->profile, why, sizeof why) < 0)
      return map_refuse(&p->attempt.error, p->wanted, 0, "pools[%s].technique: %s", pool->name,
                        why);
  }
  for (unsigned i = 0; i < p->attempt.merged->pool_count; i++)
    if (pool_is_changed(&p->attempt.merged->pools[i]) &&
        object_layer_level(&p->worker->objects) < LEVEL_HOLDERS)
      return map_refuse(&p->attempt.error, p->wanted, 0,
                        "pools[%s]: %s once every host has been seen to run this release; "
                        "`kofn status --verbose` shows the versions",
                        p->attempt.merged->pools[i].name,
                        pool_is_removed(p->attempt.merged, i) ? "it can be removed"
                                                              : "its write_quorum can change");
  err = draft_copies(p);
  if (err < 0) return err;
  draft_quorums(p);
  d->map = p->attempt.merged;
  draft_drives(d, p->wanted);
  free(TAKE(d->next->members));
  return cluster_map_encode(d->map, &d->next->members, &d->next->members_len);
}

static int draft_destruction(struct plan *p) {
  struct draft *d = &p->attempt.draft;
  d->next->drives[p->destroyed].status = PLACED_DESTROYED;
  if (!state_of(d->poll, p->destroyed) && !admin_drive_up(p->worker, p->destroyed)) return 0;
  snprintf(
      p->attempt.error.text, sizeof p->attempt.error.text,
      "%.700s answers, so it is not destroyed; to drain it, leave it out of the file for `kofn "
      "cluster apply`",
      d->map->drives[p->destroyed].name);
  return ERR_CONFIG;
}

/* ---- the steps ---- */

static bool is_set(const struct http_request *req, const char *name) {
  char value[8];
  size_t len;
  return admin_param(req, name, (uint8_t *)value, sizeof value, &len) == 0 &&
         strcmp(value, "true") == 0;
}

/* Returns NULL after it has answered. */
static struct plan *plan_new(struct worker *w, struct http_request *req, bool stores) {
  struct plan *p = NULL;
  if (object_layer_level(&w->objects) < LEVEL_REPAIR)
    admin_answer_words(req, 409, "this works once every host has been seen to run this release");
  else if (!(p = calloc(1, sizeof *p)))
    admin_answer_words(req, 503, "out of memory");
  if (!p) return NULL;
  p->worker = w;
  p->req = req;
  p->stores = stores;
  p->began_ms = env_now_ms(w->objects.env);
  w->objects.running++;
  return p;
}

static void plan_topology(struct worker *w, struct http_request *req, bool stores) {
  struct plan *p = plan_new(w, req, stores);
  if (!p) return;
  p->force = is_set(req, "force");
  if (is_set(req, "own")) {
    p->wanted = w->host->config;
    weight_start(&p->weight, &p->worker->objects, plan_weighed);
  } else if (req->has_body) {
    req->body.ops->read(&req->body, p->body, sizeof p->body, plan_body_read, p);
  } else {
    plan_refuse(p, 400, "the body is a configuration with hosts and pools, as YAML");
  }
}

void admin_cluster_plan(struct worker *w, struct http_request *req) {
  plan_topology(w, req, false);
}

void admin_cluster_apply(struct worker *w, struct http_request *req) {
  plan_topology(w, req, true);
}

void admin_drive_destroyed(struct worker *w, struct http_request *req) {
  int drive = admin_drive_param(w, req);
  if (drive == ALL_DRIVES) admin_answer_words(req, 400, "wants ?drive=NAME");
  if (drive == ALL_DRIVES || drive < 0) return;
  struct plan *p = plan_new(w, req, req->method == HTTP_M_POST);
  if (!p) return;
  p->destroyed = (unsigned)drive;
  p->force = true; /* Lack of room does not bring the drive back. */
  weight_start(&p->weight, &p->worker->objects, plan_weighed);
}

static void plan_body_read(void *arg, int err, size_t len) {
  struct plan *p = arg;
  char name[CONFIG_PATH_BYTES_MAX + 1];
  size_t name_len;
  bool named = admin_param(p->req, "file", (uint8_t *)name, sizeof name, &name_len) == 0;
  if (err < 0 || len > TOPOLOGY_BYTES_MAX) {
    plan_refuse(p, 400, err < 0 ? err_words(err) : "the file is larger than 128 KiB");
  } else if (topology_parse(named ? name : "file", slice_of(p->body, len), &p->parsed,
                            &p->attempt.error) < 0) {
    plan_refuse(p, 400, p->attempt.error.text);
  } else {
    p->wanted = p->parsed;
    p->began_ms = env_now_ms(p->worker->objects.env);
    weight_start(&p->weight, &p->worker->objects, plan_weighed);
  }
}

static void plan_weighed(struct weight *weight) {
  plan_ask_drives(&container_of(weight, struct plan, weight)->timer);
}

static void plan_ask_drives(struct env_timer *timer) {
  struct plan *p = container_of(timer, struct plan, timer);
  plan_forget_attempt(p);
  if (state_poll_start(&p->worker->objects, POLL_PROBING, plan_draft, p) < 0)
    plan_refuse(p, 503, "out of memory");
}

static void plan_draft(void *arg, struct state_poll *c) {
  struct plan *p = arg;
  const struct worker *w = p->worker;
  p->attempt.poll = c;
  p->attempt.work =
      (struct env_work){plan_assign, plan_assigned, .cost_bytes = PLACEMENT_BYTES_MAX};
  p->attempt.draft = (struct draft){
      c,      w->host->config,           w->maintenance ? runner_bandwidth(w->maintenance) : 0,
      c->map, layout_next(c->placement), &p->weight};
  int err = !p->attempt.draft.next ? -ENOMEM : p->wanted ? draft_members(p) : draft_destruction(p);
  const bool surveys = err == 0 && draft_adds_any(&p->attempt.draft);
  if (surveys)
    err =
        survey_start(w->host->cluster, w->env, w->peer_hosts, p->attempt.merged, plan_surveyed, p);
  if (err == ERR_CONFIG)
    plan_refuse(p, 409, p->attempt.error.text);
  else if (err < 0)
    plan_refuse(p, 503, err_words(err));
  else if (!surveys)
    env_work(w->objects.env, &p->attempt.work);
}

/* A silent host's drive is part of the plan, but is added only if the file gives its size. */
static void plan_surveyed(void *arg, const struct surveyed_drive *found) {
  struct plan *p = arg;
  struct draft *d = &p->attempt.draft;
  bool awaited = false;
  for (unsigned i = 0; i < d->map->drive_count; i++) {
    uint32_t *size_mib = &d->next->drives[i].size_mib;
    if (!draft_adds(d, i) || (!found[i].heard && *size_mib)) continue;
    if (!*size_mib) *size_mib = mib_of(found[i].size_bytes);
    d->surveyed[i] = found[i].usable;
    d->free_bytes[i] = found[i].free_bytes;
    awaited = awaited || !found[i].heard;
    if (!found[i].usable)
      map_refuse(&p->attempt.error, p->wanted, 0, "drive %s cannot be added: %s%s",
                 d->map->drives[i].name, found[i].trouble,
                 found[i].heard ? "" : "; start new hosts with the new file first");
  }
  if (awaited && plan_age_ms(p) < PLAN_JOIN_MS)
    plan_later(p, plan_ask_drives);
  else
    env_work(p->worker->objects.env, &p->attempt.work);
}

static void plan_assign(struct env_work *work) {
  struct plan *p = container_of(work, struct plan, attempt.work);
  struct draft *d = &p->attempt.draft;
  int err = p->wanted ? assign_all(d->map, d->next) : assign_without(d->map, d->next, p->destroyed);
  if (err >= 0 && !(p->attempt.forecast = draft_forecast(d))) err = -ENOMEM;
  if (p->attempt.error.text[0])
    json_object_set_new(p->attempt.forecast, "refusal", admin_text(p->attempt.error.text));
  p->attempt.err = err;
}

static void plan_assigned(struct env_work *work) {
  struct plan *p = container_of(work, struct plan, attempt.work);
  const char *refusal = json_string_value(json_object_get(p->attempt.forecast, "refusal"));
  p->attempt.removal = (struct removal){p->attempt.poll, p->attempt.draft.map, p->stores, p->force,
                                        .done = plan_store};
  if (p->attempt.err < 0)
    plan_refuse(p, 503, err_words(p->attempt.err));
  else if (p->stores && refusal && !p->force)
    plan_refuse(p, 409, refusal);
  else
    plan_ask_hosts(p);
}

/* Asks one host after the other, if a closed pool makes their layouts matter. */
static void plan_ask_hosts(struct plan *p) {
  struct removal *r = &p->attempt.removal;
  const struct cluster_map *map = r->poll->map;
  for (; p->attempt.asked < map->host_count; p->attempt.asked++) {
    struct peer_host *peer = p->worker->peer_hosts[p->attempt.asked];
    if (p->attempt.asked == map->self) {
      r->layout_of[map->self] = cluster_layout_in_use(p->worker->host->cluster);
    } else if (!peer || !peer_host_connected(peer)) {
      r->layout_of[p->attempt.asked] = REMOVAL_SILENT;
    } else if (removal_needs_layouts(r)) {
      peer_host_control(peer, cluster_layout_in_use_request(), r->poll->o->peer_timeout_ms,
                        plan_host_answered, p);
      return;
    }
  }
  removal_start(r);
}

static void plan_host_answered(void *arg, int err, struct slice reply) {
  struct plan *p = arg;
  struct byte_reader r = byte_reader_of(reply);
  p->attempt.removal.layout_of[p->attempt.asked++] = err == 0 ? get_u32(&r) : 0;
  plan_ask_hosts(p);
}

static void plan_store(struct removal *r, enum removal_verdict verdict) {
  struct plan *p = container_of(r, struct plan, attempt.removal);
  int err = 0;
  if (verdict == REMOVAL_LATER && plan_age_ms(p) < PLAN_MS)
    plan_later(p, plan_ask_drives);
  else if (verdict != REMOVAL_SAFE)
    plan_refuse(p, verdict == REMOVAL_REFUSED ? 409 : 503, r->why);
  else if (!p->stores)
    plan_finish(&p->timer);
  else
    err = layout_change_start(&p->worker->objects, p->attempt.draft.next, plan_stored, p);
  if (err < 0) plan_refuse(p, 503, err_words(err));
}

static void plan_stored(void *arg, int err) {
  struct plan *p = arg;
  if (err == 0) p->stored = p->attempt.draft.next->number;
  if (err == 0)
    plan_finish(&p->timer);
  else if (plan_age_ms(p) < (err == ERR_UNAVAILABLE ? PLAN_QUORUM_MS : PLAN_MS))
    plan_later(p, plan_ask_drives);
  else
    plan_refuse(p, 503,
                "too few drives have confirmed the change; it may still take effect, and `kofn "
                "cluster status` says whether it has");
}

/* The status that the caller asks for next must show the new layout. */
static void plan_finish(struct env_timer *timer) {
  struct plan *p = container_of(timer, struct plan, timer);
  if (p->worker->objects.placement->number < p->stored && plan_age_ms(p) < PLAN_MS) {
    plan_later(p, plan_finish);
    return;
  }
  if (p->stores) json_object_set_new(p->attempt.forecast, "layout", json_integer(p->stored));
  plan_answer(p, 200, TAKE(p->attempt.forecast));
}
