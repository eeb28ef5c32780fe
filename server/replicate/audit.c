/* audit.c: looks after the copies that no change concerns any more; see recorder.h. */
#include "config/base/log.h"
#include "config/config.h"
#include "config/util/site_mutant.h"
#include "server/catalog/cluster/job.h"
#include "server/copy/store/request.h"
#include "server/replicate/shipper.h"
#include "server/replicate/state/damage.h"
#include "server/replicate/target.h"
#include "server/replicate/writer.h"
#include "storage/protocol/instance.h"

#define VERSIONS_PER_HEAD 50  /* Stores charge for each request. */
#define AUDIT_EVERY_CHECKS 60 /* times catalog_every, which makes an hour by default */
#define AUDIT_MS_MAX 3600000
#define AUDIT_MS_PER_VERSION 20
#define STORE_POLL_MS 50
#define SAMPLE_BUCKETS 10 /* at each check */
#define SAMPLE_KEYS 1000  /* The witnesses are the oldest of a bucket's first objects. */
#define WITNESSES 2

struct audit {
  struct shipper *s;
  json_t *point;
};

static struct target *target_find(struct shipper *s, const char *bucket) {
  list_foreach(it, &s->targets) {
    struct target *t = container_of(it, struct target, link);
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
  if (watch_refresh(s->recorder.watch) < 0) return false;
  list_foreach(it, &s->targets) {
    struct target *t = container_of(it, struct target, link);
    if (!target_refill(t)) return false;
    t->refills = refills;
    t->refill_store = t->tracker.stores_begun + t->tracker.dirty;
    count++;
  }
  while (fiber_sleep(STORE_POLL_MS) == 0) {
    size_t open = 0, stored = 0;
    list_foreach(it, &s->targets) {
      const struct target *t = container_of(it, struct target, link);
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
  if (!await_remote_read(remote_of(s->site.remote), &call) &&
      (call.err < 0 || remote_call_may_pass(&call)))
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
  const struct id128 identity = bucket_identity(&bucket->uuid);
  char hex[ID128_HEX_LEN + 1];
  id128_hex(&identity, hex);
  return cut_changes_since(&s->site, &since) < 0 ||
         point_get(json_object_get(since.buckets, hex), "backdated");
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

_waits_ bool audit_sample(struct shipper *s, bool all) {
  json_auto_t *entries = alloc_checked(json_array());
  json_t *buckets = json_object_get(s->recorder.last, "buckets"), *entry;
  struct sample sample = {s, entries};
  size_t place = s->recorder.sample_turn += SAMPLE_BUCKETS;
  const char *hex;
  json_object_foreach(buckets, hex, entry) {
    if ((all || place++ % json_object_size(buckets) < SAMPLE_BUCKETS) &&
        point_get(json_object_get(entry, "summary"), "objects"))
      json_array_append(entries, entry);
  }
  fiber_for_each(json_array_size(entries), SAMPLE_BUCKETS, copy_sample, &sample);
  return sample.refills;
}

/* ---- snapshots ---- */

/* Unlike `had_losses`, this outlives a restart. */
static bool lacked_versions(const struct shipper *s, const struct target *t) {
  return key_filter_may_have(&s->recorder.record.lacking_names, slice_str(t->bucket.name));
}

_waits_ bool audit_snapshot(struct shipper *s, const json_t *entry, struct snapshot *ret) {
  const char *bucket = text_of(entry, "target");
  struct target *t = target_find(s, bucket);
  if (!t) return true;
  ret->last = json_object_get(entry, "last");
  ret->gap_ms = point_get(entry, "gap_ms");
  receipts_load(json_object_get(entry, "sent"), point_get(ret->last, "cut_ms"), &ret->sent);
  snapshot_take(remote_of(s->site.remote), slice_str(bucket), *copy_target_traits(&t->copy), entry,
                ret);
  if (!snapshot_shows_loss(ret)) return true;
  copy_refill(target_find(s, bucket));
  return false;
}

bool audit_summary(struct shipper *s, const json_t *entry) {
  const json_t *lost = json_object_get(json_object_get(entry, "summary"), "lost");
  struct target *t = target_find(s, text_of(entry, "target"));
  if (!t || !lost) return false;
  const bool is_new = !t->had_losses;
  t->had_losses = json_integer_value(lost) > 0;
  return t->had_losses && is_new && copy_refill(t);
}

bool audit_awaits_list(struct shipper *s, bool until_used) {
  const char *hex;
  json_t *count;
  json_object_foreach(s->recorder.counts, hex, count) {
    if (point_get(count, until_used ? "point" : "done")) continue;
    const struct target *t = target_find(s, text_of(count, "target"));
    if (t && (point_get(count, "needed") || t->had_losses || lacked_versions(s, t))) return true;
  }
  return false;
}

/* ---- the rolling comparison ---- */

/* Returns whether nothing has been sent to a copy since the cut of its summary. */
static bool summary_is_current(const struct shipper *s, const char *hex, const json_t *summary) {
  const struct recorder *r = &s->recorder;
  const json_t *entry = json_object_get(json_object_get(r->last, "buckets"), hex);
  const json_t *newest = json_object_get(entry, "summary");
  return r->changed && !json_object_get(r->changed, hex) &&
         !json_object_get(s->site.cut.changes, hex) &&
         point_get(newest, "listed_ms") == point_get(summary, "listed_ms") &&
         point_get(newest, "cut_ms") == point_get(r->last, "cut_ms");
}

/* Returns how many versions it has listed. */
static _waits_ uint64_t copy_compare(struct shipper *s, const char *hex, const json_t *entry) {
  const json_t *summary = json_object_get(entry, "summary");
  const char *bucket = text_of(entry, "target");
  REQUEST call = {0};
  char why[WHY_BYTES];
  const struct point_place place = site_point_place(&s->site);
  struct tally t = {0};
  struct receipts sent;
  bool versioned, lacks;
  struct target *target = target_find(s, bucket);
  if (!summary || SITE_MUTANT(copies_not_audited)) return 0;
  if (!target || env_now_ms(fiber_env()) < target->audit_ms) return 0;
  receipts_load(json_object_get(entry, "sent"), point_get(summary, "cut_ms"), &sent);
  if (site_probe(&s->site, &call, bucket, nullptr, &versioned))
    lacks =
        tally_copy(&place, slice_str(bucket), point_get(summary, "cut_ms"), &sent, &t, why) &&
        snapshot_check(&place, slice_str(bucket), summary, &t, why) &&
        (tally_missing(&t, summary) || (point_can_cut(&t.traits) && receipts_missing(&sent, 0)));
  else
    lacks = call.status == 404;
  /* A store that shows only its present state rightly lacks what has been deleted since. */
  if (call.status != 404 && !point_can_cut(&t.traits)) lacks &= summary_is_current(s, hex, summary);
  target = target_find(s, bucket);
  const uint64_t cost = t.listed + VERSIONS_PER_HEAD * t.heads;
  if (target) target->audit_ms = env_now_ms(fiber_env()) + AUDIT_MS_PER_VERSION * cost;
  if (lacks) copy_refill(target);
  return t.listed;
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

static _waits_ int retirement_damaged_since(struct copy *copy, uint64_t time_ms) {
  return damage_since(container_of(copy, struct retirement, copy)->s->site.o, time_ms);
}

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
  bool versioned;
  if (hex_decode(slice_str(hex), r.copy.sender.bytes, sizeof r.copy.sender) < 0) return true;
  const int err = await_bucket_lookup_anew(s->site.o, slice_str(name), &bucket);
  if (err == 0 ? bucket_is_same(&bucket.uuid, &r.copy.sender) : err != ERR_NO_SUCH_BUCKET)
    return false;
  if (!site_probe(&s->site, &call, target, nullptr, &versioned)) return call.status == 404;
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
  r.copy.damaged_since = retirement_damaged_since;
  copy_open(&r.copy);
  const bool done = copy_walk(&r.copy) == 0;
  copy_close(&r.copy);
  return done;
}

/* ---- both ---- */

static _waits_ void audit_run(void *arg) {
  struct shipper *s = ((struct audit *)arg)->s;
  json_auto_t *point = json_incref(((struct audit *)arg)->point);
  json_auto_t *retired = json_object();
  struct recorder *r = &s->recorder;
  json_t *buckets = json_object_get(point, "buckets"), *entry;
  const char *hex;
  json_object_foreach(json_object_get(point, "deleted"), hex, entry) {
    if (!json_object_get(r->retired, hex) && !copy_retire(s, hex, entry)) continue;
    json_object_set(retired, hex, json_true());
    json_object_del(r->closed, hex);
  }
  json_decref(r->retired);
  r->retired = TAKE(retired);
  if (env_now_ms(fiber_env()) < r->audit_ms) return;

  /* A host begins at a random bucket, so that restarts starve none. */
  uint64_t pause_ms = MIN(AUDIT_EVERY_CHECKS * s->site.config->catalog_every_ms, AUDIT_MS_MAX);
  if (!r->audit_ms) env_random(fiber_env(), &r->audit_turn, sizeof r->audit_turn);
  size_t place = r->audit_turn++;
  json_object_foreach(buckets, hex, entry) {
    if (!r->audit_ms || place++ % json_object_size(buckets)) continue;
    const uint64_t listed = copy_compare(s, hex, entry);
    pause_ms =
        pause_ms / json_object_size(buckets) + MIN(AUDIT_MS_PER_VERSION * listed, AUDIT_MS_MAX);
  }
  r->audit_ms = env_now_ms(fiber_env()) + pause_ms;
}

void audit_start(struct shipper *s, json_t *point) {
  if (!s->recorder.audit.count)
    (void)!fiber_start(fiber_env(), &s->recorder.audit, "replicate audit", audit_run,
                       &(struct audit){s, point});
}
