/* lifecycle.c: see lifecycle.h.
 *
 *   a page of buckets -> of each that is ours: its document -> a page of its objects
 *        -> of each that a rule fits and whose time has come: (its tags ->) a conditional DELETE
 *        -> its versions and uploads (walk.h)
 *
 * One thing is under way at a time, so that clients hardly notice it; callbacks record and
 * lifecycle_advance decides. Whatever fails is found again in the next round. While the clocks
 * are in doubt, the round stands still. */
#include "server/lifecycle/lifecycle.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/config.h"
#include "server/lifecycle/walk.h"
#include "server/s3/format/lifecycle.h"
#include "server/s3/meta/changes.h"
#include "server/s3/meta/register.h"
#include "server/s3/meta/settings_document.h"
#include "storage/loop/wall_clock.h"
#include "storage/object/bucket/settings.h"

#define LIFECYCLE_FIRST_MS 3000 /* the peers' connections come up first */
#define LIFECYCLE_BUCKETS 64    /* a page */
#define LIFECYCLE_OBJECTS 128   /* a page */

struct judged {
  uint8_t *key;
  size_t key_len;
  char etag[ETAG_BYTES_MAX + 1];
  uint64_t size, mtime_ms;
};

enum phase {
  REST,
  LIST_BUCKETS,
  NEXT_BUCKET,
  CONFIGURE,
  LIST_OBJECTS,
  NEXT_OBJECT,
  WALK_VERSIONS,
  WALK_UPLOADS
};

struct lifecycle {
  struct s3 *s3;
  struct object_layer *o;
  uint64_t day_ms;
  enum phase phase;
  bool pending; /* a callback is owed */
  struct env_timer timer;
  struct bucket_info buckets[LIFECYCLE_BUCKETS];
  unsigned bucket_count, bucket_next;
  bool more_buckets;
  struct s3_settings *settings; /* of buckets[bucket_next - 1] */
  struct object_list *list;
  struct judged page[LIFECYCLE_OBJECTS]; /* those that may have to go */
  unsigned judged_count, judged_next;
  uint8_t from[OBJECT_KEY_BYTES_MAX];
  size_t from_len;
  bool more_objects;
  struct s3_tags tags;
  struct object_get *get;
  struct object_put *put;
  struct lifecycle_walk walk;
  struct lifecycle_stats stats;
  bool stopping;
  void (*stop_cb)(void *arg);
  void *stop_arg;
};

static void lifecycle_advance(struct lifecycle *l);

static void page_forget(struct lifecycle *l) {
  for (unsigned i = 0; i < l->judged_count; i++) free(l->page[i].key);
  l->judged_count = l->judged_next = 0;
}

static void bucket_forget(struct lifecycle *l) {
  page_forget(l);
  s3_settings_unref(TAKE(l->settings));
  l->from_len = 0;
}

static const struct bucket_info *bucket_at(const struct lifecycle *l) {
  return &l->buckets[l->bucket_next - 1];
}

static void lifecycle_soon(struct lifecycle *l, enum phase phase, uint64_t delay_ms) {
  l->phase = phase;
  env_timer_start(l->o->env, &l->timer, delay_ms);
}

/* ---- buckets ---- */

static void buckets_listed(void *arg, int err, const struct bucket_info *buckets, unsigned count,
                           bool truncated) {
  struct lifecycle *l = arg;
  l->pending = false;
  l->bucket_count = err == 0 ? MIN(count, (unsigned)LIFECYCLE_BUCKETS) : 0;
  if (l->bucket_count) memcpy(l->buckets, buckets, l->bucket_count * sizeof *buckets);
  l->bucket_next = 0;
  l->more_buckets = err == 0 && truncated && count > 0;
  lifecycle_soon(l, NEXT_BUCKET, 0);
}

static void buckets_list(struct lifecycle *l, bool first) {
  char after[sizeof l->buckets[0].name] = "";
  if (!first) memcpy(after, l->buckets[l->bucket_count - 1].name, sizeof after);
  l->pending = true;
  bucket_list(l->o, slice_str(after), (struct slice){NULL, 0}, LIFECYCLE_BUCKETS, buckets_listed,
              l);
}

