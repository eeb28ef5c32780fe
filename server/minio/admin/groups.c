/* groups.c: `mc admin group`. */
#include "server/json/member.h"
#include "server/minio/admin/handlers.h"

_waits_ bool madmin_group_list(struct madmin_call *call) {
  json_auto_t *groups = nullptr;
  if (!madmin_list(call, DIRECTORY_GROUPS, nullptr, &groups)) return false;
  json_t *names = json_array();
  for (size_t i = 0; i < json_array_size(groups); i++)
    if (json_array_append(names, json_object_get(json_array_get(groups, i), "name")) < 0)
      json_decref(TAKE(names));
  return madmin_answer(call, names);
}

_waits_ bool madmin_group_info(struct madmin_call *call) {
  json_auto_t *group = nullptr;
  if (!madmin_list(call, DIRECTORY_GROUPS, madmin_param(call, "group"), &group)) return false;
  return madmin_answer(
      call, json_pack("{s:s, s:s, s:O, s:o}", "name", text_of(group, "name"), "status",
                      madmin_status_of(group), "members", json_object_get(group, "members"),
                      "policy", names_joined(json_object_get(group, "policies"))));
}

_waits_ bool madmin_group_status(struct madmin_call *call) {
  return madmin_status_set(call, DIRECTORY_GROUPS, madmin_param(call, "group"));
}

/* Adds or removes members. A removal that names no member removes the group, if that is empty. */
_waits_ bool madmin_group_members(struct madmin_call *call) {
  json_auto_t *group = nullptr;
  if (!madmin_read(call)) return false;
  const char *name = text_of(call->body, "group");
  const json_t *asked = json_object_get(call->body, "members");
  const bool removes = json_is_true(json_object_get(call->body, "isRemove"));
  if (asked && !json_is_null(asked) && !json_is_array(asked))
    return madmin_refuse(call, MADMIN_INVALID_ARGUMENT, "members: a list of names");
  if (!madmin_peek(call, DIRECTORY_GROUPS, name, &group)) return false;
  if (!group && removes)
    return madmin_refuse(call, MADMIN_NO_SUCH_GROUP, "no such group: %s", name);

  const json_t *members = json_object_get(group, "members");
  if (removes && json_array_size(asked) == 0) {
    if (json_array_size(members) > 0)
      return madmin_refuse(call, MADMIN_GROUP_NOT_EMPTY,
                           "the group %s has members; remove them first", name);
    return madmin_remove(call, DIRECTORY_GROUPS, name) && madmin_answer_empty(call, 200);
  }
  for (size_t i = 0; i < json_array_size(asked); i++) {
    json_auto_t *user = nullptr;
    if (!madmin_peek(call, DIRECTORY_USERS, names_at(asked, i), &user)) return false;
    if (!user)
      return madmin_refuse(call, MADMIN_NO_SUCH_USER, "no such user: %s", names_at(asked, i));
  }
  if (!group) {
    const struct directory_request r = {DIRECTORY_GROUPS, DIRECTORY_CREATE, name,
                                        .in = json_object()};
    if (!madmin_ask(call, r, nullptr)) return false;
  }
  for (size_t i = 0; i < json_array_size(asked); i++) {
    if (names_have(members, names_at(asked, i)) != removes) continue;
    json_t *in = json_pack("{s:[s]}", removes ? "remove_groups" : "add_groups", name);
    if (!madmin_change(call, DIRECTORY_USERS, names_at(asked, i), in)) return false;
  }
  return madmin_answer_empty(call, 200);
}
