/* lifecycle.c: see lifecycle.h.
 *
 * A pass lists the prefixes of the rules, and starts a job for each key that has something due.
 * Errors are only reported, because the next round finds the same object again. */
#include "server/lifecycle/lifecycle.h"

#include <stdio.h>

#include "config/base/invariant.h"
#include "config/config.h"
#include "config/util/site_mutant.h"
#include "server/lifecycle/history.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/format/lifecycle.h"
#include "server/s3/history/history.h"
#include "server/s3/meta/lock_state.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/meta/versions.h"
#include "storage/await/iter.h"
#include "storage/loop/wall_clock.h"
#include "storage/object/origin.h"

#define FIRST_DELAY_MS 3000 /* The connections to the peers come up first. */
#define PERIOD_MS_MIN 1000
#define PERIOD_MS_MAX 3600000
#define STALLED_PERIOD_MS 300000 /* so that the status soon shows a recovery */
#define FAILED_ROUNDS_MIN 2      /* One may have met a restart. */

/* Returns 0 while the clocks are in doubt, so that nothing is due. */
static uint64_t sure_now_ms(void) {
  return SITE_MUTANT(doubt_ignored) ? wall_clock_ms() : wall_clock_sure_ms();
}

/* Pauses while the clocks are in doubt. Returns false if the host stops. */
static _waits_ bool clocks_await(void) {
  while (!sure_now_ms() && fiber_sleep(PERIOD_MS_MIN) == 0) continue;
  return !fiber_cancelled();
}

static bool rules_need_tags(const struct scan *s) {
  if (SITE_MUTANT(tags_not_read)) return false;
  return s->settings->lifecycle && s3_lifecycle_wants_tags(s->settings->lifecycle);
}

/* A list does not show tags. This reads them into `tags`, and makes `object` use them. */
static _waits_ bool tags_read(const struct scan *s, const struct object_version *version,
                              struct s3_lifecycle_object *object, struct s3_tags *tags) {
  _cleanup_(object_head_free) struct object_head head = {0};
  *tags = (struct s3_tags){.max = S3_OBJECT_TAGS_MAX};
  object->tags = tags;
  object->any_tags = false;
  const int err = await_version_now(s->s3, &s->bucket, object->key, version, &head);
  return scan_note_read(s, err) == 0 &&
         (version ? id128_eq(&head.row.op_id, &version->op_id)
                  : head.row.mtime_ms == object->mtime_ms && head.row.size == object->size) &&
         s3_tags_decode(tags, row_attr_find(&head.row, S3_TAGS_ATTR)) == 0;
}

/* ---- current objects ---- */

static bool object_is_due(const struct scan *s, const struct s3_lifecycle_object *object) {
  const struct s3_lifecycle *rules = s->settings->lifecycle;
  const struct s3_lifecycle_rule *rule;
  return rules && s3_lifecycle_expires_ms(rules, object, s->day_ms, &rule) <= sure_now_ms();
}

static struct s3_lifecycle_object object_of(const struct scan *s,
                                            const struct object_list_item *item) {
  return (struct s3_lifecycle_object){item->key, item->size, item->mtime_ms,
                                      .any_tags = !s->outcome->skips_tags};
}

/* Deletes the object only if it still has the ETag, size and time that were judged. */
static _waits_ void object_expire(struct scan *s, void *arg) {
  struct object_list_item *item = arg;
  /* The list's page may go during the first wait. */
  _cleanup_free_ void *key = xmemdup(item->key.data, item->key.len);
  _cleanup_free_ void *etag = xmemdup(item->etag.data, item->etag.len);
  item->key.data = key;
  item->etag.data = etag;
  struct s3_lifecycle_object object = object_of(s, item);
  struct s3_tags tags;
  if (!object_is_due(s, &object) || !scan_refresh(s)) return;
  if (rules_need_tags(s) && !tags_read(s, nullptr, &object, &tags)) return;
  if (!object_is_due(s, &object)) return;
  struct object_put_args args = {.bucket = &s->bucket,
                                 .key = item->key,
                                 .kind = ROW_TOMB,
                                 .conditions = {.if_match = item->etag,
                                                .has_if_size = true,
                                                .if_size = item->size,
                                                .has_if_mtime = true,
                                                .if_mtime_ms = item->mtime_ms}};
  if (SITE_MUTANT(expiry_unconditional)) args.conditions = (struct write_conditions){0};
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  struct object_put *put;
  const bool marks = s->bucket.versioning != VERSIONING_OFF;
  scan_note_deletion(s, marks ? "S3.CREATE.DELETEMARKER" : "S3.EXPIRE.OBJECT", item->key, nullptr,
                     fiber_await(&wait, s3_change_put(expiry_of(s, item->key), &args,
                                                      await_put_done, &wait, &put)));
}

