/* status.c: GET /admin/v1/replication, and the short form for /admin/v1/status. */
#include <errno.h>
#include <stdlib.h>

#include "config/config.h"
#include "server/admin/replicate/handlers.h"
#include "server/replicate/report.h"
#include "server/s3/request/params.h"
#include "server/xml/read.h"

#define LAG_WARNING_S 900
#define WARNINGS_MAX 5

struct status_op {
  struct watch_wait wait;
  struct worker *worker;
  struct replicator *replicator;
  struct http_request *req;
  uint64_t asked_ms;
  char bucket[CONFIG_NAME_BYTES_MAX + 1]; /* "": all */
};

static json_t *target_json(const struct target_report *t) {
  json_t *keys = json_array();
  for (unsigned i = 0; i < t->progress->named_count; i++) {
    const struct s3_refused_key *k = &t->progress->named[i];
    json_array_append_new(
        keys, json_pack("{s:o, s:o}", "key", replication_key(slice_of(k->key, k->key_len)), "why",
                        admin_text(k->why)));
  }
  return json_pack("{s:s, s:s, s:o, s:s, s:I, s:I, s:I, s:I, s:I, s:o, s:o, s:b, s:o}", "bucket",
                   t->of->bucket.name, "to", t->to->name, "prefix", replication_key(t->to->prefix),
                   "state", t->state, "lag_seconds", (json_int_t)t->lag_seconds, "through_ms",
                   (json_int_t)t->through_ms, "refused_ms", (json_int_t)t->progress->refused_ms,
                   "compared", (json_int_t)t->progress->compared, "refused", (json_int_t)t->refused,
                   "refused_keys", keys, "rules",
                   replication_rules(t->of->settings->replication, t->to->name), "stuck", t->stuck,
                   "error", admin_text(t->error));
}

static json_t *remote_json(const struct replicator *r, unsigned i) {
  const struct config_remote *remote = &r->s3.config->remotes[i];
  const struct s3_progress *p = report_catalog(r, i);
  const struct catalog_copy *own = &r->remotes[i].catalog;
  char copy[CATALOG_COPY_NAME_BYTES] = "";
  if (p->since_ms) catalog_copy_name(r->s3.objects, p->since_ms, copy);
  json_t *catalog =
      remote->catalog_bucket
          ? json_pack("{s:s, s:s, s:I, s:I, s:o}", "bucket", remote->catalog_bucket, "copy", copy,
                      "through_ms", (json_int_t)own->through_ms, "refused_ms",
                      (json_int_t)own->refused_ms, "error", admin_text(p->error))
          : json_null();
  return json_pack("{s:s, s:s, s:I, s:o}", "name", remote->name, "url", remote->url, "waiting",
                   (json_int_t)r->watch.board->remotes[i].waiting, "catalog", catalog);
}

static void status_answer(struct watch_wait *wait, int err) {
  struct status_op *op = container_of(wait, struct status_op, wait);
  const struct replicator *r = op->replicator;
  json_t *targets = json_array(), *remotes = json_array();
  struct report_cursor at = {0};
  for (struct target_report t; r && report_next(r, &at, &t);)
    if (!op->bucket[0] || strcmp(op->bucket, t.of->bucket.name) == 0)
      json_array_append_new(targets, target_json(&t));
  for (unsigned i = 0; r && i < r->remote_count; i++)
    json_array_append_new(remotes, remote_json(r, i));
  json_t *doc = json_pack("{s:I, s:o, s:o}", "asked_ms", (json_int_t)op->asked_ms, "remotes",
                          remotes, "targets", targets);
  if (err == 0) admin_answer_json(op->req, 200, json_incref(doc));
  if (err < 0) replication_refuse(op->req, 503, admin_text(err_words(err)));
  json_decref(doc);
  free(op);
}

static void status_read(void *arg, int err, const struct bucket_info *info) {
  struct status_op *op = arg;
  op->replicator = op->worker->replicator;
  if (err < 0) {
    replication_refuse_bucket(op->req, err, op->bucket);
    free(op);
  } else if (op->replicator) {
    watch_renew(&op->replicator->watch, &op->wait);
  } else {
    status_answer(&op->wait, 0);
  }
}

