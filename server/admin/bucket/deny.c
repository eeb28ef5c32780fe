/* deny.c: see deny.h. */
#include "server/admin/bucket/deny.h"

#include "server/identity/operator.h"
#include "server/s3/authorize/may.h"

static _waits_ int deny_check(const struct deny_scope *s, const char *action, struct slice key,
                              const struct object_version *version, struct slice prefix) {
  if (!s->caller || (operator_is_root(s->caller) && !s->caller->json && !s->caller->session))
    return 0;
  _cleanup_(s3_values_free) struct s3_values values = {0};
  s3_values_of_caller(&values, UINT64_MAX, s->caller, s->req, env_wall_ms(fiber_env()));
  s3_values_add(&values, "s3:prefix", prefix);
  if (values.err < 0) return values.err;
  struct s3_op op = {.s3 = s->s3, .identity = (struct s3_identity *)s->caller}; /* has no request */
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  const struct s3_may may = {.op = &op,
                             .bucket = *s->bucket,
                             .key = key,
                             .action = action,
                             .deny_only = true,
                             .given = &values,
                             .cb = fiber_done,
                             .arg = &wait};
  may_start(&may, version);
  const int err = fiber_await(&wait, 0);
  free(op.log.reason);
  return err;
}

_waits_ int deny_check_listing(const struct deny_scope *scope, struct slice prefix) {
  const struct slice no_key = {0};
  const int err = deny_check(scope, "s3:ListBucket", no_key, nullptr, prefix);
  return err < 0 ? err : deny_check(scope, "s3:ListBucketVersions", no_key, nullptr, prefix);
}

_waits_ int deny_check_restore(const struct deny_scope *scope, struct slice key,
                               const struct object_version *version) {
  const struct slice no_prefix = {0};
  if (!version) return deny_check(scope, "s3:DeleteObject", key, nullptr, no_prefix);
  const int err = deny_check(scope, "s3:GetObjectVersion", key, version, no_prefix);
  return err < 0 ? err : deny_check(scope, "s3:PutObject", key, nullptr, no_prefix);
}