static _waits_ void objects_expire(struct scan *s, struct slice prefix) {
  _cleanup_(iter_free) struct iter it = {s->s3->objects, &s->bucket, .prefix = prefix};
  for (const struct object_list_item *item; clocks_await() && (item = iter_next_object(&it));) {
    const struct s3_lifecycle_object object = object_of(s, item);
    if (object_is_due(s, &object)) scan_spawn(s, object_expire, item, sizeof *item);
  }
  scan_note_read(s, it.err);
}

/* ---- noncurrent versions, and delete markers with nothing beneath ---- */

struct listed_version {
  struct s3_lifecycle_object object;
  struct object_version id;
  bool marker, latest;
  unsigned newer;         /* how many versions are above it */
  uint64_t noncurrent_ms; /* when the next one was written */
};

/* The due versions of one key, which are deleted one after the other. */
struct due_versions {
  uint8_t key[OBJECT_KEY_BYTES_MAX];
  unsigned count;
  struct listed_version items[SCAN_JOB_VERSIONS_MAX];
};

static bool version_is_due(const struct scan *s, const struct listed_version *v) {
  const struct s3_lifecycle *rules = s->settings->lifecycle;
  if (!rules) return false;
  const uint64_t due_ms = v->newer ? s3_lifecycle_noncurrent_ms(rules, &v->object, v->noncurrent_ms,
                                                                v->newer - 1, s->day_ms)
                                   : s3_lifecycle_marker_ms(rules, &v->object, s->day_ms);
  return due_ms <= sure_now_ms();
}

/* In the few milliseconds between the HEAD and the DELETE, a client could delete all newer
 * versions. The expired version is then deleted although it has just become current. */
static _waits_ void version_expire(struct scan *s, struct listed_version v) {
  _cleanup_(object_head_free) struct object_head current = {0};
  struct s3_tags tags;
  INVARIANT(v.newer > 0 || v.marker);
  if (!version_is_due(s, &v) || !scan_refresh(s)) return;
  scan_note_read(s, await_head(s->s3->objects, &s->bucket, v.object.key, nullptr, &current));
  if (!current.found || id128_eq(&current.row.op_id, &v.id.op_id) != (v.newer == 0)) return;
  if (!v.marker && rules_need_tags(s) && !tags_read(s, &v.id, &v.object, &tags)) return;
  if (!version_is_due(s, &v)) return;
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  scan_note_deletion(s, "S3.EXPIRE.OBJECT", v.object.key, &v.id,
                     fiber_await(&wait, s3_version_kill(expiry_of(s, v.object.key), &v.id, nullptr,
                                                        SITE_MUTANT(governance_bypassed),
                                                        await_kill_done, &wait)));
}

static _waits_ void due_expire(struct scan *s, void *arg) {
  struct due_versions *due = arg;
  for (unsigned i = 0; i < due->count && !fiber_cancelled(); i++) {
    due->items[i].object.key.data = due->key;
    version_expire(s, due->items[i]);
  }
  due->count = 0;
}

static _waits_ void due_add(struct scan *s, struct due_versions *due, struct listed_version v) {
  if (SITE_MUTANT(noncurrent_since_written)) v.noncurrent_ms = v.object.mtime_ms;
  if (SITE_MUTANT(current_counts_as_kept) && v.newer) v.newer++;
  if (!version_is_due(s, &v)) return;
  if (due->count == ARRAY_LEN(due->items)) due_expire(s, due);
  due->items[due->count++] = v;
}

static _waits_ void versions_expire(struct scan *s, struct slice prefix) {
  _cleanup_(iter_free) struct iter it = {s->s3->objects, &s->bucket, .prefix = prefix};
  _cleanup_free_ struct due_versions *due = xcalloc(1, sizeof *due);
  struct listed_version v = {0};
  while (clocks_await()) {
    const struct object_version_item *item = iter_next_version(&it);
    const bool same_key = item && slice_eq(item->key, v.object.key);
    const bool was_oldest = (!same_key && it.err == 0) || SITE_MUTANT(marker_not_alone);
    if (was_oldest && v.marker && v.latest && !v.newer) due_add(s, due, v);
    if (!same_key && due->count) {
      scan_spawn(s, due_expire, due, sizeof *due);
      due->count = 0;
    }
    scan_note_read(s, it.err);
    if (!item) return;
    memcpy(due->key, item->key.data, item->key.len);
    v = (struct listed_version){.object = {.key = slice_of(due->key, item->key.len),
                                           .size = item->size,
                                           .mtime_ms = item->mtime_ms,
                                           .any_tags = !item->marker && !s->outcome->skips_tags},
                                .id = s3_version_of_item(item),
                                .marker = item->marker,
                                .latest = item->latest,
                                .newer = same_key ? v.newer + 1 : 0,
                                .noncurrent_ms = v.object.mtime_ms};
    if (same_key) due_add(s, due, v);
  }
}

