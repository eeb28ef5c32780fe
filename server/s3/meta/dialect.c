/* dialect.c: see dialect.h. */
#include "server/s3/meta/dialect.h"

#include "config/base/err.h"
#include "config/config.h"
#include "server/identity/policy/policy_flaw.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/request/op.h"
#include "storage/await/await.h"
#include "storage/object/bucket/settings.h"

struct dialect_change {
  struct bucket_info bucket;
  enum dialect dialect;
  struct fiber_wait wait;
};

enum dialect s3_bucket_dialect_for(const struct s3_op *op) {
  const struct config *config = op->s3->config;
  const enum dialect own = s3_identity_dialect(op->identity, config);
  if (own == DIALECT_MINIO || config->server.dialect != DIALECT_MINIO) return own;
  /* A user without policies could not use a bucket of which it is not the owner. */
  return op->identity->principal->needs_policy ? DIALECT_MINIO : DIALECT_AWS;
}

int s3_slashes_carry_over(struct slice document, enum dialect previous, struct byte_writer *ret) {
  if (!s3_behaviour(previous)->drops_leading_slashes)
    return s3_settings_edit(document, S3_SECTION_SLASHES_FOUND, (struct slice){nullptr, 0}, ret);
  if (document.len > 0) put_bytes(ret, document);
  return 0;
}

static int change_check(void *arg, struct slice document, struct byte_writer *ret) {
  const struct dialect_change *c = container_of(arg, struct dialect_change, wait);
  struct s3_settings *settings = nullptr;
  if (document.len == 0) return 0;
  char flaw[POLICY_FLAW_BYTES];
  int err = s3_settings_parse(document, c->dialect, &settings);
  /* PutBucketPolicy and the catalog must accept the result. */
  const bool differs = (c->dialect == DIALECT_MINIO) != (c->bucket.dialect == DIALECT_MINIO);
  const struct policy *p = err == 0 && differs ? settings->policy : nullptr;
  if (p && (policy_flaw_find(p, flaw) || !policy_within(p, slice_str(c->bucket.name))))
    err = ERR_INVALID;
  s3_settings_unref(settings);
  if (err == 0) err = s3_slashes_carry_over(document, c->bucket.dialect, ret);
  return err == ERR_CORRUPT ? ERR_INVALID : err;
}

_waits_ int s3_bucket_dialect_change(struct object_layer *o, const struct bucket_info *bucket,
                                     enum dialect dialect) {
  struct dialect_change c = {*bucket, dialect, FIBER_WAIT(nullptr)};
  bucket_settings_change_dialect(o, bucket, dialect, change_check, await_bucket_done, &c.wait);
  return fiber_await(&c.wait, 0);
}
