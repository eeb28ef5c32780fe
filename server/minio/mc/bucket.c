/* bucket.c: `mc mb`, `mc version` and `mc cors set`. */
#include "server/minio/mc/run.h"

static _waits_ bool versioning_put(struct mc *m, const char *status) {
  _cleanup_free_ char *xml =
      mc_format("<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>", status);
  return mc_put_setting(m, "versioning", xml);
}

static _waits_ void bucket_warn_if_unlocked(struct mc *m) {
  REQUEST call = {0};
  remote_call_param(&call, "object-lock", SLICE_LIT(""));
  if (!mc_try(m, REMOTE_GET, &call) && call.status == 404)
    fprintf(stderr, "mc: the bucket `%s` already exists, and has no Object Lock\n", m->bucket);
}

/* kofn accepts a repeated CreateBucket, which may repair the bucket's dialect. A script that seeds
 * only a new bucket needs MinIO's failure, so this looks first. */
static _waits_ bool bucket_make(struct mc *m) {
  REQUEST head = {0}, put = {0};
  _cleanup_free_ char *xml = nullptr;
  const char *region = m->flags[MC_REGION];
  bool existed = mc_try(m, REMOTE_HEAD, &head);
  if (remote_call_may_pass(&head)) return mc_fail_call(m, &head);
  if (existed && m->key[0]) return true;
  if (region && strcmp(region, "us-east-1") != 0) {
    xml = mc_format(
        "<CreateBucketConfiguration><LocationConstraint>%s</LocationConstraint>"
        "</CreateBucketConfiguration>",
        region);
    request_set_body(&put, slice_str(xml));
  }
  if (m->flags[MC_WITH_LOCK])
    remote_call_header(&put, "x-amz-bucket-object-lock-enabled", SLICE_LIT("true"));
  if (!mc_try(m, REMOTE_PUT, &put)) {
    existed = code_is(&put, "BucketAlreadyOwnedByYou");
    if (!existed) return mc_fail_call(m, &put);
  }
  if (existed && m->flags[MC_WITH_LOCK]) bucket_warn_if_unlocked(m);
  return !existed || m->key[0] || m->flags[MC_IGNORE_EXISTING] ||
         mc_fail("the bucket `%s` already exists, and you already own it", m->target);
}

static _waits_ bool folder_make(struct mc *m) {
  _cleanup_free_ char *key = mc_format("%s%s", m->key, mc_is_folder(m->key) ? "" : "/");
  REQUEST call = {.key = slice_str(key)};
  request_set_body(&call, SLICE_LIT(""));
  remote_call_header(&call, "content-type", SLICE_LIT("application/octet-stream"));
  return mc_send(m, REMOTE_PUT, &call);
}

_waits_ bool mc_mb(struct mc *m) {
  bool ok = true;
  for (int i = 0; i < m->word_count; i++)
    ok &= mc_open_bucket(m, m->words[i]) && bucket_make(m) && (!m->key[0] || folder_make(m)) &&
          (!m->flags[MC_WITH_VERSIONING] || versioning_put(m, "Enabled")) &&
          mc_say("Bucket created successfully `%s`.", m->target);
  return ok;
}

_waits_ bool mc_version_enable(struct mc *m) {
  return mc_open_bucket(m, m->words[0]) && versioning_put(m, "Enabled") &&
         mc_say("%s versioning is enabled", m->target);
}

_waits_ bool mc_version_suspend(struct mc *m) {
  return mc_open_bucket(m, m->words[0]) && versioning_put(m, "Suspended") &&
         mc_say("%s versioning is suspended", m->target);
}

_waits_ bool mc_cors_set(struct mc *m) {
  _cleanup_free_ char *xml = nullptr;
  return mc_open_bucket(m, m->words[0]) && mc_read_document(m->words[1], &xml) &&
         mc_put_setting(m, "cors", xml) && mc_say("Set bucket CORS config successfully.");
}
