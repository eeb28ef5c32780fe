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
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  return fiber_await(&wait, upload_list_start(s3->objects, &args, uploads_counted, &wait));
}

static void versions_counted(void *wait, const struct object_versions_result *r) {
  fiber_done(wait, r->err < 0 ? r->err : r->count > 0);
}

/* Uploads come first, so that one which completes meanwhile is not missed. */
_waits_ int s3_slashes_are_held(struct s3 *s3, const struct bucket_info *bucket) {
  const struct object_versions_args args = {
      .bucket = bucket, .prefix = SLICE_LIT("/"), .limit = 1, .shows_undecided = true};
  const int uploads = s3_prefix_has_uploads(s3, bucket, args.prefix);
  if (uploads != 0) return uploads;
  struct object_versions *list;
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  return fiber_await(&wait,
                     object_versions_start(s3->objects, &args, versions_counted, &wait, &list));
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
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = nullptr;
  const int err = await_settings(s3, bucket, &settings);
  return err != 0 ? err : stored_in(settings);
}

static _waits_ int find(struct s3 *s3, const struct bucket_info *bucket) {
  const int holds = s3_slashes_are_held(s3, bucket);
  return holds < 0 ? holds : holds ? S3_SLASHES_KEPT_FOR_KEYS : S3_SLASHES_DROPPED;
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
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = nullptr;
  const int err = document.len ? s3_settings_parse(document, f->bucket.dialect, &settings) : 0;
  if (err < 0) return err;
  if (!settings || stored_in(settings) < 0)
    return s3_settings_edit(document, S3_SECTION_SLASHES_FOUND,
                            f->slashes == S3_SLASHES_DROPPED ? DROP : KEEP, ret);
  f->slashes = stored_in(settings);
  put_bytes(ret, document);
  return 0;
}

/* A request that has waited for its turn need not repeat what those before it have stored. */
static _waits_ int stored_read_latest(struct s3 *s3, struct bucket_info *bucket) {
  const int stored = stored_read(s3, bucket);
  struct bucket_info latest;
  if (stored != ERR_NOT_FOUND ||
      await_bucket_lookup(s3->objects, slice_str(bucket->name), false, &latest) != 0 ||
      memcmp(&latest.uuid, &bucket->uuid, sizeof latest.uuid) != 0)
    return stored;
  *bucket = latest;
  return stored_read(s3, bucket);
}

/* The client's own write has not begun, so every failure is one to retry. */
static _waits_ int finding_store(struct s3 *s3, struct finding *f) {
  const int err = await_bucket_settings_change(s3->objects, &f->bucket, finding_edit, f);
  return err == ERR_CONFLICT || err == ERR_UNKNOWN_OUTCOME ? ERR_UNAVAILABLE : err;
}

_waits_ int s3_slashes_decide(struct s3 *s3, const struct bucket_info *bucket, bool writes) {
  struct finding f = {*bucket};
  const int stored = stored_read_latest(s3, &f.bucket);
  if (stored != ERR_NOT_FOUND) return stored;
  f.slashes = find(s3, bucket);
  if (f.slashes < 0) return f.slashes;
  const int err = finding_store(s3, &f);
  /* A cluster that cannot write must still serve reads. The next request tries again. */
  return err < 0 && writes ? err : f.slashes;
}

_waits_ int s3_slashes_admit_import(struct s3 *s3, const struct bucket_info *bucket) {
  struct finding f = {*bucket, S3_SLASHES_KEPT_FOR_KEYS};
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = nullptr;
  int err = stored_read_latest(s3, &f.bucket);
  if (err == ERR_NOT_FOUND) err = finding_store(s3, &f);
  if (err >= 0) err = await_settings(s3, &f.bucket, &settings);
  if (err != 0) return err;
  const bool chosen = settings->text[S3_SECTION_SLASHES].data;
  return !chosen && stored_in(settings) == S3_SLASHES_DROPPED ? ERR_REFUSED : 0;
}

/* A bucket that drops by choice may hold such keys, so without the choice it is checked again. */
int s3_slashes_follow_choice(struct slice document, bool drops, struct byte_writer *ret) {
  const struct slice none = {nullptr, 0};
  return s3_settings_edit(document, S3_SECTION_SLASHES_FOUND, drops ? none : KEEP, ret);
}

static int choice_edit(void *drops, struct slice document, struct byte_writer *ret) {
  const struct slice text = *(const bool *)drops ? DROP : KEEP;
  _cleanup_(byte_writer_free) struct byte_writer step = {.max = ret->max};
  const int err = s3_settings_edit(document, S3_SECTION_SLASHES, text, &step);
  if (err < 0 || step.failed) return err < 0 ? err : ERR_TOO_LARGE;
  return s3_slashes_follow_choice(slice_of(step.data, step.len), *(const bool *)drops, ret);
}

_waits_ int s3_slashes_choose(struct s3 *s3, const struct bucket_info *bucket, bool drops) {
  struct bucket_info changed = *bucket;
  return await_bucket_settings_change(s3->objects, &changed, choice_edit, &drops);
}
