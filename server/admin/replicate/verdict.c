/* verdict.c: what the status says about data that must leave the cluster: copies and events,
 * and about data that has not arrived: a restore, late writes of MinIO, and undecided keys.
 *
 * Their problems make a healthy cluster degraded. `storage_verdict` stays that of the drives alone,
 * for callers that ask whether the local data is safe. Readiness depends on neither. */
#include "config/config.h"
#include "server/admin/replicate/handlers.h"
#include "server/notify/message.h"
#include "server/replicate/report.h"
#include "server/replicate/state/restore_record.h"
#include "server/replicate/writer.h"

#define COPY_LAG_S 900
#define WEBHOOK_LAG_S 300
#define WARNINGS_MAX 5
#define REFRESH_MS 3000
#define REFRESH_DEGRADED_MS 500
#define REFRESH_POLL_MS 5

struct remedy {
  const char *code, *action, *next;
};
static const struct remedy keys_undecided = {
    "keys_undecided", "if this persists, check the hosts' logs; the keys are named by",
    "kofn lost list"};
static const struct remedy minio_changed = {
    "minio_changed", "stop MinIO and restart kofn, which then migrates what is new"};
static const struct remedy copy_failing = {"copy_failing", "fix the cause that is named by",
                                           "kofn replicate status"};
static const struct remedy copy_lagging = {
    "copy_lagging", "check the remote's bandwidth, and follow the progress with",
    "kofn replicate status"};
static const struct remedy restore_unfinished = {
    "restore_unfinished", "if the restore has stopped, repeat its command; see",
    "kofn site restore --help"};
static const struct remedy webhook_backlog = {
    "webhook_backlog", "make the receiver accept events; its url is shown by", "kofn config print"};
static const struct remedy work_stalled = {
    "work_stalled", "check the hosts' logs, and see what the work waits for with",
    "kofn status --verbose"};
static const struct remedy state_unknown = {
    "state_unknown", "if this persists, check the hosts' logs, and look for slow drives with",
    "kofn status --verbose"};

/* The first problem decides. Returns `problem`. */
static json_t *degrade(json_t *summary, const struct remedy *r, json_t *problem) {
  if (strcmp(text_of(summary, "verdict"), "healthy") == 0)
    json_object_update_new(
        summary,
        json_pack("{s:s, s:O, s:s, s:s, s:s?, s:[{s:s, s:s?, s:b}]}", "verdict", "degraded",
                  "problem", problem, "code", r->code, "action", r->action, "next", r->next,
                  "steps", "action", r->action, "next", r->next, "alternative", false));
  return problem;
}

/* What could not be checked is not called healthy. */
static void degrade_unknown(json_t *summary, const char *what, const char *name, int err) {
  json_decref(
      degrade(summary, &state_unknown,
              admin_words("cannot read the state of %s%s: %s", what, name, err_words(err))));
}

/* ---- replication ---- */

/* Returns whether the watch has seen all earlier writes and buckets. A reload may replace the
 * replicator during each sleep. */
static _waits_ bool copies_refresh(struct worker *w, uint64_t patience_ms) {
  if (!w->replicator || watch_is_unused(&w->replicator->watch)) return true;
  const uint64_t until_ms = env_now_ms(fiber_env()) + patience_ms;
  const uint64_t round = watch_hurry(&w->replicator->watch);
  while (w->replicator && w->replicator->watch.rounds_ended < round)
    if (env_now_ms(fiber_env()) >= until_ms || fiber_sleep(REFRESH_POLL_MS) < 0) return false;
  return true;
}

static json_t *target_warning(const struct target_report *t) {
  const char *bucket = t->of->bucket.name, *to = t->to->name;
  if (!t->to->enabled) return nullptr;
  if (t->error[0])
    return admin_words("bucket %s is not replicated to %s: %s", bucket, to, t->error);
  if (t->refused)
    return admin_words(
        "bucket %s has objects that are not replicated to %s; `kofn replicate status` names them",
        bucket, to);
  if (t->lag_seconds < COPY_LAG_S) return nullptr;
  return admin_words(
      "the replication of bucket %s to %s is %llu min behind; see `kofn replicate status`", bucket,
      to, (unsigned long long)t->lag_seconds / 60);
}

