/* explain.c: see explain.h. */
#include "server/s3/authorize/explain.h"

#include <stdlib.h>

#include "server/identity/policy/policy_actions.h"
#include "server/s3/authorize/may.h"

struct explanation {
  struct s3_op op; /* without a request */
  struct s3_may may;
  struct reason why;
  void (*cb)(void *arg, int err, const struct reason *why);
  void *arg;
};

static void explained(void *arg, int err) {
  struct explanation *e = arg;
  e->cb(e->arg, err, &e->why);
  free(e);
}

static void bucket_found(void *arg, int err, const struct bucket_info *info) {
  struct explanation *e = arg;
  if (err < 0) {
    explained(e, err);
    return;
  }
  e->may.bucket = *info;
  may_start(&e->may, NULL);
}

void s3_explain(struct s3 *s3, const struct s3_question *q,
                void (*cb)(void *arg, int err, const struct reason *why), void *arg) {
  struct explanation *e = calloc(1, sizeof *e);
  if (!e) {
    cb(arg, ERR_SLOW_DOWN, NULL);
    return;
  }
  struct s3_may *m = &e->may;
  e->op.s3 = s3;
  e->op.identity = q->caller;
  e->cb = cb;
  e->arg = arg;
  *m = (struct s3_may){.op = &e->op,
                       .key = q->key,
                       .action = q->action,
                       .given = q->given,
                       .explained = &e->why,
                       .cb = explained,
                       .arg = e};
  const unsigned row = policy_action_row(slice_str(q->action));
  if (!row || !(policy_actions[row - 1].traits & POLICY_KEY_ONLY)) {
    bucket_lookup(s3->objects, q->bucket, false, bucket_found, e);
    return;
  }
  if (q->bucket.len > 0) memcpy(m->bucket.name, q->bucket.data, q->bucket.len);
  may_collect(m, (struct slice){NULL, 0});
  may_without_bucket(m, q->action);
  const int err = m->values.err;
  s3_values_free(&m->values);
  e->why = m->why;
  explained(e, err);
}
