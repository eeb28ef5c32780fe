/* backup.c: see backup.h. */
#include "server/replicate/backup.h"

#include "config/base/log.h"
#include "config/config.h"
#include "server/catalog/model.h"
#include "server/replicate/report.h"
#include "server/replicate/writer.h"
#include "server/s3/meta/replication.h"
#include "server/s3/meta/settings_document.h"
#include "storage/protocol/instance.h"

#define PLANS SLICE_LIT("plans")
#define PLAN_TRIES 8
#define SUFFIX_LEN 8
#define BUCKETS_AT_ONCE 64
#define REMOVALS_MAX (4 * BUCKETS_AT_ONCE) /* in one request; each may take a second */
#define RETRY_MS 5000
#define SETTLE_MS 2500 /* CreateBucket stores the object lock a moment after the bucket. */

/* Besides the plans, this set has reservations: the name of a bucket's copy while no rule records
 * it. That is before the rule is stored, and after the backup has been stopped. */
static const struct id128 backup_docs = {
    {'k', 'o', 'f', 'n', ' ', 's', 'i', 't', 'e', ' ', 'b', 'a', 'c', 'k', 'u', 'p'}};

/* ---- plans ---- */

static _waits_ int plans_load(struct object_layer *o, struct doc_copy *doc, json_t **ret_plans) {
  const int err = await_doc_read(o, &backup_docs, PLANS, doc);
  if (err < 0 && err != ERR_NO_SUCH_KEY) return err;
  *ret_plans =
      err < 0 ? json_object() : json_loadb((const char *)doc->text.data, doc->text.len, 0, nullptr);
  return *ret_plans ? 0 : ERR_CORRUPT;
}

_waits_ int backup_plans_read(struct object_layer *o, json_t **ret_plans) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  return plans_load(o, &doc, ret_plans);
}

/* Sets some fields of a plan, or deletes it if `fields` is NULL. */
static _waits_ int plan_change(struct object_layer *o, const char *remote, json_t *fields,
                               bool creates) {
  int err = ERR_CONFLICT;
  for (unsigned i = 0; i < PLAN_TRIES && (err == ERR_CONFLICT || err == ERR_PRECONDITION); i++) {
    _cleanup_(doc_copy_free) struct doc_copy doc = {0};
    json_auto_t *plans = nullptr;
    err = plans_load(o, &doc, &plans);
    if (err < 0) return err;
    if (creates) json_object_set_new(plans, remote, json_object());
    if (!json_object_get(plans, remote)) return ERR_NOT_FOUND;
    if (fields)
      json_object_update(json_object_get(plans, remote), fields);
    else
      json_object_del(plans, remote);
    _cleanup_free_ char *text = alloc_checked(json_dumps(plans, JSON_COMPACT));
    if (slice_eq(doc.text, slice_str(text))) return 0;
    err = await_doc_write(o, &backup_docs, PLANS, slice_str(text), doc.etag);
  }
  return err;
}

_waits_ int backup_start(struct object_layer *o, const char *remote, const char *prefix) {
  json_auto_t *plan = alloc_checked(json_pack("{s:s, s:I}", "bucket_prefix", prefix, "since_ms",
                                              (json_int_t)env_date_ms(o->env)));
  return plan_change(o, remote, plan, true);
}

_waits_ int backup_plans_restore(struct watch *w, const char *remote) {
  json_auto_t *prefixes = alloc_checked(json_object());
  const char *name;
  json_t *prefix;
  int err = watch_refresh(w);
  if (remote && !json_object_get(w->buckets.plans, remote))
    json_object_set_new(prefixes, remote, json_string(""));
  for (size_t i = 0; i < w->buckets.count; i++) {
    const struct s3_replication *all = w->buckets.items[i].settings->replication;
    for (const struct s3_replication_rule *r = all->rules; r < all->rules + all->rule_count; r++) {
      name = all->targets[r->target].remote;
      if (!slice_starts_with(r->id, SLICE_LIT(S3_BACKUP_RULE)) ||
          json_object_get(w->buckets.plans, name) || (remote && strcmp(remote, name) != 0))
        continue;
      _cleanup_free_ char *id = xmemdup(r->id.data, r->id.len);
      json_object_set_new(prefixes, name, json_string(strrchr(id, ':') + 1));
    }
  }
  json_object_foreach(prefixes, name, prefix) {
    if (err == 0) err = backup_start(w->s3->objects, name, json_string_value(prefix));
  }
  return err;
}

