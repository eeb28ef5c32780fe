/* handlers.c: see handlers.h. The routes read parameters and shape answers for server/replicate. */
#include "server/admin/replicate/handlers.h"

#include "config/base/hex.h"
#include "config/config.h"
#include "server/host/fingerprint.h"
#include "server/host/reload.h"
#include "server/replicate/resume.h"
#include "server/replicate/rules.h"
#include "server/replicate/state/restore_record.h"
#include "server/replicate/verify.h"
#include "server/s3/meta/replication.h"
#include "server/s3/request/params.h"

#define PAGE_KEYS 1000
#define NAME_BYTES (CONFIG_NAME_BYTES_MAX + 1)

/* ---- parameters ---- */

static struct admin_reply no_such_bucket(const char *name) {
  return admin_message(404, "no such bucket in this cluster: %s; `kofn bucket list` names them",
                       name);
}

static _waits_ struct admin_reply bucket_find(struct worker *w, const char *name,
                                              struct bucket_info *ret) {
  const int err = await_bucket_lookup(&w->objects, slice_str(name), true, ret);
  return err == ERR_NO_SUCH_BUCKET ? no_such_bucket(name)
         : err < 0                 ? admin_error(503, err)
                                   : ADMIN_CONTINUE;
}

/* Reads the parameters `bucket` and, unless `ret_to` is NULL, `to`. */
static struct admin_reply names_read(const struct http_request *req, char bucket[NAME_BYTES],
                                     struct s3_replication_target *ret_to) {
  const struct slice arn = SLICE_LIT(S3_REPLICATION_ARN);
  uint8_t to[sizeof S3_REPLICATION_ARN + S3_REPLICATION_TARGET_BYTES];
  size_t len = 0;
  if (admin_param(req, "bucket", (uint8_t *)bucket, NAME_BYTES, &len) < 0)
    return admin_message(404, "no such bucket; `kofn bucket list` names them");
  if (!s3_bucket_name_valid(slice_of(bucket, len))) return no_such_bucket(bucket);
  if (!ret_to) return ADMIN_CONTINUE;
  if (admin_param(req, "to", to, sizeof to, &len) < 0) len = 0;
  const size_t skip = slice_starts_with(slice_of(to, len), arn) ? arn.len : 0;
  if (len > skip && to[len - 1] == '/') len--;
  if (s3_replication_target_parse(slice_of(to + skip, len - skip), ret_to) == 0)
    return ADMIN_CONTINUE;
  return admin_message(400,
                       "a target is REMOTE/BUCKET without a folder, with a name from `remotes` in "
                       "the configuration; `kofn replicate status` lists them");
}

/* Returns whether the parameter is true, false or absent. In the last case *ret stays. */
static bool flag_read(const struct http_request *req, const char *name, bool *ret) {
  char text[sizeof "false"];
  const int err = admin_param(req, name, text, sizeof text, nullptr);
  if (err < 0) return err == ERR_NOT_FOUND;
  *ret = strcmp(text, "true") == 0;
  return *ret || strcmp(text, "false") == 0;
}

/* ---- add, remove and resync ---- */

static struct admin_reply change_reply(const struct rule_change *c, int err) {
  if (err == 0)
    return admin_json(200, json_pack("{s:s, s:s*}", "bucket", c->bucket.name, "to",
                                     c->to.name[0] ? c->to.name : nullptr));
  const int status = err == ERR_INVALID     ? 400
                     : err == ERR_NOT_FOUND ? 404
                     : err == ERR_REFUSED   ? 409
                     : err == ERR_PEER_DOWN ? 502
                                            : 503;
  return c->refusal[0] ? admin_message(status, "%s", c->refusal) : admin_error(503, err);
}

static bool rule_read(const struct http_request *req, uint8_t prefix[OBJECT_KEY_BYTES_MAX + 1],
                      struct s3_replication_plain *rule) {
  size_t len = 0;
  const int err = admin_param(req, "prefix", prefix, OBJECT_KEY_BYTES_MAX + 1, &len);
  *rule = (struct s3_replication_plain){slice_of(prefix, len), true, true};
  for (size_t i = 0; i < len; i++)
    if (prefix[i] < ' ') return false;
  return (err == 0 || err == ERR_NOT_FOUND) && utf8_valid(rule->prefix) &&
         flag_read(req, "delete_markers", &rule->markers) &&
         flag_read(req, "existing_objects", &rule->existing);
}

