/* audit.c: looks after the copies that no change concerns any more; see recorder.h. */
#include "config/base/log.h"
#include "config/config.h"
#include "config/util/site_mutant.h"
#include "server/catalog/cluster/job.h"
#include "server/replicate/manifest/compare.h"
#include "server/replicate/shipper.h"
#include "server/replicate/task.h"
#include "server/replicate/writer.h"
#include "storage/protocol/instance.h"

#define AUDIT_EVERY_CHECKS 60 /* times catalog_every, which makes an hour by default */
#define AUDIT_MS_MAX 3600000
/* Stores charge for each request, so the rolling comparison makes only 2,400 a day by default. */
#define REQUEST_PERCENT_OF_CHECK 60
#define REQUESTS_AT_ONCE 20
#define STORE_POLL_MS 50
#define SAMPLES_AT_ONCE 10
#define SAMPLE_KEYS 1000 /* The witnesses are the oldest of a bucket's first objects. */
#define WITNESSES 2

struct audit {
  struct shipper *s;
  json_t *json; /* a point, or one of its entries */
};

static struct target *target_find(struct shipper *s, const char *bucket) {
  targets_foreach(t, &s->targets) {
    if (!t->tracker.closed && strcmp(t->to.bucket, bucket) == 0) return t;
  }
  return nullptr;
}

/* ---- filling again ---- */

static bool target_refill(struct target *t) {
  if (!t || t->health == TARGET_UNKNOWN) return false;
  tracker_add_scan(&t->tracker, t->settings->replication->written_ms, t->copy.backup);
  t->tracker.scan.at_once = true;
  return true;
}

/* Each target stores its own record. One that is closed meanwhile comes back without `refills`. */
_waits_ bool audit_refill(struct shipper *s) {
  const uint64_t refills = ++s->recorder.refills;
  size_t count = 0;
  if (watch_refresh(s->site.watch) < 0) return false;
  targets_foreach(t, &s->targets) {
    if (!target_refill(t)) return false;
    t->refills = refills;
    t->refill_store = t->tracker.stores_begun + t->tracker.dirty;
    count++;
  }
  while (fiber_sleep(STORE_POLL_MS) == 0) {
    size_t open = 0, stored = 0;
    targets_foreach(t, &s->targets) {
      if (t->tracker.closed || t->refills != refills) continue;
      open++;
      stored += t->tracker.stores_ended >= t->refill_store;
    }
    if (open < count || stored == count) return stored == count;
  }
  return false;
}

static bool copy_refill(struct target *t) {
  if (!t || t->tracker.record.scan.due_ms || !target_refill(t)) return false;
  log_warn("replicate", "bucket %s: %s lacks objects of a recovery point; starting a full scan",
           t->bucket.name, t->to.name);
  return true;
}

/* ---- emptied copies ---- */

struct sample {
  struct shipper *s;
  json_t *entries;
  bool refills;
};

/* Finds objects that the copy must have had since `time_ms`, the oldest first. */
static _waits_ void witnesses_find(struct object_layer *o, const struct bucket_info *bucket,
                                   uint64_t time_ms, json_t *found) {
  _cleanup_(iter_free) struct iter it = {o, bucket, .page_items = SAMPLE_KEYS};
  const struct object_list_item *item;
  for (size_t i = 0; i < SAMPLE_KEYS && (item = iter_next_object(&it)); i++) {
    size_t place = json_array_size(found);
    while (place && point_get(json_array_get(found, place - 1), "time_ms") > item->mtime_ms)
      place--;
    if (item->mtime_ms > time_ms || place == WITNESSES) continue;
    json_t *key = json_stringn_nocheck((const char *)item->key.data, item->key.len);
    json_array_insert_new(
        found, place, json_pack("{s:o, s:I}", "key", key, "time_ms", (json_int_t)item->mtime_ms));
    json_array_remove(found, WITNESSES);
  }
}

/* A delete marker is no loss: a client may have written it during a failover. But any other version
 * than the one that was first seen may have arrived after a loss, and so proves nothing. */