/* ---- names ---- */

struct s3_replication_target backup_target(const char *remote, const char *prefix,
                                           const struct bucket_info *bucket, bool unique) {
  struct s3_replication_target to = {.enabled = true, .backup = true};
  char name[BACKUP_PREFIX_BYTES_MAX + sizeof bucket->name], hex[ID128_HEX_LEN + 1];
  snprintf(name, sizeof name, "%.*s%s", BACKUP_PREFIX_BYTES_MAX, prefix, bucket->name);
  if (unique || !s3_bucket_name_valid(slice_str(name))) {
    size_t len = MIN(strlen(name), (size_t)S3_BUCKET_NAME_MAX - SUFFIX_LEN - 1);
    while (len > 1 && strchr(".-", name[len - 1])) len--;
    id128_hex(&bucket->uuid, hex);
    snprintf(name + len, sizeof name - len, "-%.*s", SUFFIX_LEN, hex);
  }
  snprintf(to.remote, sizeof to.remote, "%.63s", remote);
  snprintf(to.bucket, sizeof to.bucket, "%.63s", name);
  snprintf(to.name, sizeof to.name, "%.63s/%.63s", remote, name);
  return to;
}

/* Deletes the reservation if `target` is NULL. */
static _waits_ int reservation_set(struct object_layer *o, const struct bucket_info *bucket,
                                   const char *remote, const char *target) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const struct s3_target_key key = s3_target_key_of(bucket, remote);
  const struct slice text = target ? slice_str(target) : (struct slice){0};
  const int err = await_doc_read(o, &backup_docs, slice_str(key.text), &doc);
  if (err < 0 && err != ERR_NO_SUCH_KEY) return err;
  if (slice_eq(doc.text, text)) return 0;
  return await_doc_write(o, &backup_docs, slice_str(key.text), text, doc.etag);
}

_waits_ int backup_note_origin(struct object_layer *o, const struct bucket_info *bucket,
                               const char *target) {
  return reservation_set(o, bucket, "", target);
}

/* Only `kofn site resume` gives a generation an origin, and so a right to another's copy. */
static _waits_ int reservation_read(struct site *site, const struct bucket_info *bucket,
                                    struct s3_replication_target *ret) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const char *remote = site->config->name;
  struct s3_replication_target to;
  struct site_gate gate;
  int err = site_gate_read(site->o, remote, &gate);
  if (err < 0) return err;
  err =
      await_doc_read(site->o, &backup_docs, slice_str(s3_target_key_of(bucket, remote).text), &doc);
  if (err == ERR_NO_SUCH_KEY && gate.generation.origin[0])
    err = await_doc_read(site->o, &backup_docs, slice_str(s3_target_key_of(bucket, "").text), &doc);
  if (err < 0) return err;
  if (s3_replication_target_parse(doc.text, &to) < 0 || strcmp(to.remote, remote) != 0)
    return ERR_NO_SUCH_KEY;
  *ret = to;
  return 0;
}

/* ---- one bucket ---- */

/* The work on many buckets for one remote. */
struct pass {
  struct s3 *s3;
  const struct watch *watch;
  const char *remote;
  struct enroller *enroller;
  struct site *site;
  char prefix[BACKUP_PREFIX_BYTES_MAX + 1];
  int err;
  bool aborted, refused;
  char error[RECORD_ERROR_BYTES];
};

