/* dialect.c: see dialect.h. */
#include "server/s3/meta/dialect.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/config.h"
#include "server/identity/policy/policy_flaw.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/request/op.h"
#include "storage/object/bucket/settings.h"

struct dialect_change {
  struct bucket_info bucket;
  enum dialect dialect;
  bucket_cb cb;
  void *arg;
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
  const struct dialect_change *c = arg;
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

static void change_done(void *arg, int err, const struct bucket_info *info) {
  struct dialect_change *c = arg;
  c->cb(c->arg, err, info);
  free(c);
}

int s3_bucket_dialect_change(struct object_layer *o, const struct bucket_info *bucket,
                             enum dialect dialect, bucket_cb cb, void *arg) {
  struct dialect_change *c = malloc(sizeof *c);
  if (!c) return -ENOMEM;
  *c = (struct dialect_change){*bucket, dialect, cb, arg};
  bucket_settings_change_dialect(o, bucket, dialect, change_check, change_done, c);
  return 0;
}
