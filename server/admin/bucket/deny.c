/* deny.c: see deny.h. */
#include "server/admin/bucket/deny.h"

#include <errno.h>
#include <stdlib.h>

#include "server/identity/operator.h"
#include "server/s3/authorize/may.h"

struct deny_query {
  const struct deny_scope *scope;
  const char *const *actions; /* still to check; NULL ends the list */
  struct slice key, prefix;
  const struct object_version *version; /* of the actions that read */
  deny_cb cb;
  void *arg;
};

struct deny_check {
  struct deny_query query;
  struct s3_op op; /* without a request */
  struct s3_values values;
};

static void check_next(void *arg, int err) {
  struct deny_check *c = arg;
  const struct deny_query q = c->query;
  const char *action = *c->query.actions++;
  if (err == 0 && action) {
    const struct s3_may may = {.op = &c->op,
                               .bucket = *q.scope->bucket,
                               .key = q.key,
                               .action = action,
                               .deny_only = true,
                               .given = &c->values,
                               .cb = check_next,
                               .arg = c};
    may_start(&may, s3_action_reads(slice_str(action)) ? q.version : NULL);
    return;
  }
  s3_values_free(&c->values);
  free(c->op.log.reason);
  free(c);
  q.cb(q.arg, err);
}

static void check_start(const struct deny_query *q) {
  const struct deny_scope *s = q->scope;
  const bool exempt =
      !s->caller || (operator_is_root(s->caller) && !s->caller->json && !s->caller->session);
  struct deny_check *c = exempt ? NULL : calloc(1, sizeof *c);
  if (!c) {
    q->cb(q->arg, exempt ? 0 : -ENOMEM);
    return;
  }
  c->query = *q;
  c->op.s3 = s->s3;
  c->op.identity = s->caller;
  s3_values_of_caller(&c->values, UINT64_MAX, s->caller, s->req, env_wall_ms(s->s3->objects->env));
  s3_values_add(&c->values, "s3:prefix", q->prefix);
  check_next(c, c->values.err);
}

void deny_check_listing(const struct deny_scope *scope, struct slice prefix, deny_cb cb,
                        void *arg) {
  static const char *const actions[] = {"s3:ListBucket", "s3:ListBucketVersions", NULL};
  check_start(&(struct deny_query){scope, actions, .prefix = prefix, .cb = cb, .arg = arg});
}

void deny_check_restore(const struct deny_scope *scope, struct slice key,
                        const struct object_version *version, deny_cb cb, void *arg) {
  static const char *const copies[] = {"s3:GetObjectVersion", "s3:PutObject", NULL};
  static const char *const deletes[] = {"s3:DeleteObject", NULL};
  check_start(&(struct deny_query){scope, version ? copies : deletes, key, .version = version,
                                   .cb = cb, .arg = arg});
}
