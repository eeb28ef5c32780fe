/* rules.c: what all handlers share: who may do what, and the fields of a request. See txn.h. */
#include <inttypes.h>

#include "server/identity/builtin.h"
#include "server/identity/directory/txn.h"
#include "server/identity/operator.h"
#include "server/identity/rights.h"
#include "server/xml/read.h"

const char *const directory_actions[] = {"admin:AddUserToGroup",
                                         "admin:AttachUserOrGroupPolicy",
                                         "admin:CreatePolicy",
                                         "admin:CreateServiceAccount",
                                         "admin:CreateUser",
                                         "admin:DeletePolicy",
                                         "admin:DeleteUser",
                                         "admin:DisableGroup",
                                         "admin:DisableUser",
                                         "admin:EnableGroup",
                                         "admin:EnableUser",
                                         "admin:GetGroup",
                                         "admin:GetPolicy",
                                         "admin:GetUser",
                                         "admin:ListGroups",
                                         "admin:ListServiceAccounts",
                                         "admin:ListUserPolicies",
                                         "admin:ListUsers",
                                         "admin:RemoveServiceAccount",
                                         "admin:RemoveUserFromGroup",
                                         "admin:UpdatePolicyAssociation",
                                         "admin:UpdateServiceAccount",
                                         nullptr};

/* ---- who may ---- */

bool directory_serves_own_keys(const struct s3_identity *caller) {
  return caller->principal->is_stored && !s3_identity_is_limited(caller);
}

const char *directory_action_for(const struct s3_identity *caller, const char *action) {
  static const struct {
    const char *aws, *minio;
  } rows[] = {{"admin:DisableUser", "admin:EnableUser"},
              {"admin:DisableGroup", "admin:EnableGroup"},
              {"admin:RemoveUserFromGroup", "admin:AddUserToGroup"}};
  if (!caller || caller->principal->dialect != DIALECT_MINIO) return action;
  for (size_t i = 0; i < ARRAY_LEN(rows); i++)
    if (strcasecmp(action, rows[i].aws) == 0) return rows[i].minio;
  return action;
}

void directory_add_duration(struct s3_values *values, const json_t *expires, uint64_t wall_ms) {
  uint64_t expires_ms = 0;
  char seconds[24];
  if (!json_is_string(expires) ||
      xml_timestamp(slice_str(json_string_value(expires)), &expires_ms) < 0 || expires_ms == 0)
    return;
  snprintf(seconds, sizeof seconds, "%" PRIu64, (expires_ms - MIN(wall_ms, expires_ms)) / 1000);
  s3_values_add(values, "svc:durationseconds", slice_str(seconds));
}

bool directory_admits(const struct directory_request *request, uint64_t wall_ms) {
  const struct operator_asks asks = {request->caller, request->req, wall_ms};
  if (!request->caller) return true;
  for (const char *const *action = directory_actions; *action; action++)
    if (operator_judge(&asks, *action, false, nullptr) == POLICY_ALLOW) return true;
  return request->kind == DIRECTORY_KEYS && directory_serves_own_keys(request->caller);
}

bool txn_is_root(const struct txn *t) {
  return !t->r.caller || (operator_is_root(t->r.caller) && !s3_identity_is_limited(t->r.caller));
}

static enum policy_verdict judge(const struct txn *t, const char *action, struct reason *why) {
  if (!t->r.caller) return POLICY_ALLOW;
  _cleanup_(s3_values_free) struct s3_values given = {nullptr};
  const struct operator_asks asks = {t->r.caller, t->r.req, env_wall_ms(t->o->env), &given};
  if (t->r.kind == DIRECTORY_KEYS)
    directory_add_duration(&given, json_object_get(t->r.in, "expires"), asks.wall_ms);
  return operator_judge(&asks, directory_action_for(t->r.caller, action), false, why);
}

enum policy_verdict txn_judge(const struct txn *t, const char *action) {
  return judge(t, action, nullptr);
}

bool txn_needs(struct txn *t, const char *action) {
  struct reason why = {REASON_NO_POLICY};
  char words[REASON_BYTES];
  if (judge(t, action, &why) == POLICY_ALLOW) return t->authorized = true;
  reason_words(&why, directory_action_for(t->r.caller, action), words);
  return txn_refuse(t, DIRECTORY_DENIED, "%s", words);
}

bool txn_needs_any(struct txn *t, const char *const *actions) {
  while (actions[1] && txn_judge(t, actions[0]) != POLICY_ALLOW) actions++;
  return txn_needs(t, actions[0]);
}

bool txn_needs_to_see(struct txn *t, const char *all, const char *one) {
  const bool by_one =
      t->r.name && (txn_judge(t, one) != POLICY_NOTHING || txn_judge(t, all) != POLICY_ALLOW);
  return txn_needs(t, by_one ? one : all);
}

