/* recorder.c: see recorder.h. This file decides when, and draft.c what. */
#include "server/replicate/recorder.h"

#include "config/base/log.h"
#include "config/config.h"
#include "server/catalog/cluster/job.h"
#include "server/catalog/cluster/sealed.h"
#include "server/copy/store/request.h"
#include "server/replicate/shipper.h"
#include "server/replicate/target.h"

#define EVERY_MS 40000
#define QUIET_MS 1000 /* A pause in the changes brings a point forward, */
#define BURST 10      /* but only so many times in a row. */
#define RETRY_MS 5000
#define BEHIND_MS 20000 /* A point waits this long for a bucket that is not ready. */
#define CHECK_MS_MAX 60000
#define RECORD_TRIES 8

/* ---- the record ---- */

struct s3_target_key recorder_key(const struct config_remote *remote) {
  struct s3_target_key key;
  snprintf(key.text, sizeof key.text, POINT_RECORD_PREFIX "%s", remote->name);
  return key;
}

static _waits_ int record_read(struct site *site, struct doc_copy *doc, struct point_record *ret) {
  const struct s3_target_key key = recorder_key(site->config);
  const int err = await_doc_read(site->o, &record_docs, slice_str(key.text), doc);
  if (err < 0 && err != ERR_NO_SUCH_KEY && err != ERR_CORRUPT) return err;
  *ret = err == 0 ? point_record_decode(doc->text) : (struct point_record){0};
  return 0;
}

/* Stores all of *record but `asked`. With `asks` it changes only that, and returns the rest. */
static _waits_ int record_store(struct site *site, struct point_record *record, bool asks) {
  const struct s3_target_key key = recorder_key(site->config);
  int err = ERR_CONFLICT;
  for (unsigned i = 0; i < RECORD_TRIES && (err == ERR_CONFLICT || err == ERR_PRECONDITION); i++) {
    _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
    _cleanup_(doc_copy_free) struct doc_copy doc = {0};
    struct point_record stored;
    err = record_read(site, &doc, &stored);
    if (err < 0) return err;
    if (asks) *record = stored;
    if (stored.number > record->number) return ERR_CONFLICT; /* Another host has taken over. */
    record->asked = stored.asked + asks;
    point_record_encode(record, &w);
    if (w.failed) return -ENOMEM;
    if (slice_eq(doc.text, written(&w))) return 0;
    err = await_doc_write(site->o, &record_docs, slice_str(key.text), written(&w), doc.etag);
  }
  return err;
}

_waits_ int recorder_ask(struct shipper *s, uint64_t *ret_ticket) {
  struct point_record record = {0};
  const int err = record_store(&s->site, &record, true);
  if (err == 0) *ret_ticket = record.asked;
  return err;
}

/* ---- the remote ---- */

static int call_error(const struct remote_call *call, char *why) {
  explain(OUTCOME_FAILED, why, "%s", call->words);
  return call->err < 0 || remote_call_may_pass(call) ? ERR_PEER_DOWN : ERR_REFUSED;
}

static uint64_t etag_hash(const struct remote_call *call) {
  return s3_key_hash(remote_call_answer(call, "etag"));
}

/* A remote that lacks the last point has been emptied, replaced or rolled back. Unless the caller
 * `needs` the point, a HEAD is enough, so an idle host's traffic does not grow with its buckets. */
static _waits_ int last_point_check(struct shipper *s, bool needs, json_t **ret_point, char *why) {
  struct point_record *record = &s->recorder.record;
  const struct point_place place = site_point_place(&s->site);
  const struct point_key key = point_key(&place, "points", record->number);
  REQUEST head = {place.bucket, slice_str(key.text), .head_only = true};
  REQUEST get = {place.bucket, slice_str(key.text), .answer_bytes_max = POINT_BYTES_MAX};
  struct slice text;
  if (!record->time_ms) return 0;
  if (!needs && await_remote_read(place.remote, &head) && etag_hash(&head) == record->etag_hash)
    return 0;
  const bool found = await_remote_read(place.remote, &get);
  if (!found && get.status != 404) return call_error(&get, why);
  if (found && catalog_key_unseal(get.answer.data, get.answer.len, &s->recorder.key, &text) == 0)
    *ret_point = json_loadb((const char *)text.data, text.len, 0, NULL);
  if (point_get(*ret_point, "number") >= record->number) return 0;
  json_decref(TAKE(*ret_point));
  if (!audit_refill(s)) return ERR_BUSY;
  log_warn("replicate", "remote %s lacks the last recovery point; comparing all buckets with it",
           s->site.config->name);
  record->time_ms = s->recorder.behind_ms = 0;
  return record_store(&s->site, record, false);
}

