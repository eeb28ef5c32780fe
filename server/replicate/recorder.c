/* recorder.c: see recorder.h. This file decides when, and draft.c what. */
#include "server/replicate/recorder.h"

#include "config/base/log.h"
#include "config/config.h"
#include "config/util/backoff.h"
#include "config/util/site_mutant.h"
#include "server/catalog/cluster/job.h"
#include "server/catalog/cluster/sealed.h"
#include "server/replicate/shipper.h"
#include "server/replicate/target.h"
#include "server/replicate/writer.h"

#define EVERY_MS 40000
#define QUIET_MS 1000 /* A pause in the changes brings a point forward, */
#define BURST 10      /* but only so many times in a row. */
#define RETRY_MS 5000
#define PAUSE_MS_MAX 600000
#define ASK_PAUSE_MS 3000 /* between requested points, after a burst of them */
#define REST_FACTOR 20    /* times as long as a cut has read a backlog */
#define BEHIND_MS 20000   /* A point waits this long for a bucket that is not ready. */
#define CHECK_MS_MAX 60000
#define RECORD_TRIES 8

/* ---- the record ---- */

uint64_t recorder_check_ms(const struct site *site) {
  return MIN(site->config->catalog_every_ms, CHECK_MS_MAX);
}

static _waits_ int record_read(struct site *site, struct doc_copy *doc, struct point_record *ret) {
  const struct s3_target_key key = record_key_of(RECORD_POINT, site->config->name);
  const int err = await_doc_read(site->o, &record_docs, slice_str(key.text), doc);
  if (err < 0 && err != ERR_NO_SUCH_KEY && err != ERR_CORRUPT) return err;
  *ret = err == 0 ? point_record_decode(doc->text) : (struct point_record){0};
  return 0;
}

_waits_ int recorder_read(struct site *site, struct point_record *ret) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  return record_read(site, &doc, ret);
}

enum store { STORE_ROUND, STORE_LINES_FROM, STORE_REQUEST };

/* Stores all of *record but `asked` and `lines_from`. STORE_LINES_FROM sets the latter too.
 * STORE_REQUEST changes only the former, and returns the rest. */
static _waits_ int record_store(struct site *site, struct point_record *record, enum store what) {
  const bool asks = what == STORE_REQUEST;
  const struct s3_target_key key = record_key_of(RECORD_POINT, site->config->name);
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
    if (what != STORE_LINES_FROM) record->lines_from = stored.lines_from;
    point_record_encode(record, &w);
    if (w.failed) return -ENOMEM;
    if (slice_eq(doc.text, written(&w))) return 0;
    err = await_doc_write(site->o, &record_docs, slice_str(key.text), written(&w), doc.etag);
  }
  return err;
}

_waits_ int recorder_ask(struct shipper *s, uint64_t *ret_ticket) {
  struct point_record record = {0};
  const int err = record_store(&s->site, &record, STORE_REQUEST);
  if (err == 0) *ret_ticket = record.asked;
  return err;
}

/* Writes even an unchanged record, so that a concurrent record_store has to start over. */
static _waits_ int record_mark(struct shipper *s, uint64_t since_ms) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const struct s3_target_key key = record_key_of(RECORD_POINT, s->site.config->name);
  struct recorder *r = &s->recorder;
  r->outdated_ms = time_earlier(r->outdated_ms, env_now_ms(fiber_env()));
  r->record.outdated_ms = time_earlier(r->record.outdated_ms, since_ms);
  const int err = await_doc_read(s->site.o, &record_docs, slice_str(key.text), &doc);
  if (err < 0) return err == ERR_NO_SUCH_KEY || err == ERR_CORRUPT ? 0 : err;
  struct point_record stored = point_record_decode(doc.text);
  stored.outdated_ms = time_earlier(stored.outdated_ms, since_ms);
  point_record_encode(&stored, &w);
  if (w.failed || !feed_serves(s->site.feed)) return ERR_CANCELLED;
  return await_doc_write(s->site.o, &record_docs, slice_str(key.text), written(&w), doc.etag);
}

_waits_ int recorder_mark_outdated(struct shipper *s, uint64_t since_ms) {
  int err = ERR_CONFLICT;
  for (unsigned i = 0; i < RECORD_TRIES && (err == ERR_CONFLICT || err == ERR_PRECONDITION); i++)
    err = record_mark(s, since_ms);
  return err;
}

/* ---- the remote ---- */

static void last_set(struct recorder *r, json_t *point) {
  json_decref(r->last);
  r->last = json_incref(point);
}

/* A remote that lacks the last point has been emptied, replaced or rolled back, which is ERR_BUSY.
 * Once the point is in memory a HEAD is enough, so the traffic does not grow with the buckets. */