/* Only an operator is told which remotes there are. */
static struct admin_reply target_check(const struct s3 *s3,
                                       const struct s3_replication_target *to) {
  char words[S3_REPLICATION_WORDS_BYTES], names[CONFIG_REMOTES_MAX * (NAME_BYTES + 1) + 1] = "none";
  if (!s3_replication_refusal(s3, to, words)) return ADMIN_CONTINUE;
  if (s3_remote_find(s3->config, to->remote)) return admin_message(409, "%s", words);
  for (size_t i = 0, len = 0; i < s3->config->remote_count; i++)
    len += (size_t)snprintf(names + len, sizeof names - len, "%s%.*s", i ? ", " : "",
                            CONFIG_NAME_BYTES_MAX, s3->config->remotes[i].name);
  return admin_message(
      409, "%s; its `remotes` has %s; a new one needs %s", words, names,
      s3->config->cluster.managed ? "`kofn config set`" : "`kofn reload` on every host");
}

/* A new rule would create its bucket at a remote to which this cluster must not write. */
static _waits_ struct admin_reply pause_check(struct worker *w, const char *remote) {
  struct site_gate gate;
  const int err = site_gate_read(&w->objects, remote, &gate);
  if (err < 0) return admin_error(503, err);
  return gate.paused[0] ? admin_message(409, "%s", gate.paused) : ADMIN_CONTINUE;
}

_waits_ struct admin_reply admin_replication_add(struct worker *w, struct http_request *req) {
  _cleanup_(rule_change_free) struct rule_change c = {0};
  uint8_t prefix[OBJECT_KEY_BYTES_MAX + 1];
  char name[NAME_BYTES];
  struct admin_reply reply = names_read(req, name, &c.to);
  if (!reply.status) reply = target_check(&w->s3, &c.to);
  if (!reply.status && !rule_read(req, prefix, &c.rule))
    return admin_message(400,
                         "a prefix is up to 1024 bytes of UTF-8 without control characters, and "
                         "delete_markers and existing_objects are true or false");
  if (!reply.status) reply = bucket_find(w, name, &c.bucket);
  if (!reply.status) reply = pause_check(w, c.to.remote);
  if (reply.status) return reply;
  const int err = w->replicator ? replicate_add(w->replicator, &c) : ERR_SHUTDOWN;
  if (err < 0) return change_reply(&c, err);
  return admin_json(
      200, json_pack("{s:s, s:s, s:b, s:b, s:b, s:b, s:O, s:O}", "bucket", name, "to", c.to.name,
                     "made", c.made, "versioned", c.versioned, "loses_locks", c.loses_locks,
                     "unmatched", c.unmatched, "rules", c.rules, "replaced", c.replaced));
}

_waits_ struct admin_reply admin_replication_remove(struct worker *w, struct http_request *req) {
  _cleanup_(rule_change_free) struct rule_change c = {0};
  char name[NAME_BYTES];
  struct admin_reply reply = names_read(req, name, &c.to);
  if (!reply.status) reply = bucket_find(w, name, &c.bucket);
  return reply.status ? reply : change_reply(&c, replicate_remove(&w->s3, &c));
}

_waits_ struct admin_reply admin_replication_resync(struct worker *w, struct http_request *req) {
  _cleanup_(rule_change_free) struct rule_change c = {0};
  char name[NAME_BYTES];
  struct admin_reply reply = names_read(req, name, nullptr);
  if (!reply.status) reply = bucket_find(w, name, &c.bucket);
  return reply.status ? reply : change_reply(&c, replicate_resync(&w->s3, &c));
}

static struct admin_reply remote_error(const struct site *site, const struct remote_call *call) {
  return admin_message(call->status == 403 || call->status == 409 ? 409 : 502, "remote %s: %s%s",
                       site->config->name, call->words,
                       call->status == 403 ? " If its access key was replaced, give the new one to "
                                             "every host here, and run `kofn reload`"
                                           : "");
}

/* ---- the backup of all buckets ---- */

