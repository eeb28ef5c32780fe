/* handlers.c: see handlers.h. The routes read parameters and shape answers for server/replicate. */
#include "server/admin/replicate/handlers.h"

#include "config/base/hex.h"
#include "config/config.h"
#include "server/catalog/model.h"
#include "server/host/fingerprint.h"
#include "server/host/reload.h"
#include "server/replicate/presence.h"
#include "server/replicate/renew.h"
#include "server/replicate/rules.h"
#include "server/replicate/state/restore_record.h"
#include "server/replicate/successor.h"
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
  size_t len;
  const int err = admin_param(req, name, (uint8_t *)text, sizeof text, &len);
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
  return c->refusal ? admin_message(status, "%s", c->refusal) : admin_error(503, err);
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
  return admin_message(409, "%s; its `remotes` has %s; a new one needs `kofn reload` on every host",
                       words, names);
}

/* A replaced cluster would store the request, and copy nothing. */
static _waits_ struct admin_reply replaced_check(struct replicator *r) {
  _cleanup_(remote_call_reset) struct remote_call call = {0};
  if (!r || !r->remote_count) return ADMIN_CONTINUE;
  for (unsigned i = 0; i < r->remote_count; i++)
    successor_reread(&r->remotes[i].site, OWNER_POLL_MS, &call);
  const struct site *lost = presence_find_lost(&r->remotes[0].site);
  if (lost && !presence_refuse(lost, &call)) return admin_message(409, "%s", call.words);
  if (!successor_of(&r->remotes[0].site)[0]) return ADMIN_CONTINUE;
  return admin_message(409,
                       OWNER_REPLACED ", and no longer replicates; see `kofn replicate status`");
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
  if (!reply.status) reply = replaced_check(w->replicator);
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
  if (!reply.status) reply = replaced_check(w->replicator);
  return reply.status ? reply : change_reply(&c, replicate_resync(&w->s3, &c));
}

static struct admin_reply remote_error(const struct site *site, const struct remote_call *call) {
  return admin_message(call->status == 403 ? 409 : 502, "remote %s: %s", site->config->name,
                       call->words);
}

static _waits_ int remotes_resync(struct replicator *r) {
  int err = 0;
  for (unsigned i = 0; err == 0 && i < r->remote_count; i++)
    err = replicate_resync_remote(r, r->remotes[i].site.config->name);
  return err;
}

/* A successor at any remote stops them all. `claimed` has just got its backup back, or is NULL. */
static _waits_ struct admin_reply remotes_return(struct replicator *r, const struct site *claimed,
                                                 bool *ret_taken) {
  _cleanup_(remote_call_reset) struct remote_call call = {0};
  for (unsigned i = 0; i < r->remote_count; i++) {
    struct site *site = &r->remotes[i].site;
    if (site->config->catalog_bucket && !owner_return(site, &call, site == claimed, ret_taken))
      return remote_error(site, &call);
  }
  return ADMIN_CONTINUE;
}

/* Until their next read, the other hosts would still refuse, and `wait` would fail. */
static _waits_ void hosts_await(const struct worker *w) {
  if (w->config->host_count > 1) fiber_sleep(OWNER_POLL_MS);
}

