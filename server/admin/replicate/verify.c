/* verify.c: POST and GET of /admin/v1/replication/verify, which compare a bucket with its copy.
 *
 * The POST starts a job, and each GET fetches what that has found since the last. A job whose
 * caller has stopped asking is cancelled. It changes nothing on either side. */
#include <errno.h>
#include <stdlib.h>

#include "config/config.h"
#include "server/admin/replicate/handlers.h"
#include "server/replicate/report.h"

#define JOBS_MAX 4
#define FORGET_MS 30000
#define FINDINGS_HELD_MAX 1000 /* between two GETs; more are only counted */

struct verify {
  struct replicator_guest guest;
  struct watch_wait wait;
  struct replicator *replicator;
  struct http_request *req; /* the POST, until the job has begun */
  char id[ID128_HEX_LEN + 1], bucket[CONFIG_NAME_BYTES_MAX + 1];
  struct s3_replication_target to;
  bool bytes, running, forgotten;
  struct s3_settings *settings;
  unsigned index;
  uint64_t since_ms, through_ms;
  struct remote_call probe;
  struct fiber_group copies;
  struct copy copy;
  struct env_timer forget;
  json_t *findings;
  json_int_t found, notes, failed;
  int err;
};

static struct env *env_of(const struct verify *v) {
  return v->replicator->s3.objects->env;
}

static void verify_cancel(struct replicator_guest *guest) {
  struct verify *v = container_of(guest, struct verify, guest);
  v->forgotten = true;
  remote_cancel(&v->probe);
  if (v->running) fiber_group_cancel(&v->copies);
  if (v->running || v->req) return;
  env_timer_stop(env_of(v), &v->forget);
  list_remove(&guest->link);
  remote_call_reset(&v->probe);
  copy_close(&v->copy);
  s3_settings_unref(v->settings);
  json_decref(v->findings);
  free(v);
}

static void verify_forget(struct env_timer *t) {
  verify_cancel(&container_of(t, struct verify, forget)->guest);
}

/* What has been written since the job began may be on its way. */
static bool verify_wants(struct copy *copy, const struct copy_candidate *version) {
  const struct verify *v = container_of(copy, struct verify, copy);
  return version->time_ms < v->through_ms &&
         site_wants(v->settings->replication, v->index, v->since_ms, version);
}

static void verify_found(struct copy *copy, const struct copy_finding *f) {
  struct verify *v = container_of(copy, struct verify, copy);
  const bool note = f->kind == COPY_NOTE; /* Notes leave room for differences. */
  v->notes += note;
  v->found += !note;
  v->failed += f->kind == COPY_FAILED;
  if (json_array_size(v->findings) < (note ? FINDINGS_HELD_MAX / 2 : FINDINGS_HELD_MAX))
    json_array_append_new(
        v->findings, json_pack("{s:s, s:o, s:o, s:o}", "kind", copy_finding_name(f->kind), "key",
                               replication_key(f->key), "version", replication_key(f->version_id),
                               "why", admin_text(f->words)));
}

static void verify_ended(void *arg, int err) {
  struct verify *v = arg;
  v->running = false;
  v->err = err;
  if (v->forgotten) env_timer_start(env_of(v), &v->forget, 0);
}

/* A bucket that is its own target would pass the comparison, but fails the probe. */
static void verify_probed(struct remote_call *call) {
  struct verify *v = container_of(call, struct verify, probe);
  const bool ok = remote_call_ok(call);
  if (!ok) verify_found(&v->copy, &(struct copy_finding){COPY_FAILED, .words = call->words});
  const int err = ok ? fiber_start(env_of(v), &v->copies, "copy", bridge_run,
                                   &(struct bridge){&v->copy, verify_ended, v})
                     : ERR_UNAVAILABLE;
  if (err < 0) verify_ended(v, err);
}

static void verify_answer(struct verify *v, struct http_request *req) {
  const struct copy_progress *p = &v->copy.progress;
  admin_answer_json(req, 200,
                    json_pack("{s:s, s:s, s:I, s:I, s:I, s:I, s:I, s:o}", "job", v->id, "state",
                              v->running   ? "running"
                              : v->err < 0 ? "failed"
                                           : "done",
                              "versions", (json_int_t)p->versions_compared, "bytes",
                              (json_int_t)p->bytes_compared, "found", v->found, "notes", v->notes,
                              "failed", v->failed, "findings", v->findings));
  v->findings = json_array();
  env_timer_start(env_of(v), &v->forget, v->running ? FORGET_MS : 0);
}