static struct admin_reply remote_read(const struct http_request *req, char remote[NAME_BYTES]) {
  size_t len = 0;
  const int err = admin_param(req, "remote", (uint8_t *)remote, NAME_BYTES, &len);
  if (err == 0 && len && remote[len - 1] == '/') remote[--len] = 0;
  if (err == 0 && len && !strchr(remote, '/')) return ADMIN_CONTINUE;
  return admin_message(400,
                       "a backup goes to a remote without a bucket; `kofn replicate status` lists "
                       "the remotes");
}

/* Without the parameter, a backup that exists keeps its prefix. */
static _waits_ struct admin_reply prefix_read(struct worker *w, const struct http_request *req,
                                              const char *remote,
                                              char prefix[BACKUP_PREFIX_BYTES_MAX + 1]) {
  json_auto_t *plans = nullptr;
  char sample[NAME_BYTES];
  int err = backup_plans_read(&w->objects, &plans);
  if (err < 0) return admin_error(503, err);
  err = admin_param(req, "bucket_prefix", prefix, BACKUP_PREFIX_BYTES_MAX + 1, nullptr);
  if (err < 0)
    snprintf(prefix, BACKUP_PREFIX_BYTES_MAX + 1, "%s",
             text_of(json_object_get(plans, remote), "bucket_prefix"));
  snprintf(sample, sizeof sample, "%.*sabc", BACKUP_PREFIX_BYTES_MAX, prefix);
  if ((err == 0 || err == ERR_NOT_FOUND) && s3_bucket_name_valid(slice_str(sample)))
    return ADMIN_CONTINUE;
  return admin_message(400,
                       "a bucket prefix is the beginning of a bucket's name: up to 40 lower-case "
                       "letters, digits, dots and hyphens, such as acme-");
}

/* Any host may copy the catalog, and only its own catalog_key would open that copy. */
static _waits_ void hosts_check(struct worker *w, const char *remote, json_t *problems) {
  const int host = reload_find_differing_host(w, LABEL_REMOTE, remote, BACKUP_REQUEST_MS);
  const struct cluster_map *map = w->objects.map;
  if (host < 0) return;
  json_array_append_new(
      problems, admin_words("host %s does not report the same remote %s as host %s; give all hosts "
                            "the same entry and catalog key, and run `kofn reload` on each",
                            map->hosts[host].id, remote, map->hosts[map->self].id));
}

static struct admin_reply site_find(struct worker *w, const struct http_request *req,
                                    struct site **ret_site) {
  struct s3_replication_target to = {0};
  const struct admin_reply reply = remote_read(req, to.remote);
  if (reply.status) return reply;
  if (!s3_remote_find(w->s3.config, to.remote)) return target_check(&w->s3, &to);
  *ret_site = w->replicator ? replicator_site(w->replicator, to.remote) : nullptr;
  return *ret_site ? ADMIN_CONTINUE : admin_error(503, ERR_SHUTDOWN);
}

static struct admin_reply catalog_bucket_check(const struct site *site) {
  if (site->config->catalog_bucket) return ADMIN_CONTINUE;
  return admin_message(409,
                       "users, keys and settings would not be backed up: give the remote %s a "
                       "catalog_bucket and a catalog_key_file in the configuration",
                       site->config->name);
}

/* It precedes the check of the remote, which writes there. */
static struct admin_reply writer_check(const struct resume *r) {
  const char *remote = r->site->config->name;
  if (r->gate.paused[0] && r->has_rules) return admin_message(409, "%s", r->gate.paused);
  if (!r->last.number || r->is_writer) return ADMIN_CONTINUE;
  return admin_message(409,
                       "the bucket %s at %s has the backup of another cluster. To continue that "
                       "backup, run `kofn site restore` and then `kofn site resume %s`. A separate "
                       "backup needs another catalog_bucket, as from `kofn site prepare` with "
                       "another name",
                       r->site->config->catalog_bucket, remote, remote);
}

