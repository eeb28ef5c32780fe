/* attach.c: who has which policy: `mc admin policy attach`, `detach` and `entities`, and the `set`
 * of older clients. */
#include "config/util/format.h"
#include "config/words.h"
#include "server/catalog/model.h"
#include "server/minio/admin/handlers.h"

static json_t *now_json(const struct madmin_call *call) {
  return json_string(time_iso(env_wall_ms(call->worker->objects.env)).text);
}

/* ---- attach and detach ---- */

static _waits_ bool links_change(struct madmin_call *call, bool attaches) {
  json_auto_t *holder = nullptr, *due = alloc_checked(json_array());
  if (!madmin_read_encrypted(call)) return false;
  const char *user = text_of(call->body, "user"), *group = text_of(call->body, "group");
  const json_t *asked = json_object_get(call->body, "policies");
  if (!user[0] == !group[0] || json_array_size(asked) == 0)
    return madmin_refuse(call, MADMIN_INVALID_ARGUMENT,
                         "name policies, and either a user or a group");
  const enum directory_kind kind = user[0] ? DIRECTORY_USERS : DIRECTORY_GROUPS;
  const char *name = user[0] ? user : group;
  if (!madmin_peek(call, kind, name, &holder)) return false;
  if (!holder && user[0]) return madmin_refuse(call, MADMIN_NO_SUCH_USER, "no such user: %s", name);
  if (!holder) return madmin_refuse(call, MADMIN_NO_SUCH_GROUP, "no such group: %s", name);

  for (size_t i = 0; i < json_array_size(asked); i++) {
    const char *policy = json_string_value(json_array_get(asked, i));
    if (!policy || names_have(json_object_get(holder, "policies"), policy) != attaches)
      json_array_append(due, json_array_get(asked, i));
  }
  if (json_array_size(due) == 0)
    return madmin_refuse(call, MADMIN_ALREADY_APPLIED,
                         "The specified policy change is already in effect.");
  const char *field = attaches ? "add_policies" : "remove_policies";
  if (!madmin_change(call, kind, name, json_pack("{s:O}", field, due))) return false;
  return madmin_answer_encrypted(
      call, json_pack("{s:O, s:o}", attaches ? "policiesAttached" : "policiesDetached", due,
                      "updatedAt", now_json(call)));
}

_waits_ bool madmin_policy_attach(struct madmin_call *call) {
  return links_change(call, true);
}

_waits_ bool madmin_policy_detach(struct madmin_call *call) {
  return links_change(call, false);
}

/* The list replaces all policies of the user or group. */
_waits_ bool madmin_policy_set(struct madmin_call *call) {
  const char *name = madmin_param(call, "userOrGroup");
  const bool is_group = strcmp(madmin_param(call, "isGroup"), "true") == 0;
  if (madmin_caller_is_minio(call) && !madmin_may(call, "admin:AttachUserOrGroupPolicy"))
    return madmin_deny(call, "no policy allows admin:AttachUserOrGroupPolicy");
  json_t *names = json_array();
  const char *text = madmin_param(call, "policyName");
  for (struct slice word; words_next(&text, &word);)
    if (json_array_append_new(names, json_stringn((const char *)word.data, word.len)) < 0)
      json_decref(TAKE(names));
  json_t *in = json_pack("{s:o}", "policies", names);
  return madmin_change(call, is_group ? DIRECTORY_GROUPS : DIRECTORY_USERS, name, in) &&
         madmin_answer_empty(call, 200);
}

/* ---- entities ---- */

/* Describes those of `groups` that `names` has and that have a policy. */
static json_t *group_mappings(const json_t *groups, const json_t *names) {
  json_t *list = json_array();
  for (size_t i = 0; i < json_array_size(groups); i++) {
    const json_t *group = json_array_get(groups, i), *policies = json_object_get(group, "policies");
    const char *name = text_of(group, "name");
    if (names_have(names, name) && json_array_size(policies) > 0)
      json_array_append_new(
          list, json_pack("{s:s, s:o}", "group", name, "policies", catalog_sorted_set(policies)));
  }
  return list;
}

static json_t *user_mappings(const json_t *users, const json_t *groups, const json_t *names) {
  json_t *list = json_array();
  for (size_t i = 0; i < json_array_size(users); i++) {
    const json_t *user = json_array_get(users, i), *policies = json_object_get(user, "policies");
    const char *name = text_of(user, "name");
    if (!names_have(names, name)) continue;
    json_auto_t *through = group_mappings(groups, json_object_get(user, "groups"));
    if (json_array_size(policies) + json_array_size(through) > 0)
      json_array_append_new(
          list, json_pack("{s:s, s:o, s:O}", "user", name, "policies",
                          list_or_null(catalog_sorted_set(policies)), "memberOfMappings", through));
  }
  return list;
}

/* Enters users or groups into the member `kind` of their policies' mappings. */
static void holders_add(json_t *by_policy, const json_t *entries, const char *kind) {
  for (size_t i = 0; i < json_array_size(entries); i++) {
    const json_t *entry = json_array_get(entries, i),
                 *policies = json_object_get(entry, "policies");
    for (size_t p = 0; p < json_array_size(policies); p++) {
      const char *policy = json_string_value(json_array_get(policies, p));
      if (!json_object_get(by_policy, policy))
        json_object_set_new(by_policy, policy, json_pack("{s:s}", "policy", policy));
      json_t *mapping = json_object_get(by_policy, policy);
      if (!json_object_get(mapping, kind)) json_object_set_new(mapping, kind, json_array());
      json_array_append(json_object_get(mapping, kind), json_object_get(entry, "name"));
    }
  }
}

/* With NULL for `names` it describes every policy that is attached. */
static json_t *policy_mappings(const json_t *users, const json_t *groups, const json_t *names) {
  json_auto_t *by_policy = json_object();
  holders_add(by_policy, users, "users");
  holders_add(by_policy, groups, "groups");
  _cleanup_free_ const char **sorted = catalog_sorted_keys(by_policy);
  if (!sorted) return nullptr;
  json_t *list = json_array();
  for (const char **name = sorted; *name; name++)
    if (!names || names_have(names, *name))
      json_array_append(list, json_object_get(by_policy, *name));
  return list;
}

_waits_ bool madmin_policy_entities(struct madmin_call *call) {
  json_auto_t *users = nullptr, *groups = nullptr;
  if (!madmin_peek(call, DIRECTORY_USERS, nullptr, &users)) return false;
  if (!madmin_peek(call, DIRECTORY_GROUPS, nullptr, &groups)) return false;
  const json_t *of_users = json_object_get(call->query, "user");
  const json_t *of_groups = json_object_get(call->query, "group");
  const json_t *of_policies = json_object_get(call->query, "policy");
  const bool by_policy = of_policies || (!of_users && !of_groups);
  return madmin_answer_encrypted(
      call, json_pack("{s:o, s:o, s:o, s:o}", "timestamp", now_json(call), "userMappings",
                      user_mappings(users, groups, of_users), "groupMappings",
                      group_mappings(groups, of_groups), "policyMappings",
                      by_policy ? policy_mappings(users, groups, of_policies) : json_array()));
}
