/* policy.c: see policy.h. Statements; the conditions are policy_cond.c's. */
#include "server/identity/policy/policy.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/words.h"
#include "server/http/token.h"
#include "server/identity/policy/minio.h"
#include "server/identity/policy/policy_bound.h"
#include "server/identity/policy/policy_cond.h"
#include "server/identity/policy/policy_keys.h"
#include "server/identity/policy/policy_parsed.h"

#define ARN_IAM "arn:aws:iam::"
#define ANY_RESOURCE "any" /* of an action outside S3: only "*" matches it */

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
  const char *kind;
  json_t *value;
  if (json_is_string(principal))
    return strcmp(json_string_value(principal), "*") == 0 ? nullptr : "Invalid principal in policy";
  if (!json_is_object(principal) || json_object_size(principal) == 0)
    return "Invalid principal in policy";
  json_object_foreach((json_t *)(uintptr_t)principal, kind, value) {
    const bool known = words_have("AWS CanonicalUser Service Federated", slice_str(kind));
    if (!known || !strings_ok(value)) return "Invalid principal in policy";
  }
  return nullptr;
}

static bool is_of_service(struct slice action, const char *prefix) {
  return action.len > strlen(prefix) && http_slice_starts(action, prefix);
}

bool policy_action_is_outside_s3(struct slice action) {
  return is_of_service(action, "admin:") || is_of_service(action, "kms:") ||
         is_of_service(action, "sts:");
}

static size_t count_of(const json_t *value) {
  return json_is_array(value) ? json_array_size(value) : value != nullptr;
}

static size_t count_outside_s3(const json_t *action) {
  const json_t *one;
  size_t count = 0;
  for (size_t i = 0; (one = one_or_many(action, i)); i++)
    count += policy_action_is_outside_s3(json_slice(one));
  return count;
}

static const char *action_check(const json_t *action, bool identity) {
  const json_t *one;
  if (!strings_ok(action)) return "Policy has invalid action";
  for (size_t i = 0; (one = one_or_many(action, i)); i++) {
    struct slice s = json_slice(one);
    bool known = is_of_service(s, "s3:") || slice_eq(s, SLICE_LIT("*"));
    if (!known && !(identity && (policy_action_is_outside_s3(s) || is_of_service(s, "kofn:"))))
      return identity ? "Policy has invalid action: each is * or begins with s3:, admin:, sts:, "
                        "kms: or kofn:"
                      : "Policy has invalid action";
  }
  return nullptr;
}

static const char *resource_check(const json_t *resource, bool identity) {
  const json_t *one;
  if (!strings_ok(resource)) return "Policy has invalid resource";
  for (size_t i = 0; (one = one_or_many(resource, i)); i++) {
    struct slice s = json_slice(one);
    if (identity && slice_starts_with(s, SLICE_LIT(ARN_KMS))) continue;
    if (!slice_starts_with(s, SLICE_LIT(ARN_S3)) && !slice_eq(s, SLICE_LIT("*")))
      return identity ? "Policy has invalid resource: each is * or begins with " ARN_S3
                      : "Policy has invalid resource";
  }
  return nullptr;
}

/* The field or its Not twin, one of which there must be. */
static const json_t *either(const json_t *from, const char *name, const char *not_name,
                            bool *ret_not) {
  const json_t *plain = json_object_get(from, name), *other = json_object_get(from, not_name);
  *ret_not = other != nullptr;
  return plain && other ? nullptr : plain ? plain : other;
}

static const char *statement_fields(const json_t *json) {
  static const char names[] =
      "Sid Effect Principal NotPrincipal Action NotAction Resource NotResource Condition";
  const char *name;
  json_t *value;
  if (!json_is_object(json)) return "Policies must be valid JSON: a statement is an object";
  json_object_foreach((json_t *)(uintptr_t)json, name, value) {
    if (!words_have(names, slice_str(name))) return "Unknown field in a statement";
  }
  const json_t *sid = json_object_get(json, "Sid");
  return sid && !json_is_string(sid) ? "Sid is a string" : nullptr;
}

static const char *statement_read(const json_t *json, bool identity, struct statement *s) {
  const char *why = statement_fields(json);
  if (why) return why;
  const char *effect = json_string_value(json_object_get(json, "Effect"));
  s->allow = effect && strcmp(effect, "Allow") == 0;
  if (!s->allow && (!effect || strcmp(effect, "Deny") != 0))
    return identity ? "Invalid effect: it is Allow or Deny, with a capital" : "Invalid effect";
  s->principal = either(json, "Principal", "NotPrincipal", &s->not_principal);
  s->action = either(json, "Action", "NotAction", &s->not_action);
  s->resource = either(json, "Resource", "NotResource", &s->not_resource);
  s->json = json;
  s->sid = json_object_get(json, "Sid");
  s->condition = json_object_get(json, "Condition");
  if (identity && (s->principal || s->not_principal))
    return "Policy document should not specify a principal";
  if (!identity) {
    if (!s->principal) return "Missing required field Principal";
    why = principal_check(s->principal);
  }
  if (!why && !s->action) why = "Missing required field Action";
  bool needs_none = identity && !s->not_action && !s->not_resource &&
                    count_outside_s3(s->action) == count_of(s->action);
  if (!why && !s->resource && !needs_none) why = "Missing required field Resource";
  if (!why) why = action_check(s->action, identity);
  if (!why && s->resource) why = resource_check(s->resource, identity);
  if (!why && s->condition) why = policy_cond_check(s->condition);
  return why;
}

