/* operator.c: see operator.h. */
#include "server/identity/operator.h"

bool operator_is_root(const struct s3_identity *i) {
  return i->principal->is_root && strcmp(i->principal->name, S3_ROOT_NAME) == 0;
}

static struct policy_request request_of(const struct operator_asks *a, const char *action,
                                        struct s3_values *v) {
  s3_values_of_caller(v, s3_identity_keys_used(a->caller), a->caller, a->req, a->wall_ms);
  if (a->given) s3_values_override(v, a->given);
  return (struct policy_request){
      .action = slice_str(action), .values = v->items, .value_count = v->count, .bound = a->bound};
}

enum policy_verdict operator_judge(const struct operator_asks *a, const char *action,
                                   bool only_reads, struct reason *reason) {
  const struct s3_identity *i = a->caller;
  _cleanup_(s3_values_free) struct s3_values values = {nullptr};
  struct reason why = {operator_is_root(i) ? REASON_ROOT : REASON_NO_POLICY, operator_is_root(i)};
  const struct policy_request r = request_of(a, action, &values);
  const bool reader = only_reads && i->policy.kind == KEY_POLICY_READONLY && !i->session;
  enum policy_verdict verdict =
      reader ? principal_judge(i->principal, &r, &why) : s3_identity_judge(i, &r, "", &why);
  if (values.err < 0) {
    verdict = POLICY_DENY;
    why = (struct reason){REASON_NO_POLICY};
  }
  if (reason) *reason = why;
  return why.allowed ? POLICY_ALLOW : verdict;
}

bool operator_is_denied(const struct operator_asks *a, const char *action, struct reason *reason) {
  _cleanup_(s3_values_free) struct s3_values values = {nullptr};
  struct reason why = {REASON_NO_POLICY};
  const struct policy_request r = request_of(a, action, &values);
  const bool denied = values.err < 0 || s3_identity_denies(a->caller, &r, &why);
  if (reason) *reason = why;
  return denied;
}