/* A remote that is offline fails all its buckets, which needs only one warning. */
static bool has_same_cause(const struct target_report *a, const struct target_report *b) {
  return a->to && a->error[0] && strcmp(a->error, b->error) == 0 &&
         strcmp(a->to->remote, b->to->remote) == 0;
}

/* A failing target or catalog has its own warning, which names the cause. */
static json_t *points_json(const struct replicator *r, json_t *summary, json_t *warnings) {
  json_t *points = json_array();
  for (unsigned i = 0; i < r->remote_count; i++) {
    const struct point_record *p = report_point(r, i);
    const char *remote = r->s3->config->remotes[i].name;
    const unsigned long long age_s = report_point_age(r, i);
    if (p) json_array_append_new(points, report_point_json(r, i));
    if (!p || json_array_size(warnings) || (!p->error[0] && age_s < COPY_LAG_S)) continue;
    json_t *warning =
        p->error[0] ? admin_words("%s gets no recovery point: %s", remote, p->error)
                    : admin_words("the recovery point at %s is %llu min old", remote, age_s / 60);
    json_array_append_new(warnings,
                          degrade(summary, p->error[0] ? &copy_failing : &copy_lagging, warning));
  }
  return points;
}

/* A rule that a user stored with 0.4.0 looks like an administrator's, so this is only a note. */
static json_t *authors_note(const struct replicator *r) {
  struct report_cursor at = {0};
  struct target_report first = {0};
  unsigned count = 0;
  for (struct target_report t; report_next(r, &at, &t);) {
    const struct config_remote *remote = s3_remote_find(r->s3->config, t.to->remote);
    if (!remote || !remote->users || !remote->users[0]) continue;
    if (!t.to->enabled || t.to->backup || t.to->author.user.len) continue;
    if (count++ == 0) first = t;
  }
  if (!count) return nullptr;
  return admin_words(
      "bucket %s replicates to %s with an administrator's rights%s; if users stored "
      "such rules before the upgrade from 0.4.0, have them store the rules again after it",
      first.of->bucket.name, first.to->name,
      count > 1 ? ", like all rules without an author in `kofn catalog export`" : "");
}

static json_t *copies_json(const struct replicator *r, json_t *summary) {
  struct report_cursor at = {0};
  json_int_t count = 0, unfinished = 0, lag_seconds = 0;
  unsigned troubled = 0;
  bool paused = false;
  struct target_report shown = {0};
  if (!r || watch_is_unused(&r->watch)) return json_null();
  json_t *warnings = json_array();
  for (struct target_report t; report_next(r, &at, &t);) {
    count += t.to->enabled;
    paused |= t.is_paused;
    unfinished += strcmp(t.state, "pending") == 0 || strcmp(t.state, "comparing") == 0;
    lag_seconds = MAX(lag_seconds, (json_int_t)t.lag_seconds);
    json_auto_t *warning = target_warning(&t);
    if (!warning) continue;
    troubled++;
    degrade(summary, t.error[0] || t.refused ? &copy_failing : &copy_lagging, warning);
    if (json_array_size(warnings) == WARNINGS_MAX || has_same_cause(&shown, &t)) continue;
    json_array_append(warnings, warning);
    shown = t;
  }
  if (troubled > json_array_size(warnings))
    json_array_append_new(
        warnings,
        admin_words("%u targets need attention; `kofn replicate status` names all", troubled));
  for (unsigned i = 0; i < r->remote_count; i++) {
    const struct config_remote *remote = &r->s3->config->remotes[i];
    const char *error = writer_refusal(&r->remotes[i].site, false);
    if (error && json_array_size(warnings)) continue; /* Its targets have said so. */
    if (!error) error = report_catalog(r, i)->error;
    if (error[0] && remote->catalog_bucket)
      json_array_append_new(warnings, degrade(summary, &copy_failing,
                                              admin_words("the catalog is not replicated to %s: %s",
                                                          remote->name, error)));
  }
  const bool stale = watch_is_stale(&r->watch) || !r->watch.rounds_ended;
  /* With many buckets a round is slow. It may take as long as replication may lag. */
  const bool unknown =
      r->watch.err < 0 || !r->watch.rounds_ended || watch_stale_ms(&r->watch) / 1000 >= COPY_LAG_S;
  if (unknown)
    degrade_unknown(summary, "replication", "", r->watch.err < 0 ? r->watch.err : ERR_TIMEOUT);
  json_t *points = points_json(r, summary, warnings);
  return json_pack("{s:I, s:I, s:b, s:I, s:o, s:O*, s:o, s:o*, s:b}", "targets", count,
                   "unfinished", unfinished, "stale", stale, "lag_seconds", lag_seconds, "warnings",
                   warnings, "uncopied", r->watch.buckets.uncopied, "points", points, "note",
                   authors_note(r), "paused", paused);
}

