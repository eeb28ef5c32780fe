/* new_bucket.c: see new_bucket.h. */
#include "server/s3/meta/new_bucket.h"

#include <errno.h>
#include <stdlib.h>

#include "server/s3/meta/acl.h"
#include "server/s3/meta/settings_document.h"
#include "storage/object/bucket/settings.h"

#define BUCKET_LOCKED                                                           \
  "<ObjectLockConfiguration xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">" \
  "<ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"

struct making {
  struct object_layer *o;
  struct s3_new_bucket wanted;
  struct byte_writer first; /* the settings with which it is created */
  bucket_cb cb;
  void *arg;
};

static void making_report(void *arg, int err, const struct bucket_info *info) {
  struct making *m = arg;
  bool suspended = err == 0 && m->wanted.lock && info->versioning != VERSIONING_ENABLED;
  if (suspended) err = ERR_CONFLICT; /* A concurrent request suspended it. */
  m->cb(m->arg, err, info);
  byte_writer_free(&m->first);
  free(m);
}

/* Sets all initial settings in one change, because the ACL may depend on the ownership controls. */
static int making_edit(void *arg, struct slice document, struct byte_writer *ret) {
  const struct s3_new_bucket *wanted = &((const struct making *)arg)->wanted;
  const struct slice none = {nullptr, 0};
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
  if (err == 0 && (w->lock || w->acl.len > 0 || w->tags.data || w->policy.data))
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
    bucket_set_versioning(m->o, slice_str(info->name), VERSIONING_ENABLED, nullptr,
                          making_versioned, m);
  else
    making_versioned(m, err, info);
}

int s3_new_bucket_pool(const struct cluster_map *map, struct slice name) {
  const int pool = cluster_map_find_pool(map, name);
  return pool > MAP_POOL_SYSTEM && !pool_is_removed(map, (unsigned)pool) ? pool : ERR_NOT_FOUND;
}

int s3_new_bucket_start(struct object_layer *o, const struct s3_new_bucket *wanted, bucket_cb cb,
                        void *arg) {
  struct making *m = malloc(sizeof *m);
  if (!m) return -ENOMEM;
  *m = (struct making){o, *wanted, {.max = S3_ANSWER_BYTES_MAX}, cb, arg};
  if (!wanted->ownership.data && !wanted->acls) m->wanted.ownership = SLICE_LIT(S3_OWNER_ENFORCED);
  const struct slice none = {}, first = wanted->resumes ? none : m->wanted.ownership;
  if (s3_settings_edit(none, S3_SECTION_OWNERSHIP, first, &m->first) < 0 || m->first.failed) {
    byte_writer_free(&m->first);
    free(m);
    return -ENOMEM;
  }
  bucket_create(o, wanted->name, wanted->pool, wanted->owner, wanted->location, wanted->dialect,
                slice_of(m->first.data, m->first.len), making_created, m);
  return 0;
}