_waits_ struct admin_reply admin_backup_add(struct worker *w, struct http_request *req) {
  _cleanup_(resume_free) struct resume r = {.has_backup = true};
  char prefix[BACKUP_PREFIX_BYTES_MAX + 1];
  bool force = false, dry_run = false;
  struct admin_reply reply = site_find(w, req, &r.site);
  if (!r.site) return reply;
  reply = prefix_read(w, req, r.site->config->name, prefix);
  if (!reply.status) reply = catalog_bucket_check(r.site);
  if (reply.status) return reply;
  if (!flag_read(req, "force", &force) || !flag_read(req, "dry_run", &dry_run))
    return admin_message(400, "the parameters force and dry_run are true or false");
  const bool is_known = resume_read(&r); /* The check explains a failure better. */
  if ((reply = writer_check(&r)).status) return reply;
  const char *remote = r.site->config->name;
  json_auto_t *problems = json_array(), *notes = json_array();
  struct backup_findings found = {prefix, problems, notes};
  int err = backup_check(r.site, &found);
  if (err == 0) hosts_check(w, remote, problems);
  if (r.has_backup_rules && !r.is_writer)
    json_array_append_new(
        problems, json_string("the backup's rules have come from a catalog. If that was another "
                              "cluster's, this one would overwrite that cluster's backup"));
  const bool refused = found.fatal || (json_array_size(problems) && !force);
  if (err == 0 && !refused && (!is_known || (!dry_run && !resume_perform(&r))))
    return remote_error(r.site, &r.call);
  if (err == 0 && !refused && !dry_run) err = backup_start(&w->objects, remote, prefix);
  if (err < 0) return admin_error(503, err);
  return admin_json(refused ? 409 : 200,
                    json_pack("{s:s, s:s, s:O, s:O, s:b, s:O*}", "remote", remote, "bucket_prefix",
                              prefix, "problems", problems, "notes", notes, "fatal", found.fatal,
                              "error", refused ? json_array_get(problems, 0) : nullptr));
}

/* Returns why the last writer could still write, or NULL. Plain rules are no backup, so for them
 * only a known key counts. */
static json_t *key_problem(const struct resume *r) {
  const char *remote = r->site->config->name, *id = writer_key_id(&r->previous_key);
  if (r->key == LAST_KEY_DEAD || (r->key == LAST_KEY_UNKNOWN && !r->has_backup)) return nullptr;
  if (r->key == LAST_KEY_UNKNOWN)
    return admin_words(
        "the backup does not say which access key its last writer has, as before release 0.6.0. "
        "Replace that key at %s, give the new one to this cluster, and then use --force",
        remote);
  return admin_words(
      "the last writer's access key %s %s, so that cluster would write again if it came back. "
      "Replace the key at %s (at a kofn: `kofn key rm %s` and `kofn site prepare`). Then give the "
      "new one to every host here (`kofn site connect`, or in `remotes`), and run `kofn reload`",
      id, r->key == LAST_KEY_SAME ? "is also this cluster's" : "may still work", remote, id);
}

_waits_ struct admin_reply admin_backup_resume(struct worker *w, struct http_request *req) {
  _cleanup_(resume_free) struct resume r = {nullptr};
  json_auto_t *problems = json_array(), *restore = nullptr;
  bool force = false, dry_run = false;
  struct admin_reply reply = site_find(w, req, &r.site);
  if (!r.site) return reply;
  if (!flag_read(req, "force", &force) || !flag_read(req, "dry_run", &dry_run))
    return admin_message(400, "the parameters force and dry_run are true or false");
  if (!resume_survey(&r)) return remote_error(r.site, &r.call);
  if (r.has_backup && (reply = catalog_bucket_check(r.site)).status) return reply;
  const char *remote = r.site->config->name;
  if (r.is_writer && !r.has_rules && !r.has_backup)
    return admin_message(409,
                         "nothing is replicated to %s; restore the site first, or start a "
                         "backup with `kofn replicate add --all %s`",
                         remote, remote);
  json_array_append_new(problems, key_problem(&r));
  hosts_check(w, remote, problems);
  const bool refused = json_array_size(problems) && !force;
  int err = restore_record_read(&w->objects, &restore);
  if (err == 0 && !refused && !dry_run) {
    if (!resume_perform(&r)) return remote_error(r.site, &r.call);
    if (r.has_backup && !flag_of(restore, "unfinished"))
      err = backup_plans_restore(r.site->watch, remote);
  }
  if (err < 0) return admin_error(503, err);
  return admin_json(refused ? 409 : 200,
                    json_pack("{s:s, s:b, s:b, s:I, s:I, s:I, s:b, s:O, s:O, s:O*}", "remote",
                              remote, "backup", r.has_backup, "is_writer", r.is_writer,
                              "generation", (json_int_t)r.gate.generation.number, "last_point_ms",
                              (json_int_t)r.previous_point_ms, "origin_ms", (json_int_t)r.origin_ms,
                              "versioned", r.versioned, "partial", r.partial, "problems", problems,
                              "error", refused ? json_array_get(problems, 0) : nullptr));
}