struct job {
  struct pass *pass;
  struct bucket_info bucket;
  struct s3_replication_target to;
  bool removes;
  char why[REMOTE_WORDS_BYTES];
};

static int rule_edit(void *arg, struct slice document, struct byte_writer *ret) {
  _cleanup_(byte_writer_free) struct byte_writer xml = {.max = BUCKET_SETTINGS_BYTES_MAX};
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = nullptr;
  char id[sizeof S3_BACKUP_RULE + S3_REPLICATION_TARGET_BYTES];
  struct job *j = arg;
  const int err = document.len ? s3_settings_parse(document, j->bucket.dialect, &settings) : 0;
  if (err < 0) return err;
  const struct s3_replication *old = settings ? settings->replication : nullptr;
  if (!j->removes && s3_replication_backup_find(old, j->to.remote)) return ERR_PRECONDITION;
  snprintf(id, sizeof id, S3_BACKUP_RULE "%s:%s", j->to.remote, j->pass->prefix);
  s3_replication_edit_backup(old, j->to.name, j->removes ? nullptr : id, &xml);
  return s3_replication_replace(j->pass->s3, document, old, &xml, j->why, ret);
}

static _waits_ int rule_remove(struct job *j) {
  struct object_layer *o = j->pass->s3->objects;
  const int err = reservation_set(o, &j->bucket, j->to.remote, j->to.name);
  j->removes = true;
  return err < 0 ? err : await_bucket_settings_change(o, &j->bucket, rule_edit, j);
}

/* Some stores answer BucketAlreadyExists to the owner too. */
static _waits_ bool was_made_before(struct site *site, const struct remote_call *creation,
                                    const char *bucket) {
  REQUEST call = {.timeout_ms = BACKUP_REQUEST_MS};
  return code_is(creation, "BucketAlreadyOwnedByYou") ||
         (code_is(creation, "BucketAlreadyExists") &&
          site_probe(site, &call, bucket, nullptr, nullptr));
}

_waits_ bool backup_make_bucket(struct site *site, struct remote_call *call, const char *bucket,
                                bool lock) {
  bool versioned = false, made = site_make_bucket(site, call, bucket, lock, true);
  if (!made && lock && site_lacks_feature(call))
    made = site_make_bucket(site, call, bucket, false, true);
  if (!made && !was_made_before(site, call, bucket)) return false;
  if (site_probe(site, call, bucket, nullptr, &versioned) && versioned) return true;
  return site_enable_versioning(site, call, bucket) || site_lacks_feature(call);
}

static bool is_target_of_another(const struct job *j, const char *target) {
  const struct watched_buckets *all = &j->pass->watch->buckets;
  for (size_t i = 0; i < all->count; i++)
    if (!bucket_is_same(&all->items[i].bucket.uuid, &j->bucket.uuid) &&
        s3_replication_target_find(all->items[i].settings->replication, target) >= 0)
      return true;
  return false;
}

/* A target that gets the whole bucket already becomes its backup, so nothing is copied twice. */
static bool target_reuse(struct job *j, const struct s3_replication *rules) {
  for (unsigned i = 0; rules && i < rules->rule_count; i++) {
    const struct s3_replication_rule *rule = &rules->rules[i];
    const struct s3_replication_target *to = &rules->targets[rule->target];
    if (!rule->enabled || rule->prefix.len || rule->tag_count || !rule->existing ||
        !rule->markers || strcmp(to->remote, j->pass->remote) != 0 ||
        is_target_of_another(j, to->name))
      continue;
    j->to = *to;
    return true;
  }
  return false;
}

/* Returns ERR_PEER_DOWN or ERR_REFUSED. */
static int call_failed(struct job *j, const struct remote_call *call) {
  snprintf(j->why, sizeof j->why, "%s",
           call->err == ERR_CANCELLED ? "it does not answer" : call->words);
  return call_is_silent(call) ? ERR_PEER_DOWN : ERR_REFUSED;
}