static bool bucket_is_ours(const struct lifecycle *l, const struct bucket_info *bucket) {
  struct key_place place =
      object_layer_place(l->o, MAP_POOL_SYSTEM, &bucket_system_uuid, slice_str(bucket->name));
  for (unsigned i = 0; i < place.n; i++)
    if (place.peers[i]->up && !place.peers[i]->suspect) return place.peers[i]->local;
  return false;
}

/* Returns what may expire in the current bucket, as S3_LIFECYCLE_ bits. */
static unsigned bucket_expires(const struct lifecycle *l) {
  const struct s3_lifecycle *rules = l->settings->lifecycle;
  return (rules ? s3_lifecycle_is_about(rules) : 0) |
         (bucket_at(l)->dialect == DIALECT_MINIO ? S3_LIFECYCLE_UPLOADS : 0);
}

static void bucket_configured(void *arg, int err, struct s3_settings *settings) {
  struct lifecycle *l = arg;
  l->pending = false;
  l->settings = settings;
  bool rules = err == 0 && bucket_expires(l);
  if (rules) STAT_ADD(l->stats.buckets, 1);
  if (!rules) bucket_forget(l);
  lifecycle_soon(l, rules ? LIST_OBJECTS : NEXT_BUCKET, 0);
}

static void bucket_next(struct lifecycle *l) {
  bucket_forget(l);
  while (l->bucket_next < l->bucket_count) {
    const struct bucket_info *bucket = &l->buckets[l->bucket_next++];
    if (id128_is_zero(&bucket->settings) && bucket->dialect != DIALECT_MINIO) continue;
    if (!bucket_is_ours(l, bucket)) continue;
    l->pending = true;
    s3_settings_get(l->s3, bucket, bucket_configured, l);
    return;
  }
  if (l->more_buckets) {
    buckets_list(l, false);
    return;
  }
  STAT_ADD(l->stats.rounds, 1);
  lifecycle_soon(l, REST,
                 MIN(MAX(l->day_ms / 10, LIFECYCLE_PERIOD_MS_MIN), LIFECYCLE_PERIOD_MS_MAX));
}

/* ---- objects ---- */

/* Returns whether a rule matches apart from tags, which a list does not show. */
static bool may_have_to_go(const struct lifecycle *l, const struct s3_lifecycle_object *o) {
  const struct s3_lifecycle_rule *rule;
  return s3_lifecycle_expires_ms(l->settings->lifecycle, o, l->day_ms, &rule) <=
         wall_clock_sure_ms();
}

static void objects_note(struct lifecycle *l, const struct object_list_item *item) {
  struct s3_lifecycle_object o = {
      .key = item->key, .size = item->size, .mtime_ms = item->mtime_ms, .any_tags = true};
  STAT_ADD(l->stats.looked_at, 1);
  if (item->etag.len > ETAG_BYTES_MAX || !may_have_to_go(l, &o)) return;
  struct judged *j = &l->page[l->judged_count];
  *j = (struct judged){.size = item->size, .mtime_ms = item->mtime_ms, .key_len = item->key.len};
  j->key = malloc(item->key.len);
  if (!j->key) return; /* the next round finds it again */
  memcpy(j->key, item->key.data, item->key.len);
  if (item->etag.len) memcpy(j->etag, item->etag.data, item->etag.len);
  l->judged_count++;
}

static void objects_listed(void *arg, const struct object_list_result *r) {
  struct lifecycle *l = arg;
  l->pending = false;
  l->list = NULL;
  page_forget(l);
  l->more_objects = r->err == 0 && r->truncated && r->count > 0;
  for (unsigned i = 0; r->err == 0 && i < r->count; i++) objects_note(l, &r->items[i]);
  if (l->more_objects) {
    struct slice last = r->items[r->count - 1].key;
    memcpy(l->from, last.data, last.len);
    l->from_len = last.len;
  }
  lifecycle_soon(l, NEXT_OBJECT, 0);
}