_waits_ struct admin_reply admin_replication_take_over(struct worker *w, struct http_request *req) {
  _cleanup_(remote_call_reset) struct remote_call call = {0};
  struct replicator *r = w->replicator;
  bool taken = false;
  (void)req;
  if (!r || !r->remote_count) return admin_message(404, "the configuration has no remotes");
  const struct admin_reply reply = remotes_return(r, nullptr, &taken);
  if (reply.status) return reply;
  const int err = taken ? remotes_resync(r) : 0;
  if (err < 0) return admin_error(503, err);
  for (unsigned i = 0; i < r->remote_count; i++) {
    struct site *site = &r->remotes[i].site;
    if (successor_reread(site, POINT_REQUEST_MS, &call)) continue;
    if (!taken) return remote_error(site, &call);
    return admin_message(502,
                         "replication is taken back, and the other cluster's objects are not "
                         "fetched; repeat the command, because remote %s could not be checked: %s",
                         site->config->name, call.words);
  }
  for (unsigned i = 0; i < r->remote_count; i++) {
    struct site *site = &r->remotes[i].site;
    if ((!taken || successor_of(site)[0]) && !owner_confirm(site, &call))
      return remote_error(site, &call);
  }
  if (taken) hosts_await(w);
  return admin_json(200, json_pack("{s:b}", "taken", taken));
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
  size_t len;
  int err = backup_plans_read(&w->objects, &plans);
  if (err < 0) return admin_error(503, err);
  err = admin_param(req, "bucket_prefix", (uint8_t *)prefix, BACKUP_PREFIX_BYTES_MAX + 1, &len);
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

static _waits_ struct admin_reply trial_check(struct site *site, json_t *problems) {
  _cleanup_(remote_call_reset) struct remote_call call = {0};
  bool is_trial;
  if (!owner_trial_check(site, &call, &is_trial))
    return admin_message(502, "remote %s: %s", site->config->name, call.words);
  if (is_trial)
    json_array_append_new(
        problems,
        json_string("this cluster is a trial, and what was deleted or changed here while "
                    "testing would be deleted or changed in the backup too; to avoid that, "
                    "keep `remotes` configured, empty the drives, and run `kofn site restore` with "
                    "--take-over"));
  return ADMIN_CONTINUE;
}

/* Sets *ret_returned if the cluster had been replaced, which has stopped all its remotes. */
static _waits_ struct admin_reply owner_check(struct replicator *r, struct site *site,
                                              bool take_over, json_t *notes, bool *ret_returned) {
  _cleanup_(remote_call_reset) struct remote_call call = {0};
  bool taken = false, confirmed = false;
  if (take_over && !owner_take_over(site, &call, &taken, &confirmed))
    return remote_error(site, &call);
  const struct admin_reply reply =
      take_over ? remotes_return(r, taken ? site : nullptr, ret_returned) : ADMIN_CONTINUE;
  if (reply.status) return reply;
  for (struct site *at = site->next; *ret_returned && at != site; at = at->next)
    if (!successor_reread(at, OWNER_POLL_MS, &call))
      json_array_append_new(
          notes, admin_words("remote %s could not be checked, and may still stop this cluster; run "
                             "`kofn replicate resync --take-over` when it answers",
                             at->config->name));
  const bool ok = owner_confirm(site, &call);
  if (confirmed)
    json_array_append_new(notes, json_string("the take-over is confirmed, so what only the "
                                             "previous owner had will expire in the backup"));
  if (taken)
    json_array_append_new(notes,
                          json_string("this fetches none of the previous owner's objects, and a "
                                      "later restore may or may not have them. Copy those that you "
                                      "need. To leave all out, restore onto empty drives with "
                                      "`kofn site restore --from URL --at TIME --take-over`"));
  return ok ? ADMIN_CONTINUE : remote_error(site, &call);
}

_waits_ struct admin_reply admin_backup_add(struct worker *w, struct http_request *req) {
  struct s3_replication_target to = {0};
  char prefix[BACKUP_PREFIX_BYTES_MAX + 1];
  bool force = false, take_over = false, dry_run = false, returned = false;
  struct admin_reply reply = remote_read(req, to.remote);
  if (!reply.status) reply = prefix_read(w, req, to.remote, prefix);
  if (reply.status) return reply;
  if (!flag_read(req, "force", &force) || !flag_read(req, "dry_run", &dry_run) ||
      !flag_read(req, "take_over", &take_over))
    return admin_message(400, "the parameters force, dry_run and take_over are true or false");
  if (!s3_remote_find(w->s3.config, to.remote)) return target_check(&w->s3, &to);
  struct site *site = w->replicator ? replicator_site(w->replicator, to.remote) : nullptr;
  if (!site) return admin_error(503, ERR_SHUTDOWN);
  if (!site->config->catalog_bucket)
    return admin_message(409,
                         "users, keys and settings would not be backed up: give the remote %s a "
                         "catalog_bucket and a catalog_key_file in the configuration",
                         to.remote);
  json_auto_t *problems = json_array(), *notes = json_array();
  struct backup_findings found = {prefix, problems, notes};
  int err = backup_check(site, &found);
  if (err == 0) hosts_check(w, to.remote, problems);
  if (err == 0 && take_over && !found.fatal) reply = trial_check(site, problems);
  if (reply.status) return reply;
  const bool refused = found.fatal || (json_array_size(problems) && !force);
  if (err == 0 && !refused && !dry_run)
    reply = owner_check(w->replicator, site, take_over, notes, &returned);
  if (reply.status) return reply;
  if (err == 0 && !refused && !dry_run && take_over)
    err = returned ? remotes_resync(w->replicator)
                   : replicate_resync_remote(w->replicator, to.remote);
  if (err == 0 && !refused && !dry_run) err = backup_start(&w->objects, to.remote, prefix);
  if (err < 0) return admin_error(503, err);
  if (!refused && !dry_run && take_over) hosts_await(w);
  return admin_json(
      refused ? 409 : 200,
      json_pack("{s:s, s:s, s:O, s:O, s:b, s:O*}", "remote", to.remote, "bucket_prefix", prefix,
                "problems", problems, "notes", notes, "fatal", found.fatal, "error",
                refused ? json_array_get(problems, 0) : nullptr));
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

_waits_ struct admin_reply admin_backup_restored(struct worker *w, struct http_request *req) {
  char name[NAME_BYTES], cluster[ID128_HEX_LEN + 1], until[24];
  uint64_t until_ms;
  struct s3_replication_target to;
  struct bucket_info bucket;
  struct admin_reply reply = names_read(req, name, &to);
  if (!reply.status) reply = bucket_find(w, name, &bucket);
  if (reply.status) return reply;
  struct site *site = w->replicator ? replicator_site(w->replicator, to.remote) : nullptr;
  if (!site) return admin_message(400, "the configuration has no remote %s", to.remote);
  if (admin_param_text(req, "until_ms", until, sizeof until) < 0 ||
      xml_number(slice_str(until), INT64_MAX, &until_ms) < 0)
    return admin_message(400, "the parameter until_ms is a number");
  const int given = admin_param_text(req, "taken_from", cluster, sizeof cluster);
  if (given != ERR_NOT_FOUND && (given < 0 || !owner_has_succeeded(site, cluster)))
    return admin_message(409, "the remote %s does not show that take-over", to.remote);
  const int err = restored_copy_add(&w->objects, &bucket, to.name, site->config->url, until_ms);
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
  size_t len;
  const bool named = admin_param(req, "job", (uint8_t *)id, sizeof id, &len) == 0;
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
  int err = admin_param(req, "after", (uint8_t *)marker, sizeof marker, &len);
  if (err == 0) err = hex_decode(slice_of(marker, len), after, len / 2);
  if (err < 0 && err != ERR_NOT_FOUND)
    return admin_message(400,
                         "the parameter after must be the `next` value of an earlier response");
  err = w->replicator ? report_find(w->replicator, bucket, to.name, &t) : ERR_NOT_FOUND;
  if (err == 0 && t.failures->legacy && t.failures->first.more)
    return admin_message(409,
                         "this target's record is from release 0.3.0, and names only 20 "
                         "failed keys; `kofn replicate verify` finds the others");
  if (err == 0 && t.failures->legacy)
    return admin_json(200, json_pack("{s:o}", "keys", page_json(&t.failures->first)));
  if (err == 0)
    err = rows_read_page(&w->objects, &t.record->failed.rows, slice_of(after, len / 2), PAGE_KEYS,
                         &page);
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
      "s:I, s:b}",
      "bucket", t->of->bucket.name, "to", t->to->name, "prefix", report_text(t->to->prefix),
      "state", t->state, "lag_seconds", (json_int_t)t->lag_seconds, "through_ms",
      (json_int_t)t->through_ms, "horizon_ms", (json_int_t)t->sure_horizon_ms, "refused_ms",
      (json_int_t)t->refused_ms, "compared", (json_int_t)t->record->compared, "refused",
      (json_int_t)t->refused, "refused_keys", page_json(&t->failures->first), "rules",
      report_rules(rules, t->to->name), "backup", t->to->backup, "pending", !rules, "stuck",
      t->stuck, "error", admin_text(t->error), "omits_replicas", omits_replicas, "complete",
      strcmp(t->state, "current") == 0 && !omits_replicas, "stripped",
      (json_int_t)t->record->stripped, "lacks_versions", t->lacks_versions);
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
  char copy[CATALOG_COPY_NAME_BYTES] = "";
  if (p->copied_ms) catalog_copy_name(r->s3->objects, p->copied_ms, copy);
  json_t *catalog =
      remote->catalog_bucket
          ? json_pack("{s:s, s:s, s:I, s:I, s:o}", "bucket", remote->catalog_bucket, "copy", copy,
                      "through_ms", (json_int_t)own->through_ms, "refused_ms",
                      (json_int_t)own->refused_ms, "error", admin_text(p->error))
          : json_null();
  return json_pack("{s:s, s:s, s:I, s:o, s:o*, s:o*}", "name", remote->name, "url", remote->url,
                   "waiting", (json_int_t)r->watch.feeds[i].waiting, "catalog", catalog, "point",
                   point_json(r, i, bucket), "successor_check", report_successor_json(r, i));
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

/* Finds the buckets that have markers to keep at the remote. `found` has room for all buckets. */
static size_t fenced_find(const struct replicator *r, const struct site *site,
                          const struct bucket_info *only, struct bucket_info *found) {
  struct report_cursor at = {0};
  size_t count = 0;
  for (struct target_report t; report_next(r, &at, &t);) {
    const char *name = t.of->bucket.name;
    if (!t.record->fence.is_watched || !t.to->enabled ||
        strcmp(t.to->remote, site->config->name) != 0 || (only && strcmp(only->name, name) != 0))
      continue;
    if (!count || strcmp(found[count - 1].name, name) != 0) found[count++] = t.of->bucket;
  }
  return count;
}

/* A renewal starts full scans, which are newer than the request of a waiting client. */
static _waits_ int renewal_hurry(struct site *site, struct admin_reply *ret_refusal) {
  _cleanup_(remote_call_reset) struct remote_call call = {0};
  struct hand_back last;
  if (renew_successors(site, &call)) {
    const int err = hand_back_read(site->o, site->config->name, &last);
    return err < 0 ? err : last.time_ms != 0;
  }
  if (!is_silent(&call)) *ret_refusal = remote_error(site, &call);
  return ERR_BUSY;
}

/* Returns how many rechecks it has started, or an error. Anyone who may read the status may ask for
 * them, so none is added while the last ones are pending. */
static _waits_ int rechecks_hurry(struct replicator *r, const struct bucket_info *bucket,
                                  struct admin_reply *ret_refusal) {
  int count = 0;
  for (unsigned i = 0; count >= 0 && r && i < r->remote_count; i++) {
    const int result = renewal_hurry(&r->remotes[i].site, ret_refusal);
    count = result < 0 ? result : MAX(count, result);
  }
  for (unsigned i = 0; count >= 0 && r && i < r->remote_count; i++) {
    struct site *site = &r->remotes[i].site;
    _cleanup_free_ struct bucket_info *fenced = xcalloc(r->watch.buckets.count + 1, sizeof *fenced);
    const int result = recheck_all(site, bucket, r->watch.feeds[i].oldest_ms, fenced,
                                   fenced_find(r, site, bucket, fenced));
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
  bool rechecks = false, points = false, successors = false;
  if (!flag_read(req, "successor", &successors))
    return admin_message(400, "the parameter successor is true or false");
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
  struct admin_reply reply = name[0] ? bucket_find(w, name, &bucket) : ADMIN_CONTINUE;
  if (reply.status) return reply;
  const int rechecked = rechecks ? rechecks_hurry(r, name[0] ? &bucket : nullptr, &reply) : 0;
  if (reply.status) return reply;
  if (rechecked > 0) asked_ms = env_date_ms(w->objects.env);
  err = rechecked < 0 && rechecked != ERR_BUSY ? rechecked : r ? watch_refresh(&r->watch) : 0;
  if (err < 0) return admin_error(503, err);
  admin_successors_await(w, successors);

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