static _waits_ int point_store(struct shipper *s, json_t *point, char *why) {
  _cleanup_(byte_writer_free) struct byte_writer encrypted = {.max = POINT_BYTES_MAX};
  struct point_record *record = &s->recorder.record;
  const struct point_place place = site_point_place(&s->site);
  const struct point_key key = point_key(&place, "points", point_get(point, "number"));
  REQUEST call = {place.bucket, slice_str(key.text)};
  struct id128 salt;
  json_object_set_new(point, "key", json_string(key.text));
  _cleanup_free_ char *text = alloc_checked(json_dumps(point, JSON_COMPACT));
  env_random(fiber_env(), &salt, sizeof salt);
  const int err = catalog_key_seal(slice_str(text), &s->recorder.key, &salt, &encrypted);
  if (err < 0) return err;
  if (!remote_put_checked(s->site.remote, &call, written(&encrypted)))
    return call_error(&call, why);
  record->number = point_get(point, "number");
  record->time_ms = point_get(point, "time_ms");
  record->catalog_ms = point_get(point, "catalog_ms");
  record->etag_hash = etag_hash(&call);
  record->behind = point_get(point, "behind");
  record->outdated_ms =
      time_earlier(s->site.cut.oldest_ms,
                   record->behind ? MAX(record->outdated_ms, point_get(point, "behind_ms")) : 0);
  return 0;
}

/* ---- a round ---- */

static bool is_outdated(const struct shipper *s) {
  const struct recorder *r = &s->recorder;
  const uint64_t catalog_ms =
      watch_record(r->watch, catalog_copy_key(s->site.config))->catalog.copied_ms;
  return !r->changed || json_object_size(r->changed) || s->site.cut.changes || !r->record.time_ms ||
         catalog_ms > r->record.catalog_ms || env_now_ms(s->site.o->env) >= r->recount_ms;
}

static bool point_is_due(const struct shipper *s, uint64_t now_ms) {
  const struct recorder *r = &s->recorder;
  const struct cut *cut = &s->site.cut;
  const bool quiet = !cut->running && now_ms >= cut->active_ms + QUIET_MS;
  return r->outdated_ms && (!r->record.time_ms || now_ms >= r->outdated_ms + EVERY_MS ||
                            (quiet && r->spent_ms < now_ms + 1ULL * BURST * EVERY_MS));
}

/* A new bucket or a short scan is worth the wait, because all buckets then have the same time. */
static bool waits_for_bucket(struct shipper *s, bool asked) {
  struct recorder *r = &s->recorder;
  json_auto_t *ready = draft_buckets_ready(s);
  const uint64_t now_ms = env_now_ms(fiber_env());
  bool behind = false;
  const char *name;
  json_t *value;
  json_object_foreach(ready, name, value) behind |= json_is_false(value);
  list_foreach(it, &s->targets) {
    if (container_of(it, struct target, link)->health == TARGET_UNKNOWN) return true;
  }
  r->behind_ms = behind ? time_earlier(r->behind_ms, now_ms) : 0;
  return behind && now_ms < r->behind_ms + (asked ? BEHIND_MS / 4 : BEHIND_MS);
}

static _waits_ int point_write(struct shipper *s, json_t **point, char *why) {
  struct recorder *r = &s->recorder;
  json_auto_t *last = TAKE(*point);
  /* Even a PUT that fails may arrive, so no two drafts get the same number. */
  const uint64_t number = r->record.drafts = MAX(r->record.drafts, point_get(last, "number")) + 1;
  int err = record_store(&s->site, &r->record, false);
  if (err == 0) err = draft_make(s, last, number, point, why);
  if (err == 0) err = point_store(s, *point, why);
  if (err == 0) err = record_store(&s->site, &r->record, false);
  if (err < 0) {
    r->recount_ms = 0; /* The point is still needed. */
    return err;
  }
  const uint64_t now_ms = env_now_ms(fiber_env());
  json_decref(r->changed);
  r->changed = alloc_checked(json_object());
  r->spent_ms = MIN(MAX(r->spent_ms, now_ms), now_ms + 1ULL * BURST * EVERY_MS) + EVERY_MS;
  r->outdated_ms = 0;
  return 0;
}