static void objects_list(struct lifecycle *l) {
  if (!(bucket_expires(l) & S3_LIFECYCLE_OBJECTS)) {
    lifecycle_soon(l, WALK_VERSIONS, 0);
    return;
  }
  struct object_list_args args = {
      .bucket = bucket_at(l), .from = slice_of(l->from, l->from_len), .limit = LIFECYCLE_OBJECTS};
  l->pending = object_list_start(l->o, &args, objects_listed, l, &l->list) == 0;
  if (!l->pending) lifecycle_soon(l, NEXT_BUCKET, 0);
}

static void object_deleted(void *arg, const struct object_put_result *r) {
  struct lifecycle *l = arg;
  l->put = NULL;
  l->pending = false;
  if (r->err == 0) STAT_ADD(l->stats.expired, 1);
  /* A changed or vanished object was judged in vain. */
  if (r->err < 0 && r->err != ERR_PRECONDITION && r->err != ERR_NO_SUCH_KEY)
    STAT_ADD(l->stats.failed, 1);
  lifecycle_soon(l, NEXT_OBJECT, 0);
}

/* Deletes the object only if it still has the ETag, size and time that were judged. */
static void object_expire(struct lifecycle *l, const struct judged *j) {
  struct object_put_args args = {.bucket = bucket_at(l),
                                 .key = slice_of(j->key, j->key_len),
                                 .kind = ROW_TOMB,
                                 .conditions = {.if_match = slice_str(j->etag),
                                                .has_if_size = true,
                                                .if_size = j->size,
                                                .has_if_mtime = true,
                                                .if_mtime_ms = j->mtime_ms}};
  const struct s3_change change = {
      l->s3, NULL, args.bucket, l->settings, args.key, S3_EVENT_EXPIRED, LIFECYCLE_ACTOR};
  l->pending = s3_change_put(change, &args, object_deleted, l, &l->put) == 0;
  if (!l->pending) lifecycle_soon(l, NEXT_OBJECT, LIFECYCLE_PERIOD_MS_MIN);
}

static void object_decide(struct lifecycle *l, const struct judged *j, const struct s3_tags *tags) {
  const struct s3_lifecycle_rule *rule;
  struct s3_lifecycle_object o = {
      .key = slice_of(j->key, j->key_len), .size = j->size, .mtime_ms = j->mtime_ms, .tags = tags};
  uint64_t at = s3_lifecycle_expires_ms(l->settings->lifecycle, &o, l->day_ms, &rule);
  if (at <= wall_clock_sure_ms())
    object_expire(l, j);
  else
    lifecycle_soon(l, NEXT_OBJECT, 0);
}

static void object_known(void *arg, struct object_get *get, int err, const struct row *row) {
  struct lifecycle *l = arg;
  const struct judged *j = &l->page[l->judged_next - 1];
  l->pending = false;
  l->get = NULL;
  l->tags = (struct s3_tags){.max = S3_OBJECT_TAGS_MAX};
  bool same = err == 0 && row->mtime_ms == j->mtime_ms && row->size == j->size &&
              s3_tags_decode(&l->tags, row_attr_find(row, S3_TAGS_ATTR)) == 0;
  if (err == 0) object_get_close(get);
  if (same && !l->stopping)
    object_decide(l, j, &l->tags);
  else
    lifecycle_soon(l, NEXT_OBJECT, 0);
}

static void object_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct lifecycle *l = arg;
  const struct judged *j = &l->page[l->judged_next - 1];
  s3_version_now_anew(l->s3, bucket_at(l), slice_of(j->key, j->key_len), get, err, row,
                      object_known, l);
}

static void object_read(void *arg, int err, bool sent_any) {}

static const struct object_get_ops object_ops = {object_found, object_read};

