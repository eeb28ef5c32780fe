/* policy.c: see policy.h. Statements; the conditions are policy_cond.c's. */
#include "server/policy/policy.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/http/token.h"
#include "server/policy/policy_cond.h"
#include "server/policy/policy_keys.h"
#include "server/policy/policy_parsed.h"

#define ARN_IAM "arn:aws:iam::"

/* ---- reading ---- */

static bool strings_ok(const json_t *value) {
  const json_t *one;
  if (!one_or_many(value, 0)) return false;
  for (size_t i = 0; (one = one_or_many(value, i)); i++) {
    if (!json_is_string(one) || json_string_length(one) == 0) return false;
    size_t len = json_string_length(one), variables = 0;
    for (const char *s = json_string_value(one); (s = strstr(s, "${")); s += 2) variables++;
    if (len + variables * POLICY_VALUE_MAX > POLICY_PATTERN_MAX) return false;
  }
  return true;
}

static const char *principal_check(const json_t *principal) {
  static const char *const kinds[] = {"AWS", "CanonicalUser", "Service", "Federated"};
  const char *kind;
  json_t *value;
  if (json_is_string(principal))
    return strcmp(json_string_value(principal), "*") == 0 ? NULL : "Invalid principal in policy";
  if (!json_is_object(principal) || json_object_size(principal) == 0)
    return "Invalid principal in policy";
  json_object_foreach((json_t *)(uintptr_t)principal, kind, value) {
    bool known = false;
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) known |= strcmp(kind, kinds[i]) == 0;
    if (!known || !strings_ok(value)) return "Invalid principal in policy";
  }
  return NULL;
}

static const char *action_check(const json_t *action) {
  const json_t *one;
  if (!strings_ok(action)) return "Policy has invalid action";
  for (size_t i = 0; (one = one_or_many(action, i)); i++) {
    struct slice s = json_slice(one);
    bool s3 = s.len > 3 && http_slice_is(slice_of(s.data, 3), "s3:");
    if (!s3 && !slice_eq(s, SLICE_LIT("*"))) return "Policy has invalid action";
  }
  return NULL;
}

static const char *resource_check(const json_t *resource) {
  const json_t *one;
  if (!strings_ok(resource)) return "Policy has invalid resource";
  for (size_t i = 0; (one = one_or_many(resource, i)); i++) {
    struct slice s = json_slice(one);
    if (!slice_starts_with(s, SLICE_LIT(ARN_S3)) && !slice_eq(s, SLICE_LIT("*")))
      return "Policy has invalid resource";
  }
  return NULL;
}

/* The field or its Not twin, one of which there must be. */
static const json_t *either(const json_t *from, const char *name, const char *not_name,
                            bool *ret_not) {
  const json_t *plain = json_object_get(from, name), *other = json_object_get(from, not_name);
  *ret_not = other != NULL;
  return plain && other ? NULL : plain ? plain : other;
}

static const char *statement_fields(const json_t *json) {
  static const char *const names[] = {"Sid",          "Effect",      "Principal",
                                      "NotPrincipal", "Action",      "NotAction",
                                      "Resource",     "NotResource", "Condition"};
  const char *name;
  json_t *value;
  if (!json_is_object(json)) return "Policies must be valid JSON: a statement is an object";
  json_object_foreach((json_t *)(uintptr_t)json, name, value) {
    bool known = false;
    for (size_t i = 0; i < ARRAY_LEN(names); i++) known |= strcmp(name, names[i]) == 0;
    if (!known) return "Unknown field in a statement";
  }
  const json_t *sid = json_object_get(json, "Sid");
  return sid && !json_is_string(sid) ? "Sid is a string" : NULL;
}

static const char *statement_read(const json_t *json, bool identity, struct statement *s) {
  const char *why = statement_fields(json);
  if (why) return why;
  const char *effect = json_string_value(json_object_get(json, "Effect"));
  s->allow = effect && strcmp(effect, "Allow") == 0;
  if (!s->allow && (!effect || strcmp(effect, "Deny") != 0)) return "Invalid effect";
  s->principal = either(json, "Principal", "NotPrincipal", &s->not_principal);
  s->action = either(json, "Action", "NotAction", &s->not_action);
  s->resource = either(json, "Resource", "NotResource", &s->not_resource);
  s->condition = json_object_get(json, "Condition");
  if (identity && (s->principal || s->not_principal))
    return "Policy document should not specify a principal";
  if (!identity) {
    if (!s->principal) return "Missing required field Principal";
    why = principal_check(s->principal);
  }
  if (!why && !s->action) why = "Missing required field Action";
  if (!why && !s->resource) why = "Missing required field Resource";
  if (!why) why = action_check(s->action);
  if (!why) why = resource_check(s->resource);
  if (!why && s->condition) why = policy_cond_check(s->condition);
  return why;
}