/* Sets j->to to a bucket that it has created at the remote, now or in an earlier attempt. */
static _waits_ int target_create(struct job *j, bool lock) {
  REQUEST call = {.timeout_ms = BACKUP_REQUEST_MS};
  const struct pass *p = j->pass;
  const struct s3_replication_target unique = backup_target(p->remote, p->prefix, &j->bucket, true);
  if (!writer_confirm(p->site, true, &call)) return call_failed(j, &call);
  call.timeout_ms = BACKUP_REQUEST_MS;
  int err = reservation_read(p->site, &j->bucket, &j->to);
  if (err < 0 && err != ERR_NO_SUCH_KEY) return err;
  const bool ours = err == 0;
  bool versioned = false;
  const bool exists = site_probe(p->site, &call, j->to.bucket, &j->bucket, &versioned);
  const bool bad_key =
      code_is(&call, "InvalidAccessKeyId") || code_is(&call, "SignatureDoesNotMatch");
  if (!exists && (call_is_silent(&call) || bad_key)) return call_failed(j, &call);
  if ((!ours && call.status != 404) || is_target_of_another(j, j->to.name) ||
      slice_eq(slice_str(j->to.bucket), slice_str(p->site->config->catalog_bucket))) {
    j->to = unique;
  } else {
    if (versioned) return 0;
    err = call.status == 404 ? whole_bucket_add(p->site->o, &j->bucket, j->to.name, false) : 0;
    if (err == 0) err = reservation_set(p->site->o, &j->bucket, p->remote, j->to.name);
    if (err < 0 || backup_make_bucket(p->site, &call, j->to.bucket, lock)) return err;
    /* Backblaze B2 refuses a name of fewer than six characters. */
    const bool bad_name =
        code_is(&call, "BucketAlreadyExists") || code_is(&call, "InvalidBucketName");
    if (exists || !bad_name) return call_failed(j, &call);
    j->to = unique;
  }
  err = whole_bucket_add(p->site->o, &j->bucket, j->to.name, false);
  return err < 0 || backup_make_bucket(p->site, &call, j->to.bucket, lock) ? err
                                                                           : call_failed(j, &call);
}

static _waits_ int bucket_enroll(struct job *j) {
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = nullptr;
  json_auto_t *plans = nullptr;
  struct pass *p = j->pass;
  struct object_layer *o = p->s3->objects;
  struct bucket_info now;
  const uint64_t settled_ms = j->bucket.created_ms + SETTLE_MS, now_ms = env_date_ms(o->env);
  if (now_ms < settled_ms) fiber_sleep(MIN(settled_ms - now_ms, SETTLE_MS));
  int err = await_bucket_lookup_anew(o, slice_str(j->bucket.name), &now);
  if (err == 0 && !bucket_is_same(&now.uuid, &j->bucket.uuid)) return 0;
  if (err == 0) err = await_settings(p->s3, &now, &settings);
  if (err != 0 || s3_replication_backup_find(settings->replication, p->remote)) return err;
  j->bucket = now;
  if (!target_reuse(j, settings->replication)) err = target_create(j, settings->lock.on);
  if (err == 0) err = await_bucket_settings_change(o, &j->bucket, rule_edit, j);
  if (err < 0) return err == ERR_PRECONDITION ? 0 : err; /* Another host was faster. */
  if (backup_plans_read(o, &plans) == 0 && !json_object_get(plans, p->remote)) {
    p->aborted = true;
    return rule_remove(j);
  }
  log_info("replicate", "bucket %s: its backup is %s", j->bucket.name, j->to.name);
  reservation_set(o, &j->bucket, p->remote, nullptr);
  return 0;
}