static _waits_ void restore_judge(struct worker *w, json_t *summary) {
  json_auto_t *record = nullptr;
  const int err = restore_record_read(&w->objects, &record);
  if (err < 0) degrade_unknown(summary, "site restores", "", err);
  if (!json_is_true(json_object_get(record, "unfinished"))) return;
  json_decref(
      degrade(summary, &restore_unfinished,
              json_string("a restore has not finished, so objects and settings may be missing")));
}

/* ---- webhooks ---- */

/* It asks the drives, because only one host delivers to each webhook. */
static _waits_ json_t *webhooks_json(struct worker *w, json_t *summary) {
  json_t *list = json_array();
  for (unsigned i = 0; i < w->s3.config->webhook_count; i++) {
    const struct notify_consumer consumer = notify_consumer(w->s3.config->webhooks[i].name);
    const char *name = consumer.text + strlen(NOTIFY_CONSUMER_PREFIX);
    struct s3_board_remote feed;
    const int err = watch_read_backlog(&w->objects, consumer.text, &feed, &(uint64_t){0});
    if (err < 0) {
      degrade_unknown(summary, "webhook ", name, err);
      continue;
    }
    const uint64_t now_ms = env_date_ms(w->objects.env);
    const uint64_t age_s = feed.oldest_ms ? (now_ms - MIN(now_ms, feed.oldest_ms)) / 1000 : 0;
    json_t *warning = nullptr;
    if (age_s >= WEBHOOK_LAG_S)
      warning = admin_words("webhook %s is %llu min behind, with a backlog of %llu", name,
                            (unsigned long long)age_s / 60, (unsigned long long)feed.waiting);
    json_array_append_new(
        list, json_pack("{s:s, s:I, s:I, s:o*}", "name", name, "waiting", (json_int_t)feed.waiting,
                        "oldest_seconds", (json_int_t)age_s, "warning", warning));
  }
  return list;
}

_waits_ void admin_status_add_deliveries(struct worker *w, bool refresh, json_t *status) {
  json_t *summary = json_object_get(status, "summary"), *webhook;
  size_t i;
  /* A status about drives in trouble must not wait long for them. */
  const bool asks = strcmp(text_of(summary, "verdict"), "healthy") == 0;
  json_object_set(summary, "storage_verdict", json_object_get(summary, "verdict"));
  if (json_array_size(json_object_get(json_object_get(status, "undecided"), "keys")))
    json_decref(degrade(summary, &keys_undecided, json_string("some keys cannot be decided")));
  if (json_is_true(json_object_get(json_object_get(status, "minio_files"), "changed")))
    json_decref(degrade(summary, &minio_changed,
                        json_string("MinIO has written to its files since the migration")));
  if (asks) restore_judge(w, summary);
  const bool fresh = refresh && copies_refresh(w, asks ? REFRESH_MS : REFRESH_DEGRADED_MS);
  json_object_set_new(status, "replication", copies_json(w->replicator, summary));
  json_object_set_new(json_object_get(status, "replication"), "cached", json_boolean(!fresh));
  json_object_set_new(status, "webhooks", asks ? webhooks_json(w, summary) : json_null());
  json_array_foreach(json_object_get(status, "webhooks"), i, webhook) {
    json_t *warning = json_object_get(webhook, "warning");
    if (warning) degrade(summary, &webhook_backlog, warning);
  }
  const json_t *stall = json_array_get(json_object_get(status, "stalled"), 0);
  if (stall) degrade(summary, &work_stalled, json_object_get(stall, "warning"));
}
