/* buckets.c: reports what the badges of buckets show, in one request for all of them.
 *
 *   GET buckets[?bucket=NAME[&key=KEY]]
 *     -> {NAME: {public, locked, encrypted, replicated, versioning, ...}}
 *
 * With a key, `public` is about an object of that name, which need not exist.
 * A member is missing if S3 would not show that setting to the session, and a bucket is missing if
 * it could not be read. The page shows both as unknown. */
#include "config/config.h"
#include "server/console/access.h"
#include "server/s3/authorize/authorize.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/replication/rules.h"

struct report {
  struct s3_op *viewer;
  json_t *buckets;
  bool by_name; /* A bucket that is shared by its policy is in no list, but can be opened. */
  struct slice key;
};

static bool encrypts(const struct s3_sse_rule *rule, const struct config *config) {
  if (rule->kind == S3_SSE_NONE) return s3_sse_default_kind(config) != S3_SSE_NONE;
  return !rule->implied || config->encryption.key_count > 0;
}

static bool replicates(const struct s3_replication *r) {
  for (unsigned i = 0; r && i < r->target_count; i++)
    if (r->targets[i].enabled) return true;
  return false;
}

/* An action is false only if it cannot succeed. */
static json_t *actions_json(struct s3_op *v, const struct access_target *t) {
  static const char *const actions[] = {"s3:PutBucketVersioning",
                                        "s3:PutBucketObjectLockConfiguration",
                                        "s3:PutEncryptionConfiguration",
                                        "s3:PutLifecycleConfiguration",
                                        "s3:PutBucketPolicy",
                                        "s3:PutBucketCORS",
                                        "s3:PutBucketNotification",
                                        "s3:PutBucketTagging",
                                        "s3:DeleteBucket",
                                        "s3:ListBucketVersions"};
  json_t *may = json_object();
  for (size_t i = 0; i < ARRAY_LEN(actions); i++)
    json_object_set_new(may, actions[i] + strlen("s3:"),
                        json_boolean(access_extent(v->s3, v->identity, t, actions[i])));
  return may;
}

static _waits_ void report_bucket(void *arg, const struct access_target *t) {
  const struct report *r = arg;
  struct s3_op *v = r->viewer;
  const struct s3_settings *s = t->settings;
  if (!s3_may_know_bucket(v, t->bucket) && !(r->by_name && access_allowed(v, t, "s3:ListBucket")))
    return;
  json_t *entry = json_pack(
      "{s:b, s:b}", "may_delete",
      access_extent(v->s3, v->identity, t, "s3:DeleteObject") != EXTENT_NONE, "may_delete_version",
      access_extent(v->s3, v->identity, t, "s3:DeleteObjectVersion") != EXTENT_NONE);
  if (r->by_name)
    json_object_update_new(
        entry, json_pack("{s:b, s:o, s:b, s:b}", "may_write",
                         access_extent(v->s3, v->identity, t, "s3:PutObject") != EXTENT_NONE, "may",
                         actions_json(v, t), "has_keys", v->s3->config->encryption.key_count > 0,
                         "has_webhooks", v->s3->config->webhook_count > 0));
  if (access_allowed(v, t, "s3:GetBucketPolicyStatus") ||
      access_allowed(v, t, "s3:GetBucketPolicy"))
    json_object_set_new(
        entry, "public",
        access_summary(v->s3, nullptr, &(struct access_target){t->bucket, t->settings, r->key}));
  if (access_allowed(v, t, "s3:GetBucketObjectLockConfiguration"))
    json_object_set_new(entry, "locked", json_boolean(s->lock.on));
  if (access_allowed(v, t, "s3:GetEncryptionConfiguration"))
    json_object_set_new(entry, "encrypted", json_boolean(encrypts(&s->sse, v->s3->config)));
  if (access_allowed(v, t, "s3:GetReplicationConfiguration"))
    json_object_set_new(entry, "replicated", json_boolean(replicates(s->replication)));
  const enum bucket_versioning versioning = t->bucket->versioning;
  if (access_allowed(v, t, "s3:GetBucketVersioning"))
    json_object_set_new(entry, "versioning",
                        json_string(versioning == VERSIONING_ENABLED     ? "enabled"
                                    : versioning == VERSIONING_SUSPENDED ? "suspended"
                                                                         : "off"));
  json_object_set_new(r->buckets, t->bucket->name, entry);
}

_waits_ struct admin_reply console_buckets(struct console *c, struct http_request *req,
                                           struct s3_identity *key) {
  char name[S3_BUCKET_NAME_MAX + 1];
  const int err = admin_param_text(req, "bucket", name, sizeof name);
  if (err < 0 && err != ERR_NOT_FOUND)
    return admin_message(400, "the parameter bucket is not a bucket name");
  uint8_t object[OBJECT_KEY_BYTES_MAX + 1];
  size_t len = 0;
  if (admin_param(req, "key", object, sizeof object, &len) < 0) len = 0;
  _cleanup_free_ struct s3_op *viewer = access_viewer(c, req, key);
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = nullptr;
  struct report r = {viewer, json_object(), name[0] != 0, slice_of(object, len)};
  struct bucket_info bucket;
  if (!r.by_name)
    access_each_bucket(viewer->s3, report_bucket, &r);
  else if (await_bucket_lookup_anew(&c->worker->objects, slice_str(name), &bucket) == 0 &&
           await_settings(viewer->s3, &bucket, &settings) == 0)
    report_bucket(&r, &(struct access_target){&bucket, settings});
  return admin_json(200, r.buckets);
}
