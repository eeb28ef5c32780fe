/* policy_bound.c: see policy_bound.h. */
#include "server/identity/policy/policy_bound.h"

#include "server/identity/policy/minio.h"
#include "server/identity/policy/policy_cond.h"
#include "server/identity/policy/policy_keys.h"

enum match { MATCH_NONE, MATCH_SOME, MATCH_ALL };

/* If text[at] begins a variable that no request can influence, returns its length, and else 0. */
static size_t fixed_variable_len(struct slice text, size_t at) {
  static const char *const fixed[] = {"${aws:username}", "${aws:userid}", "${*}", "${?}", "${$}"};
  for (size_t i = 0; text.data[at] == '$' && i < ARRAY_LEN(fixed); i++)
    if (slice_starts_with(slice_of(text.data + at, text.len - at), slice_str(fixed[i])))
      return strlen(fixed[i]);
  return 0;
}

static bool depends_on_request(struct slice text) {
  for (size_t i = 0; i + 1 < text.len; i++)
    if (text.data[i] == '$' && text.data[i + 1] == '{' && !fixed_variable_len(text, i)) return true;
  return false;
}

bool policy_bound_decides(const struct policy_request *r, struct slice key, const json_t *values) {
  static const char *const of_caller[] = {"aws:username", "aws:userid", "aws:principalaccount",
                                          "aws:principaltype", POLICY_KEY_GROUPS};
  const json_t *one;
  for (size_t i = 0; (one = one_or_many(values, i)); i++)
    if (depends_on_request(json_slice(one))) return false;
  for (size_t i = 0; i < ARRAY_LEN(of_caller); i++)
    if (slice_eq(key, slice_str(of_caller[i]))) return true;
  return r->bound.scope == POLICY_THIS_RESOURCE &&
         slice_starts_with(key, SLICE_LIT(POLICY_KEY_EXISTING_TAG));
}

/* MinIO checks some actions of objects against the bucket, whose path has no placeholder. */
static bool has_any_key(struct slice resource, const struct policy_request *r) {
  return r->bound.scope == POLICY_ANY_KEY && resource.data[resource.len - 1] != '/';
}

bool policy_bound_varies(const struct statement *s, struct slice resource,
                         const struct policy_request *r) {
  for (unsigned i = 0; i < s->resource_count; i++)
    if (depends_on_request(s->resources[i].pattern)) return true;
  return r->bound.scope == POLICY_ANY_BUCKET || has_any_key(resource, r);
}

static bool fits(const struct policy *p, struct slice pattern, struct slice text,
                 const struct policy_request *r) {
  return p->dialect == DIALECT_MINIO
             ? minio_matches(pattern, text, MINIO_LIKE, r)
             : policy_fits(pattern, text, p->variables ? r : nullptr, false);
}

/* `bucket` ends with its slash. A pattern can match a key if one of its prefixes matches that. */
static enum match match_keys(const struct policy *p, struct slice pattern, struct slice bucket,
                             const struct policy_request *r) {
  if (pattern.len > 0 && pattern.data[pattern.len - 1] == '*' && fits(p, pattern, bucket, r))
    return MATCH_ALL;
  for (size_t len = 0, tries = 0; len < pattern.len && tries <= bucket.len;) {
    len += MAX(fixed_variable_len(pattern, len), (size_t)1);
    const uint8_t last = pattern.data[len - 1];
    if (last != '/' && last != '?' && last != '*') continue;
    if (len < pattern.len && fits(p, slice_of(pattern.data, len), bucket, r)) return MATCH_SOME;
    if (last == '*') break;
    tries++;
  }
  return MATCH_NONE;
}

static enum match match_resource(const struct policy *p, const struct resource *one,
                                 struct slice resource, const struct policy_request *r) {
  const struct slice pattern = one->pattern;
  if (slice_eq(pattern, SLICE_LIT("*")) || slice_eq(pattern, SLICE_LIT(ARN_S3 "*")))
    return MATCH_ALL;
  if (r->bound.scope == POLICY_ANY_BUCKET) { /* Only in MinIO does a bucket's path have a slash. */
    const bool of_objects =
        p->dialect != DIALECT_MINIO && memchr(pattern.data, '/', one->plain_len);
    return of_objects ? MATCH_NONE : MATCH_SOME;
  }
  const bool any_key = has_any_key(resource, r);
  if (!any_key && resource.len < one->plain_len) return MATCH_NONE;
  if (any_key) resource.len -= strlen(POLICY_PLACEHOLDER);
  if (memcmp(pattern.data, resource.data, MIN(one->plain_len, resource.len)) != 0)
    return MATCH_NONE;
  return any_key && !depends_on_request(pattern) ? match_keys(p, pattern, resource, r) : MATCH_SOME;
}

bool policy_bound_resource(const struct policy *p, const struct statement *s, struct slice resource,
                           const struct policy_request *r) {
  bool partly = false;
  for (unsigned i = 0; i < s->resource_count; i++) {
    const enum match match = match_resource(p, &s->resources[i], resource, r);
    if (match == MATCH_ALL) return !s->not_resource;
    partly |= match == MATCH_SOME;
  }
  return partly ? policy_bound_assumes(r, s->allow) : s->not_resource;
}
