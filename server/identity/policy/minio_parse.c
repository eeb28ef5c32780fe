/* minio_parse.c: reads a policy as leniently as MinIO does.
 *
 * Field names may have any case, the last of two equal fields counts, unknown fields are ignored,
 * and a policy may have no statement. Each function returns why it refuses, or NULL. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/identity/policy/minio.h"
#include "server/identity/policy/minio_json.h"
#include "server/identity/policy/policy_actions.h"
#include "server/identity/policy/policy_cond.h"
#include "server/identity/policy/policy_keys.h"

static const char no_memory[] = "out of memory";

/* Returns NULL for a field that is absent, null or an empty list. */
static json_t *field_of(const json_t *object, const char *wanted) {
  const char *name;
  json_t *value, *found = nullptr;
  json_object_foreach((json_t *)(uintptr_t)object, name, value) {
    if (strcasecmp(name, wanted) == 0) found = value;
  }
  return json_is_null(found) || !one_or_many(found, 0) ? nullptr : found;
}

/* The message lasts until this thread makes the next one. */
static const char *blame(const char *why, const char *what) {
  static thread_local char words[200];
  snprintf(words, sizeof words, "%s: %.100s", why, what ? what : "it is not a string");
  return words;
}

/* MinIO matches each pattern with the empty name of the anonymous caller. */
static const char *principal_read(const json_t *principal, struct statement *s) {
  const json_t *names = json_is_object(principal) ? field_of(principal, "AWS") : principal, *one;
  if (!names || (names == principal && !slice_eq(json_slice(names), SLICE_LIT("*"))))
    return "The bucket has the dialect minio, in which Principal is \"*\" or {\"AWS\": [\"*\"]}";
  for (size_t i = 0; (one = one_or_many(names, i)); i++) {
    const char *text = json_string_value(one), *rest = text ? text + strspn(text, "*") : nullptr;
    s->minio.for_anonymous |= rest && (!*rest || *rest == '?');
  }
  return nullptr;
}

/* Takes an action that MinIO would refuse. A mistyped one must not leave a Deny without effect. */
static const char *aws_action_read(const json_t *pattern, struct statement *s) {
  const struct slice text = json_slice(pattern);
  bool known = policy_action_is_lacked(text) || policy_action_is_elsewhere(text);
  for (unsigned row = 1; policy_actions[row - 1].name; row++) {
    if (!policy_fits(text, slice_str(policy_actions[row - 1].name), nullptr, true)) continue;
    rows_add(s->minio.aws_rows, row);
    known = true;
  }
  if (known) return nullptr;
  s->minio.unknown_action = pattern;
  const bool has_service =
      slice_starts_with(text, SLICE_LIT("s3")) || policy_action_is_outside_s3(text);
  return s->allow && has_service ? nullptr
                                 : blame("Policy has invalid action", json_string_value(pattern));
}

static bool has_bucket_resource(const struct statement *s) {
  const json_t *list = field_of(s->json, "Resource"), *one;
  for (size_t i = 0; (one = one_or_many(list, i)); i++)
    if (!policy_like(SLICE_LIT("*/*"), json_slice(one))) return true;
  return false;
}

/* MinIO accepts any name in NotAction, and in a bucket's policy beside the bucket's own ARN. */
static const char *actions_read(const struct policy *p, struct statement *s) {
  const bool checked = !s->not_action && !(p->of_bucket && has_bucket_resource(s));
  const char *why = nullptr;
  const json_t *one;
  for (size_t i = 0; !why && (one = one_or_many(s->action, i)); i++) {
    s->minio.has_star |= checked && !p->of_bucket && slice_eq(json_slice(one), SLICE_LIT("*"));
    if (minio_action_exists(json_slice(one))) continue;
    if (checked)
      why = aws_action_read(one, s);
    else
      s->minio.unknown_action = one;
  }
  for (unsigned row = 1; policy_actions[row - 1].name; row++)
    if (minio_action_listed(s, slice_str(policy_actions[row - 1].name)) != s->not_action)
      rows_add(s->action_rows, row);
  return why;
}

static const char *resources_read(const struct policy *p, const json_t *json, struct statement *s) {
  const json_t *plain = field_of(json, "Resource"), *except = field_of(json, "NotResource"), *one;
  const bool needed = p->of_bucket || s->not_action ||
                      (!s->minio.has_star && (s->action_rows[0] || s->action_rows[1] ||
                                              s->minio.aws_rows[0] || s->minio.aws_rows[1]));
  if (needed && !plain == !except) return "A statement needs either Resource or NotResource";
  s->resource = plain ? plain : except;
  s->not_resource = !plain && except;
  for (; (one = one_or_many(s->resource, s->resource_count)); s->resource_count++) {
    const struct slice text = json_slice(one);
    if (!slice_starts_with(text, SLICE_LIT(ARN_S3)) && !slice_starts_with(text, SLICE_LIT("*")) &&
        !slice_starts_with(text, SLICE_LIT(ARN_KMS)))
      return blame("Policy has invalid resource, which must begin with " ARN_S3,
                   json_string_value(one));
  }
  return nullptr;
}

static const char *aws_condition_read(const char *op, const char *key, json_t *values,
                                      struct statement *s) {
  json_auto_t *alone = json_pack("{s:{s:O}}", op, key, values);
  if (!s->minio.aws_conditions) s->minio.aws_conditions = json_object();
  const char *why = alone ? policy_cond_check(alone) : nullptr;
  const int err = json_object_update_recursive(s->minio.aws_conditions, alone);
  return err < 0 ? no_memory : why ? blame(why, key) : nullptr;
}