_waits_ struct admin_reply admin_backup_remove(struct worker *w, struct http_request *req) {
  char remote[NAME_BYTES];
  unsigned removed = 0;
  const struct admin_reply reply = remote_read(req, remote);
  if (reply.status) return reply;
  const int err =
      w->replicator ? backup_stop(&w->replicator->watch, remote, &removed) : ERR_NOT_FOUND;
  if (err < 0 && err != ERR_NOT_FOUND) return admin_error(503, err);
  return admin_json(200, json_pack("{s:b, s:i}", "found", err == 0, "removed", (int)removed));
}

_waits_ struct admin_reply admin_restore_whole(struct worker *w, struct http_request *req) {
  char name[NAME_BYTES];
  struct s3_replication_target to;
  struct bucket_info bucket;
  struct admin_reply reply = names_read(req, name, &to);
  if (!reply.status) reply = bucket_find(w, name, &bucket);
  if (reply.status) return reply;
  int err = whole_bucket_add(&w->objects, &bucket, to.name, true);
  if (err == 0 && !s3_remote_find(w->s3.config, to.remote))
    err = backup_note_origin(&w->objects, &bucket, to.name);
  return err < 0 ? admin_error(503, err) : admin_message(200, "stored");
}

/* ---- verify ---- */

static struct admin_reply target_error(int err, const char *bucket, const char *to) {
  if (err != ERR_NOT_FOUND) return admin_error(503, err);
  return admin_message(404, "bucket %s is not replicated to %s; see `kofn replicate status`",
                       bucket, to);
}

_waits_ struct admin_reply admin_replication_verify(struct worker *w, struct http_request *req) {
  char bucket[NAME_BYTES], id[ID128_HEX_LEN + 1];
  struct s3_replication_target to;
  bool bytes = false;
  const struct admin_reply reply = names_read(req, bucket, &to);
  if (reply.status) return reply;
  if (!flag_read(req, "bytes", &bytes))
    return admin_message(400, "the parameter bytes is true or false");
  if (!w->replicator || !w->replicator->remote_count)
    return admin_message(404, "the configuration has no remotes");
  const int err = verify_start(w->replicator, bucket, to.name, bytes, id);
  if (err == ERR_BUSY)
    return admin_message(503, "this host runs too many verifications; try again");
  return err < 0 ? target_error(err, bucket, to.name)
                 : admin_json(200, verify_poll(w->replicator, id));
}

struct admin_reply admin_replication_job(struct worker *w, struct http_request *req) {
  char id[ID128_HEX_LEN + 1];
  const bool named = admin_param(req, "job", id, sizeof id, nullptr) == 0;
  json_t *doc = named && w->replicator ? verify_poll(w->replicator, id) : nullptr;
  return doc ? admin_json(200, doc)
             : admin_message(404,
                             "this host has no such job; it may have been restarted or reloaded");
}

/* ---- failed keys ---- */

static json_t *page_json(const struct failure_page *page) {
  json_t *keys = json_array();
  for (unsigned i = 0; i < page->count; i++)
    json_array_append_new(keys, json_pack("{s:o, s:o}", "key", report_text(page->items[i].key),
                                          "why", admin_text(page->items[i].failure.why)));
  return keys;
}

