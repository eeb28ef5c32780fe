/* attach.c: who has which policy: `mc admin policy attach`, `detach` and `entities`, and the `set`
 * of older clients. */
#include <time.h>

#include "server/minio/admin/handlers.h"

static json_t *now_json(const struct madmin_call *call) {
  const time_t seconds = (time_t)(env_wall_ms(call->worker->objects.env) / 1000);
  struct tm tm;
  char text[32];
  if (!gmtime_r(&seconds, &tm) || !strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &tm))
    return NULL;
  return json_string(text);
}

/* ---- attach and detach ---- */

static bool attaches(const struct madmin_call *call) {
  return json_object_get(call->kept, "attaches") != NULL;
}

static struct directory_request link_request(const struct madmin_call *call) {
  const char *group = madmin_text(call->body, "group");
  return (struct directory_request){group[0] ? DIRECTORY_GROUPS : DIRECTORY_USERS, DIRECTORY_CHANGE,
                                    group[0] ? group : madmin_text(call->body, "user"),
                                    .only_existing = true};
}

static void link_settled(struct madmin_call *call) {
  madmin_answer_encrypted(
      call, json_pack("{s:O, s:o}", attaches(call) ? "policiesAttached" : "policiesDetached",
                      json_object_get(call->kept, "policies"), "updatedAt", now_json(call)));
}

static void link_refuse_idle(struct madmin_call *call) {
  madmin_refuse(call, MADMIN_ALREADY_APPLIED, "The specified policy change is already in effect.");
}

static void link_repaired(struct madmin_call *call) {
  const bool is_idle = json_array_size(json_object_get(call->kept, "policies")) == 0;
  madmin_settle(call, is_idle ? link_refuse_idle : link_settled);
}

static void link_applied(struct madmin_call *call, json_t *found) {
  madmin_repair_user(call, json_object_get(call->kept, "user"), link_repaired);
}

static void link_has_holder(struct madmin_call *call, json_t *holder) {
  struct directory_request r = link_request(call);
  const bool is_user = r.kind == DIRECTORY_USERS;
  if (!holder) {
    madmin_refuse(call, is_user ? MADMIN_NO_SUCH_USER : MADMIN_NO_SUCH_GROUP, "no such %s: %s",
                  is_user ? "user" : "group", r.name);
    return;
  }
  if (is_user && attaches(call)) json_object_set(call->kept, "user", holder);
  const json_t *asked = json_object_get(call->body, "policies");
  json_t *due = json_array();
  for (size_t i = 0; i < json_array_size(asked); i++) {
    const char *name = json_string_value(json_array_get(asked, i));
    if (!name || names_have(json_object_get(holder, "policies"), name) != attaches(call))
      json_array_append(due, json_array_get(asked, i));
  }
  if (json_object_set_new(call->kept, "policies", due) == 0 && json_array_size(due) == 0) {
    link_applied(call, NULL);
    return;
  }
  r.in = json_pack("{s:O}", attaches(call) ? "add_policies" : "remove_policies",
                   json_object_get(call->kept, "policies"));
  madmin_ask(call, r, link_applied);
}

static void link_has_body(struct madmin_call *call) {
  const struct directory_request r = link_request(call);
  if (!madmin_text(call->body, "user")[0] == !madmin_text(call->body, "group")[0] ||
      json_array_size(json_object_get(call->body, "policies")) == 0)
    madmin_refuse(call, MADMIN_INVALID_ARGUMENT, "name policies, and either a user or a group");
  else
    madmin_peek(call, r.kind, r.name, link_has_holder);
}

void madmin_policy_attach(struct madmin_call *call) {
  if (json_object_set_new(call->kept, "attaches", json_true()) < 0)
    madmin_answer(call, NULL);
  else
    madmin_read_encrypted(call, link_has_body);
}

void madmin_policy_detach(struct madmin_call *call) {
  madmin_read_encrypted(call, link_has_body);
}

static bool set_is_for_group(const struct madmin_call *call) {
  return strcmp(madmin_param(call, "isGroup"), "true") == 0;
}

static void set_repaired(struct madmin_call *call) {
  madmin_done(call, NULL);
}

static void set_applied(struct madmin_call *call, json_t *found) {
  madmin_repair_user(call, json_object_get(call->kept, "user"), set_repaired);
}

