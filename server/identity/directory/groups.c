/* groups.c: the directory's handlers for groups. A group's members stand in the users' records, so
 * a request needs no more than its own user's. See txn.h. */
#include "server/identity/directory/folders.h"

static void list_one(struct txn *t, const char *name, json_t *list, json_t *members_of) {
  const struct slice text = txn_doc(t, GROUP_KEY_PREFIX, name);
  struct group_record g = {0};
  if (!text.data) return;
  const bool readable = group_record_parse(text, &g) == 0;
  json_t *members = json_array();
  json_t *entry = json_pack("{s:s, s:b, s:I, s:o, s:o}", "name", name, "enabled", (int)g.enabled,
                            "created", (json_int_t)g.created_ms, "members", members, "policies",
                            txn_link_names(t, POLICY_KEY_PREFIX, &g.policies));
  if (entry) json_object_set(members_of, name, members);
  if (!readable) json_object_set_new(entry, "unreadable", json_true());
  txn_append(t, list, entry);
}

static _waits_ bool members_find(struct txn *t, json_t *members_of) {
  json_auto_t *names = txn_scan(t, USER_KEY_PREFIX, nullptr);
  struct user_record u;
  const char *name;
  NAMES_FOREACH(name, names) {
    if (user_record_parse(txn_doc(t, USER_KEY_PREFIX, name), &u) < 0) continue;
    for (unsigned n = 0; n < u.groups.count; n++) {
      json_t *members = json_object_get(members_of, u.groups.items[n].name);
      if (members && txn_link_is_live(t, GROUP_KEY_PREFIX, &u.groups.items[n]))
        txn_append(t, members, json_string(u.name));
    }
  }
  return names != nullptr;
}

_waits_ bool groups_list(struct txn *t) {
  const char *name;
  if (!txn_needs_to_see(t, "admin:ListGroups", "admin:GetGroup")) return false;
  if (t->r.name && !txn_has_link_name(t)) return false;
  json_auto_t *names = txn_scan(t, GROUP_KEY_PREFIX, t->r.name);
  NAMES_FOREACH(name, names) {
    struct group_record g;
    if (group_record_parse(txn_doc(t, GROUP_KEY_PREFIX, name), &g) == 0)
      txn_want_links(t, POLICY_KEY_PREFIX, &g.policies);
  }
  if (!names || !txn_fetch(t)) return false;
  json_auto_t *list = json_array();
  json_auto_t *members_of = json_object();
  NAMES_FOREACH(name, names) list_one(t, name, list, members_of);
  const bool empty = json_array_size(list) == 0;
  if (empty && t->r.name) return txn_refuse(t, DIRECTORY_NO_SUCH_GROUP, "no such group");
  return (empty || members_find(t, members_of)) && txn_answer_list(t, "groups", list);
}

/* As in MinIO, the right to add members also makes groups, and that to remove them removes
 * groups. */
_waits_ bool groups_change(struct txn *t) {
  static const char *const actions[] = {"admin:EnableGroup",
                                        "admin:DisableGroup",
                                        "admin:AttachUserOrGroupPolicy",
                                        "admin:UpdatePolicyAssociation",
                                        "admin:AddUserToGroup",
                                        nullptr};
  struct group_record g = {txn_new_id(t), env_wall_ms(t->o->env), true};
  struct links_change policies;
  struct slice text;
  if (!txn_needs_any(t, actions) || !txn_has_link_name(t) ||
      !txn_read(t, GROUP_KEY_PREFIX, t->r.name, &text))
    return false;
  if (text.data && t->r.verb == DIRECTORY_CREATE) return txn_refuse_taken(t);
  if (text.data && group_record_parse(text, &g) < 0)
    return txn_refuse(t, DIRECTORY_NOT_ALLOWED,
                      "the group cannot be read; remove it and create it again");
  if (!text.data && t->r.only_existing)
    return txn_refuse(t, DIRECTORY_NO_SUCH_GROUP, "no such group");
  if (!text.data && !txn_needs(t, "admin:AddUserToGroup")) return false;

  const bool was_enabled = g.enabled;
  if (!txn_take_flag(t, "enabled", &g.enabled) ||
      !txn_take_links(t, "policies", POLICY_KEY_PREFIX, &g.policies, &policies))
    return false;
  const bool toggles = g.enabled != was_enabled;
  if (toggles && !txn_needs(t, g.enabled ? "admin:EnableGroup" : "admin:DisableGroup"))
    return false;
  if ((policies.adds || policies.removes) && !txn_needs_attach(t)) return false;

  const char *operation = !toggles ? "ChangeGroup" : g.enabled ? "EnableGroup" : "DisableGroup";
  const char *done = text.data ? "changed" : "created";
  const char *status = text.data && txn_is_idle(t, policies) ? "unchanged" : done;
  group_record_write(&g, &t->text);
  txn_audit_fields(t, text.data ? operation : "CreateGroup", t->r.name);
  json_t *answer = json_pack("{s:s}", "status", status);
  if (policies.adds) txn_warn_of_overrides(t, &g.policies, "a member", answer);
  if (policies.adds && text.data) folders_check_group(t, &g, answer);
  return txn_write(t, GROUP_KEY_PREFIX, t->r.name, done, answer);
}

_waits_ bool groups_remove(struct txn *t) {
  struct slice text;
  if (!txn_needs(t, "admin:RemoveUserFromGroup") || !txn_has_link_name(t) ||
      !txn_read(t, GROUP_KEY_PREFIX, t->r.name, &text))
    return false;
  if (!text.data) return txn_refuse(t, DIRECTORY_NO_SUCH_GROUP, "no such group");
  txn_audit(t, "RemoveGroup", t->r.name, nullptr, nullptr);
  return txn_write(t, GROUP_KEY_PREFIX, t->r.name, "removed",
                   json_pack("{s:s}", "status", "removed"));
}