/* The words last until this thread parses another policy. They go into XML, JSON and the log, so
 * nothing but printable ASCII is quoted. */
const char *policy_statement_blame(const json_t *json, unsigned number, const char *why) {
  static thread_local char words[320];
  const char *sid = json_string_value(json_object_get(json, "Sid"));
  const bool named = sid && sid[0];
  snprintf(words, sizeof words, "Statement %u%s%.64s%s: %s", number, named ? " (" : "",
           named ? sid : "", named ? ")" : "", why);
  for (char *c = words; *c; c++)
    if ((uint8_t)*c < ' ' || (uint8_t)*c > '~') *c = '?';
  return words;
}

/* Only this version of the policy language has variables. */
#define VERSION_VARIABLES "2012-10-17"

static const char *document_check(const json_t *json, bool identity) {
  const char *name;
  json_t *value;
  if (!json_is_object(json)) return "Policies must be valid JSON and the first byte must be '{'";
  json_object_foreach((json_t *)(uintptr_t)json, name, value) {
    if (identity && strcmp(name, "ID") == 0) continue; /* as MinIO writes it */
    if (strcmp(name, "Version") != 0 && strcmp(name, "Id") != 0 && strcmp(name, "Statement") != 0)
      return "Unknown field in the policy";
  }
  const json_t *version = json_object_get(json, "Version");
  const char *text = json_string_value(version);
  if (version &&
      (!text || (strcmp(text, VERSION_VARIABLES) != 0 && strcmp(text, "2008-10-17") != 0)))
    return "The policy must contain a valid version string";
  return nullptr;
}

/* Prepares what lets a request pass over most statements at a glance. Returns false without
 * memory. */
static bool policy_index(struct policy *p) {
  size_t count = 1; /* never of size 0 */
  for (unsigned i = 0; i < p->count; i++) count += count_of(p->statements[i].resource);
  struct resource *next = p->resources = calloc(count, sizeof *next);
  for (unsigned i = 0; next && i < p->count; i++) {
    struct statement *s = &p->statements[i];
    const json_t *one;
    for (unsigned row = 1; policy_actions[row - 1].name; row++)
      if (actions_match(s->action, slice_str(policy_actions[row - 1].name)) != s->not_action)
        rows_add(s->action_rows, row);
    s->resources = next;
    for (; (one = one_or_many(s->resource, s->resource_count)); s->resource_count++)
      *next++ = (struct resource){json_slice(one), strcspn(json_string_value(one), "*?$")};
  }
  return next != nullptr;
}

static int policy_read(struct slice text, enum dialect dialect, bool identity,
                       struct policy **ret_policy, const char **ret_why) {
  *ret_why = "Policies must be valid JSON and the first byte must be '{'";
  if (text.len > POLICY_BYTES_MAX) {
    *ret_why = "Normalized policy document exceeds the maximum allowed size";
    return ERR_TOO_LARGE;
  }
  if (dialect == DIALECT_MINIO) return minio_policy_read(text, identity, ret_policy, ret_why);
  json_t *json = json_loadb((const char *)text.data, text.len, JSON_REJECT_DUPLICATES, nullptr);
  if (!json) return ERR_INVALID;
  const char *why = document_check(json, identity);
  const json_t *list = json_object_get(json, "Statement"), *one;
  size_t count = count_of(list);
  if (!why && (count == 0 || count > POLICY_STATEMENTS_MAX))
    why = "Missing required field Statement";
  struct policy *p = why ? nullptr : calloc(1, sizeof *p + count * sizeof p->statements[0]);
  for (size_t i = 0; p && !why && (one = one_or_many(list, i)); i++) {
    why = statement_read(one, identity, &p->statements[p->count++]);
    if (why && identity) why = policy_statement_blame(one, p->count, why);
  }
  /* In this copy, no JSON escape hides the name of a key. */
  char *plain = p && !why ? json_dumps(json, JSON_COMPACT) : nullptr;
  if (!plain || !policy_index(p)) {
    json_decref(json);
    free(plain);
    free(p);
    *ret_why = why;
    return why ? ERR_INVALID : -ENOMEM;
  }
  const char *version = json_string_value(json_object_get(json, "Version"));
  p->refs = 1;
  p->dialect = dialect;
  p->of_bucket = !identity;
  p->json = json;
  p->keys = policy_cond_keys_in(plain);
  p->wants_tags = strcasestr(plain, POLICY_KEY_EXISTING_TAG) != nullptr;
  free(plain);
  p->variables = version && strcmp(version, VERSION_VARIABLES) == 0;
  *ret_policy = p;
  return 0;
}

