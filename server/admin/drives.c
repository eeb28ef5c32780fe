/* drives.c: an operator's orders to drives: scrub, bandwidth, accepting a loss, check and compact.
 * Any host takes them for any drive. */
#include "config/config.h"
#include "server/admin/handlers.h"
#include "server/admin/health/advice.h"
#include "server/admin/request/broadcast.h"
#include "storage/cluster/report.h"
#include "storage/drive/salvage/salvage.h"
#include "storage/maintain/operator/operator.h"

struct admin_reply admin_drive_param(struct worker *w, const struct http_request *req,
                                     unsigned *ret_drive) {
  const struct cluster_map *map = w->objects.map;
  char name[2 * CONFIG_PATH_BYTES_MAX];
  *ret_drive = ALL_DRIVES;
  const int err = admin_param_text(req, "drive", name, sizeof name);
  if (err == ERR_NOT_FOUND) return ADMIN_CONTINUE;
  for (size_t len = strlen(name); len > 1 && name[len - 1] == '/';) name[--len] = 0;
  for (unsigned d = 0; err == 0 && d < map->drive_count; d++) {
    *ret_drive = d;
    if (!map->drives[d].gone && (strcmp(map->drives[d].name, name) == 0 ||
                                 (w->local[d] && strcmp(map->drives[d].path, name) == 0)))
      return ADMIN_CONTINUE;
  }
  return admin_message(404, "the cluster has no drive of that name; `kofn status` shows the names");
}

/* ---- orders that each drive takes itself ---- */

/* Sends an order to the drive of the request, or to all, and names the drives that took it. */
static _waits_ struct admin_reply order_send(struct worker *w, struct http_request *req,
                                             struct maintain_request order) {
  unsigned drive;
  const struct admin_reply refusal = admin_drive_param(w, req, &drive);
  if (refusal.status) return refusal;
  const unsigned first = drive == ALL_DRIVES ? 0 : drive;
  const unsigned count = drive == ALL_DRIVES ? w->objects.map->drive_count : 1;
  int errors[MAP_DRIVES_MAX];
  operator_order_send(&w->objects, first, count, order, errors);
  if (w->maintenance) runner_wake(w->maintenance);
  json_t *told = json_array(), *silent = json_array();
  for (unsigned i = 0; i < count; i++) {
    const struct map_drive *d = &w->objects.map->drives[first + i];
    if (!d->gone) json_array_append_new(errors[i] == 0 ? told : silent, admin_text(d->name));
  }
  return admin_json(200, json_pack("{s:o, s:o}", "drives", told, "drives_not_heard", silent));
}

_waits_ struct admin_reply admin_scrub(struct worker *w, struct http_request *req) {
  const struct maintain_request order = {MAINTAIN_SCRUB_START,
                                         .scrub_flags = SCRUB_CHUNKS | SCRUB_HURRIES};
  return order_send(w, req, order);
}

_waits_ struct admin_reply admin_bandwidth(struct worker *w, struct http_request *req) {
  char text[64];
  size_t len = 0;
  uint64_t bytes = BANDWIDTH_AUTO;
  int err = admin_param(req, "bytes", (uint8_t *)text, sizeof text, &len);
  if (err == 0 && len > 2 && strcmp(text + len - 2, "/s") == 0) text[len - 2] = 0;
  if (err == 0 && strcmp(text, "auto") != 0) {
    err = config_parse_size(text, &bytes);
    if (bytes > CONFIG_BANDWIDTH_MAX) err = ERR_TOO_LARGE;
  }
  if (err < 0)
    return admin_message(
        400, "the bandwidth is auto, 0, or a size up to 1TiB such as 50MiB; see `kofn help heal`");
  return order_send(w, req,
                    (struct maintain_request){MAINTAIN_BANDWIDTH, .bytes_per_second = bytes});
}

/* The operator confirms that the data of the empty drives is lost, so that they may serve. Each
 * drive checks the rule again. */