static _waits_ int witness_check(struct shipper *s, const char *target, json_t *witness) {
  const json_t *key = json_object_get(witness, "key");
  REQUEST call = {slice_str(target), slice_of(json_string_value(key), json_string_length(key)),
                  .head_only = true, .timeout_ms = POINT_REQUEST_MS};
  if (!await_remote_read(remote_of(s->site.remote), &call) && call_is_silent(&call))
    return ERR_PEER_DOWN;
  const bool marker = slice_eq(remote_call_answer(&call, "x-amz-delete-marker"), SLICE_LIT("true"));
  if (call.status == 404 && !marker) return ERR_NO_SUCH_KEY;
  const uint64_t version = s3_key_hash(remote_call_answer(&call, "x-amz-version-id")) +
                           s3_key_hash(remote_call_answer(&call, "last-modified")) +
                           s3_key_hash(remote_call_answer(&call, "etag"));
  if (!json_object_get(witness, "version")) point_set(witness, "version", version);
  return point_get(witness, "version") == version ? 0 : ERR_NO_SUCH_KEY;
}

/* An imported object has an old date before it is sent. */
static _waits_ bool may_be_unsent(struct shipper *s, const struct bucket_info *bucket) {
  _cleanup_(cut_view_free) struct cut_view since = {0};
  return cut_changes_since(&s->site, &since) < 0 ||
         point_get(json_object_get(since.buckets, identity_of(bucket).hex), "backdated");
}

/* The target may be freed during each wait. */
static _waits_ int copy_sample(void *arg, size_t i) {
  struct sample *sample = arg;
  struct shipper *s = sample->s;
  const json_t *entry = json_array_get(sample->entries, i);
  const char *target = text_of(entry, "target");
  struct target *t = target_find(s, target);
  if (!t || t->health != TARGET_GOOD || t->tracker.record.scan.due_ms) return 0;
  const struct bucket_info bucket = t->bucket;
  const bool may_refuse = t->seemed_empty || t->tracker.record.failed.count;
  json_auto_t *known = json_incref(t->witness), *found = alloc_checked(json_array());
  json_t *witness = nullptr;
  int err = known ? witness_check(s, target, known) : ERR_NO_SUCH_KEY;
  if (err != ERR_NO_SUCH_KEY) return err;

  witnesses_find(s->site.o, &bucket, point_get(entry, "time_ms"), found);
  /* A newer object may have arrived after the loss, so it counts only if the target may have
   * refused the oldest. */
  const bool excused = may_refuse && !json_equal(json_object_get(known, "key"),
                                                 json_object_get(json_array_get(found, 0), "key"));
  const size_t count = excused ? WITNESSES : 1;
  for (size_t n = 0; err == ERR_NO_SUCH_KEY && n < MIN(json_array_size(found), count); n++) {
    witness = json_array_get(found, n);
    err = witness_check(s, target, witness);
  }
  if (err == ERR_PEER_DOWN) return err;
  if (!witness || (err < 0 && may_be_unsent(s, &bucket))) return 0;
  t = target_find(s, target);
  if (!t) return 0;
  json_decref(t->witness);
  t->witness = err == 0 ? json_incref(witness) : nullptr;
  /* The witnesses may be among the keys that the target has refused. */
  if (err < 0 && t->tracker.record.failed.count && !known) return 0;
  if (err < 0 && !t->seemed_empty) sample->refills |= copy_refill(t);
  t->seemed_empty = err < 0;
  return 0;
}

/* Other copies may have been emptied together with one that has. */
_waits_ bool audit_sample(struct shipper *s, bool all) {
  json_auto_t *entries = alloc_checked(json_array());
  json_t *buckets = json_object_get(s->recorder.last, "buckets"), *entry;
  struct sample sample = {s, entries};
  const char *hex;
  json_object_foreach(buckets, hex, entry) {
    if (point_get(entry, "cut_ms")) json_array_append(entries, entry);
  }
  const size_t count = json_array_size(entries);
  if (!all && count) copy_sample(&sample, s->recorder.sample_turn++ % count);
  if (all || sample.refills) fiber_for_each(count, SAMPLES_AT_ONCE, copy_sample, &sample);
  return sample.refills;
}