/* MinIO has two names for this right. */
bool txn_needs_attach(struct txn *t) {
  static const char first[] = "admin:AttachUserOrGroupPolicy";
  static const char second[] = "admin:UpdatePolicyAssociation";
  const enum policy_verdict one = txn_judge(t, first), other = txn_judge(t, second);
  return txn_needs(t, one == POLICY_NOTHING && other != POLICY_NOTHING ? second : first);
}

/* ---- fields ---- */

bool txn_has(const struct txn *t, const char *field) {
  return json_object_get(t->r.in, field) != nullptr;
}

bool txn_take_text(struct txn *t, const char *field, char *out, size_t cap, const char *rule) {
  const json_t *value = json_object_get(t->r.in, field);
  const char *text = json_string_value(value);
  const size_t len = json_string_length(value);
  if (!value) return true;
  if (!text || len >= cap || strlen(text) != len) {
    const bool is_policy = strcmp(field, "policy") == 0;
    return txn_refuse(t, is_policy ? DIRECTORY_MALFORMED_POLICY : DIRECTORY_INVALID, "%s", rule);
  }
  memcpy(out, text, len + 1);
  return true;
}

bool txn_take_label(struct txn *t, const char *field, char *out, size_t cap) {
  char rule[96];
  snprintf(rule, sizeof rule, "%s: up to %zu bytes without control characters", field, cap - 1);
  return txn_take_text(t, field, out, cap, rule) && (!out[0] || display_text_valid(out, cap - 1) ||
                                                     txn_refuse(t, DIRECTORY_INVALID, "%s", rule));
}

bool txn_take_flag(struct txn *t, const char *field, bool *out) {
  const json_t *value = json_object_get(t->r.in, field);
  if (value && !json_is_boolean(value))
    return txn_refuse(t, DIRECTORY_INVALID, "%s: true or false", field);
  if (value) *out = json_is_true(value);
  return true;
}

bool txn_take_dialect(struct txn *t, enum dialect *dialect) {
  const json_t *name = json_object_get(t->r.in, "dialect");
  if (t->r.dialect != DIALECT_UNSET)
    *dialect = t->r.dialect;
  else if (name && dialect_parse(slice_str(json_string_value(name)), dialect) < 0)
    return txn_refuse(t, DIRECTORY_INVALID, "dialect: aws or minio");
  return true;
}

bool txn_has_link_name(struct txn *t) {
  return (t->r.name && link_name_valid(t->r.name)) ||
         txn_refuse(t, DIRECTORY_INVALID,
                    "name: 1 to %d of A-Z a-z 0-9 . _ - @ + = :", USERS_LINK_NAME_BYTES_MAX);
}

/* It is not 0, and fits the integers of every JSON reader. */
uint64_t txn_new_id(struct txn *t) {
  uint64_t id;
  env_random(t->o->env, &id, sizeof id);
  return id >> 11 | 1;
}

void txn_audit_policy(struct txn *t, const char *operation, const char *subject,
                      const char *of_user, const char *text, enum dialect dialect) {
  const bool named =
      dialect == DIALECT_MINIO || t->r.dialect != DIALECT_UNSET || txn_has(t, "dialect");
  json_auto_t *both = named ? json_sprintf("dialect %s: %s", dialect_name(dialect), text) : nullptr;
  txn_audit(t, operation, subject, of_user, both ? json_string_value(both) : text);
}

void txn_audit_fields(struct txn *t, const char *operation, const char *subject) {
  static const char *const fields[] = {"enabled",      "create_buckets",  "policies",
                                       "add_policies", "remove_policies", "groups",
                                       "add_groups",   "remove_groups",   "dialect"};
  json_auto_t *shown = json_object();
  for (size_t i = 0; i < ARRAY_LEN(fields); i++)
    if (txn_has(t, fields[i]))
      json_object_set(shown, fields[i], json_object_get(t->r.in, fields[i]));
  const bool plain =
      json_object_size(shown) == 0 || (json_object_size(t->r.in) == 1 && txn_has(t, "enabled"));
  _cleanup_free_ char *text = plain ? nullptr : json_dumps(shown, JSON_COMPACT);
  txn_audit(t, operation, subject, nullptr, text);
}

/* ---- links ---- */

bool txn_is_idle(const struct txn *t, struct links_change change) {
  return change.asked && !change.adds && !change.removes && json_object_size(t->r.in) == 1;
}

static bool is_policy_prefix(const char *prefix) {
  return strcmp(prefix, POLICY_KEY_PREFIX) == 0;
}

static bool target_is_builtin(const char *prefix, const char *name) {
  return is_policy_prefix(prefix) && builtin_policy_find(name) >= 0;
}

static void target_want(struct txn *t, const char *prefix, const char *name) {
  if (!target_is_builtin(prefix, name)) txn_want(t, prefix, name);
}

/* Returns whether the group or policy exists. A built-in policy has the id 0. */
static bool target_find(struct txn *t, const char *prefix, const char *name, uint64_t *ret_id) {
  const bool builtin = target_is_builtin(prefix, name);
  if (!builtin && !txn_doc(t, prefix, name).data) return false;
  *ret_id = builtin ? 0 : txn_doc_id(t, prefix, name);
  return true;
}

