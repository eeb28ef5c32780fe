/* quota.c: `kofn quota set`, `clear` and `list`. */
#include <stdio.h>

#include "server/cmd/answer.h"

const char cmd_quota_help[] =
    "usage: kofn quota set --bucket NAME|--user NAME [--bytes SIZE] [--objects N] [ADMIN]\n"
    "       kofn quota clear --bucket NAME|--user NAME [ADMIN]\n"
    "       kofn quota list [--bucket NAME|--user NAME] [--json] [ADMIN]\n\n"
    "A write that would pass a quota gets 403 QuotaExceeded. The quota of a user covers all\n"
    "buckets that the user owns. Older versions and open uploads count too.\n\n"
    "set    sets a limit such as 500GiB or 1.5TB, or lifts it with `none`. The other stays.\n"
    "clear  lifts both limits.\n"
    "list   says what each bucket holds and may hold, and each user that has a quota.\n\n"
    "ADMIN is any host's admin address (127.0.0.1:9002 unless given).\n";

static void print_figure(const json_t *entry, const char *name, bool is_size, const char *absent) {
  static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
  double size = (double)number_of(entry, name);
  size_t unit = 0;
  for (; size >= 1024 && unit + 1 < ARRAY_LEN(units); unit++) size /= 1024;
  if (!json_is_integer(json_object_get(entry, name)))
    printf(" %11s", absent);
  else if (is_size)
    printf(" %*.*f %s", unit ? 7 : 9, unit > 0, size, units[unit]);
  else
    printf(" %11lld", number_of(entry, name));
}

static bool is_reached(const json_t *entry, const char *used, const char *most) {
  return json_is_integer(json_object_get(entry, most)) &&
         number_of(entry, used) >= number_of(entry, most);
}

static const char *remark_of(const json_t *e) {
  if (json_is_null(json_object_get(e, "bytes"))) return "  drives are away or still counting";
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

static int quota_ask(const char *address, const char *method, const char *path, bool json) {
  json_t *doc = cmd_ask_ok(address, method, path);
  if (!doc) return CMD_FAILED;
  if (json)
    print_json(doc);
  else
    print_table(json_object_get(doc, "buckets"), "BUCKET");
  if (!json && json_array_size(json_object_get(doc, "users"))) {
    printf("\n");
    print_table(json_object_get(doc, "users"), "USER");
  }
  json_decref(doc);
  return CMD_OK;
}

int cmd_quota(int argc, char **argv) {
  enum { BUCKET, USER, BYTES, OBJECTS, OPTIONS };
  static const char *const options[OPTIONS] = {"--bucket", "--user", "--bytes", "--objects"};
  const char *values[OPTIONS] = {0};
  char path[ADMIN_PATH_BYTES_MAX] = "/admin/v1/quota";
  bool json = cmd_take_flag(&argc, argv, "--json");
  for (unsigned i = 0; i < OPTIONS; i++) {
    if (!cmd_take_option(&argc, argv, options[i], &values[i])) return CMD_REFUSED;
    if (!values[i]) continue;
    size_t len = strlen(path);
    snprintf(path + len, sizeof path - len, "%c%s=", strchr(path, '?') ? '&' : '?', options[i] + 2);
    if (!cmd_path_append(path, sizeof path, values[i]))
      return cmd_misused("quota", "the value of %s is too long", options[i]);
  }
  const char *verb = argc > 1 ? argv[1] : "";
  bool set = strcmp(verb, "set") == 0, list = strcmp(verb, "list") == 0;
  if (!set && !list && strcmp(verb, "clear") != 0)
    return cmd_misused("quota", "wants `set`, `clear` or `list`");
  if (values[BUCKET] ? values[USER] != NULL : !values[USER] && !list)
    return cmd_misused("quota", "wants either --bucket NAME or --user NAME");
  if (set != (values[BYTES] || values[OBJECTS]))
    return cmd_misused("quota", set ? "`set` wants --bytes SIZE, --objects N or both"
                                    : "only `set` takes --bytes and --objects");
  const char *address = cmd_last_address(argc, argv, 1);
  return address ? quota_ask(address,
                             list  ? "GET"
                             : set ? "PUT"
                                   : "DELETE",
                             path, json)
                 : CMD_REFUSED;
}
