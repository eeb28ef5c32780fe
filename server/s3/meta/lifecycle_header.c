/* lifecycle_header.c: see lifecycle_header.h. */
#include "server/s3/meta/lifecycle_header.h"

#include <stdlib.h>

#include "server/s3/format/lifecycle.h"
#include "server/s3/request/answer.h"

void s3_lifecycle_header(struct s3_op *op, uint64_t size, uint64_t mtime_ms, struct slice stored) {
  const struct s3_lifecycle *rules = op->settings ? op->settings->lifecycle : nullptr;
  const struct s3_lifecycle_rule *rule;
  struct s3_lifecycle_object o = {.key = op->key, .size = size, .mtime_ms = mtime_ms};
  if (!rules) return;
  struct s3_tags *tags = malloc(sizeof *tags);
  if (!tags) return;
  s3_tags_init(tags, S3_OBJECT_TAGS_MAX);
  if (s3_tags_decode(tags, stored) == 0) o.tags = tags;
  uint64_t at = s3_lifecycle_expires_ms(rules, &o, DAY_MS, &rule);
  if (at != UINT64_MAX) {
    char date[30];
    http_date_format(at, date);
    http_header_addf(op->req, "x-amz-expiration", "expiry-date=\"%s\", rule-id=\"%.*s\"", date,
                     (int)rule->id.len, (const char *)rule->id.data);
  }
  free(tags);
}

void s3_lifecycle_abort_header(struct s3_op *op, uint64_t begun_ms) {
  const struct s3_lifecycle *rules = op->settings ? op->settings->lifecycle : nullptr;
  const struct s3_lifecycle_rule *rule;
  uint64_t at =
      rules ? s3_lifecycle_upload_ms(rules, op->key, begun_ms, DAY_MS, &rule) : UINT64_MAX;
  if (at == UINT64_MAX) return;
  s3_date_header(op, "x-amz-abort-date", at);
  http_header_add_slice(op->req, SLICE_LIT("x-amz-abort-rule-id"), rule->id);
}

struct slice s3_lifecycle_minimum_header(struct s3_op *op, struct slice stored) {
  http_header_add(op->req, S3_LIFECYCLE_MINIMUM, s3_lifecycle_minimum_take(&stored));
  return stored;
}