int policy_parse(struct slice json, enum dialect dialect, struct policy **ret_policy,
                 const char **ret_why) {
  return policy_read(json, dialect, false, ret_policy, ret_why);
}

int policy_parse_identity(struct slice json, enum dialect dialect, struct policy **ret_policy,
                          const char **ret_why) {
  return policy_read(json, dialect, true, ret_policy, ret_why);
}

struct policy *policy_ref(struct policy *p) {
  if (p) p->refs++;
  return p;
}

void policy_free(struct policy *p) {
  if (!p || --p->refs > 0) return;
  for (struct statement *s = p->statements; s < p->statements + p->count; s++) {
    json_decref(s->minio.aws_conditions);
    for (struct minio_condition *c = s->minio.conditions, *next; c; c = next) {
      next = c->next;
      free(c);
    }
  }
  free(p->resources);
  json_decref(p->json);
  free(p);
}

/* ---- deciding ---- */

struct slice policy_arn_user(struct slice arn) {
  if (!slice_starts_with(arn, SLICE_LIT(ARN_IAM))) return (struct slice){nullptr, 0};
  struct slice who = slice_of(arn.data + strlen(ARN_IAM), arn.len - strlen(ARN_IAM));
  const struct slice account = http_cut(&who, ':');
  if (slice_eq(who, SLICE_LIT("root"))) return account;
  if (!slice_starts_with(who, SLICE_LIT("user/"))) return (struct slice){nullptr, 0};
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

bool policy_names_user(const struct policy *p, struct slice name) {
  const struct policy_principal user = {.name = name};
  for (unsigned i = 0; p && i < p->count; i++)
    if (principal_fits(p->statements[i].principal, &user, true)) return true;
  return false;
}

static bool resource_fits(const struct statement *s, struct slice arn,
                          const struct policy_request *variables) {
  for (unsigned i = 0; i < s->resource_count; i++) {
    const struct slice pattern = s->resources[i].pattern;
    const size_t plain = s->resources[i].plain_len;
    if (arn.len < plain || (plain > 0 && memcmp(pattern.data, arn.data, plain) != 0)) continue;
    if (pattern.len == plain + 1 && pattern.data[plain] == '*') return true;
    if (policy_fits(slice_of(pattern.data + plain, pattern.len - plain),
                    slice_of(plain > 0 ? arn.data + plain : arn.data, arn.len - plain), variables,
                    false))
      return true;
  }
  return false;
}

/* Returns whether a pattern matches that names the service of an action outside S3, or of kofn's
 * own. Policies with "*" or NotAction are older than the latter, and must not gain it. */
static bool names_action(const struct statement *s, struct slice action) {
  const json_t *one;
  for (size_t i = 0; !s->not_action && (one = one_or_many(s->action, i)); i++) {
    const struct slice pattern = json_slice(one);
    if ((policy_action_is_outside_s3(pattern) || is_of_service(pattern, "kofn:")) &&
        policy_fits(pattern, action, nullptr, true))
      return true;
  }
  return false;
}

/* An action outside S3 has no resource. A pattern that names its service therefore needs none, as
 * in MinIO, while "*" and NotAction reach it only together with the Resource "*", as in AWS. */
static bool covers_outside_s3(const struct statement *s, const struct policy_request *r) {
  if (names_action(s, r->action)) return true;
  if ((s->allow && r->by_service) || actions_match(s->action, r->action) == s->not_action)
    return false;
  return resource_fits(s, SLICE_LIT(ANY_RESOURCE), nullptr) != s->not_resource;
}

/* Variables stand in resources and conditions; in an action they are text in every version. */
static bool statement_covers(const struct policy *p, const struct statement *s,
                             const struct policy_request *r,
                             const struct policy_request *variables) {
  if (r->action_row) {
    if (!rows_have(s->action_rows, r->action_row)) return false;
  } else if (policy_action_is_outside_s3(r->action)) {
    return covers_outside_s3(s, r);
  } else if (s->allow && is_of_service(r->action, "kofn:")) {
    if (!names_action(s, r->action)) return false;
  } else if (actions_match(s->action, r->action) == s->not_action) {
    return false;
  }
  if (r->bound.side && policy_bound_varies(s, r->resource, r))
    return policy_bound_resource(p, s, r->resource, r);
  return resource_fits(s, r->resource, variables) != s->not_resource;
}

static bool statement_speaks(const struct policy *p, const struct statement *s,
                             const struct policy_request *r) {
  if (p->dialect == DIALECT_MINIO) return minio_statement_applies(p, s, r);
  const struct policy_request *variables = p->variables ? r : nullptr;
  if (!statement_covers(p, s, r, variables)) return false;
  if (s->principal &&
      principal_fits(s->principal, &r->principal, r->by_name && s->allow) == s->not_principal)
    return false;
  return !s->condition || policy_cond_holds(s->condition, s->allow, r, variables);
}

/* Disabling a group must not give its members more. So an Allow must apply both with and without
 * the disabled groups in aws:groups, and a Deny in either case. */
static bool statement_applies(const struct policy *p, const struct statement *s,
                              const struct policy_request *r) {
  const bool speaks = statement_speaks(p, s, r);
  for (unsigned i = 0; speaks == s->allow && i < r->value_count; i++) {
    if (!slice_eq(r->values[i].key, SLICE_LIT(POLICY_KEY_DISABLED_GROUPS))) continue;
    struct policy_request as_member = *r;
    as_member.all_groups = true;
    return statement_speaks(p, s, &as_member);
  }
  return speaks;
}

enum policy_verdict policy_judge(const struct policy *p, const struct policy_request *r,
                                 unsigned *ret_statement) {
  enum policy_verdict verdict = POLICY_NOTHING;
  for (unsigned i = 0; i < p->count; i++) {
    const struct statement *s = &p->statements[i];
    if ((s->allow && verdict == POLICY_ALLOW) || !statement_applies(p, s, r)) continue;
    *ret_statement = i;
    if (!s->allow) return POLICY_DENY;
    verdict = POLICY_ALLOW;
  }
  return verdict;
}

enum policy_verdict policy_eval(const struct policy *p, const struct policy_request *r) {
  unsigned statement;
  return policy_judge(p, r, &statement);
}

enum dialect policy_dialect(const struct policy *p) {
  return p ? p->dialect : DIALECT_UNSET;
}

void policy_text_write(const struct policy *p, struct slice text, struct byte_writer *w) {
  json_auto_t *strict =
      json_loadb((const char *)text.data, text.len, JSON_REJECT_DUPLICATES, nullptr);
  char *understood = json_equal(strict, p->json) ? nullptr : json_dumps(p->json, JSON_COMPACT);
  w->failed |= !strict && !understood;
  put_bytes(w, understood ? slice_str(understood) : text);
  free(understood);
}

struct slice policy_sid(const struct policy *p, unsigned statement) {
  return json_slice(p->statements[statement].sid);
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
    if (!s->allow ||
        !(s->minio.for_anonymous || s->not_principal || principal_is_all(s->principal)))
      continue;
    if (!s->condition || !policy_cond_ties(s->condition)) return true;
  }
  return false;
}