/* ---- unfinished uploads ---- */

static void parts_listed(void *wait, int err, const struct upload_part *parts, unsigned count,
                         bool truncated) {
  uint64_t *active_ms = ((struct fiber_wait *)wait)->result;
  for (unsigned i = 0; err == 0 && i < count; i++) *active_ms = MAX(*active_ms, parts[i].mtime_ms);
  fiber_done(wait, truncated ? ERR_TOO_LARGE : err);
}

/* In the dialect minio, an upload that no rule covers is due after a day without a new part. */
static _waits_ bool upload_is_due(const struct scan *s, const struct upload_item *item) {
  const struct s3_lifecycle *rules = s->settings->lifecycle;
  const struct s3_lifecycle_rule *rule;
  uint64_t due_ms = UINT64_MAX, active_ms = item->begun_ms;
  if (rules) due_ms = s3_lifecycle_upload_ms(rules, item->key, item->begun_ms, s->day_ms, &rule);
  if (due_ms != UINT64_MAX) return due_ms <= sure_now_ms() || SITE_MUTANT(upload_age_ignored);
  if (!s3_behaviour(s->bucket.dialect)->aborts_idle_uploads ||
      active_ms + s->day_ms > sure_now_ms())
    return false;
  struct fiber_wait wait = FIBER_WAIT(&active_ms);
  const int err = upload_parts_start(s->s3->objects, &s->bucket, item->key, &item->upload, 0,
                                     PART_NUMBER_MAX, parts_listed, &wait);
  return fiber_await(&wait, err) == 0 && active_ms + s->day_ms <= sure_now_ms();
}

static _waits_ void uploads_abort(struct scan *s, struct slice prefix) {
  _cleanup_(iter_free) struct iter it = {s->s3->objects, &s->bucket, .prefix = prefix};
  for (const struct upload_item *item; clocks_await() && (item = iter_next_upload(&it));) {
    if (!scan_refresh(s) || !upload_is_due(s, item) || SITE_MUTANT(uploads_skipped)) continue;
    struct fiber_wait wait = FIBER_WAIT(nullptr);
    scan_note_deletion(s, "S3.DELETE.UPLOAD", item->key, nullptr,
                       fiber_await(&wait, upload_abort_start(it.o, &s->bucket, item->key,
                                                             &item->upload, fiber_done, &wait)));
  }
  scan_note_read(s, it.err);
}

/* ---- buckets ---- */

static bool bucket_is_ours(struct object_layer *o, const struct bucket_info *bucket) {
  const struct key_place place =
      object_layer_place(o, MAP_POOL_SYSTEM, &bucket_system_uuid, slice_str(bucket->name));
  for (unsigned i = 0; i < place.n; i++)
    if (place.peers[i]->up && !place.peers[i]->suspect) return place.peers[i]->local;
  return false;
}

static _waits_ void prefixes_visit(struct scan *s, enum s3_lifecycle_of kind,
                                   void (*visit)(struct scan *s, struct slice prefix)) {
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = s->settings;
  settings->refs++; /* A visit replaces s->settings. */
  for (const struct slice *p = nullptr;
       (p = s3_lifecycle_next_prefix(settings->lifecycle, kind, p));)
    if (p->len <= OBJECT_KEY_BYTES_MAX) visit(s, *p);
  fiber_join(&s->jobs);
}

/* A rule with tags reads every object that is old enough. With days of 24 hours, objects expire
 * only at midnight, so it gets one good pass a day, and another when the settings change. */
struct tag_passes {
  uint64_t day;
  struct byte_writer done; /* the ids of each bucket and its settings */
};