/* ---- the rolling comparison ---- */

struct search {
  struct comparison c;
  struct shipper *s;
  const json_t *entry;
};

static _waits_ void search_pace(void *arg) {
  struct shipper *s = ((struct search *)arg)->s;
  const uint64_t step_ms = recorder_check_ms(&s->site) * REQUEST_PERCENT_OF_CHECK / 100;
  const uint64_t now_ms = env_now_ms(fiber_env());
  s->recorder.paced_ms = MAX(s->recorder.paced_ms, now_ms) + step_ms;
  if (s->recorder.paced_ms > now_ms + REQUESTS_AT_ONCE * step_ms) fiber_sleep(step_ms);
}

/* A failed key has its retries. A store that shows only its present state rightly lacks what has
 * been replaced or deleted since the cut. */
static _waits_ bool search_excuses(struct comparison *c, struct slice key,
                                   const struct manifest_line *current) {
  const struct search *search = container_of(c, struct search, c);
  _cleanup_(object_head_free) struct object_head head = {0};
  _cleanup_(doc_copy_free) struct doc_copy row = {0};
  const struct target *t = target_find(search->s, text_of(search->entry, "target"));
  if (!t) return true;
  struct object_layer *o = t->site->o;
  const struct bucket_info bucket = t->bucket;
  const struct id128 failed = t->tracker.record.failed.rows;
  if (rows_read(o, &failed, key, &row) != ERR_NO_SUCH_KEY) return true;
  if (point_can_cut(&c->traits)) return false;
  await_head(o, &bucket, key, nullptr, &head);
  return !head.found || !current || !id128_eq(&head.row.op_id, &current->op_id);
}

static void search_found(struct comparison *c, enum match_verdict verdict, struct slice key,
                         const struct manifest_line *line) {
  c->stops |= !(line && line->replica &&
                flag_of(container_of(c, struct search, c)->entry, "omits_replicas"));
}

/* Unlike the target's `loss`, the record outlives a restart. */
static bool loss_lasts(const struct shipper *s, const struct target *t, const char *bucket) {
  if (t && t->loss) return t->loss == LOSS_LASTS;
  const struct point_record *record = &s->recorder.record;
  return record->lacking && key_filter_may_have(&record->lacking_names, slice_str(bucket));
}

/* Returns the entry's target if no full scan has been due since its manifest was made, or NULL. */
static struct target *target_of_entry(struct shipper *s, const json_t *entry) {
  struct target *t = target_find(s, text_of(entry, "target"));
  const json_t *manifest = json_object_get(entry, "manifest");
  return t && target_is_ready(t) && point_get(manifest, "scan") == target_scan_hash(t) ? t
                                                                                       : nullptr;
}

/* A loss starts one full scan. If it outlasts that, the status reports it. */
static _waits_ void copy_compare(struct shipper *s, const json_t *entry, bool paced) {
  const struct point_place place = site_point_place(&s->site);
  const char *bucket = text_of(entry, "target");
  struct search search = {{&place, json_object_get(entry, "manifest"), place.remote,
                           slice_str(bucket), point_get(entry, "cut_ms"), true, nullptr,
                           search_found, paced ? search_pace : nullptr, search_excuses},
                          s,
                          entry};
  REQUEST call = {0};
  char why[WHY_BYTES];
  if (SITE_MUTANT(copies_not_audited)) return;
  if (paced) search_pace(&search);
  const bool exists = site_probe(&s->site, &call, bucket, nullptr, nullptr);
  const enum outcome outcome = exists ? comparison_run(&search.c, why) : OUTCOME_FAILED;
  const bool lacks = search.c.stops || call.status == 404;
  struct target *t = fiber_cancelled() ? nullptr : target_of_entry(s, entry);
  if (!t) return;
  t->compared_scan = target_scan_hash(t);
  t->base.is_wanted |= outcome == OUTCOME_GONE;
  if (outcome && !lacks) return;
  const bool lasted = loss_lasts(s, t, t->bucket.name);
  t->loss = !lacks                                                  ? LOSS_NONE
            : lasted || t->loss == LOSS_REFILLED || !copy_refill(t) ? LOSS_LASTS
                                                                    : LOSS_REFILLED;
  s->recorder.has_verdict |= lasted != (t->loss == LOSS_LASTS);
}