/* Heeds the parameter catalog_since, and returns false if it is no number. */
static bool catalogs_hurry(struct replicator *r, const struct http_request *req) {
  uint8_t text[24];
  size_t len;
  uint64_t since_ms;
  const int err = admin_param(req, "catalog_since", text, sizeof text, &len);
  if (err < 0 || xml_number(slice_of(text, len), INT64_MAX, &since_ms) < 0)
    return err == ERR_NOT_FOUND;
  for (unsigned i = 0; r && i < r->remote_count; i++)
    catalog_copy_hurry(&r->remotes[i].catalog, since_ms);
  return true;
}

void admin_replication_status(struct worker *w, struct http_request *req) {
  if (!catalogs_hurry(w->replicator, req)) {
    replication_refuse(req, 400, admin_text("the parameter catalog_since is a time like asked_ms"));
    return;
  }
  struct status_op *op = calloc(1, sizeof *op);
  size_t len = 0;
  const int err =
      op ? admin_param(req, "bucket", (uint8_t *)op->bucket, sizeof op->bucket, &len) : -ENOMEM;
  if (err < 0 && err != ERR_NOT_FOUND) {
    replication_refuse(req, op ? 404 : 503, admin_text(op ? "no such bucket" : err_words(err)));
    free(op);
    return;
  }
  op->wait.cb = status_answer;
  op->worker = w;
  op->req = req;
  op->asked_ms = env_date_ms(w->objects.env);
  if (!op->bucket[0])
    status_read(op, 0, NULL);
  else if (!s3_bucket_name_valid(slice_of(op->bucket, len)))
    status_read(op, ERR_NO_SUCH_BUCKET, NULL);
  else
    bucket_lookup(&w->objects, slice_str(op->bucket), true, status_read, op);
}

static json_t *target_warning(const struct target_report *t) {
  const char *bucket = t->of->bucket.name, *to = t->to->name;
  if (!t->to->enabled) return NULL;
  if (t->error[0]) return admin_words("bucket %s is not copied to %s: %s", bucket, to, t->error);
  if (t->refused)
    return admin_words(
        "bucket %s has objects that are not copied to %s; `kofn replicate status` "
        "names them",
        bucket, to);
  if (t->lag_seconds < LAG_WARNING_S) return NULL;
  return admin_words("the copy of bucket %s at %s is %llu min behind; see `kofn replicate status`",
                     bucket, to, (unsigned long long)t->lag_seconds / 60);
}

json_t *admin_replication_summary(const struct worker *w) {
  const struct replicator *r = w->replicator;
  struct report_cursor at = {0};
  json_int_t count = 0, lag_seconds = 0;
  unsigned troubled = 0;
  if (!r) return json_null();
  json_t *warnings = json_array();
  for (struct target_report t; report_next(r, &at, &t);) {
    count += t.to->enabled;
    lag_seconds = MAX(lag_seconds, (json_int_t)t.lag_seconds);
    json_t *warning = target_warning(&t);
    if (warning && ++troubled <= WARNINGS_MAX) json_array_append(warnings, warning);
    json_decref(warning);
  }
  if (troubled > WARNINGS_MAX)
    json_array_append_new(
        warnings,
        admin_words("%u targets need attention; `kofn replicate status` names all", troubled));
  for (unsigned i = 0; i < r->remote_count; i++) {
    const struct config_remote *remote = &r->s3.config->remotes[i];
    const char *error = report_catalog(r, i)->error;
    if (error[0] && remote->catalog_bucket)
      json_array_append_new(
          warnings, admin_words("the catalog is not copied to %s: %s", remote->name, error));
  }
  return json_pack("{s:I, s:b, s:I, s:o}", "targets", count, "stale", watch_is_stale(&r->watch),
                   "lag_seconds", lag_seconds, "warnings", warnings);
}