static _waits_ int last_point_check(struct shipper *s, char *why) {
  struct point_record *record = &s->recorder.record;
  json_auto_t *point = nullptr;
  const struct point_place place = site_point_place(&s->site);
  const struct point_key key = point_key(&place, "points", record->number);
  REQUEST head = {place.bucket, slice_str(key.text), .head_only = true};
  REQUEST get = {place.bucket, slice_str(key.text), .answer_bytes_max = POINT_BYTES_MAX};
  struct slice text;
  if (!record->time_ms) return 0;
  if (s->recorder.last && await_remote_read(place.remote, &head) &&
      s3_key_hash(remote_call_answer(&head, "etag")) == record->etag_hash)
    return 0;
  const bool found = await_remote_read(place.remote, &get);
  if (!found && get.status != 404) return call_error(&get, why);
  if (found && catalog_key_unseal(get.answer.data, get.answer.len, place.key, &text) == 0)
    point = json_loadb((const char *)text.data, text.len, 0, nullptr);
  last_set(&s->recorder, point_get(point, "number") >= record->number ? point : nullptr);
  if (s->recorder.last) return 0;
  if (!audit_refill(s)) return ERR_BUSY;
  log_warn("replicate", "remote %s lacks the last recovery point; comparing all buckets with it",
           s->site.config->name);
  record->time_ms = s->recorder.behind_ms = 0;
  const int err = record_store(&s->site, record, STORE_ROUND);
  return err < 0 ? err : ERR_BUSY;
}

/* A restore may take a generation's origin for all buckets while one of them has no cut. */
static void behind_record(const json_t *point, bool has_origin, struct point_record *record) {
  const char *hex;
  json_t *entry;
  record->behind = point_get(point, "behind");
  record->behind_names = (struct key_filter){0};
  json_object_foreach(json_object_get(point, "buckets"), hex, entry) {
    if (point_get(entry, "cut_ms") != point_get(point, "cut_ms"))
      key_filter_add(&record->behind_names, slice_str(text_of(entry, "name")));
    if (has_origin && !point_get(entry, "cut_ms"))
      memset(&record->behind_names, 0xff, sizeof record->behind_names);
  }
}

static _waits_ int point_store(struct shipper *s, json_t *point, char *why) {
  _cleanup_(byte_writer_free) struct byte_writer encrypted = {.max = POINT_BYTES_MAX};
  struct point_record *record = &s->recorder.record;
  const struct point_place place = site_point_place(&s->site);
  const struct point_key key = point_key(&place, "points", point_get(point, "number"));
  struct id128 salt;
  json_object_set_new(point, "key", json_string(key.text));
  _cleanup_free_ char *text = alloc_checked(json_dumps(point, JSON_COMPACT));
  env_random(fiber_env(), &salt, sizeof salt);
  int err = catalog_key_seal(slice_str(text), place.key, &salt, &encrypted);
  if (err == 0) err = site_point_put(&s->site, key, &encrypted, &record->etag_hash, why);
  if (err < 0) return err;
  last_set(&s->recorder, point);
  record->number = point_get(point, "number");
  record->time_ms = point_get(point, "time_ms");
  record->catalog_ms = point_get(point, "catalog_ms");
  behind_record(point, writer_gate(&s->site)->generation.origin_point, record);
  record->outdated_ms =
      time_earlier(s->site.cut.oldest_ms,
                   record->behind ? MAX(record->outdated_ms, point_get(point, "behind_ms")) : 0);
  return 0;
}

/* ---- a round ---- */

static bool is_outdated(const struct shipper *s) {
  const struct recorder *r = &s->recorder;
  const uint64_t catalog_ms =
      watch_record(s->site.watch, record_key_of(RECORD_CATALOG, s->site.config->name))
          ->catalog.copied_ms;
  return !r->changed || json_object_size(r->changed) || s->site.cut.changes || !r->record.time_ms ||
         catalog_ms > r->record.catalog_ms || env_now_ms(s->site.o->env) >= r->again_ms;
}

static bool burst_is_spent(uint64_t spent_ms, uint64_t now_ms) {
  return spent_ms >= now_ms + 1ULL * BURST * EVERY_MS;
}

static void burst_spend(uint64_t *spent_ms, uint64_t now_ms) {
  *spent_ms = MIN(MAX(*spent_ms, now_ms), now_ms + 1ULL * BURST * EVERY_MS) + EVERY_MS;
}