void audit_record(struct shipper *s) {
  struct point_record *record = &s->recorder.record;
  struct key_filter names = {0};
  uint64_t count = 0;
  const char *hex;
  json_t *entry;
  json_object_foreach(json_object_get(s->recorder.last, "buckets"), hex, entry) {
    if (!loss_lasts(s, target_find(s, text_of(entry, "target")), text_of(entry, "name"))) continue;
    key_filter_add(&names, slice_str(text_of(entry, "name")));
    count++;
  }
  record->lacking_names = names;
  record->lacking = count;
  s->recorder.has_verdict = false;
}

/* A bucket that has changed first gets a new base. That spares the requests for its deltas, and
 * shows what the bucket has got without a change in the feed. */
static _waits_ void next_copy_compare(struct shipper *s, json_t *buckets) {
  struct recorder *r = &s->recorder;
  const uint64_t round_ms =
      MIN(AUDIT_EVERY_CHECKS * s->site.config->catalog_every_ms, AUDIT_MS_MAX);
  void *it = json_object_iter(buckets);
  if (!it || env_now_ms(fiber_env()) < MAX(r->audit_ms, r->paced_ms)) return;
  if (!r->audit_ms) { /* A host begins at a random bucket, so that restarts starve none. */
    env_random(fiber_env(), &r->audit_turn, sizeof r->audit_turn);
    r->audit_ms = env_now_ms(fiber_env()) + round_ms;
    return;
  }
  for (size_t i = r->audit_turn % json_object_size(buckets); i > 0; i--)
    it = json_object_iter_next(buckets, it);
  const json_t *entry = json_object_iter_value(it);
  struct target *t = target_of_entry(s, entry);
  if (t && !r->renews && json_object_get(json_object_get(entry, "manifest"), "deltas")) {
    r->renews = t->base.is_wanted = true;
    r->audit_ms = env_now_ms(fiber_env());
  }
  /* A base that fails, or that no cut takes, must not hold up the other buckets. */
  if (t && t->base.is_wanted && t->base.list.attempts < 2 &&
      (t->base.list.running || now_of(t) < MAX(r->audit_ms, t->base.list.ended_ms) + round_ms))
    return;
  r->renews = false;
  r->audit_turn++;
  r->audit_ms = env_now_ms(fiber_env()) + round_ms / json_object_size(buckets);
  if (t) copy_compare(s, entry, true);
}

/* ---- deleted buckets ---- */

static enum outcome empty_survey(struct copy_store *s, struct slice prefix,
                                 struct store_traits *traits, char *why) {
  *traits = (struct store_traits){LIST_VERSIONS, .kofn = true, .versioned = true};
  return OUTCOME_OK;
}

static enum outcome empty_list(struct copy_store *s, struct slice prefix, const struct place *from,
                               unsigned count_max, struct page *ret_page, char *why) {
  *ret_page = (struct page){0};
  list_init(&ret_page->versions);
  return OUTCOME_OK;
}

static enum outcome empty_exists(const struct copy_object *o, char *why) {
  return OUTCOME_GONE;
}

struct retirement {
  struct copy copy;
  struct shipper *s;
  const char *target;
};

/* A restore may create the bucket again, with the same target. */
static bool retirement_goes_on(struct copy *copy, struct slice key) {
  struct retirement *r = container_of(copy, struct retirement, copy);
  return !target_find(r->s, r->target) && !writer_refusal(&r->s->site, true);
}

