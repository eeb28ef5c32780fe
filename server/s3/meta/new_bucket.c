/* new_bucket.c: see new_bucket.h. */
#include "server/s3/meta/new_bucket.h"

#include <errno.h>
#include <stdlib.h>

#include "server/s3/meta/settings_document.h"
#include "server/s3/request/answer.h"
#include "storage/object/bucket/settings.h"
#include "storage/object/quota/limits.h"

#define BUCKET_LOCKED                                                           \
  "<ObjectLockConfiguration xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">" \
  "<ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"
#define COUNT_PAGE 1000
_Static_assert(LIMITS_BUCKETS_MAX == 1900, "S3_TOO_MANY_BUCKETS_WORDS names it");

struct making {
  struct object_layer *o;
  struct s3_new_bucket wanted;
  bucket_cb cb;
  void *arg;
  unsigned owned_count;
  uint8_t texts[]; /* the name, owner and location of `wanted` */
};

static void making_report(void *arg, int err, const struct bucket_info *info) {
  struct making *m = arg;
  bool suspended = err == 0 && m->wanted.lock && info->versioning != VERSIONING_ENABLED;
  if (suspended) err = ERR_CONFLICT; /* A concurrent request suspended it. */
  m->cb(m->arg, err, info);
  free(m);
}

/* Sets all initial settings in one change, because the ACL may depend on the ownership controls. */
static int making_edit(void *arg, struct slice document, struct byte_writer *ret) {
  const struct s3_new_bucket *wanted = &((const struct making *)arg)->wanted;
  const struct slice none = {NULL, 0};
  const struct {
    enum s3_section section;
    struct slice text;
  } told[] = {{S3_SECTION_ACL, wanted->acl.len > 0 ? wanted->acl : none},
              {S3_SECTION_OBJECT_LOCK, wanted->lock ? SLICE_LIT(BUCKET_LOCKED) : none},
              {S3_SECTION_POLICY, wanted->policy},
              {S3_SECTION_LIFECYCLE, wanted->lifecycle},
              {S3_SECTION_TAGGING, wanted->tags},
              {S3_SECTION_OWNERSHIP, wanted->ownership}};
  struct byte_writer steps[ARRAY_LEN(told)] = {{0}};
  int err = 0;
  for (size_t i = 0; i < ARRAY_LEN(told) && err == 0; i++) {
    struct byte_writer *to = i + 1 < ARRAY_LEN(told) ? &steps[i] : ret;
    if (to != ret) to->max = S3_ANSWER_BYTES_MAX;
    err = s3_settings_edit(document, told[i].section, told[i].text, to);
    if (err == 0 && to->failed) err = -ENOMEM;
    document = slice_of(to->data, to->len);
  }
  for (size_t i = 0; i < ARRAY_LEN(told); i++) byte_writer_free(&steps[i]);
  return err;
}

static void making_versioned(void *arg, int err, const struct bucket_info *info) {
  struct making *m = arg;
  const struct s3_new_bucket *w = &m->wanted;
  if (err == 0 &&
      (w->lock || w->acl.len > 0 || w->ownership.data || w->tags.data || w->policy.data))
    bucket_settings_change(m->o, info, making_edit, making_report, m);
  else
    making_report(m, err, info);
}

static void making_created(void *arg, int err, const struct bucket_info *info) {
  struct making *m = arg;
  if (err == ERR_BUCKET_EXISTS && m->wanted.resumes && info &&
      slice_eq(m->wanted.owner, slice_str(info->owner))) {
    err = 0;
    if (!id128_is_zero(&info->settings)) m->wanted = (struct s3_new_bucket){0};
  }
  if (err == 0 && (m->wanted.versioning || m->wanted.lock))
    bucket_set_versioning(m->o, slice_str(info->name), VERSIONING_ENABLED, NULL, making_versioned,
                          m);
  else
    making_versioned(m, err, info);
}

static void making_create(struct making *m) {
  const struct s3_new_bucket *w = &m->wanted;
  bucket_create(m->o, w->name, w->pool, w->owner, w->location, w->dialect, making_created, m);
}

static void making_listed(void *arg, int err, const struct bucket_info *buckets, unsigned count,
                          bool truncated) {
  struct making *m = arg;
  bool exists = false;
  for (unsigned i = 0; i < count; i++) {
    exists |= slice_eq(m->wanted.name, slice_str(buckets[i].name));
    m->owned_count += slice_eq(m->wanted.owner, slice_str(buckets[i].owner));
  }
  if (err < 0 || exists || (!truncated && m->owned_count < LIMITS_BUCKETS_MAX))
    making_create(m);
  else if (truncated)
    bucket_list_any(m->o, slice_str(buckets[count - 1].name), COUNT_PAGE, making_listed, m);
  else
    making_report(m, ERR_USER_QUOTA, NULL);
}

/* The limits lack the buckets that have had no write, so only a list gives their number. If the
 * check fails, the bucket is created: its writes enforce the quota anyway. */
static void making_has_limits(void *arg, int err, struct limits *limits) {
  struct making *m = arg;
  if (err == 0 && quota_is_set(&limits->most))
    bucket_list_any(m->o, (struct slice){0}, COUNT_PAGE, making_listed, m);
  else
    making_create(m);
  free(limits);
}

/* Returns a NUL-terminated copy at `*at`, which it advances. */
static struct slice text_keep(struct slice text, uint8_t **at) {
  const struct slice copy = slice_of(*at, text.len);
  if (text.len) memcpy(*at, text.data, text.len);
  (*at)[text.len] = 0;
  *at += text.len + 1;
  return copy;
}

int s3_new_bucket_pool(const struct cluster_map *map, struct slice name) {
  const int pool = cluster_map_find_pool(map, name);
  return pool > MAP_POOL_SYSTEM && !pool_is_removed(map, (unsigned)pool) ? pool : ERR_NOT_FOUND;
}

int s3_new_bucket_start(struct object_layer *o, const struct s3_new_bucket *wanted, bucket_cb cb,
                        void *arg) {
  struct making *m =
      malloc(sizeof *m + wanted->name.len + wanted->owner.len + wanted->location.len + 3);
  if (!m) return -ENOMEM;
  *m = (struct making){o, *wanted, cb, arg};
  uint8_t *at = m->texts;
  m->wanted.name = text_keep(wanted->name, &at);
  m->wanted.owner = text_keep(wanted->owner, &at);
  m->wanted.location = text_keep(wanted->location, &at);
  if (wanted->ignores_quota ||
      limits_read_start(o, (const char *)m->wanted.owner.data, making_has_limits, m) < 0)
    making_create(m);
  return 0;
}
