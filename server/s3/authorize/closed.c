/* closed.c: see closed.h. */
#include "server/s3/authorize/closed.h"

#include <jansson.h>

#include "config/base/alloc.h"
#include "config/words.h"
#include "server/identity/policy/policy_actions.h"

#define MARK "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Sid\":\"KofnSettingsWereLost\","

char *s3_closed_settings(const char *bucket) {
  json_auto_t *doc = json_pack(
      "{s:s++}", "policy",
      MARK
      "\"Effect\":\"Deny\",\"Principal\":\"*\",\"Action\":\"s3:BypassGovernanceRetention\","
      "\"Resource\":\"arn:aws:s3:::",
      bucket, "/*\"}]}");
  return alloc_checked(json_dumps(doc, JSON_COMPACT));
}

static bool may_end_versions(struct slice action) {
  return words_have(
      "s3:DeleteObjectVersion s3:PutBucketVersioning s3:PutLifecycleConfiguration "
      "s3:DeleteBucket " POLICY_IMPORT_ACTION,
      action);
}

bool s3_closed_denies(const struct s3_may *m, const struct policy_request *r) {
  const struct slice policy = m->settings->text[S3_SECTION_POLICY];
  const struct s3_identity *i = m->op->identity;
  if (policy.len < strlen(MARK) || memcmp(policy.data, MARK, strlen(MARK)) != 0) return false;
  if (!i || (m->bucket.versioning == VERSIONING_ENABLED && may_end_versions(r->action)))
    return true;
  const bool of_object = memchr(r->resource.data, '/', r->resource.len) != nullptr;
  return !i->principal->is_root && (of_object || !s3_identity_owns(i, &m->bucket));
}