static _waits_ void bucket_scan(struct s3 *s3, const struct bucket_info *bucket,
                                struct tag_passes *tags, struct holds *holds,
                                struct scan_outcome *outcome) {
  struct scan s = {s3, s3->config->server.lifecycle_day_ms, *bucket, .outcome = outcome};
  if (!bucket_is_ours(s3->objects, bucket) ||
      scan_note_read(&s, await_settings(s3, bucket, &s.settings)) < 0)
    return;
  const struct id128 ids[] = {bucket->uuid, bucket->settings};
  const uint64_t today = sure_now_ms() / s.day_ms;
  if (tags->day != today) tags->done.len = 0;
  tags->day = today;
  outcome->skips_tags = tags->done.len && memmem(tags->done.data, tags->done.len, ids, sizeof ids);
  outcome->has_rules = s.settings->lifecycle;
  if (s3_keeps_history(bucket, s.settings)) {
    if (outcome->has_rules &&
        scan_note_read(&s, hold_find(holds, s3->objects, bucket->owner, &s.hold)) == 0)
      prefixes_visit(&s, S3_LIFECYCLE_VERSIONS, history_expire);
  } else {
    prefixes_visit(&s, S3_LIFECYCLE_OBJECTS, objects_expire);
    if (bucket->versioning != VERSIONING_OFF)
      prefixes_visit(&s, S3_LIFECYCLE_VERSIONS, versions_expire);
  }
  if (s3_behaviour(bucket->dialect)->aborts_idle_uploads)
    uploads_abort(&s, (struct slice){0});
  else
    prefixes_visit(&s, S3_LIFECYCLE_UPLOADS, uploads_abort);
  if (rules_need_tags(&s) && !outcome->skips_tags && outcome->err == 0)
    put_bytes(&tags->done, slice_of(ids, sizeof ids));
  free(s.registers);
  s3_settings_unref(s.settings);
}

static _waits_ bool rules_may_exist(struct s3 *s3) {
  _cleanup_(iter_free) struct iter it = {s3->objects};
  for (const struct bucket_info *bucket; (bucket = iter_next_bucket(&it));) {
    _cleanup_(s3_settings_unrefp) struct s3_settings *settings = nullptr;
    if (!bucket_is_ours(s3->objects, bucket)) continue;
    if (await_settings(s3, bucket, &settings) < 0 || settings->lifecycle) return true;
  }
  return it.err < 0;
}

static _waits_ void lifecycle_round(struct lifecycle *l, struct tag_passes *tags) {
  _cleanup_(iter_free) struct iter it = {l->s3->objects};
  _cleanup_(holds_free) struct holds holds = {0};
  bool failed = false, has_rules = false;
  if (!sure_now_ms()) l->has_rules = rules_may_exist(l->s3);
  for (const struct bucket_info *bucket; clocks_await() && (bucket = iter_next_bucket(&it));) {
    struct scan_outcome outcome = {0};
    bucket_scan(l->s3, bucket, tags, &holds, &outcome);
    has_rules |= outcome.has_rules;
    if (outcome.err == 0 || outcome.deleted) continue;
    failed = true;
    snprintf(l->cause, sizeof l->cause, "bucket %s: %s", bucket->name, err_words(outcome.err));
  }
  l->has_rules = has_rules || (it.err < 0 && l->has_rules);
  if (it.err < 0 && l->has_rules) {
    failed = true;
    snprintf(l->cause, sizeof l->cause, "cannot list the buckets: %s", err_words(it.err));
  }
  l->failed_rounds = failed ? l->failed_rounds + 1 : 0;
  if (l->failed_rounds == 1) l->failing_since_ms = env_now_ms(fiber_env());
}

static _waits_ void lifecycle_run(void *arg) {
  struct lifecycle *l = arg;
  const uint64_t day_ms = l->s3->config->server.lifecycle_day_ms;
  const uint64_t period_ms = MIN(MAX(day_ms / 10, PERIOD_MS_MIN), PERIOD_MS_MAX);
  struct tag_passes tags = {.done.max = SIZE_MAX / 2};
  origin_set_background(true);
  for (uint64_t ms = MIN(FIRST_DELAY_MS, day_ms); fiber_sleep(ms) == 0;) {
    const uint64_t began_ms = env_now_ms(fiber_env());
    lifecycle_round(l, &tags);
    const uint64_t rest_ms = MAX(STALLED_PERIOD_MS, 10 * (env_now_ms(fiber_env()) - began_ms));
    ms = l->failed_rounds < FAILED_ROUNDS_MIN ? period_ms : MIN(period_ms, rest_ms);
  }
  byte_writer_free(&tags.done);
}

int lifecycle_start(struct lifecycle *l, struct s3 *s3) {
  *l = (struct lifecycle){s3, .has_rules = true}; /* until a round shows otherwise */
  return fiber_start(s3->objects->env, nullptr, "lifecycle", lifecycle_run, l);
}

struct work_stall lifecycle_stall(struct lifecycle *l) {
  struct work_stall stall = {0};
  if (!l->s3) return stall;
  const uint64_t now = env_now_ms(l->s3->objects->env);
  if (!l->has_rules || sure_now_ms() || !l->doubt_since_ms) l->doubt_since_ms = now;
  if (now > l->doubt_since_ms)
    return (struct work_stall){now - l->doubt_since_ms, "the clocks are in doubt"};
  if (l->failed_rounds < FAILED_ROUNDS_MIN) return stall;
  stall.ms = now - l->failing_since_ms;
  memcpy(stall.cause, l->cause, sizeof stall.cause);
  return stall;
}
