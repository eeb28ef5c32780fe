/* groups.c: the directory's handlers for groups. A group's members stand in the users' records, so
 * a request needs no more than its own user's. See job.h. */
#include "server/identity/directory/job.h"

static void list_one(struct job *j, const char *name, json_t *list, json_t *members_of) {
  const struct slice text = job_read(j, GROUP_KEY_PREFIX, name);
  struct group_record g = {0};
  if (!text.data) return;
  const bool readable = group_record_parse(text, &g) == 0;
  json_t *members = json_array();
  json_t *entry = json_pack("{s:s, s:b, s:I, s:o, s:o}", "name", name, "enabled", (int)g.enabled,
                            "created", (json_int_t)g.created_ms, "members", members, "policies",
                            job_link_names(j, POLICY_KEY_PREFIX, &g.policies));
  if (entry) json_object_set(members_of, name, members);
  if (!readable) json_object_set_new(entry, "unreadable", json_true());
  job_append(j, list, entry);
}

static void members_find(struct job *j, json_t *members_of) {
  const json_t *names = job_names(j, USER_KEY_PREFIX);
  struct user_record u;
  for (size_t i = 0; i < json_array_size(names); i++) {
    const struct slice text =
        job_read(j, USER_KEY_PREFIX, json_string_value(json_array_get(names, i)));
    if (!text.data || user_record_parse(text, &u) < 0) continue;
    for (unsigned n = 0; n < u.groups.count; n++) {
      json_t *members = json_object_get(members_of, u.groups.items[n].name);
      if (members && job_link_is_live(j, GROUP_KEY_PREFIX, &u.groups.items[n]))
        job_append(j, members, json_string(u.name));
    }
  }
}

void groups_list(struct job *j) {
  const char *name = j->r.name;
  if (!job_needs_to_see(j, "admin:ListGroups", "admin:GetGroup")) return;
  if (name && !job_has_link_name(j)) return;
  const json_t *names = name ? NULL : job_names(j, GROUP_KEY_PREFIX);
  json_t *list = json_array(), *members_of = json_object();
  if (name) list_one(j, name, list, members_of);
  for (size_t i = 0; i < json_array_size(names); i++)
    list_one(j, json_string_value(json_array_get(names, i)), list, members_of);
  if (json_array_size(list) > 0)
    members_find(j, members_of);
  else if (name)
    job_refuse(j, 404, "no such group");
  json_decref(members_of);
  job_answer_list(j, "groups", list);
}

/* As in MinIO, the right to add members also makes groups, and that to remove them removes
 * groups. */
void groups_change(struct job *j) {
  static const char *const actions[] = {"admin:EnableGroup",
                                        "admin:DisableGroup",
                                        "admin:AttachUserOrGroupPolicy",
                                        "admin:UpdatePolicyAssociation",
                                        "admin:AddUserToGroup",
                                        NULL};
  struct group_record g = {job_new_id(j), env_wall_ms(j->o->env), true};
  struct links_change policies;
  if (!job_needs_any(j, actions) || !job_has_link_name(j) || !job_needs_level(j, "groups")) return;
  const struct slice text = job_read(j, GROUP_KEY_PREFIX, j->r.name);
  if (text.data && j->r.verb == DIRECTORY_CREATE)
    job_refuse(j, 409, "there is one of that name already");
  else if (text.data && group_record_parse(text, &g) < 0)
    job_refuse(j, 409, "the group cannot be read; remove it and make it anew");
  else if (!text.data && j->r.only_existing)
    job_refuse(j, 404, "no such group");
  else if (!text.data)
    job_needs(j, "admin:AddUserToGroup");
  const bool was_enabled = g.enabled;
  if (!job_take_flag(j, "enabled", &g.enabled) ||
      !job_take_links(j, "policies", POLICY_KEY_PREFIX, &g.policies, &policies))
    return;
  if (g.enabled != was_enabled)
    job_needs(j, g.enabled ? "admin:EnableGroup" : "admin:DisableGroup");
  if (policies.adds || policies.removes) job_needs_attach(j);
  group_record_write(&g, &j->text);
  const char *operation = g.enabled == was_enabled ? "ChangeGroup"
                          : g.enabled              ? "EnableGroup"
                                                   : "DisableGroup";
  job_audit_fields(j, text.data ? operation : "CreateGroup", j->r.name);
  job_write(
      j, GROUP_KEY_PREFIX, j->r.name, text.data ? "changed" : "created",
      text.data && job_is_idle(j, policies) ? json_pack("{s:s}", "status", "unchanged") : NULL);
}

void groups_remove(struct job *j) {
  if (!job_needs(j, "admin:RemoveUserFromGroup") || !job_has_link_name(j)) return;
  if (!job_read(j, GROUP_KEY_PREFIX, j->r.name).data) job_refuse(j, 404, "no such group");
  job_audit(j, "RemoveGroup", j->r.name, NULL, NULL);
  job_write(j, GROUP_KEY_PREFIX, j->r.name, "removed", NULL);
}