static bool target_needed(struct txn *t, const char *prefix, const char *name, uint64_t *ret_id) {
  if (target_find(t, prefix, name, ret_id)) return true;
  return is_policy_prefix(prefix)
             ? txn_refuse(t, DIRECTORY_NO_SUCH_POLICY, "no such policy: %s", name)
             : txn_refuse(t, DIRECTORY_NO_SUCH_GROUP, "no such group: %s", name);
}

void txn_want_links(struct txn *t, const char *prefix, const struct users_links *links) {
  for (unsigned i = 0; i < links->count; i++) target_want(t, prefix, links->items[i].name);
}

bool txn_link_is_live(struct txn *t, const char *prefix, const struct users_link *link) {
  uint64_t id;
  return target_find(t, prefix, link->name, &id) && (id == link->id || id == RIGHTS_ANY_ID);
}

json_t *txn_link_names(struct txn *t, const char *prefix, const struct users_links *links) {
  json_t *names = json_array();
  for (unsigned i = 0; i < links->count; i++)
    if (txn_link_is_live(t, prefix, &links->items[i]))
      txn_append(t, names, json_string(links->items[i].name));
  return names;
}

static int link_find(const struct users_links *links, const char *name) {
  for (unsigned i = 0; i < links->count; i++)
    if (strcmp(links->items[i].name, name) == 0) return (int)i;
  return -1;
}

static void link_drop(struct users_links *links, int at) {
  if (at >= 0) links->items[at] = links->items[--links->count];
}

/* Returns the list of names in a field, or NULL if it is absent or refused. */
static const json_t *names_in(struct txn *t, const char *verb, const char *field) {
  char name[32];
  snprintf(name, sizeof name, "%s%s", verb, field);
  const json_t *names = json_object_get(t->r.in, name);
  bool good = !names || json_is_array(names);
  for (size_t i = 0; good && i < json_array_size(names); i++) {
    const char *one = json_string_value(json_array_get(names, i));
    good = one && link_name_valid(one);
  }
  if (good) return names;
  txn_refuse(t, DIRECTORY_INVALID,
             "%s: a list of names, each 1 to %d of A-Z a-z 0-9 . _ - @ + = :", name,
             USERS_LINK_NAME_BYTES_MAX);
  return nullptr;
}

/* The new links have no id yet. */
static bool links_add(struct txn *t, const char *field, const json_t *names,
                      struct users_links *links) {
  const char *name;
  NAMES_FOREACH(name, names) {
    if (link_find(links, name) >= 0) continue;
    if (links->count == USERS_LINKS_MAX)
      return txn_refuse(t, DIRECTORY_INVALID, "%s: at most %d", field, USERS_LINKS_MAX);
    snprintf(links->items[links->count++].name, sizeof links->items->name, "%s", name);
  }
  return true;
}

_waits_ bool txn_take_links(struct txn *t, const char *field, const char *prefix,
                            struct users_links *links, struct links_change *ret_change) {
  const json_t *all = names_in(t, "", field), *more = names_in(t, "add_", field);
  const json_t *less = names_in(t, "remove_", field);
  const char *name;
  *ret_change = (struct links_change){.asked = all || more || less};
  if (t->result->error || !ret_change->asked) return !t->result->error;
  txn_want_links(t, prefix, links);
  NAMES_FOREACH(name, less) target_want(t, prefix, name);
  if (!txn_fetch(t)) return false;
  for (unsigned i = links->count; i-- > 0;)
    if (!txn_link_is_live(t, prefix, &links->items[i])) link_drop(links, (int)i);

  const struct users_links before = *links;
  if (all) links->count = 0;
  NAMES_FOREACH(name, less) link_drop(links, link_find(links, name));
  if (!links_add(t, field, all, links) || !links_add(t, field, more, links)) return false;
  /* A mistyped name must not look as if it had been detached. */
  NAMES_FOREACH(name, less) {
    if (!target_needed(t, prefix, name, &(uint64_t){0})) return false;
  }

  txn_want_links(t, prefix, links);
  if (!txn_fetch(t)) return false;
  for (struct users_link *link = links->items; link < links->items + links->count; link++) {
    const int had = link_find(&before, link->name);
    ret_change->adds |= had < 0;
    if (had >= 0)
      link->id = before.items[had].id;
    else if (!target_needed(t, prefix, link->name, &link->id))
      return false;
    else if (link->id == RIGHTS_ANY_ID)
      return txn_refuse(t, DIRECTORY_NOT_ALLOWED, "the %.*s %s cannot be read",
                        (int)strlen(prefix) - 1, prefix, link->name);
  }
  for (unsigned i = 0; i < before.count; i++)
    ret_change->removes |= link_find(links, before.items[i].name) < 0;
  return true;
}