static _waits_ int round_steps(struct shipper *s, bool asked, char *why) {
  struct recorder *r = &s->recorder;
  const uint64_t now_ms = env_now_ms(fiber_env());
  const bool due = asked ? is_outdated(s) || r->record.behind : point_is_due(s, now_ms);
  json_auto_t *point = NULL;
  REQUEST call = {0};
  if ((due || r->outdated_ms) && !r->record.outdated_ms)
    r->record.outdated_ms = time_earlier(s->site.cut.oldest_ms, env_date_ms(fiber_env()));
  if (asked) s->site.owner.valid_ms = 0;
  if (!owner_confirm(&s->site, &call)) return call_error(&call, why);
  if (s->site.offline_count || (due && waits_for_bucket(s, asked))) return ERR_BUSY;
  const bool had_point = r->record.time_ms;
  int err = last_point_check(s, due || now_ms >= r->audit_ms, &point, why);
  if (err == 0 && had_point && !r->record.time_ms) return ERR_BUSY;
  if (err == 0 && due) err = point_write(s, &point, why);
  if (err == 0 && point) audit_start(s, point);
  return err;
}

static int key_derive(void *arg) {
  struct shipper *s = arg;
  const struct point_place place = site_point_place(&s->site);
  return catalog_key_derive(slice_str(s->site.config->catalog_key), slice_str(place.cluster),
                            &s->recorder.key);
}

static _waits_ void round_run(void *arg) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  struct shipper *s = arg;
  struct recorder *r = &s->recorder;
  struct point_record *record = &r->record;
  char why[WHY_BYTES] = "";
  r->retry_ms = env_now_ms(fiber_env()) + RETRY_MS;
  if (!r->has_key) r->has_key = await_work(key_derive, s, POINT_BYTES_MAX) == 0;
  if (!r->has_key || record_read(&s->site, &doc, record) < 0) return;
  const uint64_t asked = record->asked;
  const int err = round_steps(s, asked > record->answered, why);
  if (fiber_cancelled()) return;
  if (err == ERR_REFUSED && !record->error[0])
    log_warn("replicate", "remote %s gets no recovery point: %s", s->site.config->name, why);
  if (err == 0 || err == ERR_REFUSED) {
    record->answered = asked;
    error_copy(record->error, err < 0 ? why : "");
  }
  const bool stored = record_store(&s->site, record, false) == 0;
  const uint64_t now_ms = env_now_ms(fiber_env());
  const uint64_t every_ms = MIN(s->site.config->catalog_every_ms, CHECK_MS_MAX);
  if (!stored) record->answered = 0;
  r->check_ms = err == 0 && stored ? now_ms + every_ms : 0;
  r->retry_ms = now_ms + (err == 0 ? 0 : err == ERR_BUSY ? QUIET_MS : RETRY_MS);
  if (err == ERR_TIMEOUT && s->site.cut.timeouts)
    r->retry_ms = now_ms + EVERY_MS; /* The changes that were held have their turn. */
}

/* ---- for the shipper ---- */

static _waits_ void owner_poll(void *arg) {
  struct shipper *s = arg;
  REQUEST call = {0};
  s->recorder.poll_ms = env_now_ms(fiber_env()) + OWNER_POLL_MS;
  s->site.owner.valid_ms = 0;
  owner_confirm(&s->site, &call);
}

static void recorder_cancel(struct shipper *s) {
  struct recorder *r = &s->recorder;
  fiber_group_cancel(&r->round);
  fiber_group_cancel(&r->poll);
  fiber_group_cancel(&r->audit);
  cut_reset(&s->site);
  json_decref(TAKE(r->changed));
  json_decref(TAKE(r->retired));
  json_decref(TAKE(r->closed));
}

void recorder_tick(struct shipper *s) {
  struct recorder *r = &s->recorder;
  struct env *env = s->site.o->env;
  const uint64_t now_ms = env_now_ms(env);
  if (!s->serves || !s->site.has_points) {
    recorder_cancel(s);
    return;
  }
  if (!r->poll.count && now_ms >= r->poll_ms)
    (void)!fiber_start(env, &r->poll, "replicate owner", owner_poll, s);
  if (r->round.count || now_ms < r->retry_ms) return;
  r->outdated_ms = is_outdated(s) ? time_earlier(r->outdated_ms, now_ms) : 0;
  const uint64_t asked = watch_record(r->watch, recorder_key(s->site.config))->point.asked;
  const bool unrecorded = r->outdated_ms && !r->record.outdated_ms;
  if (asked > r->record.answered || unrecorded || now_ms >= r->check_ms || point_is_due(s, now_ms))
    (void)!fiber_start(env, &r->round, "replicate point", round_run, s);
}

_waits_ void recorder_stop(struct shipper *s) {
  recorder_cancel(s);
  fiber_join(&s->recorder.round);
  fiber_join(&s->recorder.poll);
  fiber_group_cancel(&s->recorder.audit);
  fiber_join(&s->recorder.audit);
  recorder_cancel(s);
}
