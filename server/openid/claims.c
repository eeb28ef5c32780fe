/* claims.c: see claims.h. */
#include "server/openid/claims.h"

#include <stdio.h>

#include "config/trim.h"
#include "config/words.h"
#include "server/identity/users_record.h"
#include "server/policy/policy.h"

/* Follows a path with dots. Names may hold dots themselves, as "kubernetes.io" does, so each step
 * takes the longest name that is there. */
static const json_t *claim_find(const json_t *at, const char *path) {
  for (;;) {
    const size_t whole = strlen(path);
    size_t len = whole;
    while (len > 0 && ((len < whole && path[len] != '.') || !json_object_getn(at, path, len)))
      len--;
    if (len == 0) return NULL;
    at = json_object_getn(at, path, len);
    if (len == whole) return at;
    path += len + 1;
  }
}

static size_t item_count(const json_t *claim) {
  return json_is_array(claim) ? json_array_size(claim) : claim != NULL;
}

/* Returns an item as text, or NULL for one that has no such form. */
static const char *item_text(const json_t *claim, size_t i, char number[32]) {
  const json_t *item = json_is_array(claim) ? json_array_get(claim, i) : claim;
  if (json_is_boolean(item)) return json_is_true(item) ? "true" : "false";
  if (!json_is_integer(item)) return json_string_value(item);
  snprintf(number, 32, "%" JSON_INTEGER_FORMAT, json_integer_value(item));
  return number;
}

static bool rule_holds(const struct config_claim_rule *rule, const json_t *claims) {
  const json_t *claim = claim_find(claims, rule->claim);
  for (size_t i = 0; i < item_count(claim); i++) {
    char number[32];
    const char *text = item_text(claim, i, number);
    if (text && policy_like(slice_str(rule->value), slice_str(text))) return true;
  }
  return false;
}

/* Skips what the list has already, and what no policy or group can be called. Returns false if the
 * list is full. */
static bool list_add(char list[CLAIMS_LIST_BYTES_MAX + 1], struct slice name) {
  char text[USERS_LINK_NAME_BYTES_MAX + 1];
  unsigned count = 0;
  struct slice other;
  if (name.len == 0 || name.len >= sizeof text) return true;
  memcpy(text, name.data, name.len);
  text[name.len] = 0;
  if (!link_name_valid(text)) return true;
  for (const char *left = list; words_next(&left, &other); count++)
    if (slice_eq(other, name)) return true;
  size_t len = strlen(list);
  if (count == USERS_LINKS_MAX || len + (len > 0) + name.len > CLAIMS_LIST_BYTES_MAX) return false;
  if (len > 0) list[len++] = ',';
  memcpy(list + len, text, name.len + 1);
  return true;
}

static bool list_add_words(char *list, const char *words) {
  struct slice name;
  while (words_next(&words, &name))
    if (!list_add(list, name)) return false;
  return true;
}

/* A single text is split at its commas, as MinIO does. Nothing else is split, or a group
 * "former admins" would bring the rights of "admins". */
static bool list_add_claim(char *list, const json_t *claims, const char *path) {
  const json_t *claim = path ? claim_find(claims, path) : NULL;
  for (const char *text = json_string_value(claim); text && *text;) {
    const size_t len = strcspn(text, ",");
    if (!list_add(list, trim(slice_of(text, len)))) return false;
    text += len + (text[len] == ',');
  }
  for (size_t i = 0; i < json_array_size(claim); i++) {
    const char *text = json_string_value(json_array_get(claim, i));
    if (text && !list_add(list, slice_str(text))) return false;
  }
  return true;
}

static bool name_take(const json_t *claims, const char *path, char out[CLAIMS_NAME_BYTES_MAX + 1]) {
  const char *text = json_string_value(claim_find(claims, path));
  if (!text || !display_text_valid(text, CLAIMS_NAME_BYTES_MAX)) return false;
  memcpy(out, text, strlen(text) + 1);
  return true;
}

/* sts/source.c adds iss, sub and groups, which the session token has in other places. */
static bool variables_take(const json_t *claims, char out[CLAIMS_LIST_BYTES_MAX + 1]) {
  static const char *const names[] = {
      "aud", "client_id", "scope",      "email",       "preferred_username",
      "upn", "name",      "given_name", "family_name", "nickname"};
  json_t *kept = json_object();
  bool whole = kept != NULL;
  for (size_t i = 0; whole && i < ARRAY_LEN(names); i++) {
    json_t *claim = json_object_get(claims, names[i]);
    if (json_is_string(claim) || json_is_array(claim))
      whole = json_object_set(kept, names[i], claim) == 0;
  }
  const size_t len = whole ? json_dumpb(kept, out, CLAIMS_LIST_BYTES_MAX, JSON_COMPACT) : 0;
  json_decref(kept);
  out[MIN(len, CLAIMS_LIST_BYTES_MAX)] = 0;
  return len > 0 && len <= CLAIMS_LIST_BYTES_MAX;
}

const char *claims_map(const struct config_provider *provider, const json_t *claims,
                       struct claims_caller *ret_caller) {
  struct claims_caller c = {.subject = ""};
  if (!name_take(claims, "sub", c.subject)) return "The token has no sub of 1 to 255 bytes.";
  if (!name_take(claims, provider->user_claim, c.user))
    return "The token lacks the claim that user_claim names, as a text of 1 to 255 bytes.";
  bool fits = list_add_claim(c.policies, claims, provider->policy_claim) &&
              list_add_claim(c.groups, claims, provider->groups_claim);
  for (unsigned i = 0; fits && i < provider->rule_count; i++) {
    const struct config_claim_rule *rule = &provider->rules[i];
    if (rule_holds(rule, claims))
      fits = list_add_words(c.policies, rule->policies) && list_add_words(c.groups, rule->groups);
  }
  /* Leaving some out could leave out a Deny. */
  if (!fits)
    return "The token gives more than 32 policies or groups, or 1024 bytes of such names. The "
           "provider's "
           "rules can pick those that matter.";
  if (!c.policies[0] && !c.groups[0]) return "The token's claims give no policy and no group.";
  if (!variables_take(claims, c.variables))
    return "The token's claims about its user exceed 1024 bytes.";
  *ret_caller = c;
  return NULL;
}