static int verify_begin(struct verify *v, const struct target_report *t) {
  struct site *site = replicator_site(v->replicator, v->to.remote);
  if (!site) return ERR_NOT_FOUND;
  v->settings = t->of->settings;
  v->settings->refs++;
  const struct s3_replication *rules = v->settings->replication;
  v->index = (unsigned)(t->to - rules->targets);
  v->since_ms = t->progress->rules_ms ? t->progress->since_ms : rules->written_ms;
  v->copy = (struct copy){.source = copy_source_local(site->s3),
                          .target = site->remote,
                          .source_bucket = slice_str(v->bucket),
                          .target_bucket = slice_str(v->to.bucket),
                          .prefix = t->to->prefix,
                          .mode = v->bytes ? COPY_COMPARE_BYTES : COPY_COMPARE,
                          .keys_max = DIV_UP(site->config->connections, 2),
                          .replica = true,
                          .wanted = verify_wants,
                          .found = verify_found};
  copy_open(&v->copy);
  v->running = true;
  v->probe.done = verify_probed;
  if (v->running) site_ask_versioning(site, &v->probe, v->to.bucket, &t->of->bucket);
  return 0;
}

static void verify_has_rules(struct watch_wait *wait, int err) {
  struct verify *v = container_of(wait, struct verify, wait);
  struct http_request *req = TAKE(v->req);
  struct report_cursor at = {0};
  struct target_report t;
  bool found = false;
  while (err == 0 && !found && report_next(v->replicator, &at, &t))
    found = t.to->enabled && strcmp(t.of->bucket.name, v->bucket) == 0 &&
            strcmp(t.to->name, v->to.name) == 0;
  if (err == 0) err = found ? verify_begin(v, &t) : ERR_NOT_FOUND;
  if (err == 0) {
    verify_answer(v, req);
    return;
  }
  if (err == ERR_NOT_FOUND)
    replication_refuse(req, 404,
                       admin_words("bucket %s is not copied to %s; see `kofn replicate status`",
                                   v->bucket, v->to.name));
  else
    replication_refuse(req, 503, admin_text(err_words(err)));
  verify_cancel(&v->guest);
}

/* Returns the job with this id, and counts the others. */
static struct verify *verify_find(struct replicator *r, const char *id, unsigned *ret_others) {
  *ret_others = 0;
  if (!r) return NULL;
  list_foreach(it, &r->guests) {
    struct replicator_guest *guest = container_of(it, struct replicator_guest, link);
    if (guest->cancel != verify_cancel) continue;
    struct verify *v = container_of(guest, struct verify, guest);
    if (strcmp(v->id, id) == 0 && !v->forgotten) return v;
    ++*ret_others;
  }
  return NULL;
}

void admin_replication_verify(struct worker *w, struct http_request *req) {
  struct verify wanted = {.replicator = w->replicator, .req = req}, *v = NULL;
  struct id128 id;
  unsigned others;
  if (!replication_params(req, wanted.bucket, &wanted.to)) return;
  verify_find(w->replicator, "", &others);
  if (replication_flag(req, "bytes", &wanted.bytes) < 0)
    replication_refuse(req, 400, admin_text("the parameter bytes is true or false"));
  else if (!w->replicator)
    replication_refuse(req, 404, admin_text("the configuration has no remotes"));
  else if (others >= JOBS_MAX || !(v = malloc(sizeof *v)))
    replication_refuse(req, 503, admin_text("this host runs too many comparisons; try again"));
  if (!v) return;
  *v = wanted;
  env_random(env_of(v), &id, sizeof id);
  id128_hex(&id, v->id);
  v->through_ms = env_date_ms(env_of(v));
  v->findings = json_array();
  v->guest.cancel = verify_cancel;
  v->forget.fire = verify_forget;
  v->wait.cb = verify_has_rules;
  list_push_back(&w->replicator->guests, &v->guest.link);
  watch_renew(&w->replicator->watch, &v->wait);
}

void admin_replication_job(struct worker *w, struct http_request *req) {
  char id[ID128_HEX_LEN + 1];
  size_t len;
  unsigned others;
  const bool named = admin_param(req, "job", (uint8_t *)id, sizeof id, &len) == 0;
  struct verify *v = named ? verify_find(w->replicator, id, &others) : NULL;
  if (v)
    verify_answer(v, req);
  else
    replication_refuse(req, 404,
                       admin_text("this host has no such job; it may have been restarted"));
}
