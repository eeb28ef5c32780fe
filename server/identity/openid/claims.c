/* claims.c: see claims.h. */
#include "server/identity/openid/claims.h"

#include <stdio.h>

#include "config/config.h"
#include "config/trim.h"
#include "config/words.h"
#include "server/identity/policy/policy.h"
#include "server/identity/policy/policy_keys.h"
#include "server/identity/policy/policy_parsed.h"
#include "server/identity/users_record.h"

/* Follows a path with dots. Names may hold dots themselves, as "kubernetes.io" does, so each step
 * takes the longest name that is there. */
static const json_t *claim_find(const json_t *at, const char *path) {
  for (;;) {
    const size_t whole = strlen(path);
    size_t len = whole;
    while (len > 0 && ((len < whole && path[len] != '.') || !json_object_getn(at, path, len)))
      len--;
    if (len == 0) return nullptr;
    at = json_object_getn(at, path, len);
    if (len == whole) return at;
    path += len + 1;
  }
}

/* Returns an item as text, or NULL for one that has no such form. */
static const char *item_text(const json_t *item, char number[32]) {
  if (json_is_boolean(item)) return json_is_true(item) ? "true" : "false";
  if (!json_is_integer(item)) return json_string_value(item);
  snprintf(number, 32, "%" JSON_INTEGER_FORMAT, json_integer_value(item));
  return number;
}

static bool rule_holds(const struct config_claim_rule *rule, const json_t *claims) {
  const json_t *claim = claim_find(claims, rule->claim);
  for (size_t i = 0; one_or_many(claim, i); i++) {
    char number[32];
    const char *text = item_text(one_or_many(claim, i), number);
    if (text && policy_like(slice_str(rule->value), slice_str(text))) return true;
  }
  return false;
}

/* Returns false without memory. */
static bool list_add(json_t *list, struct slice name) {
  return name.len == 0 ||
         json_object_setn_new(list, (const char *)name.data, name.len, json_true()) == 0;
}

static bool list_add_words(json_t *list, const char *words) {
  struct slice name;
  while (words_next(&words, &name))
    if (!list_add(list, name)) return false;
  return true;
}

static bool list_add_split(json_t *list, const char *text) {
  while (text && *text) {
    const size_t len = strcspn(text, ",");
    if (!list_add(list, trim(slice_of(text, len)))) return false;
    text += len + (text[len] == ',');
  }
  return true;
}

/* As in MinIO, commas separate the names in a single text, and in the items of a list of policies.
 * Nothing else is split, or a group "former,admins" would bring the rights of "admins". */
static bool list_add_claim(json_t *list, const json_t *claims, const char *path, bool split_items) {
  const json_t *claim = path ? claim_find(claims, path) : nullptr;
  for (size_t i = 0; i < json_array_size(claim); i++) {
    const char *text = json_string_value(json_array_get(claim, i));
    if (!(split_items ? list_add_split(list, text) : list_add(list, slice_str(text)))) return false;
  }
  return list_add_split(list, json_string_value(claim));
}

static bool name_take(const json_t *claims, const char *path, char out[CLAIMS_NAME_BYTES_MAX + 1]) {
  const char *text = json_string_value(claim_find(claims, path));
  if (!text || !display_text_valid(text, CLAIMS_NAME_BYTES_MAX)) return false;
  memcpy(out, text, strlen(text) + 1);
  return true;
}

const char *claims_map(const struct config_provider *provider, json_t *claims,
                       struct claims_caller *ret_caller) {
  struct claims_caller c = {.subject = ""};
  if (!name_take(claims, "sub", c.subject)) return "The token has no sub of 1 to 255 bytes.";
  if (!name_take(claims, provider->user_claim, c.user))
    return "The token lacks the claim that user_claim names, as a text of 1 to 255 bytes.";
  c.policies = json_object();
  c.groups = json_object();
  c.claims = json_incref(claims);
  bool whole = c.policies && c.groups &&
               list_add_claim(c.policies, claims, provider->policy_claim, true) &&
               list_add_claim(c.groups, claims, provider->groups_claim, false);
  for (unsigned i = 0; whole && i < provider->rule_count; i++) {
    const struct config_claim_rule *rule = &provider->rules[i];
    if (rule_holds(rule, claims))
      whole = list_add_words(c.policies, rule->policies) && list_add_words(c.groups, rule->groups);
  }
  if (!whole || json_object_size(c.policies) + json_object_size(c.groups) == 0) {
    claims_caller_free(&c);
    return whole ? "The token's claims give no policy and no group." : "The host is out of memory.";
  }
  *ret_caller = c;
  return nullptr;
}

void claims_caller_free(struct claims_caller *c) {
  json_decref(TAKE(c->policies));
  json_decref(TAKE(c->groups));
  json_decref(TAKE(c->claims));
}

/* ---- the values of "jwt:" keys ---- */

/* MinIO's policies see the claim "groups" whatever groups_claim says. */
static json_t *variables_groups(const struct claims_caller *c, enum dialect dialect,
                                const char *known_groups) {
  const json_t *claim = dialect == DIALECT_MINIO ? json_object_get(c->claims, "groups") : nullptr;
  json_t *names = json_copy(c->groups), *list = json_array(), *unused;
  bool whole = names && json_object_size(names) == json_object_size(c->groups);
  const char *name;
  for (size_t i = 0; one_or_many(claim, i); i++) {
    name = json_string_value(one_or_many(claim, i));
    if (name) whole &= list_add(names, slice_str(name));
  }
  for (struct slice known; words_next(&known_groups, &known);)
    json_object_deln(names, (const char *)known.data, known.len);
  json_object_foreach(names, name, unused) {
    whole &= json_array_append_new(list, json_string(name)) == 0;
  }
  json_decref(names);
  if (!whole) json_decref(TAKE(list));
  return list;
}

/* MinIO also finds a claim whose name has capitals. */
static json_t *variables_claim(json_t *claims, const char *wanted, enum dialect dialect) {
  const char *name;
  json_t *claim = json_object_get(claims, wanted);
  if (claim || dialect != DIALECT_MINIO) return claim;
  json_object_foreach(claims, name, claim) {
    if (strcasecmp(name, wanted) == 0) return claim;
  }
  return nullptr;
}

json_t *claims_variables(const struct claims_caller *c, enum dialect dialect,
                         const char *known_groups) {
  static const char *const names[] = {POLICY_CLAIMS_COPIED};
  json_t *kept = json_pack("{s:o}", "groups", variables_groups(c, dialect, known_groups));
  for (size_t i = 0; kept && i < ARRAY_LEN(names); i++) {
    json_t *claim = variables_claim(c->claims, names[i], dialect);
    if (!json_is_string(claim) && !json_is_array(claim)) continue;
    if (json_object_set(kept, names[i], claim) < 0) json_decref(TAKE(kept));
  }
  return kept;
}