static const char *conditions_read(struct statement *s) {
  const char *op, *key;
  json_t *keys, *values;
  if (s->condition && !json_is_object(s->condition)) return "Condition is not an object";
  json_object_foreach((json_t *)(uintptr_t)s->condition, op, keys) {
    if (!json_is_object(keys) && !json_is_null(keys)) return blame("Condition has no key", op);
    json_object_foreach(keys, key, values) {
      struct minio_condition c;
      if (!minio_condition_parse(op, key, values, &c)) {
        const char *why = aws_condition_read(op, key, values, s);
        if (why) return why;
        continue;
      }
      struct minio_condition *kept = malloc(sizeof *kept);
      if (!kept) return no_memory;
      *kept = c;
      kept->next = s->minio.conditions;
      s->minio.conditions = kept;
    }
  }
  return nullptr;
}

static const char *statement_read(const struct policy *p, const json_t *json, struct statement *s) {
  const struct slice effect = json_slice(field_of(json, "Effect"));
  const json_t *plain = field_of(json, "Action"), *except = field_of(json, "NotAction");
  *s = (struct statement){.json = json,
                          .sid = field_of(json, "Sid"),
                          .allow = slice_eq(effect, SLICE_LIT("Allow")),
                          .action = plain ? plain : except,
                          .not_action = !plain,
                          .condition = field_of(json, "Condition")};
  if (!s->allow && !slice_eq(effect, SLICE_LIT("Deny")))
    return "Invalid effect: it is Allow or Deny, with a capital";
  if (!plain == !except) return "A statement needs either Action or NotAction";
  const char *why = p->of_bucket ? principal_read(field_of(json, "Principal"), s) : nullptr;
  if (!why) why = actions_read(p, s);
  if (!why) why = resources_read(p, json, s);
  return why ? why : conditions_read(s);
}

/* For these actions, the keys for requested tags have the object's tags too. */
static bool sees_stored_tags(const struct statement *s) {
  static const char *const actions[] = {"s3:GetObject", "s3:GetObjectTagging",
                                        "s3:DeleteObjectTagging"};
  for (const struct minio_condition *c = s->minio.conditions; c; c = c->next)
    for (size_t i = 0; c->key->set == POLICY_SET_MINIO_TAGS && i < ARRAY_LEN(actions); i++)
      if (minio_action_listed(s, slice_str(actions[i])) != s->not_action) return true;
  return false;
}

/* Collects the resources without the beginning of their ARNs, and the condition keys. */
static const char *policy_index(struct policy *p) {
  size_t count = 1; /* An empty one ends the list. */
  for (unsigned i = 0; i < p->count; i++) count += p->statements[i].resource_count;
  struct resource *next = p->resources = calloc(count, sizeof *next);
  char *plain = next ? json_dumps(p->json, JSON_COMPACT) : nullptr;
  if (!plain) return no_memory;
  p->keys = minio_keys_in(plain);
  p->wants_tags = strcasestr(plain, POLICY_KEY_EXISTING_TAG) != nullptr;
  free(plain);
  for (struct statement *s = p->statements; s < p->statements + p->count; s++) {
    p->wants_tags |= sees_stored_tags(s);
    s->resources = next;
    for (unsigned i = 0; i < s->resource_count; i++) {
      const char *text = json_string_value(one_or_many(s->resource, i));
      if (text[0] != '*') text = strstr(text, ":::") + strlen(":::");
      *next++ = (struct resource){slice_str(text), strcspn(text, "*?$")};
    }
  }
  return nullptr;
}

static const char *document_read(struct policy *p, const json_t *list) {
  const json_t *version = field_of(p->json, "Version"), *one;
  const struct slice text = json_slice(version);
  if (!json_is_object(p->json)) return "Policies must be valid JSON and the first byte must be '{'";
  if (text.len > 0 && !slice_eq(text, SLICE_LIT("2012-10-17")) &&
      !slice_eq(text, SLICE_LIT("2008-10-17")))
    return "The policy must contain a valid version string";
  if (!list && text.len == 0 && !json_object_get(p->json, "Statement") && !field_of(p->json, "ID"))
    return "Missing required field Statement";
  while ((one = one_or_many(list, p->count))) {
    const char *why = statement_read(p, one, &p->statements[p->count++]);
    if (why) return why == no_memory ? why : policy_statement_blame(one, p->count, why);
  }
  return policy_index(p);
}

int minio_policy_read(struct slice text, bool identity, struct policy **ret_policy,
                      const char **ret_why) {
  json_error_t fault;
  json_t *json = minio_json_load(text, &fault);
  const json_t *list = field_of(json, "Statement");
  struct policy *p =
      calloc(1, sizeof *p + MAX(json_array_size(list), (size_t)1) * sizeof *p->statements);
  if (!p) {
    json_decref(json);
    return -ENOMEM;
  }
  *p = (struct policy){.refs = 1, .dialect = DIALECT_MINIO, .json = json, .of_bucket = !identity};
  const char *why = document_read(p, list);
  if (why) {
    policy_free(p);
    *ret_why = why;
    return why == no_memory ? -ENOMEM : ERR_INVALID;
  }
  *ret_policy = p;
  return 0;
}