/* The marker is the last key in hex, because JSON cannot hold every key. */
_waits_ struct admin_reply admin_replication_failed(struct worker *w, struct http_request *req) {
  _cleanup_(failure_page_free) struct failure_page page = {0};
  char bucket[NAME_BYTES], marker[2 * OBJECT_KEY_BYTES_MAX + 1];
  uint8_t after[OBJECT_KEY_BYTES_MAX];
  struct s3_replication_target to;
  struct target_report t;
  size_t len = 0;
  const struct admin_reply reply = names_read(req, bucket, &to);
  if (reply.status) return reply;
  int err = admin_param_hex(req, "after", after, sizeof after, &len);
  if (err < 0 && err != ERR_NOT_FOUND)
    return admin_message(400,
                         "the parameter after must be the `next` value of an earlier response");
  err = w->replicator ? report_find(w->replicator, bucket, to.name, &t) : ERR_NOT_FOUND;
  if (err == 0)
    err =
        rows_read_page(&w->objects, &t.record->failed.rows, slice_of(after, len), PAGE_KEYS, &page);
  if (err < 0) return target_error(err, bucket, to.name);
  if (page.more)
    hex_encode(page.items[page.count - 1].key.data, page.items[page.count - 1].key.len, marker);
  return admin_json(200, json_pack("{s:o, s:s*}", "keys", page_json(&page), "next",
                                   page.more ? marker : nullptr));
}

/* ---- status ---- */

static json_t *target_json(const struct target_report *t) {
  const struct s3_replication *rules = t->of->settings ? t->of->settings->replication : nullptr;
  const bool omits_replicas =
      rules && t->to->backup &&
      !s3_replication_passes_replicas(rules, (unsigned)(t->to - rules->targets));
  return json_pack(
      "{s:s, s:s, s:o, s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o, s:b, s:b, s:b, s:o, s:b, s:b, "
      "s:I, s:b, s:b}",
      "bucket", t->of->bucket.name, "to", t->to->name, "prefix", report_text(t->to->prefix),
      "state", t->state, "lag_seconds", (json_int_t)t->lag_seconds, "through_ms",
      (json_int_t)t->through_ms, "horizon_ms", (json_int_t)t->sure_horizon_ms, "refused_ms",
      (json_int_t)t->refused_ms, "compared", (json_int_t)t->record->compared, "refused",
      (json_int_t)t->refused, "refused_keys", page_json(&t->failures->first), "rules",
      report_rules(rules, t->to->name), "backup", t->to->backup, "pending", !rules, "stuck",
      t->stuck, "error", admin_text(t->error), "omits_replicas", omits_replicas, "complete",
      strcmp(t->state, "current") == 0 && !omits_replicas, "stripped",
      (json_int_t)t->record->stripped, "lacks_versions", t->lacks_versions, "paused", t->is_paused);
}

/* With a bucket's name, it describes only the point that has this bucket, and counts no other. */
static json_t *point_json(const struct replicator *r, unsigned i, const char *bucket) {
  const struct point_record *p = report_point(r, i);
  struct report_cursor at = {0};
  if (!p || !bucket[0]) return report_point_json(r, i);
  for (struct target_report t; report_next(r, &at, &t);) {
    if (!t.to->backup || strcmp(t.of->bucket.name, bucket) != 0 ||
        strcmp(t.to->remote, r->s3->config->remotes[i].name) != 0)
      continue;
    json_t *point = report_point_json(r, i);
    point_set(point, "buckets_behind", key_filter_may_have(&p->behind_names, slice_str(bucket)));
    return point;
  }
  return nullptr;
}

