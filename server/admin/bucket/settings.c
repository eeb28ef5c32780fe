/* settings.c: GET /admin/v1/buckets/settings returns a bucket's settings as a catalog has them. */
#include "server/catalog/settings.h"

#include "config/config.h"
#include "server/admin/bucket/handlers.h"
#include "server/s3/key/slashes.h"
#include "server/s3/meta/settings_document.h"
#include "storage/protocol/level.h"

/* Returns null if the bucket cannot be listed now. */
static _waits_ json_t *slashes_in_effect(struct worker *w, const struct bucket_info *bucket) {
  static const char *const names[] = {[S3_SLASHES_DROPPED] = "dropped",
                                      [S3_SLASHES_KEPT_BY_DIALECT] = "kept_by_dialect",
                                      [S3_SLASHES_KEPT_BY_CHOICE] = "kept_by_choice",
                                      [S3_SLASHES_KEPT_FOR_KEYS] = "kept_for_keys"};
  const int slashes = s3_slashes_read(&w->s3, bucket);
  return slashes < 0 ? json_null() : json_string(names[slashes]);
}

_waits_ struct admin_reply admin_bucket_settings(struct worker *w, struct http_request *req) {
  char name[S3_BUCKET_NAME_MAX + 1];
  struct bucket_info bucket;
  if (admin_param_text(req, "bucket", name, sizeof name) < 0)
    return admin_message(400, "the parameter bucket is missing or not valid");
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = nullptr;
  int err = await_bucket_lookup_anew(&w->objects, slice_str(name), &bucket);
  if (err == 0) err = await_settings(&w->s3, &bucket, &settings);
  if (err != 0) return admin_bucket_failure(err);
  json_auto_t *entry = json_pack("{s:s}", "owner", bucket.owner);
  err = entry ? catalog_settings_load_sections(entry, settings->text) : -ENOMEM;
  if (err == 0 && admin_param_is_true(req, "slashes"))
    json_object_set_new(entry, "slashes", slashes_in_effect(w, &bucket));
  if (admin_param_is_true(req, "compression"))
    json_object_set_new(entry, "compression_waits",
                        json_boolean(*w->objects.level < LEVEL_COMPRESSION));
  if (admin_param_is_true(req, "encryption"))
    json_object_set_new(
        entry, "automatic_encryption",
        json_boolean(settings->sse.kind == S3_SSE_NONE && s3_sse_default_kind(w->s3.config)));
  return err < 0 ? admin_bucket_failure(err) : admin_json(200, TAKE(entry));
}