static void object_next(struct lifecycle *l) {
  if (l->judged_next == l->judged_count) {
    lifecycle_soon(l, l->more_objects ? LIST_OBJECTS : WALK_VERSIONS, 0);
    return;
  }
  const struct judged *j = &l->page[l->judged_next++];
  if (!s3_lifecycle_wants_tags(l->settings->lifecycle)) {
    object_decide(l, j, NULL);
    return;
  }
  l->pending = object_get_start(l->o, bucket_at(l), slice_of(j->key, j->key_len), false,
                                &object_ops, l, &l->get) == 0;
  if (!l->pending) lifecycle_soon(l, NEXT_OBJECT, LIFECYCLE_PERIOD_MS_MIN);
}

/* ---- versions and uploads ---- */

static void walk_done(void *arg) {
  struct lifecycle *l = arg;
  l->pending = false;
  lifecycle_soon(l, l->phase == WALK_VERSIONS ? WALK_UPLOADS : NEXT_BUCKET, 0);
}

static void walk_begin(struct lifecycle *l) {
  bool versions = l->phase == WALK_VERSIONS;
  bool wanted = bucket_expires(l) & (versions ? S3_LIFECYCLE_VERSIONS : S3_LIFECYCLE_UPLOADS);
  if (versions && bucket_at(l)->versioning == VERSIONING_OFF) wanted = false;
  l->walk = (struct lifecycle_walk){.s3 = l->s3,
                                    .objects = l->o,
                                    .bucket = bucket_at(l),
                                    .rules = l->settings->lifecycle,
                                    .settings = l->settings,
                                    .day_ms = l->day_ms,
                                    .stopping = &l->stopping,
                                    .stats = &l->stats,
                                    .done = walk_done,
                                    .arg = l};
  l->pending = wanted && (versions ? lifecycle_versions_start(&l->walk)
                                   : lifecycle_uploads_start(&l->walk)) == 0;
  if (!l->pending) walk_done(l);
}

/* ---- the one place where things start ---- */

static void lifecycle_end(struct lifecycle *l) {
  void (*cb)(void *arg) = l->stop_cb;
  void *arg = l->stop_arg;
  env_timer_stop(l->o->env, &l->timer);
  bucket_forget(l);
  l->o->running--;
  free(l);
  cb(arg);
}

static void lifecycle_advance(struct lifecycle *l) {
  if (l->pending) return;
  if (l->stopping) {
    lifecycle_end(l);
    return;
  }
  if (!wall_clock_sure_ms()) {
    lifecycle_soon(l, l->phase, LIFECYCLE_PERIOD_MS_MIN);
    return;
  }
  switch (l->phase) {
    case REST:
    case LIST_BUCKETS:
      buckets_list(l, true);
      break;
    case NEXT_BUCKET:
    case CONFIGURE:
      bucket_next(l);
      break;
    case LIST_OBJECTS:
      objects_list(l);
      break;
    case NEXT_OBJECT:
      object_next(l);
      break;
    case WALK_VERSIONS:
    case WALK_UPLOADS:
      walk_begin(l);
      break;
  }
}

static void lifecycle_timer(struct env_timer *t) {
  lifecycle_advance(container_of(t, struct lifecycle, timer));
}

int lifecycle_start(struct s3 *s3, struct lifecycle **ret_lifecycle) {
  struct lifecycle *l = calloc(1, sizeof *l);
  if (!l) return -ENOMEM;
  l->s3 = s3;
  l->o = s3->objects;
  l->day_ms = s3->config->server.lifecycle_day_ms;
  l->timer.fire = lifecycle_timer;
  l->o->running++;
  lifecycle_soon(l, REST, MIN(LIFECYCLE_FIRST_MS, l->day_ms));
  *ret_lifecycle = l;
  return 0;
}

void lifecycle_stop(struct lifecycle *l, void (*cb)(void *arg), void *arg) {
  l->stopping = true;
  l->stop_cb = cb;
  l->stop_arg = arg;
  if (!l->pending) env_timer_start(l->o->env, &l->timer, 0);
}