static bool point_is_due(const struct shipper *s, uint64_t now_ms) {
  const struct recorder *r = &s->recorder;
  const struct cut *cut = &s->site.cut;
  const bool quiet = !cut->running && now_ms >= cut->active_ms + QUIET_MS;
  /* The previous host's changes may have waited for a long time. */
  const bool is_first = !r->record.time_ms || (!r->changed && !SITE_MUTANT(restart_delays_point));
  return r->outdated_ms && (is_first || now_ms >= r->outdated_ms + EVERY_MS ||
                            (quiet && !burst_is_spent(r->spent_ms, now_ms)));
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

static _waits_ int point_write(struct shipper *s, char *why) {
  struct recorder *r = &s->recorder;
  json_auto_t *last = json_incref(r->last), *point = nullptr;
  /* Even a PUT that fails may arrive, so no two drafts get the same number. */
  const uint64_t number = r->record.drafts = MAX(r->record.drafts, point_get(last, "number")) + 1;
  int err = record_store(&s->site, &r->record, STORE_ROUND);
  if (err == 0) err = draft_make(s, last, number, &point, why);
  r->rest_ms = env_now_ms(fiber_env()) + MIN(REST_FACTOR * s->site.cut.read_ms, PAUSE_MS_MAX);
  /* The new point would hide the loss of the last one, which may also be the cause of a refusal. */
  const int lost = err == 0 || err == ERR_REFUSED ? last_point_check(s, why) : 0;
  if (lost < 0) err = lost;
  if (err == 0) err = point_store(s, point, why);
  if (err == 0) err = record_store(&s->site, &r->record, STORE_ROUND);
  if (err < 0) {
    r->again_ms = 0; /* The point is still needed. */
    return err;
  }
  const uint64_t now_ms = env_now_ms(fiber_env());
  json_decref(r->changed);
  r->changed = alloc_checked(json_object());
  burst_spend(&r->spent_ms, now_ms);
  r->outdated_ms = 0;
  journal_trim(&s->site, point_get(point, "journal"));
  return 0;
}

/* No base counts that is older than the last change without a line. */
static _waits_ int lines_from_set(struct shipper *s) {
  struct point_record record = s->recorder.record;
  int err = journal_store(&s->site, SLICE_LIT(""), &record.lines_from);
  if (err == 0) err = record_store(&s->site, &record, STORE_LINES_FROM);
  if (err == 0) s->recorder.record.lines_from = record.lines_from;
  return err;
}

static _waits_ int remote_visit(struct shipper *s, bool asked, bool due, char *why) {
  struct recorder *r = &s->recorder;
  const bool checks = asked || env_now_ms(fiber_env()) >= r->check_ms;
  if (!r->record.time_ms || point_get(r->last, "number") < r->record.number) last_set(r, nullptr);
  const bool samples = asked || (checks && r->checks_witness);
  const bool checks_point = r->last && !due && (asked || (checks && !samples));
  int err = r->last ? 0 : last_point_check(s, why);
  if (err == 0 && !r->record.lines_from) err = lines_from_set(s);
  if (err < 0) return err;
  r->asked = asked;
  bases_make(s);
  if (due && waits_for_bucket(s, asked)) return ERR_BUSY;
  if (checks_point) err = last_point_check(s, why);
  if (err == 0 && samples && audit_sample(s, asked)) {
    r->again_ms = r->behind_ms = 0;
    err = last_point_check(s, why);
    return err < 0 ? err : ERR_BUSY;
  }
  if (err == 0 && due) err = point_write(s, why);
  if (err < 0) return err;
  if (checks) {
    r->checks_witness = !samples;
    r->check_ms = env_now_ms(fiber_env()) + recorder_check_ms(&s->site);
  }
  if (r->last) audit_start(s, r->last);
  return 0;
}

static _waits_ int round_steps(struct shipper *s, bool asked, char *why) {
  struct recorder *r = &s->recorder;
  REQUEST call = {0};
  /* Another host may just have copied the catalog. */
  if (asked && !is_outdated(s) && watch_refresh(s->site.watch) < 0) return ERR_BUSY;
  const uint64_t now_ms = env_now_ms(fiber_env());
  const bool due = asked ? is_outdated(s) || r->record.behind : point_is_due(s, now_ms);
  if ((due || r->outdated_ms) && !r->record.outdated_ms)
    r->record.outdated_ms = time_earlier(s->site.cut.oldest_ms, env_date_ms(fiber_env()));
  if (asked) s->site.writer.valid_ms = 0;
  if (!writer_confirm(&s->site, true, &call)) {
    r->failures = 0;
    return call_error(&call, why);
  }
  if (s->site.offline_count) return ERR_BUSY;
  if (due && now_ms < r->rest_ms && feed_backlog(s->site.feed).count >= FEED_WINDOW)
    return ERR_BUSY;
  const int err = remote_visit(s, asked, due, why);
  if (err != ERR_BUSY) r->failures = err < 0 ? r->failures + 1 : 0;
  return err;
}

static void round_schedule(struct shipper *s, int err, bool asked, uint64_t began_ms) {
  struct recorder *r = &s->recorder;
  const uint64_t now_ms = env_now_ms(fiber_env());
  uint64_t pause_ms = err == ERR_BUSY ? QUIET_MS : 0;
  if (err < 0 && err != ERR_BUSY)
    pause_ms = backoff_ms(RETRY_MS, err == ERR_REFUSED ? PAUSE_MS_MAX : EVERY_MS,
                          r->failures ? r->failures - 1 : 0);
  /* The changes that were held have their turn. */
  if (s->site.cut.stalled_ms) pause_ms += MAX(s->site.cut.stalled_ms, EVERY_MS);
  s->site.cut.stalled_ms = 0;
  r->retry_ms = now_ms + pause_ms;
  if (!asked || err == ERR_BUSY) return;
  burst_spend(&r->asks_spent_ms, now_ms);
  if (burst_is_spent(r->asks_spent_ms, now_ms))
    r->ask_ms = now_ms + MAX(ASK_PAUSE_MS, now_ms - began_ms);
}

static int key_derive(void *arg) {
  struct shipper *s = arg;
  const struct point_place place = site_point_place(&s->site);
  return catalog_key_derive(slice_str(s->site.config->catalog_key), slice_str(place.cluster),
                            &s->site.point_key);
}

/* A request waits for the comparison that shows whether a loss is repaired. */
static bool is_asked(struct shipper *s, uint64_t ticket, uint64_t now_ms) {
  const struct recorder *r = &s->recorder;
  return ticket > r->record.answered && now_ms >= r->ask_ms && !r->recheck.count;
}

static _waits_ void round_run(void *arg) {
  struct shipper *s = arg;
  struct recorder *r = &s->recorder;
  struct point_record *record = &r->record;
  char why[WHY_BYTES] = "";
  const uint64_t began_ms = env_now_ms(fiber_env());
  r->retry_ms = began_ms + RETRY_MS;
  if (!r->has_key) r->has_key = await_work(key_derive, s, POINT_BYTES_MAX) == 0;
  if (!r->has_key || recorder_read(&s->site, record) < 0) return;
  const uint64_t ticket = record->asked;
  const bool asked = is_asked(s, ticket, began_ms);
  const int err = round_steps(s, asked, why);
  if (fiber_cancelled()) return;
  if (err == ERR_REFUSED && !record->error[0])
    log_warn("replicate", "remote %s gets no recovery point: %s", s->site.config->name, why);
  if (err == 0 || err == ERR_REFUSED) {
    if (asked && (err < 0 || !r->recheck.count)) record->answered = ticket;
    error_copy(record->error, err < 0 ? why : "");
  }
  const bool has_verdict = r->has_verdict && r->last;
  if (has_verdict) audit_record(s);
  const bool stored = record_store(&s->site, record, STORE_ROUND) == 0;
  r->has_verdict |= has_verdict && !stored;
  if (!stored) record->answered = 0;
  if (err < 0 || !stored) r->check_ms = 0;
  round_schedule(s, err, asked, began_ms);
}

/* ---- for the shipper ---- */

static void recorder_cancel(struct shipper *s) {
  struct recorder *r = &s->recorder;
  fiber_group_cancel(&r->round);
  fiber_group_cancel(&r->audit);
  fiber_group_cancel(&r->recheck);
  cut_reset(&s->site);
  json_decref(TAKE(r->last));
  json_decref(TAKE(r->changed));
  json_decref(TAKE(r->retired));
  json_decref(TAKE(r->closed));
}

void recorder_tick(struct shipper *s) {
  struct recorder *r = &s->recorder;
  struct env *env = s->site.o->env;
  const uint64_t now_ms = env_now_ms(env);
  /* A point needs the watch's buckets, which come with its plans. */
  if (!s->serves || !s->site.has_points || !s->site.watch->buckets.plans ||
      writer_refusal(&s->site, true)) {
    recorder_cancel(s);
    return;
  }
  if (r->round.count) return;
  const uint64_t ticket =
      watch_record(s->site.watch, record_key_of(RECORD_POINT, s->site.config->name))->point.asked;
  const bool asked = is_asked(s, ticket, now_ms);
  if (asked && ticket != r->ticket) { /* The operator may have fixed the cause of a pause. */
    r->ticket = ticket;
    r->retry_ms = r->failures = 0;
  }
  if (now_ms < r->retry_ms) return;
  r->outdated_ms = is_outdated(s) ? time_earlier(r->outdated_ms, now_ms) : 0;
  const bool unrecorded = r->outdated_ms && !r->record.outdated_ms;
  if (asked || unrecorded || r->has_verdict || now_ms >= r->check_ms || point_is_due(s, now_ms))
    (void)!fiber_start(env, &r->round, "replicate point", round_run, s);
}

_waits_ void recorder_stop(struct shipper *s) {
  recorder_cancel(s);
  fiber_join(&s->recorder.round);
  recorder_cancel(s);
  fiber_join(&s->recorder.recheck);
  fiber_join(&s->recorder.audit);
  recorder_cancel(s);
}
