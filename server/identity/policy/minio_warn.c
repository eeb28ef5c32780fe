/* minio_warn.c: finds the parts of a statement that MinIO's rules ignore or read in another way
 * than their author would expect. The policy is accepted nevertheless, as MinIO accepts it. */
#include "server/identity/policy/minio.h"
#include "server/identity/policy/policy_actions.h"

static const struct flaw no_flaw;

static bool covers(const struct statement *s, const char *action) {
  return minio_action_listed(s, slice_str(action)) != s->not_action;
}

static struct flaw fields_check(const struct policy *p, const struct statement *s) {
  static const char *const names[] = {"Sid",      "Effect",      "Action",   "NotAction",
                                      "Resource", "NotResource", "Condition"};
  const char *name;
  json_t *value;
  json_object_foreach((json_t *)(uintptr_t)s->json, name, value) {
    bool known = p->of_bucket && strcasecmp(name, "Principal") == 0;
    for (size_t i = 0; i < ARRAY_LEN(names); i++) known |= strcasecmp(name, names[i]) == 0;
    if (!known)
      return (struct flaw){SLICE_LIT("MinIO's rules"), "ignore the field", slice_str(name)};
  }
  return no_flaw;
}

static struct flaw bucket_check(const struct statement *s) {
  if (!s->minio.for_anonymous)
    return (struct flaw){SLICE_LIT("it"),
                         "has no effect, because the bucket's policy applies only to anonymous "
                         "callers; attach a policy to the user"};
  if (!s->allow)
    return (struct flaw){
        SLICE_LIT("this Deny"),
        "applies only to anonymous callers; signed requests ignore the bucket's policy"};
  return no_flaw;
}

static struct flaw variables_check(const json_t *texts) {
  const json_t *one;
  for (size_t i = 0; (one = one_or_many(texts, i)); i++) {
    const char *at = json_string_value(one), *end;
    for (; at && (at = strstr(at, "${")) && (end = strchr(at, '}')); at = end) {
      const struct slice whole = slice_of(at, (size_t)(end + 1 - at));
      const struct minio_key *key = minio_key_find(slice_of(at + 2, whole.len - 3));
      if (!key || !key->source || !(key->flags & MINIO_KEY_VARIABLE))
        return (struct flaw){whole, "never has a value, and matches only that literal text"};
    }
  }
  return no_flaw;
}

/* Returns the kinds of resource that the statement can match, as POLICY_ON_ traits. */
static unsigned resource_kinds(const struct policy *p, const struct statement *s) {
  unsigned kinds = s->not_resource ? POLICY_ANY : 0;
  for (unsigned i = 0; i < s->resource_count; i++) {
    const struct slice pattern = s->resources[i].pattern;
    const char *slash = strchr((const char *)pattern.data, '/');
    if (policy_like(pattern, SLICE_LIT("/"))) kinds |= POLICY_ON_SERVICE;
    if (!slash || (!p->of_bucket && !slash[1 + strspn(slash + 1, "*")])) kinds |= POLICY_ON_BUCKET;
    if (slash ? slash[1] != 0 : s->resources[i].plain_len < pattern.len) kinds |= POLICY_ON_OBJECT;
  }
  return kinds;
}

static struct flaw action_check(const struct statement *s, struct slice action, unsigned kinds) {
  const unsigned row = policy_action_row(action);
  const char *instead = minio_action_exists(action) ? minio_action_instead(action) : nullptr;
  if (slice_eq(action, SLICE_LIT("s3:HeadBucket"))) instead = "s3:ListBucket";
  if (!s->allow && slice_eq(action, SLICE_LIT("s3:ListBucketVersions"))) instead = "s3:ListBucket";
  if (!s->allow && slice_eq(action, SLICE_LIT("s3:DeleteObjectVersion"))) instead = nullptr;
  if (instead && !minio_action_listed(s, slice_str(instead)))
    return (struct flaw){action, "has no effect without", slice_str(instead)};
  if (row && !(policy_actions[row - 1].traits & kinds))
    return (struct flaw){action, "matches none of the statement's resources"};
  return no_flaw;
}

static struct flaw actions_check(const struct policy *p, const struct statement *s) {
  const unsigned kinds = resource_kinds(p, s);
  const json_t *one;
  struct flaw f = no_flaw;
  if (s->minio.unknown_action)
    return (struct flaw){json_slice(s->minio.unknown_action),
                         "is not an action of MinIO, and matches no request"};
  if (s->minio.has_star && s->resource_count > 0 &&
      (s->not_resource || !(kinds & POLICY_ON_SERVICE)))
    return (struct flaw){
        SLICE_LIT("the action *"),
        s->allow ? "is allowed only on the statement's resources, although MinIO allows it on all; "
                   "write s3:*"
                 : "is denied on all resources, not only on the statement's; write s3:*"};
  for (size_t i = 0; !f.why && !s->not_action && (one = one_or_many(s->action, i)); i++)
    f = action_check(s, json_slice(one), kinds);
  if (!f.why && p->of_bucket && kinds & POLICY_ON_BUCKET && covers(s, "s3:PutBucketPolicy"))
    f = (struct flaw){SLICE_LIT("it"), "lets anonymous callers replace the bucket's policy"};
  return f;
}

struct flaw minio_statement_warning(const struct policy *p, const struct statement *s) {
  struct flaw f = p->of_bucket ? bucket_check(s) : no_flaw;
  if (!f.why) f = fields_check(p, s);
  if (!f.why) f = variables_check(s->resource);
  for (const struct minio_condition *c = s->minio.conditions; c && !f.why; c = c->next) {
    f = (struct flaw){slice_str(c->key->name), minio_condition_warning(c)};
    if (strcmp(c->key->name, "s3:ExistingObjectTag") == 0 &&
        (covers(s, "s3:PutObject") || covers(s, "s3:PutObjectTagging") ||
         covers(s, "s3:DeleteObject")))
      f.why = "has the tags that the client sends, not the object's, in writes and deletes";
    if (!f.why) f = variables_check(c->values);
  }
  return f.why ? f : actions_check(p, s);
}
