/* slashes.c: see slashes.h. */
#include "server/s3/key/slashes.h"

#include "server/s3/dialect/behaviour.h"
#include "server/s3/meta/settings_document.h"
#include "storage/await/await.h"
#include "storage/object/upload/upload.h"

#define DROP SLICE_LIT("drop")
#define KEEP SLICE_LIT("keep")

static void uploads_counted(void *wait, int err, const struct upload_item *items, unsigned count,
                            bool truncated) {
  fiber_done(wait, err < 0 ? err : count > 0);
}

_waits_ int s3_prefix_has_uploads(struct s3 *s3, const struct bucket_info *bucket,
                                  struct slice prefix) {
  const struct upload_list_args args = {.bucket = bucket, .prefix = prefix, .limit = 1};
  struct fiber_wait wait = FIBER_WAIT(NULL);
  return fiber_await(&wait, upload_list_start(s3->objects, &args, uploads_counted, &wait));
}

static void versions_counted(void *wait, const struct object_versions_result *r) {
  fiber_done(wait, r->err < 0 ? r->err : r->count > 0);
}

/* Uploads come first, so that one which completes meanwhile is not missed. */
static _waits_ int holds_such_keys(struct s3 *s3, const struct bucket_info *bucket) {
  const struct object_versions_args args = {
      .bucket = bucket, .prefix = SLICE_LIT("/"), .limit = 1, .shows_undecided = true};
  const int uploads = s3_prefix_has_uploads(s3, bucket, args.prefix);
  if (uploads != 0) return uploads;
  struct object_versions *list;
  struct fiber_wait wait = FIBER_WAIT(NULL);
  return fiber_await(&wait,
                     object_versions_start(s3->objects, &args, versions_counted, &wait, &list));
}

static bool has_old_host(struct s3 *s3) {
  return s3->has_old_host && s3->has_old_host(s3);
}

/* Returns an enum s3_slashes, or ERR_NOT_FOUND. */
static int stored_in(const struct s3_settings *settings) {
  const struct slice chosen = settings->text[S3_SECTION_SLASHES];
  const struct slice found = settings->text[S3_SECTION_SLASHES_FOUND];
  if (chosen.data) return slice_eq(chosen, DROP) ? S3_SLASHES_DROPPED : S3_SLASHES_KEPT_BY_CHOICE;
  if (found.data) return slice_eq(found, DROP) ? S3_SLASHES_DROPPED : S3_SLASHES_KEPT_FOR_KEYS;
  return ERR_NOT_FOUND;
}

static _waits_ int stored_read(struct s3 *s3, const struct bucket_info *bucket) {
  if (!s3_behaviour(bucket->dialect)->drops_leading_slashes) return S3_SLASHES_KEPT_BY_DIALECT;
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = NULL;
  const int err = await_settings(s3, bucket, &settings);
  return err != 0 ? err : stored_in(settings);
}

static _waits_ int find(struct s3 *s3, const struct bucket_info *bucket) {
  if (has_old_host(s3)) return S3_SLASHES_KEPT_FOR_HOSTS;
  const int holds = holds_such_keys(s3, bucket);
  if (holds < 0) return holds;
  return holds ? S3_SLASHES_KEPT_FOR_KEYS : S3_SLASHES_DROPPED;
}

_waits_ int s3_slashes_read(struct s3 *s3, const struct bucket_info *bucket) {
  const int stored = stored_read(s3, bucket);
  return stored == ERR_NOT_FOUND ? find(s3, bucket) : stored;
}

struct finding {
  struct bucket_info bucket;
  int slashes;
};

/* What another request or the operator has stored meanwhile wins. */
static int finding_edit(void *arg, struct slice document, struct byte_writer *ret) {
  struct finding *f = arg;
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = NULL;
  const int err = document.len ? s3_settings_parse(document, f->bucket.dialect, &settings) : 0;
  if (err < 0) return err;
  if (!settings || stored_in(settings) < 0)
    return s3_settings_edit(document, S3_SECTION_SLASHES_FOUND,
                            f->slashes == S3_SLASHES_DROPPED ? DROP : KEEP, ret);
  f->slashes = stored_in(settings);
  put_bytes(ret, document);
  return 0;
}

_waits_ int s3_slashes_decide(struct s3 *s3, const struct bucket_info *bucket) {
  const int stored = stored_read(s3, bucket);
  if (stored != ERR_NOT_FOUND) return stored;
  struct finding f = {*bucket, find(s3, bucket)};
  /* A cluster that cannot write must still serve reads. The next request tries again. */
  if (f.slashes >= 0 && f.slashes != S3_SLASHES_KEPT_FOR_HOSTS)
    (void)await_bucket_settings_change(s3->objects, &f.bucket, finding_edit, &f);
  return f.slashes;
}

/* The finding follows, so that applying a catalog without the choice does not reverse it. */
static int choice_edit(void *drops, struct slice document, struct byte_writer *ret) {
  const struct slice text = *(const bool *)drops ? DROP : KEEP;
  _cleanup_(byte_writer_free) struct byte_writer step = {.max = ret->max};
  const int err = s3_settings_edit(document, S3_SECTION_SLASHES, text, &step);
  if (err < 0 || step.failed) return err < 0 ? err : ERR_TOO_LARGE;
  return s3_settings_edit(slice_of(step.data, step.len), S3_SECTION_SLASHES_FOUND, text, ret);
}

_waits_ int s3_slashes_choose(struct s3 *s3, const struct bucket_info *bucket, bool drops) {
  struct bucket_info changed = *bucket;
  if (drops && has_old_host(s3)) return ERR_REFUSED;
  return await_bucket_settings_change(s3->objects, &changed, choice_edit, &drops);
}
