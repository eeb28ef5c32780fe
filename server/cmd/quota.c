/* quota.c: `kofn quota set`, `clear` and `list`. */
#include <stdio.h>

#include "server/client/answer.h"
#include "server/cmd/cmd.h"

static void print_figure(const json_t *entry, const char *name, bool is_size, const char *absent) {
  if (!json_is_integer(json_object_get(entry, name)))
    printf(" %11s", absent);
  else if (is_size)
    printf(" %11s", bytes_words(number_of(entry, name)).text);
  else
    printf(" %11lld", number_of(entry, name));
}

static bool is_reached(const json_t *entry, const char *used, const char *most) {
  return json_is_integer(json_object_get(entry, most)) &&
         number_of(entry, used) >= number_of(entry, most);
}

static const char *remark_of(const json_t *e) {
  if (json_is_null(json_object_get(e, "bytes"))) return "  drives are offline or still counting";
  if (is_reached(e, "bytes", "quota_bytes") || is_reached(e, "objects", "quota_objects"))
    return "  full";
  return flag_of(e, "exact") ? "" : "  changing";
}

static void print_table(const json_t *entries, const char *title) {
  size_t i;
  json_t *e;
  int width = 24;
  json_array_foreach(entries, i, e) width = MAX(width, (int)strlen(text_of(e, "name")));
  printf("%-*s %11s %11s %11s %11s\n", width, title, "SIZE", "QUOTA", "OBJECTS", "QUOTA");
  json_array_foreach(entries, i, e) {
    printf("%-*s", width, text_of(e, text_of(e, "name")[0] ? "name" : "owner"));
    print_figure(e, "bytes", true, "?");
    print_figure(e, "quota_bytes", true, "-");
    print_figure(e, "objects", false, "?");
    print_figure(e, "quota_objects", false, "-");
    printf("%s\n", remark_of(e));
  }
}

static void print_tables(const json_t *doc) {
  print_table(json_object_get(doc, "buckets"), "BUCKET");
  if (!json_array_size(json_object_get(doc, "users"))) return;
  printf("\n");
  print_table(json_object_get(doc, "users"), "USER");
}

int cmd_quota(const struct cmd_args *a) {
  static const char *const names[] = {"bucket", "user", "bytes", "objects"};
  const char *const values[ARRAY_LEN(names)] = {a->bucket, a->user, a->bytes, a->objects};
  char path[ADMIN_PATH_BYTES_MAX] = "/admin/v1/quota";
  for (size_t i = 0; i < ARRAY_LEN(names); i++)
    if (!cmd_path_add(path, sizeof path, names[i], values[i]))
      return cmd_misused("quota", "the value of --%s is too long", names[i]);
  const bool set = strcmp(a->verb, "set") == 0, list = strcmp(a->verb, "list") == 0;
  if (set && !a->bytes && !a->objects)
    return cmd_misused("quota", "`set` needs --bytes SIZE, --objects N or both");
  json_auto_t *doc = cmd_ask_ok(a->address, list ? "GET" : set ? "PUT" : "DELETE", path);
  return print_answer(doc, a->json, print_tables);
}
