/* draft.c: makes a cut, and puts together the recovery point that describes it; see recorder.h. */
#include "config/config.h"
#include "config/util/site_mutant.h"
#include "server/catalog/cluster/job.h"
#include "server/copy/history.h"
#include "server/replicate/shipper.h"
#include "server/replicate/task.h"
#include "storage/protocol/instance.h"

#define CLOCK_MARGIN_MS 50 /* The clocks of the remote's hosts may differ by so much. */
#define POLL_MS 20
#define TRANSIENT_MS_MAX 900000 /* A key that fails for longer counts as refused. */
#define BEHIND_RETRY_MS 600000
#define CATALOG_SEEN_MS 5000

struct draft {
  struct shipper *s;
  const json_t *last;
  json_t *point, *buckets;
  char *why;
};

struct identity identity_of(const struct bucket_info *bucket) {
  const struct id128 id = bucket_identity(&bucket->uuid);
  struct identity result;
  id128_hex(&id, result.hex);
  return result;
}

/* ---- the buckets ---- */

static json_t *entry_find(const json_t *point, const char *hex, const char *target) {
  json_t *entry = json_object_get(json_object_get(point, "buckets"), hex);
  return strcmp(text_of(entry, "target"), target) == 0 ? entry : nullptr;
}

json_t *target_entry(const struct target *t, const json_t *point) {
  return entry_find(point, identity_of(&t->bucket).hex, t->to.bucket);
}

uint64_t target_scan_hash(const struct target *t) {
  return s3_key_hash(slice_of(&t->tracker.record.scan_id, sizeof(struct id128)));
}

bool target_is_ready(const struct target *t) {
  const struct record *r = &t->tracker.record;
  const uint64_t failed_ms = r->failed.count ? r->failed.totals.transient_ms : 0;
  if (SITE_MUTANT(point_ignores_scan)) return true;
  return t->health == TARGET_GOOD && !t->tracker.closed && !r->scan.due_ms &&
         r->rules_ms == t->settings->replication->written_ms &&
         (!failed_ms || env_date_ms(t->site->o->env) > failed_ms + TRANSIENT_MS_MAX);
}

static void entry_add(json_t *all, const struct bucket_info *bucket, const char *target) {
  json_object_set_new(all, identity_of(bucket).hex,
                      json_pack("{s:s, s:s*, s:I}", "name", bucket->name, "target", target,
                                "created_ms", (json_int_t)bucket->created_ms));
}

/* Returns an entry without a cut for each bucket that the backup must have. */
static json_t *entries_new(const struct shipper *s) {
  const struct watched_buckets *known = &s->site.watch->buckets;
  json_t *all = alloc_checked(json_object());
  for (size_t i = 0; i < known->count; i++) {
    const struct s3_replication_target *to =
        s3_replication_backup_find(known->items[i].settings->replication, s->site.config->name);
    if (to) entry_add(all, &known->items[i].bucket, to->bucket);
  }
  for (size_t i = 0; i < known->pending_count; i++)
    if (strcmp(known->pending[i].to.remote, s->site.config->name) == 0)
      entry_add(all, &known->pending[i].of.bucket, nullptr);
  return all;
}

json_t *draft_buckets_ready(struct shipper *s) {
  json_t *all = entries_new(s);
  for (void *it = json_object_iter(all); it; it = json_object_iter_next(all, it))
    json_object_iter_set(all, it, json_false());
  targets_foreach(t, &s->targets) {
    if (!t->copy.backup || !target_is_ready(t) || !base_is_ready(&s->recorder, t)) continue;
    json_object_set_new(all, identity_of(&t->bucket).hex,
                        json_pack("{s:I, s:I, s:I, s:b}", "scan", (json_int_t)target_scan_hash(t),
                                  "refused", (json_int_t)t->tracker.record.failed.count, "stripped",
                                  (json_int_t)t->tracker.record.stripped, "omits_replicas",
                                  !t->copy.passes_replicas));
  }
  return all;
}

/* ---- the cut ---- */

