/* drives.c: an operator's orders to drives: scrub, bandwidth, check and compact. Any host takes
 * them for any drive. */
#include <stdio.h>
#include <stdlib.h>

#include "config/config.h"
#include "server/admin/handlers.h"
#include "server/host/host.h"
#include "storage/drive/salvage/salvage.h"
#include "storage/maintain/state/poll.h"

int admin_drive_param(struct worker *w, struct http_request *req) {
  const struct cluster_map *map = w->objects.map;
  char name[2 * CONFIG_PATH_BYTES_MAX];
  size_t len;
  if (object_layer_level(&w->objects) < LEVEL_REPAIR) {
    admin_answer_words(req, 409, "this works once every host has been seen to run this release");
    return ERR_REFUSED;
  }
  int err = admin_param(req, "drive", (uint8_t *)name, sizeof name, &len);
  if (err == ERR_NOT_FOUND) return ALL_DRIVES;
  while (err == 0 && len > 1 && name[len - 1] == '/') name[--len] = 0;
  for (unsigned d = 0; err == 0 && d < map->drive_count; d++)
    if (!map->drives[d].gone && (strcmp(map->drives[d].name, name) == 0 ||
                                 (w->local[d] && strcmp(map->drives[d].path, name) == 0)))
      return (int)d;
  admin_answer_words(req, 404,
                     "the cluster has no drive of that name; `kofn status` shows the names");
  return ERR_NOT_FOUND;
}

/* ---- orders that each drive takes itself ---- */

struct order_op {
  struct worker *worker;
  struct http_request *req;
  json_t *told, *silent; /* names of drives */
};

static void order_answered(void *arg, unsigned drive, int err, bool last) {
  struct order_op *op = arg;
  const struct map_drive *d = &op->worker->objects.map->drives[drive];
  if (!d->gone) json_array_append_new(err == 0 ? op->told : op->silent, admin_text(d->name));
  if (!last) return;
  if (op->worker->maintenance) runner_wake(op->worker->maintenance);
  admin_answer_json(op->req, 200,
                    json_pack("{s:o, s:o}", "drives", op->told, "drives_not_heard", op->silent));
  free(op);
}

void admin_order(struct worker *w, struct http_request *req, struct operator_order order) {
  int drive = admin_drive_param(w, req);
  if (drive < 0) return;
  struct order_op *op = malloc(sizeof *op);
  if (!op || operator_order_send(&w->objects, (unsigned)drive, order, order_answered, op) < 0) {
    free(op);
    admin_answer_words(req, 503, "out of memory");
    return;
  }
  *op = (struct order_op){w, req, json_array(), json_array()};
}

void admin_scrub(struct worker *w, struct http_request *req) {
  admin_order(w, req, (struct operator_order){OPERATOR_SCRUB});
}

void admin_bandwidth(struct worker *w, struct http_request *req) {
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
    admin_answer_words(req, 400,
                       "the bandwidth is auto, 0, or a size up to 1TiB such as 50MiB; see "
                       "`kofn help heal`");
  else
    admin_order(w, req, (struct operator_order){OPERATOR_BANDWIDTH, bytes});
}

/* ---- jobs of a drive's own host ---- */

static json_t *lines_of(struct slice text) {
  if (!text.len) return NULL;
  json_t *lines = json_array();
  char *copy = strndup((const char *)text.data, text.len);
  for (char *rest = copy; rest && *rest;)
    json_array_append_new(lines, admin_text(strsep(&rest, "\n")));
  free(copy);
  return lines;
}

static void job_answered(void *arg, int err, struct slice reply) {
  struct drive_job_state job;
  if (err == 0) err = drive_job_state_get(reply, &job);
  if (err != 0)
    admin_answer_words(arg, 503, err_words(err));
  else
    admin_answer_json(
        arg, 200,
        json_pack("{s:b, s:b, s:o, s:o*}", "runs", job.runs, "votes", job.votes, "failure",
                  admin_text(job.failure.text), "losses", lines_of(job.losses)));
}

