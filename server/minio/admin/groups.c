/* groups.c: `mc admin group`.
 *
 *   add, remove   look at the group and each member -> [make the group] -> change each member
 *
 * A removal that names no member removes the group, if that is empty. */
#include "server/minio/admin/handlers.h"

static void list_has_groups(struct madmin_call *call, json_t *groups) {
  json_t *names = json_array();
  for (size_t i = 0; i < json_array_size(groups); i++)
    if (json_array_append(names, json_object_get(json_array_get(groups, i), "name")) < 0)
      json_decref(TAKE(names));
  madmin_answer(call, names);
}

void madmin_group_list(struct madmin_call *call) {
  madmin_ask(call, (struct directory_request){DIRECTORY_GROUPS, DIRECTORY_LIST}, list_has_groups);
}

static void info_has_group(struct madmin_call *call, json_t *group) {
  madmin_answer(call,
                json_pack("{s:s, s:s, s:O, s:o}", "name", madmin_text(group, "name"), "status",
                          madmin_status_of(group), "members", json_object_get(group, "members"),
                          "policy", names_joined(json_object_get(group, "policies"))));
}

void madmin_group_info(struct madmin_call *call) {
  const char *name = madmin_param(call, "group");
  madmin_ask(call, (struct directory_request){DIRECTORY_GROUPS, DIRECTORY_LIST, name},
             info_has_group);
}

void madmin_group_status(struct madmin_call *call) {
  const struct directory_request r = {DIRECTORY_GROUPS, DIRECTORY_CHANGE,
                                      madmin_param(call, "group"), .only_existing = true,
                                      .in = madmin_status_asked(call)};
  if (r.in) madmin_ask(call, r, madmin_done);
}

/* ---- members ---- */

static bool removes(const struct madmin_call *call) {
  return json_is_true(json_object_get(call->body, "isRemove"));
}

/* Returns NULL after the last one. */
static const char *member_at(const struct madmin_call *call, size_t i) {
  const json_t *member = json_array_get(json_object_get(call->body, "members"), i);
  return member && !json_is_string(member) ? "" : json_string_value(member);
}

static void members_change_next(struct madmin_call *call, json_t *found) {
  const json_t *have = json_object_get(json_object_get(call->kept, "group"), "members");
  const char *name = member_at(call, call->at++);
  while (name && names_have(have, name) != removes(call)) name = member_at(call, call->at++);
  if (!name) {
    madmin_done(call, NULL);
    return;
  }
  json_t *in = json_pack("{s:[s]}", removes(call) ? "remove_groups" : "add_groups",
                         madmin_text(call->body, "group"));
  madmin_ask(call, (struct directory_request){DIRECTORY_USERS, DIRECTORY_CHANGE, name, .in = in},
             members_change_next);
}

static void members_exist(struct madmin_call *call) {
  call->at = 0;
  if (json_object_get(call->kept, "group"))
    members_change_next(call, NULL);
  else
    madmin_ask(call,
               (struct directory_request){DIRECTORY_GROUPS, DIRECTORY_CREATE,
                                          madmin_text(call->body, "group"), .in = json_object()},
               members_change_next);
}

static void members_has_user(struct madmin_call *call, json_t *user) {
  if (!user)
    madmin_refuse(call, MADMIN_NO_SUCH_USER, "no such user: %s", member_at(call, call->at));
  else if (member_at(call, ++call->at))
    madmin_peek(call, DIRECTORY_USERS, member_at(call, call->at), members_has_user);
  else
    members_exist(call);
}

static void members_has_group(struct madmin_call *call, json_t *group) {
  const char *name = madmin_text(call->body, "group");
  if (group) json_object_set(call->kept, "group", group);
  if (!group && removes(call))
    madmin_refuse(call, MADMIN_NO_SUCH_GROUP, "no such group: %s", name);
  else if (member_at(call, 0))
    madmin_peek(call, DIRECTORY_USERS, member_at(call, 0), members_has_user);
  else if (!removes(call))
    members_exist(call);
  else if (json_array_size(json_object_get(group, "members")) > 0)
    madmin_refuse(call, MADMIN_GROUP_NOT_EMPTY, "the group %s has members; remove them first",
                  name);
  else
    madmin_ask(call, (struct directory_request){DIRECTORY_GROUPS, DIRECTORY_REMOVE, name},
               madmin_done);
}

static void members_has_body(struct madmin_call *call) {
  const json_t *members = json_object_get(call->body, "members");
  if (members && !json_is_null(members) && !json_is_array(members))
    madmin_refuse(call, MADMIN_INVALID_ARGUMENT, "members: a list of names");
  else
    madmin_peek(call, DIRECTORY_GROUPS, madmin_text(call->body, "group"), members_has_group);
}

void madmin_group_members(struct madmin_call *call) {
  madmin_read(call, members_has_body);
}