/* The list replaces all policies of the user or group. */
static void set_policies(struct madmin_call *call, json_t *user) {
  if (user) json_object_set(call->kept, "user", user);
  const bool is_group = set_is_for_group(call);
  json_t *names = json_array();
  for (const char *at = madmin_param(call, "policyName"); *(at += strspn(at, ", "));) {
    const size_t len = strcspn(at, ", ");
    if (json_array_append_new(names, json_stringn(at, len)) < 0) json_decref(TAKE(names));
    at += len;
  }
  madmin_ask(
      call,
      (struct directory_request){is_group ? DIRECTORY_GROUPS : DIRECTORY_USERS, DIRECTORY_CHANGE,
                                 madmin_param(call, "userOrGroup"), .only_existing = true,
                                 .in = json_pack("{s:o}", "policies", names)},
      set_applied);
}

void madmin_policy_set(struct madmin_call *call) {
  if (madmin_caller_is_minio(call) && !madmin_may(call, "admin:AttachUserOrGroupPolicy"))
    madmin_deny(call, "no policy allows admin:AttachUserOrGroupPolicy");
  else if (set_is_for_group(call))
    set_policies(call, NULL);
  else
    madmin_peek(call, DIRECTORY_USERS, madmin_param(call, "userOrGroup"), set_policies);
}

/* ---- entities ---- */

/* Describes those of `groups` that `names` has and that have a policy. */
static json_t *group_mappings(const json_t *groups, const json_t *names) {
  json_t *list = json_array();
  for (size_t i = 0; i < json_array_size(groups); i++) {
    const json_t *group = json_array_get(groups, i), *policies = json_object_get(group, "policies");
    const char *name = madmin_text(group, "name");
    if (names_have(names, name) && json_array_size(policies) > 0)
      json_array_append_new(
          list, json_pack("{s:s, s:o}", "group", name, "policies", names_sorted(policies)));
  }
  return list;
}

static json_t *user_mappings(const json_t *users, const json_t *groups, const json_t *names) {
  json_t *list = json_array();
  for (size_t i = 0; i < json_array_size(users); i++) {
    const json_t *user = json_array_get(users, i), *policies = json_object_get(user, "policies");
    const char *name = madmin_text(user, "name");
    if (!names_have(names, name)) continue;
    json_t *through = group_mappings(groups, json_object_get(user, "groups"));
    if (json_array_size(policies) + json_array_size(through) > 0)
      json_array_append_new(
          list, json_pack("{s:s, s:o, s:O}", "user", name, "policies",
                          list_or_null(names_sorted(policies)), "memberOfMappings", through));
    json_decref(through);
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
  json_t *by_policy = json_object(), *found = json_array(), *list = json_array();
  holders_add(by_policy, users, "users");
  holders_add(by_policy, groups, "groups");
  for (void *it = json_object_iter(by_policy); it; it = json_object_iter_next(by_policy, it))
    if (!names || names_have(names, json_object_iter_key(it)))
      json_array_append_new(found, json_string(json_object_iter_key(it)));
  json_t *sorted = names_sorted(found);
  for (size_t i = 0; i < json_array_size(sorted); i++)
    json_array_append(list,
                      json_object_get(by_policy, json_string_value(json_array_get(sorted, i))));
  json_decref(sorted);
  json_decref(found);
  json_decref(by_policy);
  return list;
}

static void entities_has_groups(struct madmin_call *call, json_t *groups) {
  const json_t *users = json_object_get(call->kept, "users");
  const json_t *of_users = json_object_get(call->query, "user");
  const json_t *of_groups = json_object_get(call->query, "group");
  const json_t *of_policies = json_object_get(call->query, "policy");
  const bool by_policy = of_policies || (!of_users && !of_groups);
  madmin_answer_encrypted(
      call, json_pack("{s:o, s:o, s:o, s:o}", "timestamp", now_json(call), "userMappings",
                      user_mappings(users, groups, of_users), "groupMappings",
                      group_mappings(groups, of_groups), "policyMappings",
                      by_policy ? policy_mappings(users, groups, of_policies) : json_array()));
}

static void entities_has_users(struct madmin_call *call, json_t *users) {
  json_object_set(call->kept, "users", users);
  madmin_peek(call, DIRECTORY_GROUPS, NULL, entities_has_groups);
}

void madmin_policy_entities(struct madmin_call *call) {
  madmin_peek(call, DIRECTORY_USERS, NULL, entities_has_users);
}
