/* audit.c: looks after the copies that no change concerns any more; see recorder.h. */
#include "config/base/log.h"
#include "config/config.h"
#include "config/util/site_mutant.h"
#include "server/catalog/cluster/job.h"
#include "server/copy/store/request.h"
#include "server/replicate/shipper.h"
#include "server/replicate/state/damage.h"
#include "server/replicate/target.h"
#include "storage/protocol/instance.h"

#define AUDIT_EVERY_CHECKS 60 /* times catalog_every, which makes an hour by default */
#define AUDIT_MS_MAX 3600000
#define AUDIT_MS_PER_VERSION 20
#define STORE_POLL_MS 50

struct audit {
  struct shipper *s;
  json_t *point;
};

static struct target *target_find(struct shipper *s, const char *bucket) {
  list_foreach(it, &s->targets) {
    struct target *t = container_of(it, struct target, link);
    if (!t->tracker.closed && strcmp(t->to.bucket, bucket) == 0) return t;
  }
  return NULL;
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

/* ---- the rolling comparison ---- */

/* Returns how many versions it has listed. */
static _waits_ uint64_t copy_compare(struct shipper *s, const json_t *entry) {
  const json_t *summary = json_object_get(entry, "summary");
  const char *bucket = catalog_text(entry, "target");
  REQUEST call = {0};
  char why[WHY_BYTES];
  struct tally t = {0};
  bool versioned, lacks;
  if (!summary || SITE_MUTANT(copies_not_audited)) return 0;
  if (site_probe(&s->site, &call, bucket, NULL, &versioned))
    lacks = tally_copy(remote_of(s->site.remote), slice_str(bucket), point_get(summary, "cut_ms"),
                       &t, why) &&
            tally_missing(&t, summary);
  else
    lacks = call.status == 404;
  struct target *target = target_find(s, bucket);
  if (lacks && target && !target->tracker.record.scan.due_ms && target_refill(target))
    log_warn("replicate", "bucket %s: %s lacks objects of a recovery point; starting a full scan",
             target->bucket.name, target->to.name);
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
  return !target_find(r->s, r->target) && !r->s->site.owner.other[0];
}

/* A bucket's last deletions are dropped with it. This records them by a scan of an empty bucket, so
 * that the replicas expire. Returns whether nothing is left to do. */
static _waits_ bool copy_retire(struct shipper *s, const char *hex, const json_t *entry) {
  static const struct copy_store_ops empty = {empty_survey, empty_list, empty_exists};
  const char *name = catalog_text(entry, "name"), *target = catalog_text(entry, "target");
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
  if (!site_probe(&s->site, &call, target, NULL, &versioned)) return call.status == 404;
  if (store.ops->survey(&store, SLICE_LIT(""), &store.traits, why)) return false;
  if (!store.traits.history || target_find(s, target)) return true;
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
    if (r->audit_ms && place++ % json_object_size(buckets) == 0)
      pause_ms += AUDIT_MS_PER_VERSION * copy_compare(s, entry);
  }
  r->audit_ms = env_now_ms(fiber_env()) + pause_ms;
}

void audit_start(struct shipper *s, json_t *point) {
  if (!s->recorder.audit.count)
    (void)!fiber_start(fiber_env(), &s->recorder.audit, "replicate audit", audit_run,
                       &(struct audit){s, point});
}
