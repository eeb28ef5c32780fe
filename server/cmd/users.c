/* users.c: `kofn user ...` and `kofn key ...`: users and access keys by way of a host's admin
 * port, which listens to this machine's processes of its own user, or root's, only. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/key_policy.h"
#include "config/schema.h"
#include "config/trim.h"
#include "server/cmd/advice.h"
#include "server/cmd/answer.h"
#include "server/cmd/client_config.h"

#define PATH_BYTES_MAX 1024
#define SECRET_FILE_BYTES_MAX 4096
#define BUCKET_ARN "arn:aws:s3:::"

static const char *next_step(int status, const char *method, const char *path) {
  const bool key = strstr(path, "/keys") != NULL;
  if (status >= 500) return ADVICE_STATUS;
  if (status != 404 && status != 409) return key ? "see `kofn help key`" : "see `kofn help user`";
  const bool owner_missing = status == 404 && strcmp(method, "POST") == 0;
  return key && !owner_missing ? "`kofn key list` shows the keys"
                               : "`kofn user list` shows the users";
}

/* Sends a request and frees `body`. Returns the answer's document, which the caller frees, or
 * prints the error and returns NULL. */
static json_t *ask(const char *address, const char *method, const char *path, json_t *body) {
  json_t *doc = NULL;
  char *sent = body ? json_dumps(body, JSON_COMPACT) : NULL;
  json_decref(body);
  int status = cmd_ask(address, method, path, sent, &doc);
  if (sent) explicit_bzero(sent, strlen(sent));
  free(sent);
  if (status < 0) return NULL;
  if (!doc || status != 200) {
    const char *words = json_string_value(json_object_get(doc, "error"));
    advice_print(next_step(status, method, path), "kofn: %s",
                 words ? words : "the answer is not understood");
    json_decref(doc);
    doc = NULL;
  }
  return doc;
}

/* Prints a document as JSON, or a line of words; frees it. */
static int finish(const struct cmd_args *a, json_t *doc, const char *what, const char *name) {
  if (!doc) return CMD_FAILED;
  if (a->json)
    print_json(doc);
  else
    printf("%s %s: %s\n", what, name, text_of(doc, "status"));
  json_decref(doc);
  return CMD_OK;
}

/* PUT and DELETE, of a user or of a key. */
static int change(const struct cmd_args *a, bool key) {
  const char *verb = a->verb, *name = a->words[0];
  char path[PATH_BYTES_MAX];
  snprintf(path, sizeof path, "/admin/v1/%s", key ? "keys?access_key=" : "users?name=");
  if (!cmd_path_append(path, sizeof path, name))
    return cmd_misused(key ? "key" : "user", "the name is too long");
  bool remove = strcmp(verb, "rm") == 0;
  json_t *body = remove ? NULL : json_pack("{s:b}", "enabled", strcmp(verb, "enable") == 0);
  return finish(a, ask(a->address, remove ? "DELETE" : "PUT", path, body), key ? "key" : "user",
                name);
}

/* Removes the keys of a removed user. */
static int remove_keys(const char *address, const char *user) {
  char path[PATH_BYTES_MAX] = "/admin/v1/keys?user=";
  const json_t *key;
  size_t i;
  int result = CMD_OK;
  if (!cmd_path_append(path, sizeof path, user)) return CMD_REFUSED;
  json_t *doc = ask(address, "GET", path, NULL);
  if (!doc) return CMD_FAILED;
  json_array_foreach(json_object_get(doc, "keys"), i, key) {
    char one[PATH_BYTES_MAX] = "/admin/v1/keys?access_key=";
    if (!cmd_path_append(one, sizeof one, text_of(key, "access_key"))) continue;
    json_t *gone = ask(address, "DELETE", one, NULL);
    if (!gone) result = CMD_FAILED;
    json_decref(gone);
  }
  json_decref(doc);
  return result;
}

int cmd_user_add(const struct cmd_args *a) {
  const char *name = a->words[0];
  json_t *body = json_pack("{s:s}", "name", name);
  if (a->display_name) json_object_set_new(body, "display_name", json_string(a->display_name));
  if (a->email) json_object_set_new(body, "email", json_string(a->email));
  if (a->canonical_id) json_object_set_new(body, "canonical_id", json_string(a->canonical_id));
  json_t *doc = ask(a->address, "POST", "/admin/v1/users", body);
  if (!doc) return CMD_FAILED;
  if (a->json)
    print_json(doc);
  else
    printf("user %s: canonical id %s\n`kofn key create %s` makes a key for it.\n", name,
           text_of(doc, "canonical_id"), name);
  json_decref(doc);
  return CMD_OK;
}

int cmd_user_list(const struct cmd_args *a) {
  size_t i;
  const json_t *u;
  json_t *doc = ask(a->address, "GET", "/admin/v1/users", NULL);
  if (!doc) return CMD_FAILED;
  if (a->json) print_json(doc);
  json_array_foreach(json_object_get(doc, "users"), i, u) {
    if (a->json) break;
    printf("%-20s %-8s %s  %s%s%s (%s)\n", text_of(u, "name"),
           json_is_true(json_object_get(u, "enabled")) ? "enabled" : "DISABLED",
           text_of(u, "canonical_id"), text_of(u, "display_name"),
           text_of(u, "email")[0] ? " " : "", text_of(u, "email"), text_of(u, "source"));
  }
  json_decref(doc);
  return CMD_OK;
}

