/* policies.c: `kofn policy ...`: named policies, to whom they are attached, and what they allow. */
#include <stdio.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/schema.h"
#include "server/cmd/access/ask.h"
#include "server/identity/policy/minio_json.h"

#define POLICY_FILE_BYTES_MAX (1u << 20)

/* Returns the document of a file, or NULL after a printed error. */
static json_t *document_read(const char *path, enum dialect dialect) {
  _cleanup_free_ char *text = nullptr;
  size_t len = 0;
  json_error_t where;
  int err = value_read_text(strcmp(path, "-") == 0 ? "/dev/stdin" : path, POLICY_FILE_BYTES_MAX,
                            &text, &len);
  if (err < 0) {
    cmd_misused("policy", "cannot read %s: %s", path, err_words(err));
    return nullptr;
  }
  json_t *doc = dialect == DIALECT_MINIO ? minio_json_load(slice_of(text, len), &where)
                                         : json_loadb(text, len, JSON_REJECT_DUPLICATES, &where);
  if (!doc)
    cmd_misused("policy", "%s, line %d, column %d: %s%s", path, where.line, where.column,
                where.text,
                json_error_code(&where) == json_error_invalid_utf8 ? "; save it as UTF-8" : "");
  return doc;
}

int cmd_policy_create(const struct cmd_args *a) {
  static const char *const routes[] = {[DIALECT_UNSET] = "policies?name=",
                                       [DIALECT_AWS] = "policies?dialect=aws&name=",
                                       [DIALECT_MINIO] = "policies?dialect=minio&name="};
  enum dialect dialect;
  if (!access_dialect(a, &dialect)) return CMD_REFUSED;
  json_t *document = document_read(a->words[1], dialect);
  if (!document) return CMD_REFUSED;
  _cleanup_free_ char *text = json_dumps(document, JSON_COMPACT);
  json_t *doc = access_ask(a, "PUT", routes[dialect], a->words[0], document);
  const int result = access_finish(a, doc, "policy", a->words[0]);
  if (result == CMD_OK && text) warn_of_missing_buckets(a->address, text);
  return result;
}

int cmd_policy_set(const struct cmd_args *a) {
  return access_change_dialect(a, "policies?name=");
}

static const char *label_of(const json_t *policy) {
  if (flag_of(policy, "unreadable")) return " (UNREADABLE: it denies everything)";
  if (flag_of(policy, "overridden")) return " (built in, overridden for the dialect minio)";
  if (flag_of(policy, "builtin")) return " (built in)";
  return strcmp(text_of(policy, "dialect"), "minio") == 0 ? " (minio)" : "";
}

int cmd_policy_list(const struct cmd_args *a) {
  json_auto_t *doc = access_ask(a, "GET", "policies", nullptr, nullptr);
  const json_t *p;
  size_t i;
  if (!doc) return CMD_FAILED;
  if (printed_as_json(doc, a->json)) return CMD_OK;
  json_array_foreach(json_object_get(doc, "policies"), i, p) {
    printf("%s%s\n", text_of(p, "name"), label_of(p));
    access_print_warnings(p, text_of(p, "name"));
  }
  return CMD_OK;
}

int cmd_policy_show(const struct cmd_args *a) {
  json_auto_t *doc = access_ask(a, "GET", "policies?name=", a->words[0], nullptr);
  json_t *entry = json_array_get(json_object_get(doc, "policies"), 0);
  json_t *document = json_object_get(entry, "document");
  const bool shown = doc && (a->json || json_is_object(document));
  if (shown)
    print_json(a->json ? doc : document);
  else if (doc)
    cmd_fail(CAUSE_FAILED, "kofn: the policy cannot be read; remove it and create it again");
  if (shown && !a->json) { /* stdout stays a document that `policy create` takes. */
    const bool is_stored = !flag_of(entry, "builtin") || flag_of(entry, "overridden");
    if (is_stored && strcmp(text_of(entry, "dialect"), "minio") == 0)
      fprintf(stderr, "dialect: minio\n");
    access_print_warnings(entry, nullptr);
  }
  return shown ? CMD_OK : CMD_FAILED;
}

int cmd_policy_rm(const struct cmd_args *a) {
  const char *route = a->force ? "policies?force=true&name=" : "policies?name=";
  return access_finish(a, access_ask(a, "DELETE", route, a->words[0], nullptr), "policy",
                       a->words[0]);
}

int cmd_policy_attach(const struct cmd_args *a) {
  const bool attaches = strcmp(a->verb, "attach") == 0;
  json_auto_t *names = access_names(a->words, a->word_count);
  if (json_array_size(names) == 0) return cmd_misused("policy", "POLICY is empty");
  const char *name = a->user ? a->user : a->group;
  json_t *body = json_pack("{s:O}", attaches ? "add_policies" : "remove_policies", names);
  json_t *doc =
      access_ask(a, "PUT", a->user ? "users?name=" : "groups?existing=true&name=", name, body);
  const char *kind = a->user ? "user" : "group";
  if (a->json || strcmp(text_of(doc, "status"), "unchanged") != 0)
    return access_finish(a, doc, kind, name);
  printf("%s %s: unchanged; %s%s\n", kind, name,
         attaches ? "attached already" : "not attached to this ", attaches ? "" : kind);
  json_decref(doc);
  return CMD_OK;
}

static void print_explanation(const json_t *doc) {
  printf("%s: %s\n", flag_of(doc, "allowed") ? "allowed" : "denied", text_of(doc, "reason"));
  if (!text_of(doc, "user_dialect")[0]) return;
  printf("dialects: user %s", text_of(doc, "user_dialect"));
  if (text_of(doc, "dialect")[0]) printf(", policy %s", text_of(doc, "dialect"));
  if (text_of(doc, "bucket_dialect")[0]) printf(", bucket %s", text_of(doc, "bucket_dialect"));
  putchar('\n');
}

int cmd_policy_explain(const struct cmd_args *a) {
  char route[ADMIN_PATH_BYTES_MAX - 16] = "explain?user=";
  bool fits = cmd_path_append(route, sizeof route, a->words[0]) &&
              cmd_path_add(route, sizeof route, "action", a->words[1]) &&
              cmd_path_add(route, sizeof route, "resource", a->words[2]) &&
              cmd_path_add(route, sizeof route, "key", a->access_key);
  for (unsigned i = 0; i < a->given_count && fits; i++)
    if (a->given[i].option == CMD_AT(context))
      fits = cmd_path_add(route, sizeof route, "context", a->given[i].value);
  if (!fits) return cmd_misused("policy", "the arguments are too long");
  json_auto_t *doc = access_ask(a, "GET", route, nullptr, nullptr);
  return print_answer(doc, a->json, print_explanation);
}