_waits_ struct admin_reply admin_lost_accept(struct worker *w, struct http_request *req) {
  unsigned drive;
  const struct admin_reply refusal = admin_drive_param(w, req, &drive);
  if (refusal.status) return refusal;
  _cleanup_(health_freep) struct health *health = admin_health_explain(w, POLL_PROBING);
  json_t *obstacle = admin_stranded_obstacle(health->poll);
  if (obstacle) return admin_json(409, json_pack("{s:o}", "error", obstacle));
  if (req->method == HTTP_M_POST) {
    if (admin_damage_announce(w) < 0) return admin_error(503, ERR_SLOW_DOWN);
    return order_send(w, req, (struct maintain_request){MAINTAIN_WRITE_OFF});
  }
  const uint64_t bytes = advice_bytes_at_stake(health);
  return admin_json(200,
                    json_pack("{s:o, s:i, s:o, s:o}", "drives", admin_stranded_drives(health->poll),
                              "partitions", (int)health->stranded, "erases_bytes",
                              count_or_null(bytes != CHUNK_BYTES_UNKNOWN, bytes), "advice",
                              advice_json(w, health, PROBLEM_TOO_FEW_DRIVES, 0)));
}

/* ---- jobs of a drive's own host ---- */

static json_t *lines_of(struct slice text) {
  if (!text.len) return nullptr;
  json_t *lines = json_array();
  _cleanup_free_ char *copy = xmemdup(text.data, text.len);
  for (char *rest = copy; rest && *rest;)
    json_array_append_new(lines, admin_text(strsep(&rest, "\n")));
  return lines;
}

/* Why a trust could undo a write that other drives have (docs/internals/repair.md). */
struct trust_risk {
  const char *name, *what; /* NULL if there is none */
  bool may_pass;
};

static bool is_redundant_slot(const struct state_poll *c, unsigned pool, unsigned part,
                              unsigned drive) {
  return pool < c->placement->pool_count && placement_is_open(c->placement, pool) &&
         c->map->pools[pool].n > c->map->pools[pool].d &&
         placement_slot_of(c->placement, pool, part, drive) >= 0;
}

static bool queues_for_others(const struct state_poll *c, unsigned peer, unsigned drive) {
  struct byte_reader r = byte_reader_of(c->drives[peer].state.tallies);
  for (struct heal_tally t; heal_tally_next(&r, &t);) {
    if (t.partition >= partition_count || !is_redundant_slot(c, t.pool, t.partition, drive))
      continue;
    const uint16_t *slots = placement_slots(c->placement, t.pool, t.partition);
    for (unsigned s = 0; s < c->placement->n[t.pool]; s++)
      if ((t.missing >> s & 1) && slots[s] != drive) return true;
  }
  return false;
}

static _waits_ struct trust_risk trust_risk_find(struct object_layer *o, unsigned drive) {
  _cleanup_(state_poll_closep) struct state_poll *c = state_poll_take(o, POLL_PATIENT);
  const struct placement *p = c->placement;
  bool is_peer[MAP_DRIVES_MAX] = {0};
  struct trust_risk risk = {0};
  if (state_poll_votes(c, drive)) return risk;
  for (unsigned pool = 0; pool < p->pool_count; pool++) {
    for (unsigned part = 0; part < partition_count; part++) {
      if (!is_redundant_slot(c, pool, part, drive)) continue;
      if (c->map->pools[pool].r == 1)
        risk = (struct trust_risk){c->map->pools[pool].name, "is a pool that reads from one drive"};
      if (placement_arriving(p, pool, part))
        risk = (struct trust_risk){c->map->pools[pool].name, "is being rebalanced"};
      for (unsigned s = 0; s < p->n[pool]; s++) is_peer[placement_slots(p, pool, part)[s]] = true;
    }
  }
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    const char *name = c->map->drives[d].name;
    if (!is_peer[d] || d == drive) continue;
    if (!c->drives[d].heard && o->peers[d]->up)
      return (struct trust_risk){name, "does not answer", true};
    if (!state_poll_votes(c, d)) return (struct trust_risk){name, "is not in service"};
    if (!risk.what && (c->drives[d].undecided || queues_for_others(c, d, drive)))
      risk = (struct trust_risk){name, "has writes that are unfinished or not healed", true};
  }
  return risk;
}