/* Puts the first line of a file into `body` as its secret. On an error it prints the reason and
 * returns false. */
static bool secret_read(const char *path, json_t *body) {
  char *text = NULL;
  size_t len = 0;
  int err = value_read_file(path, SECRET_FILE_BYTES_MAX, &text, &len);
  if (err < 0) {
    cmd_misused("key", "cannot read %s: %s", path, err_words(err));
    return false;
  }
  const struct slice all = trim(slice_of(text, len));
  const struct slice line =
      trim(slice_of(all.data, MIN(all.len, strcspn((const char *)all.data, "\r\n"))));
  json_t *secret =
      line.len && !memchr(text, 0, len) ? json_stringn((const char *)line.data, line.len) : NULL;
  if (secret && (text[0] == ' ' || line.data[line.len] == ' '))
    fprintf(stderr, "warning: the blanks around the secret in %s are not part of it\n", path);
  explicit_bzero(text, len);
  free(text);
  if (!secret) cmd_misused("key", "%s %s", path, all.len ? "is not in UTF-8" : "is empty");
  return secret && json_object_set_new(body, "secret_key", secret) == 0;
}

/* `asked` holds the names that need no second look. */
static void warn_if_missing(const char *address, struct slice bucket, json_t *asked) {
  char name[KEY_POLICY_BUCKET_BYTES_MAX + 1], path[PATH_BYTES_MAX] = "/admin/v1/buckets?bucket=";
  json_t *doc = NULL;
  snprintf(name, sizeof name, "%.*s", (int)bucket.len, (const char *)bucket.data);
  if (!name[0] || strpbrk(name, "*?$") || json_object_get(asked, name)) return;
  json_object_set_new(asked, name, json_true());
  if (cmd_path_append(path, sizeof path, name) &&
      cmd_ask(address, "GET", path, NULL, &doc) == 404 &&
      strstr(text_of(doc, "error"), "no such bucket"))
    fprintf(stderr,
            "warning: the policy names the bucket `%s`, which does not exist; `kofn bucket status` "
            "lists those that do\n",
            name);
  json_decref(doc);
}

/* A key may well come before its bucket, but more often the name is mistyped. */
static void warn_of_missing_buckets(const char *address, const char *text) {
  struct key_policy policy;
  if (key_policy_parse(text, &policy) < 0) return;
  json_t *asked = json_object();
  for (unsigned i = 0; i < policy.count; i++)
    warn_if_missing(address, slice_str(policy.buckets[i].name), asked);
  while ((text = strstr(text, BUCKET_ARN))) {
    text += strlen(BUCKET_ARN);
    warn_if_missing(address, slice_of(text, strcspn(text, "/\"\\")), asked);
  }
  json_decref(asked);
}

int cmd_key_create(const struct cmd_args *a) {
  const char *user = a->words[0];
  if (!a->access_key != !a->secret_file)
    return cmd_misused("key", "--access-key and --secret-file go together");
  if (client_config_check(a) != CMD_OK) return CMD_REFUSED;
  json_t *body = json_pack("{s:s}", "user", user);
  /* Without its policy the key would get all the rights of its user. */
  if (a->policy &&
      (!a->policy[0] || json_object_set_new(body, "policy", json_string(a->policy)) < 0)) {
    json_decref(body);
    return cmd_misused("key", "--policy is %s", a->policy[0] ? "not in UTF-8" : "empty");
  }
  if (a->access_key) {
    if (!secret_read(a->secret_file, body)) {
      json_decref(body);
      return CMD_REFUSED;
    }
    json_object_set_new(body, "access_key", json_string(a->access_key));
  }
  json_t *doc = ask(a->address, "POST", "/admin/v1/keys", body);
  if (!doc) return CMD_FAILED;
  if (a->json)
    print_json(doc);
  else if (a->client)
    client_config_print(a, text_of(doc, "access_key"), text_of(doc, "secret_key"));
  else
    printf("access key: %s\nsecret key: %s\n(of user %s, %s; the secret is shown this once)\n",
           text_of(doc, "access_key"), text_of(doc, "secret_key"), user, text_of(doc, "policy"));
  warn_of_missing_buckets(a->address, text_of(doc, "policy"));
  json_decref(doc);
  return CMD_OK;
}

int cmd_key_list(const struct cmd_args *a) {
  char path[PATH_BYTES_MAX] = "/admin/v1/keys";
  size_t i;
  const json_t *k;
  if (a->user) {
    memcpy(path + strlen(path), "?user=", sizeof "?user=");
    if (!cmd_path_append(path, sizeof path, a->user))
      return cmd_misused("key", "the name is too long");
  }
  json_t *doc = ask(a->address, "GET", path, NULL);
  if (!doc) return CMD_FAILED;
  if (a->json) print_json(doc);
  json_array_foreach(json_object_get(doc, "keys"), i, k) {
    if (a->json) break;
    printf("%-24s %-20s %-8s %s (%s)\n", text_of(k, "access_key"), text_of(k, "user"),
           json_is_true(json_object_get(k, "enabled")) ? "enabled" : "DISABLED",
           text_of(k, "policy"), text_of(k, "source"));
  }
  json_decref(doc);
  return CMD_OK;
}

int cmd_user_change(const struct cmd_args *a) {
  int result = change(a, false);
  if (result != CMD_OK || strcmp(a->verb, "rm") != 0) return result;
  return remove_keys(a->address, a->words[0]);
}

int cmd_key_change(const struct cmd_args *a) {
  return change(a, true);
}
