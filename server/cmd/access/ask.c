/* ask.c: see ask.h. */
#include "server/cmd/access/ask.h"

#include <stdio.h>
#include <stdlib.h>

#include "config/key_policy.h"
#include "config/trim.h"

#define BUCKET_ARN "arn:aws:s3:::"

static const char *next_step(const struct cmd_args *a, int status, const char *code,
                             const char *route) {
  static const struct {
    const char *command, *route, *missing, *list, *help;
  } rows[] = {
      {"user", "users", "NoSuchUser", "`kofn user list` shows the users", "see `kofn help user`"},
      {"key", "keys", "NoSuchAccessKey", "`kofn key list` shows the keys", "see `kofn help key`"},
      {"group", "groups", "NoSuchGroup", "`kofn group list` shows the groups",
       "see `kofn help group`"},
      {"policy", "policies", "NoSuchPolicy", "`kofn policy list` shows the policies",
       "see `kofn help policy`"},
      {"bucket", "buckets", "NoSuchBucket", "`kofn bucket list` shows the buckets", nullptr}};
  if (strcmp(code, "NameStillGranted") == 0)
    return strcmp(a->command, "user") == 0 || strcmp(a->command, "key") == 0
               ? "`kofn bucket info` shows the policy"
               : "then repeat this command";
  if (strcmp(code, "PolicyAttached") == 0)
    return "`kofn policy detach` removes it from a user or group";
  if (strcmp(code, "NoOverride") == 0 && strcmp(a->verb, "set") == 0)
    return "it follows each user's dialect, which `kofn user set NAME --dialect` changes";
  if (strcmp(code, "BuiltInPolicy") == 0 && strcmp(a->verb, "set") == 0)
    return "`kofn policy rm` removes the override";
  for (size_t i = 0; i < ARRAY_LEN(rows); i++)
    if (strcmp(code, rows[i].missing) == 0 ||
        (status == 409 && strncmp(route, rows[i].route, strlen(rows[i].route)) == 0))
      return rows[i].list;
  size_t own = 0;
  while (rows[own + 1].help && strcmp(rows[own].command, a->command) != 0) own++;
  return rows[own].help;
}

void access_print_warnings(const json_t *entry, const char *name) {
  const json_t *warnings = json_object_get(entry, "warnings");
  for (size_t i = 0; i < json_array_size(warnings); i++)
    fprintf(stderr, "warning: %s%s%s\n", name ? name : "", name ? ": " : "",
            json_string_value(json_array_get(warnings, i)));
}

json_t *access_ask(const struct cmd_args *a, const char *method, const char *route,
                   const char *name, json_t *body) {
  char path[ADMIN_PATH_BYTES_MAX], *sent = body ? json_dumps(body, JSON_COMPACT) : nullptr;
  json_auto_t *doc = nullptr;
  json_decref(body);
  int status = -1;
  if (snprintf(path, sizeof path, "/admin/v1/%s", route) < (int)sizeof path &&
      (!name || cmd_path_append(path, sizeof path, name)))
    status = cmd_ask(a->address, method, path, sent, &doc);
  else
    cmd_misused(a->command, "the name is too long");
  if (sent) explicit_bzero(sent, strlen(sent));
  free(sent);
  if (status < 0) return nullptr;
  access_print_warnings(doc, nullptr);
  if (doc && status == 200) return TAKE(doc);
  cmd_answer_fail(status, doc, next_step(a, status, text_of(doc, "code"), route));
  return nullptr;
}

int access_finish(const struct cmd_args *a, json_t *doc, const char *what, const char *name) {
  if (!doc) return CMD_FAILED;
  if (!printed_as_json(doc, a->json))
    printf("%s %s: %s%s%s\n", what, name, text_of(doc, "status"),
           a->dialect ? "; its dialect is " : "", a->dialect ? text_of(doc, "dialect") : "");
  json_decref(doc);
  return CMD_OK;
}

bool access_set_text(const struct cmd_args *a, json_t *body, const char *field, const char *text) {
  if (!text || json_object_set_new(body, field, json_string(text)) == 0) return true;
  cmd_misused(a->command, "the %s is not in UTF-8", field);
  return false;
}

bool access_dialect(const struct cmd_args *a, enum dialect *ret_dialect) {
  *ret_dialect = DIALECT_UNSET;
  if (!a->dialect || dialect_parse(slice_str(a->dialect), ret_dialect) == 0) return true;
  cmd_misused(a->command, "--dialect is aws or minio");
  return false;
}

int access_change(const struct cmd_args *a, const char *route) {
  bool remove = strcmp(a->verb, "rm") == 0;
  json_t *body = remove ? nullptr : json_pack("{s:b}", "enabled", strcmp(a->verb, "enable") == 0);
  return access_finish(a, access_ask(a, remove ? "DELETE" : "PUT", route, a->words[0], body),
                       a->command, a->words[0]);
}

int access_change_dialect(const struct cmd_args *a, const char *route) {
  enum dialect dialect;
  if (!access_dialect(a, &dialect)) return CMD_REFUSED;
  json_t *body = json_pack("{s:s}", "dialect", dialect_name(dialect));
  return access_finish(a, access_ask(a, "PUT", route, a->words[0], body), a->command, a->words[0]);
}

json_t *access_names(char *const *words, unsigned count) {
  json_t *names = json_array();
  for (unsigned i = 0; i < count; i++) {
    for (const char *at = words[i]; *at; at += *at == ',') {
      const size_t len = strcspn(at, ",");
      const struct slice name = trim(slice_of(at, len));
      json_t *text = name.len ? json_stringn((const char *)name.data, name.len) : nullptr;
      /* The host refuses a name that is not in UTF-8, as it does any other bad one. */
      if (name.len) json_array_append_new(names, text ? text : json_string("?"));
      at += len;
    }
  }
  return names;
}

void print_names(const char *before, const json_t *names) {
  for (size_t i = 0; i < json_array_size(names); i++)
    printf("%s%s", i ? "," : before, json_string_value(json_array_get(names, i)));
}

/* `asked` holds the names that need no second look. */
static void warn_if_missing(const char *address, struct slice bucket, json_t *asked) {
  char name[KEY_POLICY_BUCKET_BYTES_MAX + 1];
  json_auto_t *doc = nullptr;
  snprintf(name, sizeof name, "%.*s", (int)bucket.len, (const char *)bucket.data);
  if (!name[0] || strpbrk(name, "*?$") || json_object_get(asked, name)) return;
  json_object_set_new(asked, name, json_true());
  if (cmd_ask_about(address, "/admin/v1/buckets?bucket=", name, &doc) == 404 &&
      strcmp(text_of(doc, "code"), "NoSuchBucket") == 0)
    fprintf(stderr,
            "warning: the policy names the bucket `%s`, which does not exist; `kofn bucket status` "
            "lists those that do\n",
            name);
}

/* A key may well come before its bucket, but more often the name is mistyped. */
void warn_of_missing_buckets(const char *address, const char *text) {
  struct key_policy policy;
  if (key_policy_parse(text, &policy) < 0) return;
  json_auto_t *asked = json_object();
  for (unsigned i = 0; i < policy.count; i++)
    warn_if_missing(address, slice_str(policy.buckets[i].name), asked);
  while ((text = strstr(text, BUCKET_ARN))) {
    text += strlen(BUCKET_ARN);
    warn_if_missing(address, slice_of(text, strcspn(text, "/\"\\")), asked);
  }
}