/* Finds a time of the remote's clock after all earlier writes, and waits until that has passed. */
static _waits_ int remote_clock_read(struct draft *d) {
  struct site *site = &d->s->site;
  const struct point_place place = site_point_place(site);
  const struct point_key key = point_key(&place, "clock", point_get(d->point, "number"));
  struct copy_store store = {&copy_store_s3, place.remote, .bucket = place.bucket,
                             .traits = {LIST_OBJECTS}};
  _cleanup_(lister_free) struct lister l = {&store, slice_str(key.text), .one_key = true};
  REQUEST call = {.key = l.prefix, .timeout_ms = POINT_REQUEST_MS};
  if (!site_send(site, &call, site->config->catalog_bucket, SLICE_LIT("-")))
    return call_error(&call, d->why);
  const struct copy_version *listed = lister_next(&l, 1, d->why);
  if (l.outcome) return l.outcome == OUTCOME_UNREACHABLE ? ERR_PEER_DOWN : ERR_REFUSED;
  if (!listed) return ERR_UNAVAILABLE;
  const uint64_t listed_ms = listed->time_ms;
  const uint64_t tick_ms = listed_ms % 1000 ? CLOCK_MARGIN_MS : 999;
  point_set(d->point, "cut_ms", listed_ms + tick_ms);
  return SITE_MUTANT(clock_not_awaited) ? 0 : fiber_sleep(tick_ms + CLOCK_MARGIN_MS);
}

/* Fills `ready` with the buckets whose copies were at the cut while the clock was read. */
static _waits_ int cut_describe(struct draft *d, json_t *ready) {
  _cleanup_(cut_view_free) struct cut_view view = {0};
  struct site *site = &d->s->site;
  json_auto_t *before = draft_buckets_ready(d->s);
  int err = cut_make(site, before, &view);
  if (err < 0) return err;
  json_auto_t *changes = TAKE(site->cut.changes), *during = draft_buckets_ready(d->s);
  const char *hex;
  json_t *entry;
  uint64_t position = 0;
  json_object_update(d->s->recorder.changed, changes);
  point_set(d->point, "time_ms", view.time_ms);
  err = view.unsure.failed ? -ENOMEM : journal_store(site, written(&view.unsure), &position);
  point_set(d->point, "journal", position);
  if (err == 0) err = remote_clock_read(d);
  if (err == 0 && !feed_serves(site->feed)) err = ERR_CANCELLED;

  json_auto_t *after = draft_buckets_ready(d->s);
  json_object_foreach(during, hex, entry) {
    json_t *waiting = json_object_get(view.buckets, hex);
    if (!json_is_object(entry) || !json_is_object(json_object_get(after, hex))) continue;
    if (point_get(waiting, "gap") && !SITE_MUTANT(point_ignores_gap)) continue;
    json_object_update(entry, waiting);
    json_object_set(ready, hex, entry);
  }
  return err;
}

/* ---- the catalog ---- */

static _waits_ int catalog_add(struct draft *d) {
  struct catalog_copy *c = &d->s->catalog;
  const uint64_t since_ms = env_date_ms(fiber_env());
  char name[CATALOG_COPY_NAME_BYTES];
  c->just_seen = d->last && !c->round.count && since_ms < c->through_ms + CATALOG_SEEN_MS;
  /* A round that is running may have begun too early. */
  for (unsigned i = 0; i < 2 && !fiber_cancelled(); i++) {
    catalog_copy_hurry(c, since_ms);
    while (c->round.count && fiber_sleep(POLL_MS) == 0) continue;
  }
  c->just_seen = false;
  if (fiber_cancelled()) return ERR_CANCELLED;
  explain(OUTCOME_FAILED, d->why, "the catalog is not replicated");
  if (c->through_ms < since_ms) return c->refused_ms >= since_ms ? ERR_REFUSED : ERR_UNAVAILABLE;
  catalog_copy_name(c->site->o, c->copied_ms, name);
  json_object_set_new(d->point, "catalog", json_string(name));
  point_set(d->point, "catalog_ms", c->copied_ms);
  return c->copied_ms == point_get(d->last, "catalog_ms") ? 0 : watch_refresh(d->s->site.watch);
}

/* The catalog's copy creates the bucket. If the store refuses versioning, --at finds no point. */
static _waits_ int bucket_prepare(struct draft *d) {
  struct site *site = &d->s->site;
  REQUEST call = {.timeout_ms = POINT_REQUEST_MS};
  bool versioned;
  const int err = catalog_add(d);
  if (err < 0) return err;
  if (site_probe(site, &call, site->config->catalog_bucket, nullptr, &versioned) && !versioned)
    site_enable_versioning(site, &call, site->config->catalog_bucket);
  return call_is_silent(&call) ? ERR_PEER_DOWN : 0;
}