static void job_send(struct worker *w, struct http_request *req, unsigned drive,
                     enum drive_action action, bool irreplaceable) {
  const struct cluster_map *map = w->objects.map;
  struct drive_order order = drive_order_of((uint16_t)drive, action, irreplaceable);
  struct slice request = slice_of(order.bytes, sizeof order.bytes);
  if (!w->local[drive]) {
    peer_host_control(w->peer_hosts[map->drives[drive].host], request, w->objects.peer_timeout_ms,
                      job_answered, req);
    return;
  }
  struct hello_policy *policy = cluster_policy(w->host->cluster);
  struct byte_writer reply = {.max = ADMIN_BODY_BYTES_MAX + SALVAGE_REPORT_BYTES_MAX};
  int err = policy->control(policy, (int)map->self, request, &reply);
  job_answered(req, err, slice_of(reply.data, reply.len));
  byte_writer_free(&reply);
}

/* Returns true if the drive could not rejoin even if every silent drive came back. */
static bool drive_lacks_sources(const struct state_poll *c, unsigned drive) {
  const struct placement *p = c->placement;
  for (unsigned pool = 0; pool < p->pool_count; pool++) {
    for (unsigned part = 0; placement_is_open(p, pool) && part < partition_count; part++) {
      const uint16_t *slots = placement_slots(p, pool, part);
      const uint32_t arriving = placement_arriving(p, pool, part);
      unsigned sources = 0;
      bool holds = false;
      for (unsigned s = 0; s < p->n[pool]; s++) {
        const unsigned d = slots[s];
        const bool may_return = !c->drives[d].heard && p->drives[d].status != PLACED_DESTROYED;
        holds = holds || d == drive;
        sources += d != drive && !(arriving >> s & 1) && (may_return || state_poll_votes(c, d));
      }
      if (holds && sources < c->map->pools[pool].r) return true;
    }
  }
  return false;
}

struct trust_op {
  struct worker *worker;
  struct http_request *req;
  unsigned drive;
};

static void trust_polled(void *arg, struct state_poll *c) {
  struct trust_op *op = arg;
  job_send(op->worker, op->req, op->drive, DRIVE_TRUST, drive_lacks_sources(c, op->drive));
  state_poll_close(c);
  free(op);
}

void admin_drive_job(struct worker *w, struct http_request *req) {
  static const char *const names[DRIVE_ACTIONS] = {[DRIVE_CHECK] = "check",
                                                   [DRIVE_REBUILD] = "rebuild",
                                                   [DRIVE_TRUST] = "trust",
                                                   [DRIVE_COMPACT] = "compact"};
  enum drive_action action = DRIVE_ASK;
  char name[16];
  size_t len;
  int drive = admin_drive_param(w, req);
  if (drive < 0) return;
  bool orders = req->method == HTTP_M_POST;
  if (orders && admin_param(req, "action", (uint8_t *)name, sizeof name, &len) == 0)
    for (enum drive_action a = DRIVE_CHECK; a < DRIVE_ACTIONS; a++)
      if (strcmp(names[a], name) == 0) action = a;
  if (drive == ALL_DRIVES || (orders && action == DRIVE_ASK)) {
    admin_answer_words(req, 400,
                       "wants ?drive=NAME, and with POST &action=check, rebuild, trust or compact");
    return;
  }
  if (action != DRIVE_TRUST) {
    job_send(w, req, (unsigned)drive, action, false);
    return;
  }
  struct trust_op *op = malloc(sizeof *op);
  if (op) *op = (struct trust_op){w, req, (unsigned)drive};
  if (op && state_poll_start(&w->objects, POLL_PROBING, trust_polled, op) == 0) return;
  free(op);
  admin_answer_words(req, 503, "out of memory");
}