/* Only this version of the policy language has variables. */
#define VERSION_VARIABLES "2012-10-17"

static const char *document_check(const json_t *json) {
  const char *name;
  json_t *value;
  if (!json_is_object(json)) return "Policies must be valid JSON and the first byte must be '{'";
  json_object_foreach((json_t *)(uintptr_t)json, name, value) {
    if (strcmp(name, "Version") != 0 && strcmp(name, "Id") != 0 && strcmp(name, "Statement") != 0)
      return "Unknown field in the policy";
  }
  const json_t *version = json_object_get(json, "Version");
  const char *text = json_string_value(version);
  if (version &&
      (!text || (strcmp(text, VERSION_VARIABLES) != 0 && strcmp(text, "2008-10-17") != 0)))
    return "The policy must contain a valid version string";
  return NULL;
}

static int policy_read(struct slice text, bool identity, struct policy **ret_policy,
                       const char **ret_why) {
  *ret_why = "Policies must be valid JSON and the first byte must be '{'";
  if (text.len > POLICY_BYTES_MAX) {
    *ret_why = "Normalized policy document exceeds the maximum allowed size";
    return ERR_TOO_LARGE;
  }
  json_t *json = json_loadb((const char *)text.data, text.len, JSON_REJECT_DUPLICATES, NULL);
  if (!json) return ERR_INVALID;
  const char *why = document_check(json);
  const json_t *list = json_object_get(json, "Statement"), *one;
  size_t count = json_is_array(list) ? json_array_size(list) : list ? 1 : 0;
  if (!why && (count == 0 || count > POLICY_STATEMENTS_MAX))
    why = "Missing required field Statement";
  struct policy *p = why ? NULL : calloc(1, sizeof *p + count * sizeof p->statements[0]);
  for (size_t i = 0; p && !why && (one = one_or_many(list, i)); i++)
    why = statement_read(one, identity, &p->statements[p->count++]);
  /* In this copy, no JSON escape hides the name of a key. */
  char *plain = p && !why ? json_dumps(json, JSON_COMPACT) : NULL;
  if (!plain) {
    json_decref(json);
    free(p);
    *ret_why = why;
    return why ? ERR_INVALID : -ENOMEM;
  }
  const char *version = json_string_value(json_object_get(json, "Version"));
  p->json = json;
  p->keys = policy_cond_keys_in(plain);
  p->wants_tags = strcasestr(plain, POLICY_KEY_EXISTING_TAG) != NULL;
  free(plain);
  p->variables = version && strcmp(version, VERSION_VARIABLES) == 0;
  *ret_policy = p;
  return 0;
}

int policy_parse(struct slice json, struct policy **ret_policy, const char **ret_why) {
  return policy_read(json, false, ret_policy, ret_why);
}

int policy_parse_identity(struct slice json, struct policy **ret_policy, const char **ret_why) {
  return policy_read(json, true, ret_policy, ret_why);
}

void policy_free(struct policy *p) {
  if (!p) return;
  json_decref(p->json);
  free(p);
}

/* ---- deciding ---- */

struct slice policy_arn_user(struct slice arn) {
  if (!slice_starts_with(arn, SLICE_LIT(ARN_IAM))) return (struct slice){NULL, 0};
  struct slice rest = slice_of(arn.data + strlen(ARN_IAM), arn.len - strlen(ARN_IAM));
  const uint8_t *colon = rest.data ? memchr(rest.data, ':', rest.len) : NULL;
  if (!colon) return (struct slice){NULL, 0};
  struct slice who = slice_of(colon + 1, (size_t)(rest.data + rest.len - colon - 1));
  if (slice_eq(who, SLICE_LIT("root"))) return slice_of(rest.data, (size_t)(colon - rest.data));
  if (!slice_starts_with(who, SLICE_LIT("user/"))) return (struct slice){NULL, 0};
  const uint8_t *slash = memrchr(who.data, '/', who.len);
  return slice_of(slash + 1, (size_t)(who.data + who.len - slash - 1));
}

