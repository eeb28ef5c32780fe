/* groups.c: `kofn group ...`. A group's members stand in the users' records, so each user is a
 * request of its own. */
#include <stdio.h>

#include "server/cmd/access/ask.h"

static int change_members(const struct cmd_args *a, bool joins) {
  const char *group = a->words[0];
  json_t *users = access_names(a->words + 1, a->word_count - 1), *done = json_array(), *user;
  size_t i;
  json_array_foreach(users, i, user) {
    json_t *body = json_pack("{s:[s]}", joins ? "add_groups" : "remove_groups", group);
    json_auto_t *doc = access_ask(a, "PUT", "users?name=", json_string_value(user), body);
    if (!doc) fprintf(cmd_errors(), "kofn: the user %s is unchanged\n", json_string_value(user));
    if (doc) json_array_append(done, user);
    if (doc && !a->json)
      printf("user %s: %s the group %s\n", json_string_value(user), joins ? "in" : "not in", group);
  }
  const bool all = json_array_size(done) == json_array_size(users);
  json_auto_t *doc = json_pack("{s:s, s:o}", "group", group, joins ? "added" : "removed", done);
  if (a->json) print_json(doc);
  json_decref(users);
  return all ? CMD_OK : CMD_FAILED;
}

int cmd_group_add(const struct cmd_args *a) {
  json_auto_t *doc = access_ask(a, "PUT", "groups?name=", a->words[0], json_object());
  if (!doc) return CMD_FAILED;
  if (!a->json && (a->word_count == 1 || strcmp(text_of(doc, "status"), "created") == 0))
    printf("group %s: %s\n", a->words[0],
           strcmp(text_of(doc, "status"), "created") == 0 ? "created" : "exists already");
  return change_members(a, true);
}

int cmd_group_leave(const struct cmd_args *a) {
  return change_members(a, false);
}

int cmd_group_list(const struct cmd_args *a) {
  const char *name = a->words[0];
  json_auto_t *doc = access_ask(a, "GET", name ? "groups?name=" : "groups", name, nullptr);
  const json_t *g;
  size_t i;
  if (!doc) return CMD_FAILED;
  if (printed_as_json(doc, a->json)) return CMD_OK;
  json_array_foreach(json_object_get(doc, "groups"), i, g) {
    const json_t *members = json_object_get(g, "members");
    const size_t count = json_array_size(members);
    printf("%-20s %-8s %s", text_of(g, "name"),
           flag_of(g, "unreadable") ? "UNREADABLE"
           : flag_of(g, "enabled")  ? "enabled"
                                    : "DISABLED",
           plural_words((long long)count, "member").text);
    print_names("  policies: ", json_object_get(g, "policies"));
    putchar('\n');
    for (size_t n = 0; name && n < count; n++)
      printf("  %s\n", json_string_value(json_array_get(members, n)));
  }
  return CMD_OK;
}

int cmd_group_change(const struct cmd_args *a) {
  return access_change(a, "groups?existing=true&name=");
}
