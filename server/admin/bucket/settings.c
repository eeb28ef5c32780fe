/* settings.c: GET /admin/v1/buckets/settings returns a bucket's settings as a catalog has them. */
#include "server/catalog/settings.h"

#include "server/admin/bucket/handlers.h"
#include "server/s3/meta/settings_document.h"

_waits_ struct admin_reply admin_bucket_settings(struct worker *w, struct http_request *req) {
  char name[S3_BUCKET_NAME_MAX + 1];
  struct bucket_info bucket;
  if (admin_param_text(req, "bucket", name, sizeof name) < 0)
    return admin_message(400, "the parameter bucket is missing or not valid");
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = NULL;
  int err = await_bucket_lookup_anew(&w->objects, slice_str(name), &bucket);
  if (err == 0) err = await_settings(&w->s3, &bucket, &settings);
  if (err != 0) return admin_bucket_failure(err);
  json_auto_t *entry = json_pack("{s:s}", "owner", bucket.owner);
  err = entry ? catalog_settings_load_sections(entry, settings->text) : -ENOMEM;
  return err < 0 ? admin_bucket_failure(err) : admin_json(200, TAKE(entry));
}