/* A bucket's last deletions are dropped with it. This records them by a scan of an empty bucket, so
 * that the replicas expire. Returns whether nothing is left to do. */
static _waits_ bool copy_retire(struct shipper *s, const char *hex, const json_t *entry) {
  static const struct copy_store_ops empty = {empty_survey, empty_list, empty_exists};
  const char *name = text_of(entry, "name"), *target = text_of(entry, "target");
  struct retirement r = {site_copier(&s->site, name, target, COPY_WRITE), s, target};
  struct copy_store store = {&copy_store_s3, remote_of(s->site.remote), .bucket = slice_str(target),
                             .marks_imports = true};
  REQUEST call = {0};
  struct bucket_info bucket;
  char why[WHY_BYTES];
  if (hex_decode(slice_str(hex), r.copy.sender.bytes, sizeof r.copy.sender) < 0) return true;
  const int err = await_bucket_lookup_anew(s->site.o, slice_str(name), &bucket);
  if (err == 0 ? bucket_is_same(&bucket.uuid, &r.copy.sender) : err != ERR_NO_SUCH_BUCKET)
    return false;
  if (!site_probe(&s->site, &call, target, nullptr, nullptr)) return call.status == 404;
  if (store.ops->survey(&store, SLICE_LIT(""), &store.traits, why)) return false;
  if (!store.traits.history || target_find(s, target)) return true;
  /* What a restore has given the bucket may still have the lost one as its sender. */
  json_auto_t *to = alloc_checked(json_sprintf("%s/%s", s->site.config->name, target));
  const struct site_gate gate = *writer_gate(&s->site);
  bucket =
      (struct bucket_info){.uuid = r.copy.sender, .created_ms = point_get(entry, "created_ms")};
  const int whole = whole_bucket_find(s->site.o, &gate, &bucket, json_string_value(to));
  if (whole < 0) return false;
  r.copy.complete = whole;
  r.copy.source.ops = &empty;
  r.copy.follows_losses = retirement_goes_on;
  copy_open(&r.copy);
  const bool done = copy_walk(&r.copy) == 0;
  copy_close(&r.copy);
  return done;
}

/* ---- both ---- */

static _waits_ void audit_run(void *arg) {
  struct shipper *s = ((struct audit *)arg)->s;
  json_auto_t *point = json_incref(((struct audit *)arg)->json);
  json_auto_t *retired = json_object();
  struct recorder *r = &s->recorder;
  json_t *entry;
  const char *hex;
  json_object_foreach(json_object_get(point, "deleted"), hex, entry) {
    if (!json_object_get(r->retired, hex) && !copy_retire(s, hex, entry)) continue;
    json_object_set(retired, hex, json_true());
    json_object_del(r->closed, hex);
  }
  json_decref(r->retired);
  r->retired = TAKE(retired);
  next_copy_compare(s, json_object_get(point, "buckets"));
}

static _waits_ void recheck_run(void *arg) {
  struct shipper *s = ((struct audit *)arg)->s;
  json_auto_t *entry = json_incref(((struct audit *)arg)->json);
  copy_compare(s, entry, false);
  s->recorder.check_ms = 0; /* The next round starts the next one. */
}

void audit_start(struct shipper *s, json_t *point) {
  struct recorder *r = &s->recorder;
  targets_foreach(t, &s->targets) {
    if (r->recheck.count || (t->loss != LOSS_REFILLED && !loss_lasts(s, t, t->bucket.name)))
      continue;
    json_t *entry = target_entry(t, point);
    if (target_of_entry(s, entry) == t && t->compared_scan != target_scan_hash(t))
      (void)!fiber_start(fiber_env(), &r->recheck, "replicate audit", recheck_run,
                         &(struct audit){s, entry});
  }
  if (!r->audit.count)
    (void)!fiber_start(fiber_env(), &r->audit, "replicate audit", audit_run,
                       &(struct audit){s, point});
}