static _waits_ void job_run(void *arg) {
  struct job j = *(struct job *)arg;
  struct pass *p = j.pass;
  const int err = j.removes ? rule_remove(&j) : bucket_enroll(&j);
  if (err == 0 || err == ERR_NO_SUCH_BUCKET) return;
  p->err = err;
  p->aborted |= err == ERR_PEER_DOWN;
  p->refused |= err == ERR_REFUSED || err == ERR_INVALID || err == ERR_CORRUPT;
  char error[sizeof p->error];
  snprintf(error, sizeof error, "cannot set up %s: %.250s", j.to.name,
           j.why[0] ? j.why : err_words(err));
  /* Each retry names the same bucket, in whichever order the jobs end. */
  if (!p->error[0] || strcmp(error, p->error) < 0) memcpy(p->error, error, sizeof error);
}

/* ---- all buckets ---- */

static _waits_ void jobs_run(struct pass *p, struct job *jobs, size_t count) {
  struct fiber_group group = {0};
  for (size_t i = 0; i < count && !p->aborted && !fiber_cancelled(); i++)
    fiber_spawn(&group, BUCKETS_AT_ONCE, job_run, &jobs[i]);
  fiber_join(&group);
}

static _waits_ void pass_run(void *arg) {
  struct pass p = *(struct pass *)arg;
  const struct watched_buckets *all = &p.watch->buckets;
  json_auto_t *plan = json_incref(json_object_get(all->plans, p.remote));
  const bool had_error = text_of(plan, "error")[0];
  const uint64_t began_ms = env_date_ms(fiber_env());
  _cleanup_free_ struct job *jobs = xcalloc(all->pending_count + 1, sizeof *jobs);
  size_t count = 0;
  snprintf(p.prefix, sizeof p.prefix, "%s", text_of(plan, "bucket_prefix"));
  for (size_t i = 0; i < all->pending_count; i++)
    if (strcmp(all->pending[i].to.remote, p.remote) == 0)
      jobs[count++] = (struct job){&p, all->pending[i].of.bucket, all->pending[i].to};
  jobs_run(&p, jobs, count);
  if (fiber_cancelled() || (p.err == 0 && !had_error)) return;
  if (!had_error) log_warn("replicate", "%s", p.error);
  if (p.err < 0) p.enroller->due_ms = env_now_ms(fiber_env()) + RETRY_MS;
  const bool was_refused = json_integer_value(json_object_get(plan, "refused_ms"));
  if (!p.refused && !was_refused && error_repeats(text_of(plan, "error"), p.error)) return;
  json_auto_t *result =
      alloc_checked(json_pack("{s:o, s:I}", "error", report_text(slice_str(p.error)), "refused_ms",
                              (json_int_t)(p.refused ? began_ms : 0)));
  plan_change(p.site->o, p.remote, result, false);
}

void backup_enroll(struct enroller *e, struct site *site, const struct watch *w) {
  struct pass p = {site->s3, w, site->config->name, e, site};
  if (!e->pass.count && env_now_ms(site->o->env) >= e->due_ms &&
      json_object_get(w->buckets.plans, p.remote) && !writer_refusal(site, true))
    (void)!fiber_start(site->o->env, &e->pass, "replicate enroll", pass_run, &p);
}

_waits_ int backup_stop(struct watch *w, const char *remote, unsigned *ret_removed) {
  struct pass p = {w->s3, w, remote};
  const int deleted = plan_change(w->s3->objects, remote, nullptr, false);
  const int err = deleted < 0 && deleted != ERR_NOT_FOUND ? deleted : watch_refresh(w);
  if (err < 0) return err;
  _cleanup_free_ struct job *jobs = xcalloc(REMOVALS_MAX, sizeof *jobs);
  unsigned count = 0;
  for (size_t i = 0; i < w->buckets.count && count < REMOVALS_MAX; i++) {
    const struct watched *b = &w->buckets.items[i];
    const struct s3_replication_target *to =
        s3_replication_backup_find(b->settings->replication, remote);
    if (to) jobs[count++] = (struct job){&p, b->bucket, *to, true};
  }
  jobs_run(&p, jobs, count);
  *ret_removed = count;
  return count ? p.err : deleted;
}