bool policy_admits_anonymous(const struct policy *p) {
  for (unsigned i = 0; i < p->count; i++) {
    const struct statement *s = &p->statements[i];
    if (s->allow && s->minio.for_anonymous) return true;
    if (s->allow && s->principal && principal_is_all(s->principal) != s->not_principal) return true;
  }
  return false;
}

bool policy_allows_others(const struct policy *p) {
  for (unsigned i = 0; i < p->count; i++)
    if (p->statements[i].allow && p->statements[i].not_principal) return true;
  return false;
}

bool policy_wants_tags(const struct policy *p) {
  return p && p->wants_tags;
}

uint64_t policy_keys_used(const struct policy *p) {
  return p ? p->keys : 0;
}

/* MinIO compares only up to the first '*', and a '?' may stand for the slash. */
static bool minio_within(const struct policy *p, struct slice bucket) {
  for (const struct resource *r = p->resources; r->pattern.data; r++) {
    for (size_t i = 0; i <= bucket.len && r->pattern.data[i] != '*'; i++) {
      const uint8_t c = r->pattern.data[i];
      if (c != '?' && (i < bucket.len ? c != bucket.data[i] : c != '/' && c != 0)) return false;
      if (c == 0) break;
    }
  }
  return true;
}

bool policy_within(const struct policy *p, struct slice bucket) {
  if (p->dialect == DIALECT_MINIO) return minio_within(p, bucket);
  for (unsigned i = 0; i < p->count; i++) {
    const json_t *one;
    for (size_t j = 0; (one = one_or_many(p->statements[i].resource, j)); j++) {
      struct slice s = json_slice(one);
      if (slice_eq(s, SLICE_LIT("*"))) continue;
      s = slice_of(s.data + strlen(ARN_S3), s.len - strlen(ARN_S3));
      if (!policy_like(http_cut(&s, '/'), bucket)) return false;
    }
  }
  return true;
}
