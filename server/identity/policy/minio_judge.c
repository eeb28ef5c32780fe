/* minio_judge.c: decides whether one statement applies to a request, by MinIO's rules. */
#include "server/identity/policy/minio.h"
#include "server/identity/policy/policy_actions.h"
#include "server/identity/policy/policy_bound.h"
#include "server/identity/policy/policy_cond.h"

/* `path` is as in policy_request.minio. A bucket's policy sees the bucket without the slash, so
 * only the policy of a user reaches a bucket through the pattern for its objects. */
static bool resource_fits(const struct policy *p, const struct statement *s, struct slice path,
                          const struct policy_request *r) {
  const bool has_slash = path.len > 1 && path.data[path.len - 1] == '/';
  const struct slice trimmed = slice_of(path.data, path.len - has_slash);
  if (p->of_bucket && r->minio.on_bucket) path = trimmed;
  for (unsigned i = 0; i < s->resource_count; i++) {
    const struct slice pattern = s->resources[i].pattern;
    const size_t plain = s->resources[i].plain_len;
    if (path.len < plain || (plain > 0 && memcmp(pattern.data, path.data, plain) != 0)) continue;
    if (pattern.len == plain + 1 && pattern.data[plain] == '*') return true;
    if (minio_matches(slice_of(pattern.data + plain, pattern.len - plain),
                      slice_of(path.data + plain, path.len - plain), MINIO_LIKE, r) ||
        (has_slash && minio_matches(pattern, trimmed, MINIO_EQUAL, r)))
      return true;
  }
  return false;
}

/* MinIO disregards the resources of the action "*". An Allow keeps them here, because a policy for
 * one bucket would otherwise make its user an administrator. */
static bool covers_resource(const struct policy *p, const struct statement *s, struct slice path,
                            const struct policy_request *r) {
  if (s->minio.has_star && (!s->allow || s->resource_count == 0)) return true;
  if (r->bound.side && policy_bound_varies(s, path, r)) return policy_bound_resource(p, s, path, r);
  return resource_fits(p, s, path, r) != s->not_resource;
}

/* Returns whether a pattern matches that names the action's service, as "admin:*" does. */
static bool names_action(const struct statement *s, struct slice action) {
  const json_t *one;
  for (size_t i = 0; !s->not_action && (one = one_or_many(s->action, i)); i++) {
    const struct slice pattern = json_slice(one);
    if ((policy_action_is_outside_s3(pattern) || slice_starts_with(pattern, SLICE_LIT("kofn:"))) &&
        policy_fits(pattern, action, nullptr, true))
      return true;
  }
  return false;
}

/* Of the actions of STS, MinIO checks only one, so "*" and NotAction do not deny the others. */
static bool covers_outside_s3(const struct policy *p, const struct statement *s,
                              const struct policy_request *r) {
  if (names_action(s, r->action)) return true;
  if (slice_starts_with(r->action, SLICE_LIT("sts:")) &&
      !slice_eq(r->action, SLICE_LIT("sts:AssumeRoleWithWebIdentity")))
    return false;
  return minio_action_listed(s, r->action) != s->not_action &&
         covers_resource(p, s, SLICE_LIT("/"), r);
}

static bool covers_action(const struct statement *s, const struct policy_request *r) {
  if (r->minio.action_row) return rows_have(s->action_rows, r->minio.action_row);
  if (slice_eq(r->action, SLICE_LIT(POLICY_IMPORT_ACTION))) return names_action(s, r->action);
  return minio_action_listed(s, r->minio.action) != s->not_action;
}

static bool covers(const struct policy *p, const struct statement *s,
                   const struct policy_request *r) {
  if (!r->minio.action.data) return covers_outside_s3(p, s, r);
  if (covers_action(s, r) && covers_resource(p, s, r->minio.path, r)) return true;
  const size_t skip = strlen(ARN_S3);
  return rows_have(s->minio.aws_rows, r->action_row) &&
         covers_resource(p, s, slice_of(r->resource.data + skip, r->resource.len - skip), r);
}

bool minio_statement_applies(const struct policy *p, const struct statement *s,
                             const struct policy_request *r) {
  if (p->of_bucket && !(s->minio.for_anonymous && r->principal.anonymous)) return false;
  if (!covers(p, s, r)) return false;
  for (const struct minio_condition *c = s->minio.conditions; c; c = c->next)
    if (r->bound.side ? !policy_bound_assumes(r, s->allow) : !minio_condition_holds(c, s->allow, r))
      return false;
  return !s->minio.aws_conditions || policy_cond_holds(s->minio.aws_conditions, s->allow, r, r);
}
