/* explain.c: see explain.h. */
#include "server/s3/authorize/explain.h"

#include "server/identity/policy/policy_actions.h"
#include "server/s3/authorize/may.h"
#include "server/s3/key/keys.h"

struct explanation {
  struct s3_op op; /* without a request */
  struct s3_may may;
  struct reason why;
  struct fiber_wait wait;
  s3_verdict_fn *describe;
};

static void explained(void *arg, int err) {
  struct explanation *e = arg;
  if (err == 0) e->describe(e->wait.result, &e->why);
  fiber_done(&e->wait, err);
}

_waits_ int s3_explain(struct s3 *s3, const struct s3_question *q, s3_verdict_fn *describe,
                       void *arg) {
  _cleanup_free_ struct explanation *e = xcalloc(1, sizeof *e);
  struct s3_may *m = &e->may;
  e->op.s3 = s3;
  e->op.identity = q->caller;
  e->wait = FIBER_WAIT(arg);
  e->describe = describe;
  *m = (struct s3_may){.op = &e->op,
                       .key = q->key,
                       .action = q->action,
                       .given = q->given,
                       .explained = &e->why,
                       .cb = explained,
                       .arg = e};
  const unsigned row = policy_action_row(slice_str(q->action));
  if (!row || !(policy_actions[row - 1].traits & POLICY_KEY_ONLY)) {
    int err = await_bucket_lookup(s3->objects, q->bucket, false, &m->bucket);
    if (err == 0 && s3_key_may_change(&m->bucket, q->key)) {
      m->key.data = memcpy(e->op.key_bytes, q->key.data, q->key.len);
      err = s3_key_normalise(s3, &m->bucket, &m->key);
      if (err == ERR_INVALID) err = 0;
    }
    if (err == 0) may_start(m, nullptr);
    return fiber_await(&e->wait, err);
  }
  if (q->bucket.len > 0) memcpy(m->bucket.name, q->bucket.data, q->bucket.len);
  may_collect(m, (struct slice){nullptr, 0});
  may_without_bucket(m, q->action);
  const int err = m->values.err;
  s3_values_free(&m->values);
  if (err == 0) describe(arg, &m->why);
  return err;
}