/* A drive has one vote for all its pools, so the trust that a pool without parity needs also
 * reaches the redundant ones. */
static _waits_ struct admin_reply trust_check(struct worker *w, struct http_request *req,
                                              unsigned drive) {
  if (admin_param_is_true(req, "force") || drive_is_replaceable(w->objects.map, drive))
    return ADMIN_CONTINUE;
  const struct trust_risk risk = trust_risk_find(&w->objects, drive);
  if (!risk.what) return ADMIN_CONTINUE;
  json_t *failure = admin_words(
      "%s is not trusted, because that could undo acknowledged writes of its redundant pools: %s "
      "%s. Try again when the other drives are in service and healed. If that does not help, save "
      "the objects with `kofn rescue`, and accept the risk with --force",
      w->objects.map->drives[drive].name, risk.name, risk.what);
  return admin_json(200, json_pack("{s:b, s:b, s:o, s:b}", "runs", false, "votes", false, "failure",
                                   failure, "retry", risk.may_pass));
}

_waits_ struct admin_reply admin_drive_job(struct worker *w, struct http_request *req) {
  static const char *const names[DRIVE_ACTIONS] = {[DRIVE_CHECK] = "check",
                                                   [DRIVE_REBUILD] = "rebuild",
                                                   [DRIVE_TRUST] = "trust",
                                                   [DRIVE_COMPACT] = "compact"};
  enum drive_action action = DRIVE_ASK;
  char name[16];
  unsigned drive;
  const struct admin_reply refusal = admin_drive_param(w, req, &drive);
  if (refusal.status) return refusal;
  const bool orders = req->method == HTTP_M_POST;
  admin_param_text(req, "action", name, sizeof name);
  for (enum drive_action a = DRIVE_CHECK; orders && a < DRIVE_ACTIONS; a++)
    if (strcmp(names[a], name) == 0) action = a;
  if (drive == ALL_DRIVES || (orders && action == DRIVE_ASK))
    return admin_message(
        400, "expected ?drive=NAME, and with POST &action=check, rebuild, trust or compact");

  const struct admin_reply unsafe =
      action == DRIVE_TRUST ? trust_check(w, req, drive) : ADMIN_CONTINUE;
  if (unsafe.status) return unsafe;
  if (action == DRIVE_TRUST && admin_damage_announce(w) < 0) return admin_error(503, ERR_SLOW_DOWN);
  const bool irreplaceable = action == DRIVE_TRUST && admin_drive_lacks_sources(&w->objects, drive);
  const struct drive_order order = drive_order_of((uint16_t)drive, action, irreplaceable);
  _cleanup_(byte_writer_free) struct byte_writer reply = {.max = ADMIN_BODY_BYTES_MAX +
                                                                 SALVAGE_REPORT_BYTES_MAX};
  struct drive_job_state job;
  int err = cluster_control(w->host->cluster, w->peer_hosts[w->objects.map->drives[drive].host],
                            slice_of(order.bytes, sizeof order.bytes), w->objects.peer_timeout_ms,
                            &reply);
  if (err == 0) err = drive_job_state_get(slice_of(reply.data, reply.len), &job);
  if (err != 0) return admin_error(503, err);
  return admin_json(
      200, json_pack("{s:b, s:b, s:o, s:o*}", "runs", job.runs, "votes", job.votes, "failure",
                     admin_text(job.failure.text), "losses", lines_of(job.losses)));
}
