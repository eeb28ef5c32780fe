/* policy.c: checks that the users whom a new bucket policy denies exist, before it is stored.
 *
 * A Deny for a misspelled name never holds. The users are read one by one. Every other fault of
 * the policy is left to its row in meta/settings_table.c. */
#include <errno.h>
#include <stdlib.h>

#include "server/identity/policy/policy_flaw.h"
#include "server/identity/users.h"
#include "server/identity/users_root.h"
#include "server/s3/bucket/handlers.h"
#include "server/s3/meta/settings_table.h"
#include "server/s3/request/answer.h"

struct user_check {
  struct policy *policy;
  struct policy_denied denied;
};

static void check_end(struct s3_op *op, int err) {
  struct user_check *c = TAKE(op->state);
  enum s3_error refused = S3E_NONE;
  if (err == ERR_NO_SUCH_KEY) refused = s3_refuse(op, S3E_MALFORMED_POLICY, "%s", c->denied.words);
  policy_free(c->policy);
  free(c);
  if (refused)
    s3_answer_refusal(op, refused);
  else if (!s3_answer_failed(op, err, true))
    s3_bucket_setting_put(op);
}

/* `err` is the outcome for the user before. */
static void check_next(void *arg, int err, struct slice text, const char *etag) {
  struct s3_op *op = arg;
  struct user_check *c = op->state;
  while (err == 0 && policy_flaw_next_user(c->policy, &c->denied))
    err = users_exists(op->s3->users, c->denied.user, check_next, op);
  if (err <= 0) check_end(op, err);
}

static _waits_ void check_reserve(void *arg) {
  struct s3_op *op = arg;
  check_next(op, root_keys_reserve(op->s3->users), SLICE_LIT(""), nullptr);
}

static void check_body(struct s3_op *op, struct slice body) {
  struct user_check *c = s3_op_state_new(op, sizeof *c);
  const char *why;
  if (!c) return;
  int err = policy_parse(body, op->bucket.dialect, &c->policy, &why);
  if (err == -ENOMEM)
    check_end(op, ERR_SLOW_DOWN);
  else if (err < 0 || !op->s3->users || policy_flaw_find(c->policy, c->denied.words))
    check_end(op, 0);
  else if (!root_keys_are_granted(op->s3->users, body))
    check_next(op, 0, SLICE_LIT(""), nullptr);
  else if (fiber_start(op->s3->objects->env, nullptr, "root keys", check_reserve, op) < 0)
    check_end(op, ERR_SLOW_DOWN);
}

void s3_bucket_policy_put(struct s3_op *op) {
  s3_body_read(op, op->route->setting->body_bytes_max, check_body);
}