static bool same(struct slice a, struct slice b) {
  return a.len > 0 && slice_eq(a, b);
}

static bool principal_is(const char *kind, struct slice text, const struct policy_principal *p,
                         bool by_name) {
  if (strcmp(kind, "CanonicalUser") == 0) return same(text, p->canonical_id);
  if (strcmp(kind, "AWS") != 0) return false;
  if (slice_eq(text, SLICE_LIT("*"))) return !by_name;
  if (p->anonymous) return false;
  struct slice user = policy_arn_user(text);
  if (user.data) return same(user, p->name) || same(user, p->canonical_id);
  return same(text, p->name) || same(text, p->canonical_id) || same(text, p->access_key);
}

static bool principal_fits(const json_t *principal, const struct policy_principal *p,
                           bool by_name) {
  const char *kind;
  json_t *value;
  if (json_is_string(principal)) return !by_name; /* "*" */
  json_object_foreach((json_t *)(uintptr_t)principal, kind, value) {
    const json_t *one;
    for (size_t i = 0; (one = one_or_many(value, i)); i++)
      if (principal_is(kind, json_slice(one), p, by_name)) return true;
  }
  return false;
}

static bool some_fits(const json_t *patterns, struct slice text,
                      const struct policy_request *variables, bool any_case) {
  const json_t *one;
  for (size_t i = 0; (one = one_or_many(patterns, i)); i++)
    if (policy_fits(json_slice(one), text, variables, any_case)) return true;
  return false;
}

/* Variables stand in resources and conditions; in an action they are text in every version. */
static bool statement_speaks(const struct policy *p, const struct statement *s,
                             const struct policy_request *r) {
  const struct policy_request *variables = p->variables ? r : NULL;
  if (s->principal &&
      principal_fits(s->principal, &r->principal, r->by_name && s->allow) == s->not_principal)
    return false;
  if (some_fits(s->action, r->action, NULL, true) == s->not_action) return false;
  if (some_fits(s->resource, r->resource, variables, false) == s->not_resource) return false;
  return !s->condition || policy_cond_holds(s->condition, r, variables);
}

enum policy_verdict policy_eval(const struct policy *p, const struct policy_request *r) {
  enum policy_verdict verdict = POLICY_NOTHING;
  for (unsigned i = 0; i < p->count; i++) {
    if (!statement_speaks(p, &p->statements[i], r)) continue;
    if (!p->statements[i].allow) return POLICY_DENY;
    verdict = POLICY_ALLOW;
  }
  return verdict;
}

static bool principal_is_all(const json_t *principal) {
  const json_t *aws = json_object_get(principal, "AWS"), *one;
  if (json_is_string(principal)) return true;
  for (size_t i = 0; aws && (one = one_or_many(aws, i)); i++)
    if (strcmp(json_string_value(one), "*") == 0) return true;
  return false;
}

bool policy_is_public(const struct policy *p) {
  for (unsigned i = 0; i < p->count; i++) {
    const struct statement *s = &p->statements[i];
    if (!s->allow || !s->principal) continue;
    if (!s->not_principal && !principal_is_all(s->principal)) continue;
    if (!s->condition || !policy_cond_ties(s->condition)) return true;
  }
  return false;
}

bool policy_allows_others(const struct policy *p) {
  for (unsigned i = 0; i < p->count; i++)
    if (p->statements[i].allow && p->statements[i].not_principal) return true;
  return false;
}

bool policy_wants_tags(const struct policy *p) {
  return p->wants_tags;
}

uint64_t policy_keys_used(const struct policy *p) {
  return p ? p->keys : 0;
}

bool policy_within(const struct policy *p, struct slice bucket) {
  for (unsigned i = 0; i < p->count; i++) {
    const json_t *one;
    for (size_t j = 0; (one = one_or_many(p->statements[i].resource, j)); j++) {
      struct slice s = json_slice(one);
      if (slice_eq(s, SLICE_LIT("*"))) continue;
      s = slice_of(s.data + strlen(ARN_S3), s.len - strlen(ARN_S3));
      const uint8_t *slash = s.data ? memchr(s.data, '/', s.len) : NULL;
      if (slash) s.len = (size_t)(slash - s.data);
      if (!policy_like(s, bucket)) return false;
    }
  }
  return true;
}