/* ---- the point ---- */

static void again_schedule(struct draft *d, uint64_t after_ms) {
  struct recorder *r = &d->s->recorder;
  r->again_ms = MIN(r->again_ms, env_now_ms(fiber_env()) + after_ms);
}

/* Gives the entries in `ready` their manifests. A base that has ended after the cut needs another
 * point. */
static void manifests_add(struct draft *d, json_t *ready) {
  targets_foreach(t, &d->s->targets) {
    json_t *entry = json_object_get(ready, identity_of(&t->bucket).hex);
    if (!t->copy.backup || !target_is_ready(t)) continue;
    json_auto_t *manifest = point_get(entry, "scan") == target_scan_hash(t)
                                ? base_manifest_new(&d->s->recorder, t, d->point)
                                : nullptr;
    json_object_set(entry, "manifest", manifest);
    if (t->base.made ? point_get(manifest, "from") != point_get(t->base.made, "from")
                     : entry && !manifest)
      again_schedule(d, 0);
  }
}

/* A bucket that is not ready keeps the cut that it had, so that it holds up no other bucket. */
static void entry_fill(struct draft *d, const char *hex, json_t *entry, json_t *ready) {
  if (!json_object_get(ready, "manifest")) {
    json_object_update(entry, entry_find(d->last, hex, text_of(entry, "target")));
    point_set(d->point, "behind", point_get(d->point, "behind") + 1);
    const uint64_t since_ms = MAX(point_get(entry, "time_ms"), point_get(entry, "created_ms"));
    point_set(d->point, "behind_ms", time_earlier(point_get(d->point, "behind_ms"), since_ms));
    again_schedule(d, BEHIND_RETRY_MS);
    return;
  }
  json_object_update(entry, ready);
  point_set(entry, "time_ms", point_get(d->point, "time_ms"));
  point_set(entry, "cut_ms", point_get(d->point, "cut_ms"));
}

static void deleted_add(struct draft *d, json_t *candidates) {
  const char *hex;
  json_t *entry;
  json_object_foreach(candidates, hex, entry) {
    if (json_object_get(entry, "target") && !json_object_get(d->buckets, hex) &&
        !json_object_get(d->s->recorder.retired, hex))
      json_object_set(json_object_get(d->point, "deleted"), hex, entry);
  }
}

_waits_ int draft_make(struct shipper *s, const json_t *last, uint64_t number, json_t **ret_point,
                       char *why) {
  json_auto_t *point =
      alloc_checked(json_pack("{s:I, s:{}}", "number", (json_int_t)number, "deleted"));
  json_auto_t *ready = json_object();
  if (fiber_cancelled()) return ERR_CANCELLED;
  struct draft d = {s, last, point};
  d.why = why;
  int err = last ? 0 : bucket_prepare(&d);
  if (err == 0) err = cut_describe(&d, ready);
  cut_release(&s->site);
  if (err == 0) err = catalog_add(&d);
  if (err == 0) err = journal_upload(&s->site, last, point, why);
  if (err < 0) return err;

  const char *hex;
  json_t *entry;
  d.buckets = entries_new(s);
  json_object_set_new(point, "buckets", d.buckets);
  s->recorder.again_ms = UINT64_MAX;
  manifests_add(&d, ready);
  void *next;
  json_object_foreach_safe(json_object_get(point, "deltas"), next, hex, entry) {
    if (!json_object_get(d.buckets, hex)) json_object_del(json_object_get(point, "deltas"), hex);
  }
  json_object_foreach(d.buckets, hex, entry)
      entry_fill(&d, hex, entry, json_object_get(ready, hex));
  deleted_add(&d, json_object_get(last, "buckets"));
  deleted_add(&d, json_object_get(last, "deleted"));
  deleted_add(&d, s->recorder.closed);
  *ret_point = TAKE(point);
  return 0;
}

void draft_note_closed(struct shipper *s, const struct bucket_info *bucket, const char *target) {
  if (!s->recorder.closed) s->recorder.closed = alloc_checked(json_object());
  entry_add(s->recorder.closed, bucket, target);
}