static json_t *remote_json(const struct replicator *r, unsigned i, const char *bucket) {
  const struct config_remote *remote = &r->s3->config->remotes[i];
  const struct catalog_record *p = report_catalog(r, i);
  const struct catalog_copy *own = &r->remotes[i].catalog;
  const char *paused = writer_refusal(&r->remotes[i].site, false);
  const uint64_t refused_ms = paused ? env_date_ms(r->s3->objects->env) : own->refused_ms;
  char copy[CATALOG_COPY_NAME_BYTES] = "";
  if (p->copied_ms) catalog_copy_name(r->s3->objects, p->copied_ms, copy);
  json_t *catalog =
      remote->catalog_bucket
          ? json_pack("{s:s, s:s, s:I, s:I, s:o}", "bucket", remote->catalog_bucket, "copy", copy,
                      "through_ms", (json_int_t)own->through_ms, "refused_ms",
                      (json_int_t)refused_ms, "error", admin_text(paused ? paused : p->error))
          : json_null();
  return json_pack("{s:s, s:s, s:I, s:o, s:o*, s:I, s:b}", "name", remote->name, "url", remote->url,
                   "waiting", (json_int_t)r->watch.feeds[i].waiting, "catalog", catalog, "point",
                   point_json(r, i, bucket), "generation",
                   (json_int_t)writer_gate(&r->remotes[i].site)->generation.number, "paused",
                   paused != nullptr);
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

/* Returns how many rechecks it has started, or an error. Anyone who may read the status may ask for
 * them, so none is added while the last ones are pending. */
static _waits_ int rechecks_hurry(struct replicator *r, const struct bucket_info *bucket) {
  int count = 0;
  for (unsigned i = 0; count >= 0 && r && i < r->remote_count; i++) {
    const int result = recheck_all(&r->remotes[i].site, bucket, r->watch.feeds[i].oldest_ms);
    count = result < 0 ? result : count + result;
  }
  return count;
}

/* Asks each backup for a recovery point, and adds the "ticket" to its description. */
static _waits_ int points_hurry(struct replicator *r, json_t *remotes) {
  int err = 0;
  for (unsigned i = 0; err == 0 && i < json_array_size(remotes); i++) {
    json_t *point = json_object_get(json_array_get(remotes, i), "point");
    uint64_t ticket = 0;
    if (!point) continue;
    err = recorder_ask(&r->remotes[i], &ticket);
    point_set(point, "ticket", ticket);
  }
  return err;
}

_waits_ struct admin_reply admin_replication_status(struct worker *w, struct http_request *req) {
  struct replicator *r = w->replicator;
  struct bucket_info bucket;
  char name[NAME_BYTES] = ""; /* "": all buckets */
  size_t len = 0;
  bool rechecks = false, points = false;
  if (!flag_read(req, "point", &points))
    return admin_message(400, "the parameter point is true or false");
  if (!flag_read(req, "recheck", &rechecks))
    return admin_message(400, "the parameter recheck is true or false");
  if (!catalogs_hurry(r, req))
    return admin_message(400, "the parameter catalog_since is a time like asked_ms");
  const bool scans_pending = reload_scans_pending(w); /* before the records are read */
  uint64_t asked_ms = env_date_ms(w->objects.env);
  int err = admin_param(req, "bucket", (uint8_t *)name, sizeof name, &len);
  if (err < 0 && err != ERR_NOT_FOUND) return admin_message(404, "no such bucket");
  if (name[0] && !s3_bucket_name_valid(slice_of(name, len))) return no_such_bucket(name);
  const struct admin_reply reply = name[0] ? bucket_find(w, name, &bucket) : ADMIN_CONTINUE;
  if (reply.status) return reply;
  const int rechecked = rechecks ? rechecks_hurry(r, name[0] ? &bucket : nullptr) : 0;
  if (rechecked > 0) asked_ms = env_date_ms(w->objects.env);
  err = rechecked < 0 && rechecked != ERR_BUSY ? rechecked : r ? watch_refresh(&r->watch) : 0;
  if (err < 0) return admin_error(503, err);

  json_auto_t *targets = json_array(), *remotes = json_array();
  struct report_cursor at = {0};
  for (struct target_report t; r && report_next(r, &at, &t);) {
    if (name[0] && strcmp(name, t.of->bucket.name) != 0) continue;
    if (scans_pending) report_expect_scan(r, &t);
    json_array_append_new(targets, target_json(&t));
    asked_ms = MAX(asked_ms, t.horizon_ms);
  }
  for (unsigned i = 0; r && i < r->remote_count; i++)
    json_array_append_new(remotes, remote_json(r, i, name));
  err = points && r ? points_hurry(r, remotes) : 0;
  if (err < 0) return admin_error(503, err);
  return admin_json(
      200,
      json_pack("{s:I, s:I, s:O*, s:O*, s:O, s:O, s:o*, s:b}", "asked_ms", (json_int_t)asked_ms,
                "answered_ms", (json_int_t)env_date_ms(w->objects.env), "backups",
                r ? r->watch.buckets.plans : nullptr, "uncopied",
                r && !name[0] ? r->watch.buckets.uncopied : nullptr, "remotes", remotes, "targets",
                targets, "rechecked", rechecks ? json_integer(MAX(rechecked, -1)) : nullptr,
                "scans_pending", scans_pending));
}
